"""Where an object of the platform comes from: from the cluster itself, from a controller, with a component, or from the owner."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from functools import cached_property
from itertools import chain

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.deployers import INSTANCE
from portkey_migrate.inspection.assignment.external import is_mirrored
from portkey_migrate.inspection.assignment.field_managers import is_exposed_by_hand, kubectl_creators, managers_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta, has_prefix
from portkey_migrate.inspection.assignment.platform_parts import MADE_FOR_TAILSCALE, is_of_kubernetes
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.objects.object_rules import is_untouched_account
from portkey_migrate.inspection.objects.writers import BY_HAND, KUBERNETES, OTHER_CONTROLLER, writer_of
from portkey_migrate.inspection.storage.longhorn_settings import TARGET
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.listings import LEFT_OUT

#: The field managers of the programs with which people create objects. K3s applies the files of its folder `manifests` as `deploy@NODE`.
_TOOL_OF_PEOPLE = re.compile(
    r"(?i)kubectl|kustomize-controller|argocd-controller|argocd$|flux$|helm$|helm-controller|deploy@|terraform|hashicorp|pulumi|ansible"
    r"|openapi-generator|python|k9s|kapp|tanka|lens|node-fetch|headlamp|dashboard|mozilla|agent$|rebuild$"
)
_OF_KUBERNETES = frozenset({"k3s", "talos", "kube-controller-manager", "kube-apiserver"})
#: The files that K3s itself writes into that folder (facts/k3s#what-k3s-brings-along).
_FILE_OF_K3S = re.compile(
    r"ccm|coredns|local-storage|rolebindings|runtimes|traefik|aggregated-metrics-reader|auth-(delegator|reader)|metrics-.*|resource-reader"
)
_FILE = "objectset.rio.cattle.io/owner-name"
#: The kinds that describe one cluster, as `Kind.group`.
_OF_ONE_CLUSTER = re.compile(
    r"(Node|ComponentStatus)\.|\w+\.(k3s|helm|management)\.cattle\.io|(Cilium(L2|LoadBalancer)\w*|IPAddressPool|L2Advertisement)\..*"
    r"|(CSINode|IPAddress|ServiceCIDR|FlowSchema|PriorityLevelConfiguration)\..*k8s\.io"
)
#: The kinds in which a controller keeps its state.
_STATE = re.compile(
    r"(?!RecurringJob|BackupTarget)\w+\.longhorn\.io|\w+\.acme\.cert-manager\.io|(Cilium(Node|Identity|Endpoint)\w*|NodeFeature)\..*"
    r"|\w+(Status|State|Report|Content|Request)\..*|(Backup(Repository)?|Restore|PodVolume\w+|Data\w+)\.velero\.io"
    r"|(CSIStorageCapacity|VolumeAttachment|ResourceSlice)\..*k8s\.io|HelmChart\.source\.toolkit\.fluxcd\.io"
)
#: What the Job of a Helm hook needs comes with its next run. A hook of another kind, such as a ClusterIssuer, is a setting that lasts.
_OF_HOOKS = ("Job", "Pod", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "ConfigMap", "Secret")
#: Velero makes it, and opens its earlier backups only with the same password.
_KEPT_SECRET = "velero-repo-credentials"  # noqa: S105 (the name of a Secret)
_NAMING_LABELS = (INSTANCE, "app.kubernetes.io/name", "app.kubernetes.io/part-of", "app", "k8s-app")
#: What the manifests of a product have for its Pods.
_FOR_PODS = ("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "ConfigMap", "Secret", "Service")
#: The longest time that kubectl is assumed to take for the manifests of one product.
_ONE_INSTALLATION = timedelta(minutes=1)


def is_tool_of_people(manager: str) -> bool:
    return bool(_TOOL_OF_PEOPLE.match(manager))


def is_helm_revision(manifest: Object) -> bool:
    return manifest["kind"] in ("Secret", "ConfigMap") and ObjectMeta(manifest).labels.get("owner") == "helm"


class Origins:
    """The origins of the objects of one cluster. `tasks`: those of the plan, which install some charts again."""

    def __init__(self, assignment: Assignment, tasks: Sequence[Task]) -> None:
        self._assignment = assignment
        self._objects = assignment.objects
        installations = chain.from_iterable(helm.installations(task.commands.run) for task in tasks)
        self._installed = {found.origin for found in installations if found.origin}

    def is_of_the_cluster(self, key: ObjectKey) -> bool:
        """Whether K3s or Kubernetes has brought an object, so that Talos has its own or needs none."""
        manifest = self._objects[key]
        group, kind = group_and_kind(key.kind)
        if _OF_ONE_CLUSTER.fullmatch(f"{kind}.{group}") or _FILE_OF_K3S.fullmatch(ObjectMeta(manifest).annotations.get(_FILE, "")):
            return True
        if key.kind in ("APIService", "CustomResourceDefinition"):
            return key.name.endswith(".cattle.io") or (key.kind == "APIService" and not value_at(manifest, "spec.service"))
        is_usual_account = key.kind == "ServiceAccount" and (key.name == "default" or key.namespace.startswith("kube-")) and self._is_bare(key)
        is_of_k3s = key.namespace.startswith("kube-") and key not in self._assignment.platform and "k3s" in managers_of(manifest)
        is_built_in = is_usual_account or is_of_kubernetes(key, self._assignment.index) or (is_of_k3s and self._has_no_person(key))
        return is_built_in and not self._is_deployed(key)

    def is_made_again(self, key: ObjectKey) -> bool:
        """Whether a controller has made an object. One that GitOps deploys is the owner's, also if a controller writes it too."""
        manifest = self._objects[key]
        group, kind = group_and_kind(key.kind)
        if key in self._assignment.index.owners and key not in self._assignment.index.workloads:
            return True
        if key in self._assignment.index.workloads or key.kind == "CustomResourceDefinition":
            return MADE_FOR_TAILSCALE in ObjectMeta(manifest).labels
        if _STATE.fullmatch(f"{kind}.{group}") or key.kind in LEFT_OUT or (key.kind, key.name) == (TARGET, "default"):
            return True
        if (key.kind == "EndpointSlice" and is_mirrored(manifest)) or (key.kind in _OF_HOOKS and "helm.sh/hook" in ObjectMeta(manifest).annotations):
            return True
        if key.name == _KEPT_SECRET or is_helm_revision(manifest) or self._assignment.deployers.release_of(key):
            return False
        writer = writer_of(manifest) if key.kind in ("Secret", "ConfigMap") else BY_HAND
        is_from_a_file = writer is OTHER_CONTROLLER and _FILE in ObjectMeta(manifest).annotations
        return (writer not in (BY_HAND, KUBERNETES) and not is_from_a_file) or self._has_no_person(key)

    def comes_with_a_chart(self, key: ObjectKey) -> bool:
        """Whether a task installs the chart that has an object. An Application can have other sources beside its chart."""
        manifest = self._objects[key]
        revision_of = ObjectKey(helm.RELEASE, key.namespace, ObjectMeta(manifest).labels.get("name", "")) if is_helm_revision(manifest) else None
        if (helm.release_in(ObjectMeta(manifest).annotations) or revision_of) in self._installed:
            return not is_exposed_by_hand(manifest)
        application = self._assignment.deployers.source_of(key) if self._installed else None
        if application is None or application not in self._installed:
            return False
        sources = value_at(self._objects[application], "spec.sources") or ()
        if sum(bool(source.get("chart") or source.get("path")) for source in sources) <= 1:
            return True
        return any(self._assignment.platform.get(workload) in ("longhorn", "rook") for workload in self.workloads_of_its_chart(key))

    def workloads_of_its_chart(self, key: ObjectKey) -> Sequence[ObjectKey]:
        """The workloads of an object's Helm release, or of the chart that Argo CD or `helm template` has rendered with it."""
        deployers, chart = self._assignment.deployers, _chart_of(self._objects[key])
        if release := deployers.release_of(key):
            return self._workloads_by_deployer.get(release, ())
        if chart is None or is_exposed_by_hand(self._objects[key]):
            return ()
        beside = [workload for workload in self._workloads_by_deployer.get(deployers.source_of(key), ()) if not self._was_added(key, workload)]
        same = [workload for workload in beside if _chart_of(self._objects[workload]) == chart]
        return same or [workload for workload in beside if deployers.source_of(key) or workload.namespace == key.namespace]

    def parts_of(self, workloads: Sequence[ObjectKey]) -> set[ObjectKey]:
        """The objects that were installed with these workloads, without the settings that the owner has added."""
        parts = set(workloads)
        for workload in workloads:
            candidates = self.reached([workload], _FOR_PODS).union(self._named_after(workload))
            parts.update(key for key in candidates if not self._was_added(key, workload) and key.kind not in ROUTE_KINDS)
        return parts

    def reached(self, keys: Iterable[ObjectKey], kinds: Collection[str] = ()) -> set[ObjectKey]:
        """All that goes with these objects, or all that does so through objects of some kinds. What serves the whole cluster is of none."""
        reached: set[ObjectKey] = set()
        waiting = [*keys]
        while waiting:
            companions = {key for key in self._assignment.companions_of(waiting.pop()) if key.kind in kinds or not (kinds or _serves_all(key))}
            waiting += companions - reached
            reached |= companions
        return reached

    def _is_deployed(self, key: ObjectKey) -> bool:
        """Some components name their roles `system:…`, as Kubernetes does."""
        deployers = self._assignment.deployers
        is_applied = key.name.startswith("system:") and kubectl_creators(self._objects[key])
        is_own = "kubernetes.io/bootstrapping" in ObjectMeta(self._objects[key]).labels or key.name == "default"
        return not is_own and bool(deployers.release_of(key) or deployers.source_of(key) or is_applied)

    def _has_no_person(self, key: ObjectKey) -> bool:
        """The program that has installed a component, such as `velero install`, counts as a person."""
        managers = managers_of(self._objects[key])
        is_of_a_person = any(map(is_tool_of_people, managers)) or not managers.isdisjoint(self._installers)
        return bool(managers) and not is_of_a_person and not self._assignment.deployers.source_of(key)

    def _was_added(self, key: ObjectKey, workload: ObjectKey) -> bool:
        """Whether somebody has created an object with kubectl, and not as a part of the installation of this workload."""
        manifest, of_product = self._objects[key], self._objects[workload]
        creators = kubectl_creators(manifest)
        if not creators or self._assignment.deployers.source_of(key):
            return False
        if is_exposed_by_hand(manifest) or creators.isdisjoint(managers_of(of_product)):
            return True
        # An upgrade adds objects later too, but they have the labels of their product.
        return not _share_a_name(manifest, of_product) and _time_between(manifest, of_product) > _ONE_INSTALLATION

    def _is_bare(self, account: ObjectKey) -> bool:
        """Kubernetes has an account for each of its controllers, which only its own bindings name."""
        bindings = (key for key in self._assignment.companions_of(account) if not is_of_kubernetes(key, self._assignment.index))
        is_used = any(account in self._assignment.companions_of(workload) for workload in self._assignment.platform)
        return is_untouched_account(self._objects[account]) or (account.name != "default" and not is_used and not any(bindings))

    def _named_after(self, workload: ObjectKey) -> Iterator[ObjectKey]:
        manifest = self._objects[workload]
        if self.is_of_the_cluster(workload):
            return
        names = () if self._assignment.deployers.release_of(workload) else (workload.name, self._assignment.platform.get(workload, workload.name))
        for key in (*self._built_in.get("", ()), *self._built_in.get(workload.namespace, ())):
            if any(has_prefix(key.name, name) for name in names) or _share_a_name(self._objects[key], manifest):
                yield key

    @cached_property
    def _built_in(self) -> dict[str, list[ObjectKey]]:
        """The objects of the platform that are no custom resources and no workloads, by namespace."""
        keys = (key for key in self._assignment.keys("platform") if is_kubernetes_group(group_and_kind(key.kind)[0]))
        return grouped((key.namespace, key) for key in keys if key not in self._assignment.index.workloads and key.kind != "StorageClass")

    @cached_property
    def _workloads_by_deployer(self) -> dict[ObjectKey | None, list[ObjectKey]]:
        deployers = self._assignment.deployers
        rendered = (key for key in self._assignment.index.workloads if deployers.release_of(key) or _chart_of(self._objects[key]))
        return grouped((deployers.release_of(key) or deployers.source_of(key), key) for key in rendered)

    @cached_property
    def _installers(self) -> set[str]:
        """The field managers of the workloads that no usual tool has created."""
        installers: set[str] = set()
        for key in self._assignment.platform:
            managers = managers_of(self._objects[key]) - _OF_KUBERNETES
            if not any(map(is_tool_of_people, managers)) and not self.is_made_again(key) and self._assignment.platform[key] != "longhorn":
                installers |= managers
        return installers


def _serves_all(key: ObjectKey) -> bool:
    """Whether an object is a custom resource without a namespace, such as a ClusterIssuer or a ClusterSecretStore."""
    return not key.namespace and not is_kubernetes_group(group_and_kind(key.kind)[0])


def _chart_of(manifest: Object) -> str | None:
    """The chart that has rendered an object, by its labels in their present or their older form."""
    labels = ObjectMeta(manifest).labels
    return labels.get("helm.sh/chart") or (labels.get("chart") if labels.get("heritage") == "Helm" else None)


def _share_a_name(first: Object, second: Object) -> bool:
    return any(label in _NAMING_LABELS for label, _ in ObjectMeta(first).labels.items() & ObjectMeta(second).labels.items())


def _time_between(first: Object, second: Object) -> timedelta:
    """The time between the creations of two objects."""
    one, other = (manifest["metadata"].get("creationTimestamp") for manifest in (first, second))
    return abs(datetime.fromisoformat(one) - datetime.fromisoformat(other)) if one and other else timedelta()
