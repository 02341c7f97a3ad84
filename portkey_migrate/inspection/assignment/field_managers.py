"""What the field managers of an object tell about its origin, where its labels and its name mislead."""

import re

from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta

_EXPOSE = "kubectl-expose"
#: A server-side apply has the manager `kubectl`.
_CREATING = frozenset({"kubectl", "kubectl-client-side-apply", "kubectl-create", _EXPOSE})
#: K3s applies the files of its folder `manifests` as `deploy@NODE`.
_DEPLOYING = re.compile("helm|argocd|kustomize-controller|flux|deploy@")
#: Kubernetes, K3s and Talos themselves. Some of K3s end with the name of a node.
_OF_THE_CLUSTER = re.compile("k3s|k3s-supervisor@.*|helm-controller@.*|talos|kube-apiserver|kube-controller-manager|api-priority-and-fairness-.*")
_OF_DEPLOYERS = ("meta.helm.sh/release-name", "argocd.argoproj.io/tracking-id")


def managers_of(manifest: Object) -> set[str]:
    return {entry.get("manager", "") for entry in manifest["metadata"].get("managedFields") or ()}


def creators_of(manifest: Object) -> set[str]:
    """The field managers of an object, without those of its cluster."""
    return {manager for manager in managers_of(manifest) if not _OF_THE_CLUSTER.fullmatch(manager)}


def kubectl_creators(manifest: Object) -> set[str]:
    """The commands of kubectl that can have created an object. There are none if Helm, GitOps or K3s has it."""
    managers = managers_of(manifest)
    has_deployer = any(map(_DEPLOYING.match, managers)) or any(name in ObjectMeta(manifest).annotations for name in _OF_DEPLOYERS)
    return set() if has_deployer else managers & _CREATING


def is_exposed_by_hand(manifest: Object) -> bool:
    """`kubectl expose` gives a Service all labels of its workload, also those of a chart, of Flux and of Argo CD."""
    return manifest.get("kind") == "Service" and _EXPOSE in kubectl_creators(manifest)
