"""What keeps local volumes on their machine. The functions here are pure: `migrate init` and the check of a relocation both ask them."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from portkey_migrate.core.cluster.drained_pods import controller_of
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at
from portkey_migrate.data.volumes.new_volumes import creates_new_volumes
from portkey_migrate.data.volumes.separate_copies import is_agent_above
from portkey_migrate.inspection.assignment.objects import Lister, Object, ObjectMeta
from portkey_migrate.inspection.nodes.machine_data import data_folders
from portkey_migrate.inspection.nodes.on_talos import HOSTNAME
from portkey_migrate.inspection.nodes.placement import device_of
from portkey_migrate.inspection.storage.folder_access import FolderAccesses
from portkey_migrate.systems.kube.volume_place import place_of

_PROVISIONED_BY = r"metadata.annotations.pv\.kubernetes\.io/provisioned-by"
#: These create a Pod again as soon as the fence allows it.
_CONTROLLERS = ("ReplicaSet", "StatefulSet", "Job")


class OneCluster(NamedTuple):
    """The objects of either cluster, for the code that reads only K3s."""

    objects: Lister
    side: str

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]:
        return self.objects.list(self.side, kind, namespace) if system == "source" else ()


def why_volume_stays(volume: Object, classes: Collection[Object], accesses: FolderAccesses) -> str:
    """The rest of a sentence about a claim; "" if a provisioner can give its PersistentVolume a folder on another machine."""
    storage_class = _class_of(volume, classes)
    if not place_of(volume):
        return "is not a directory on a single node"
    if storage_class is None or value_at(volume, _PROVISIONED_BY) != storage_class["provisioner"] or not creates_new_volumes(storage_class):
        return "has a directory that no provisioner created"
    if storage_class.get("volumeBindingMode") != "WaitForFirstConsumer":
        return "has a StorageClass that does not follow the node of a Pod"
    own = accesses.of_volume(volume)
    others = (other for other in accesses.beside(own) if not is_agent_above(other, own))
    return next((f"has the same files as {other.what}, which would stay with the old directory" for other in others), "")


def reused_path_pattern(volume: Object, classes: Collection[Object]) -> str:
    """The `pathPattern` of local-path, if it gives a claim that is created again the directory of the deleted one; "" if not."""
    pattern = str(value_at(_class_of(volume, classes), "parameters.pathPattern") or "")
    return "" if ".PVName" in pattern else pattern


def _class_of(volume: Object, classes: Collection[Object]) -> Object | None:
    return next((found for found in classes if ObjectMeta(found).name == volume["spec"].get("storageClassName")), None)


def repel_each_other(pod: Object, other: Object) -> bool:
    """Whether a required anti-affinity of either Pod keeps the two on different nodes."""
    return _repels(pod, other) or _repels(other, pod)


def _repels(pod: Object, other: Object) -> bool:
    """A term that selects only some namespaces by their labels is left to the scheduler."""
    for term in value_at(pod, "spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution") or ():
        own = () if "namespaceSelector" in term else (ObjectMeta(pod).namespace,)
        has_namespace = term.get("namespaceSelector") == {} or ObjectMeta(other).namespace in (term.get("namespaces") or own)
        if has_namespace and term.get("topologyKey") == HOSTNAME and selects_labels(term.get("labelSelector"), ObjectMeta(other).labels):
            return True
    return False


def pulls_at_each_start(spec: Object) -> bool:
    """With `Always`, the kubelet asks the registry also for an image that it has."""
    return any(container.get("imagePullPolicy") == "Always" for container in containers_of(spec))


def why_pod_stays(pod: Object) -> str:
    """The rest of a sentence about a Pod; "" if an equal one could take its place on another machine."""
    owner = controller_of(pod).get("kind", "")
    if not has_restarting_owner(pod):
        return f"belongs to a {owner}, which `migrate` cannot restart" if owner else "has no owner that would start it again"
    return why_spec_stays(pod["spec"])


def has_restarting_owner(pod: Object) -> bool:
    return controller_of(pod).get("kind") in _CONTROLLERS


def why_spec_stays(spec: Object) -> str:
    """The same for the template of a workload."""
    if folders := data_folders(spec):
        return f"also mounts the directory {folders[0]} of its node"
    return f"uses the device {device} of its node" if (device := device_of({"spec": spec})) else ""
