"""Where an object of the platform comes from: from the cluster itself, from a controller, with a component, or from the owner."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.deployers import INSTANCE
from portkey_migrate.inspection.assignment.field_managers import creators_of, is_exposed_by_hand, managers_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta, is_custom
from portkey_migrate.inspection.assignment.platform_parts import is_of_kubernetes
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.platform.one_cluster import has_kind_of_one_cluster, is_built_in, is_state
from portkey_migrate.inspection.storage.longhorn_settings import TARGET
from portkey_migrate.systems import helm

_NAMING_LABELS = (INSTANCE, "app.kubernetes.io/name", "app.kubernetes.io/part-of", "app", "k8s-app", "helm.sh/chart")
#: What the manifests of a product have for its Pods.
_FOR_PODS = ("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "ConfigMap", "Secret", "Service")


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
        """Whether K3s or Kubernetes has brought an object, so that Talos has its own or needs none. Helm or GitOps can take one of K3s over."""
        is_deployed = self._assignment.deployers.nearest(key) and not is_of_kubernetes(key, self._assignment.index) and key.name != "default"
        return has_kind_of_one_cluster(key) or (not is_deployed and is_built_in(key, self._assignment))

    def is_made_again(self, key: ObjectKey) -> bool:
        """Whether a controller makes an object for each cluster. Longhorn makes its first backup target from the values of its chart."""
        is_owned = key in self._assignment.index.owners and key not in self._assignment.index.workloads
        return is_owned or (key.kind, key.name) == (TARGET, "default") or is_state(key, self._assignment)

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
            candidates = self.reached([workload], _FOR_PODS).union(self._labelled_like(workload))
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

    def _was_added(self, key: ObjectKey, workload: ObjectKey) -> bool:
        """Whether somebody has created an object by itself, and not as a part of the installation of this workload."""
        deployers = self._assignment.deployers
        if deployer := deployers.nearest(key):
            return deployer not in (deployers.nearest(workload), deployers.source_of(workload))
        manifest = self._objects[key]
        is_by_another = creators_of(manifest).isdisjoint(managers_of(self._objects[workload])) or is_exposed_by_hand(manifest)
        return bool(creators_of(manifest)) and (is_by_another or (key.kind == "Service" and not _share_a_label(manifest, self._objects[workload])))

    def _labelled_like(self, workload: ObjectKey) -> Iterator[ObjectKey]:
        if not self.is_of_the_cluster(workload):
            beside = (*self._built_in.get("", ()), *self._built_in.get(workload.namespace, ()))
            yield from (key for key in beside if _share_a_label(self._objects[key], self._objects[workload]))

    @cached_property
    def _built_in(self) -> dict[str, list[ObjectKey]]:
        """The objects of the platform that are no custom resources and no workloads, by namespace."""
        keys = (key for key in self._assignment.keys("platform") if not is_custom(key))
        return grouped((key.namespace, key) for key in keys if key not in self._assignment.index.workloads and key.kind != "StorageClass")

    @cached_property
    def _workloads_by_deployer(self) -> dict[ObjectKey | None, list[ObjectKey]]:
        deployers = self._assignment.deployers
        rendered = (key for key in self._assignment.index.workloads if deployers.release_of(key) or _chart_of(self._objects[key]))
        return grouped((deployers.nearest(key), key) for key in rendered)


def _serves_all(key: ObjectKey) -> bool:
    """Whether an object is a custom resource without a namespace, such as a ClusterIssuer or a ClusterSecretStore."""
    return not key.namespace and is_custom(key)


def _chart_of(manifest: Object) -> str | None:
    """The chart that has rendered an object, by its labels in their present or their older form."""
    labels = ObjectMeta(manifest).labels
    return labels.get("helm.sh/chart") or (labels.get("chart") if labels.get("heritage") == "Helm" else None)


def _share_a_label(first: Object, second: Object) -> bool:
    return any(label in _NAMING_LABELS for label, _ in ObjectMeta(first).labels.items() & ObjectMeta(second).labels.items())
