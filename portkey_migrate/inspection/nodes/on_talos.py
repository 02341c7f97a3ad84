"""What the names, labels and taints of K3s' nodes become on Talos."""

import re
from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE
from portkey_migrate.systems.talos.documents import documents_of

HOSTNAME = "kubernetes.io/hostname"
ARCHITECTURE = "kubernetes.io/arch"
ARM_32 = "arm"
#: The keys that describe K3s, its operating system or a role in its control plane, and those that each kubelet sets itself.
_NOT_KEPT = re.compile(
    r"(beta\.)?kubernetes\.io/(hostname|os|arch)|(beta|node)\.kubernetes\.io/instance-type|node-role\.kubernetes\.io/(control-plane|master|etcd)"
    r"|(.*\.)?(k3s|cattle)\.io/.*|feature\.node\.kubernetes\.io/(kernel|system)-.*"
)


def kept_labels(labels: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in labels.items() if not _NOT_KEPT.fullmatch(key)}


def kept_taints(taints: Iterable[Mapping[str, str]]) -> list[Mapping[str, str]]:
    """`taints`: the result of `own_taints`."""
    return [taint for taint in taints if not _NOT_KEPT.fullmatch(taint["key"])]


def label_that_stands_for(machine: str) -> str:
    """An app from Git selects this label in place of the name of its machine, so that another one can stand for it on Talos."""
    return f"stands-for-{machine}"[:63].rstrip("-.")


def heirs_of(node: str, names: Mapping[str, str], *, stays: bool) -> list[str]:
    """The Talos nodes for the local volumes of a K3s node in an all-at-once migration, the best one first.

    `names`: the plan's `node-names`. `stays`: the Pods may need this very machine, for a device or by a selector that is not rewritten.
    """
    other = names.get(node, node)
    return [*dict.fromkeys((node, other) if stays else (other, node))]


def architecture_on_talos(on_k3s: str) -> str:
    """Talos has no build for 32-bit ARM."""
    return "arm64" if on_k3s == ARM_32 else on_k3s


def labels_on_talos(node: Mapping[str, Any], name: str, *, is_converted: bool = True) -> dict[str, str]:
    """Of the node that a node of K3s becomes, or that stands for it. The label of a control plane has no value on Talos."""
    usual = {key: value for key, value in ObjectMeta(node).labels.items() if key.endswith(("kubernetes.io/os", "kubernetes.io/arch"))}
    usual |= {key: architecture_on_talos(value) for key, value in usual.items() if key.endswith(ARCHITECTURE)}
    role = {CONTROL_PLANE: ""} if CONTROL_PLANE in ObjectMeta(node).labels else {}
    return {**(kept_labels(ObjectMeta(node).labels) if is_converted else {}), **usual, **role, HOSTNAME: name}


def planned_labels(machine: Node, on_k3s: Mapping[str, Any] | None, plan: Plan) -> dict[str, str]:
    """The labels of a machine of the plan once it runs Talos, with its role and its patches. `on_k3s`: None for a new machine."""
    labels = labels_on_talos(on_k3s or {"metadata": {"labels": {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}}}, machine.name)
    labels.pop(CONTROL_PLANE, None)
    labels |= {CONTROL_PLANE: ""} if machine.becomes == "controlplane" else {}
    for document in documents_of(machine, plan):
        labels |= value_at(document, "labels" if document.get("kind") == "KubeNodeConfig" else "machine.nodeLabels") or {}
    return labels


def _places_of_names(spec: Any) -> Iterator[tuple[Any, str | int]]:
    """Each mapping or list in which the spec of a Pod asks for a node by name, with the key or index."""
    yield from ((holder, key) for holder, key in ((spec, "nodeName"), (spec.get("nodeSelector") or {}, HOSTNAME)) if holder.get(key))
    affinity = value_at(spec, "affinity.nodeAffinity")
    required = value_at(affinity, "requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms") or ()
    preferred = (term["preference"] for term in value_at(affinity, "preferredDuringSchedulingIgnoredDuringExecution") or ())
    for rule in (rule for term in (*required, *preferred) for rules in term.values() for rule in rules or ()):
        if rule["key"] in (HOSTNAME, "metadata.name") and rule["operator"] == "In":  # one node can stand for an avoided one and for others
            yield from ((rule["values"], index) for index in range(len(rule.get("values") or ())))


def named_nodes(spec: Mapping[str, Any]) -> set[str]:
    return {holder[key] for holder, key in _places_of_names(spec)}


def with_node_names(context: Context, kind: str, workload: Any) -> Any:
    """A workload whose Pods name the nodes of Talos that stand for those of K3s, unless GitOps would set that back at the commit."""
    names = context.plan.node_names
    return renamed(kind, workload, names) if names and not is_from_git(context) else workload


def is_from_git(context: Context) -> bool:
    """Whether Flux or Argo CD will deploy the app on Talos."""
    app = context.inventory
    return bool(app and ((app.deployed_by and context.uses("target", FLUX)) or (app.applications and context.uses("target", ARGOCD))))


def renamed(kind: str, workload: Any, names: Mapping[str, str]) -> Any:
    copy = deepcopy(workload)
    for holder, key in _places_of_names(copy["spec"] if kind == "Pod" else pod_spec(kind, copy)):
        holder[key] = names.get(holder[key], holder[key])
    return copy
