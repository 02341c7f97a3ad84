"""The kinds of workloads that an app can consist of, and how each one is stopped.

Some workloads are run by an operator, which would restart them if only their Pods or their StatefulSet were scaled to 0
(facts/platform-components#operators-revert-changes).
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from portkey_migrate.core.cluster.names import is_relay
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Fields, Member, Ref, escape_key, value_at

REPLICAS = "spec.replicas"
PROMETHEUS = "Prometheus.monitoring.coreos.com"  # part of the platform, unless the plan names it
LAST_RUN = "status.lastScheduleTime"  # of a CronJob
#: A DaemonSet is stopped by asking for a label that no node has (facts/kubernetes#daemonsets).
STOPPED_LABEL = "portkey-migrate.io/stopped"
ON_NO_NODE = f"spec.template.spec.nodeSelector.{escape_key(STOPPED_LABEL)}"


@dataclass(frozen=True)
class WorkloadKind:
    """One kind."""

    stopped: Fields  # the fields with which nothing of it runs
    template: str = ""  # the path of its Pod template; "": an operator creates its Pods
    pod_label: str = ""  # for a kind without a selector: the label of its Pods that has its name as value
    creates: str = ""  # the kind that its operator creates from it and then scales; "": none
    program: str = ""  # the label `app.kubernetes.io/name` of its Pods, if `pod_label` alone could also select those of another kind

    @property
    def has_replicas(self) -> bool:
        return REPLICAS in self.stopped


WORKLOADS: Mapping[str, WorkloadKind] = {
    "Deployment": WorkloadKind({REPLICAS: 0}, "spec.template"),
    "StatefulSet": WorkloadKind({REPLICAS: 0}, "spec.template"),
    "DaemonSet": WorkloadKind({ON_NO_NODE: "true"}, "spec.template"),
    "CronJob": WorkloadKind({"spec.suspend": True}, "spec.jobTemplate.spec.template"),
    "Alertmanager": WorkloadKind({REPLICAS: 0}, pod_label="app.kubernetes.io/instance", creates="StatefulSet", program="alertmanager"),
    PROMETHEUS: WorkloadKind({REPLICAS: 0}, pod_label="app.kubernetes.io/instance", creates="StatefulSet", program="prometheus"),
    "AutoscalingRunnerSet": WorkloadKind({"spec.minRunners": 0, "spec.maxRunners": 0}, "spec.template", "actions.github.com/scale-set-name"),
    # Its StatefulSet is scaled as a member of its own, while the operator is suspended.
    "MariaDB": WorkloadKind({"spec.suspend": True}),
}
#: The kinds of Kubernetes itself. An app without `members` in the plan has all of them.
BUILT_IN = ("Deployment", "StatefulSet", "DaemonSet", "CronJob")
#: Each of these with the path of its Pod template.
TEMPLATES = {kind: WORKLOADS[kind].template for kind in BUILT_IN}
#: The kinds whose Pods name them as their owner, whatever labels they have.
OWNERS = ("Deployment", "StatefulSet", "DaemonSet")
#: For each of them: a label that its Pods keep after they were orphaned, and the number of suffixes in their names.
_ORPHANS = {
    "Deployment": ("pod-template-hash", 2),
    "StatefulSet": ("statefulset.kubernetes.io/pod-name", 1),
    "DaemonSet": ("pod-template-generation", 1),
}
OPERATED = tuple(kind for kind in WORKLOADS if kind not in BUILT_IN)
#: Places of a node that contain devices, sockets, logs or settings of the node, and no data of an app.
_DEVICE_FOLDERS = (
    "/dev", "/run", "/var/run", "/sys", "/proc", "/lib/modules", "/usr/share/zoneinfo", "/var/log", "/boot", "/etc/localtime", "/etc/timezone",
    "/etc/machine-id", "/etc/os-release", "/etc/hostname", "/etc/hosts", "/etc/resolv.conf", "/etc/ssl", "/etc/ca-certificates", "/etc/pki",
)  # fmt: skip
_REMOVABLE_DISKS = "/run/media/"  # where udisks mounts them


def workload_kind(kind: str) -> WorkloadKind:
    """Of any other kind, nothing is known: its `Member` says how it is stopped."""
    return WORKLOADS.get(kind) or WorkloadKind({})


def stopped_fields(member: Member) -> Fields:
    return member.stopped or WORKLOADS[member.kind].stopped


def is_device_folder(volume: Mapping[str, Any]) -> bool:
    """Whether a volume of a Pod is a hostPath without data of the app."""
    path = str(value_at(volume, "hostPath.path") or "")
    return not path.startswith(_REMOVABLE_DISKS) and any(path == folder or path.startswith(f"{folder}/") for folder in _DEVICE_FOLDERS)


def node_folders(pods: Mapping[str, Any]) -> list[str]:
    """The folders of their node in which Pods can keep data."""
    return [
        str(volume["hostPath"]["path"]).rstrip("/") for volume in pods.get("volumes") or [] if volume.get("hostPath") and not is_device_folder(volume)
    ]


def is_stateful_set(kind: str) -> bool:
    """Whether a workload is a StatefulSet, or its operator makes one from it and passes on its settings for claims."""
    return "StatefulSet" in (kind, workload_kind(kind).creates)


def is_on(workload: Mapping[str, Any]) -> bool:
    """Whether a workload creates Pods: it has replicas, and is neither suspended nor kept from all nodes."""
    return value_at(workload, REPLICAS) != 0 and not value_at(workload, "spec.suspend") and not value_at(workload, ON_NO_NODE)


def is_off(member: Member) -> bool:
    """Whether a member was switched off before its move. It stays off on the target."""
    return not member.replicas if workload_kind(member.kind).has_replicas else member.running == stopped_fields(member)


def wanted_pods(workload: Mapping[str, Any]) -> int:
    """The number of Pods that a workload with replicas, or a DaemonSet, should have now."""
    return int(value_at(workload, REPLICAS) or value_at(workload, "status.desiredNumberScheduled") or 0)


def containers_of(pods: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """All containers of Pods with this spec."""
    return [*(pods.get("initContainers") or []), *(pods.get("containers") or [])]


def container_statuses(pod: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    return [*(value_at(pod, "status.initContainerStatuses") or []), *(value_at(pod, "status.containerStatuses") or [])]


def pod_spec(kind: str, workload: Mapping[str, Any] | None) -> Mapping[str, Any]:
    """The spec of the Pods that a workload creates; empty if an operator decides it."""
    template = workload_kind(kind).template
    return (value_at(workload, f"{template}.spec") or {}) if template else {}


def claims_of_pods(kind: str, workload: Mapping[str, Any] | None, replicas: int) -> list[list[str]]:
    """The claims that each Pod of a workload mounts. Those of a StatefulSet are named TEMPLATE-NAME-ORDINAL."""
    volumes = pod_spec(kind, workload).get("volumes") or []
    shared = [str(claim) for one in volumes if (claim := value_at(one, "persistentVolumeClaim.claimName"))]
    templates = [one["metadata"]["name"] for one in value_at(workload, "spec.volumeClaimTemplates") or []]
    first, name = int(value_at(workload, "spec.ordinals.start") or 0), value_at(workload, "metadata.name")
    return [[*shared, *(f"{template}-{name}-{first + n}" for template in templates)] for n in range(replicas if templates else 1)] or [shared]


def pod_template_labels(kind: str, workload: Mapping[str, Any]) -> Mapping[str, str]:
    """All labels of the Pods, with which a Service can select them."""
    template = workload_kind(kind).template
    return (value_at(workload, f"{template}.metadata.labels") if template else pod_labels(kind, workload)) or {}


def is_selected(kind: str, workload: Mapping[str, Any], service: Mapping[str, Any]) -> bool:
    """Whether a Service selects the Pods of a workload."""
    selector = (value_at(service, "spec.selector") or {}).items()
    return bool(selector) and selector <= pod_template_labels(kind, workload).items()


def owner_of(pod: Mapping[str, Any]) -> tuple[str, str]:
    """Kind and name of the workload that has created a Pod; empty if it has none. The objects in between have its name and a suffix."""
    owners = value_at(pod, "metadata.ownerReferences") or [{"kind": "", "name": ""}]
    owner = next((reference for reference in owners if reference.get("controller")), owners[0])
    kind, (name, _, suffix) = str(owner["kind"]), str(owner["name"]).rpartition("-")
    if kind == "ReplicaSet":
        return "Deployment", name
    if kind == "Job" and suffix.isdigit():
        return "CronJob", name
    return kind, str(owner["name"])


def by_owner(pods: Iterable[Mapping[str, Any]]) -> Mapping[tuple[str, str], Sequence[Mapping[str, Any]]]:
    """The Pods of one namespace by `owner_of`."""
    return grouped((owner_of(pod), pod) for pod in pods)


def is_pod_of(workload: Ref, selectors: Sequence[Mapping[str, str]], pod: Mapping[str, Any]) -> bool:
    """Whether a Pod belongs to a workload. `selectors`: from `pod_labels`. A chart often gives its hooks the labels of its Deployment."""
    if is_relay(pod):
        return False
    (kind, name), labels = owner_of(pod), pod["metadata"].get("labels") or {}
    if (kind, name) == (workload.kind, workload.name):
        return True
    if workload.kind in OWNERS:
        # `kubectl delete --cascade=orphan` leaves Pods without an owner, which keep their names and this label.
        label, suffixes = _ORPHANS[workload.kind]
        return not kind and label in labels and str(pod["metadata"]["name"]).rsplit("-", suffixes)[0] == workload.name
    has_labels = any(selector.items() <= labels.items() for selector in selectors)
    if workload.kind == "CronJob":
        return has_labels and kind in ("Job", "CronJob")  # a Job that was started by hand can have any name
    return has_labels and kind not in ("Job", "CronJob")


def pod_labels(kind: str, workload: Mapping[str, Any]) -> Mapping[str, str]:
    """Labels that all Pods of a workload have; empty if they are not known. Other Pods can have them too."""
    if label := workload_kind(kind).pod_label:
        program = workload_kind(kind).program
        return {label: str(workload["metadata"]["name"]), **({"app.kubernetes.io/name": program} if program else {})}
    if kind == "CronJob":
        return pod_template_labels(kind, workload)
    return value_at(workload, "spec.selector.matchLabels") or {}


# ---- workloads of any other operator ----
# The plan says how each kind is stopped, and owners say which Pods it has.

POSTGRES_CLUSTER = "Cluster.postgresql.cnpg.io"
#: The Pods of a cluster of CloudNativePG have this label while it follows the other side. They take no writes, and pass the fence.
REPLICA_LABEL = "portkey-migrate.io/replica"
#: The kinds for which the plan needs no `stop`.
OPERATOR_STOPS: Mapping[str, Fields] = {POSTGRES_CLUSTER: {f"metadata.annotations.{escape_key('cnpg.io/hibernation')}": "on"}}


def is_owned(found: Mapping[str, Any], kind: str, name: str) -> bool:
    """`kind`: with or without its group."""
    return any((owner["kind"], owner["name"]) == (kind.partition(".")[0], name) for owner in found["metadata"].get("ownerReferences") or ())


def is_primary_pod(pod: Mapping[str, Any]) -> bool:
    """Of a cluster of CloudNativePG. In a replica, this is the Pod that follows the other side."""
    return (pod["metadata"].get("labels") or {}).get("cnpg.io/instanceRole") == "primary"


def own_pods(
    workload: Ref, created: Iterable[tuple[str, str]], pods: Mapping[tuple[str, str], Iterable[Mapping[str, Any]]]
) -> list[Mapping[str, Any]]:
    """The Pods of an operator's object. `created`: kind and name of the workloads that it owns. `pods`: those of its namespace, by owner."""
    owners = dict.fromkeys([(workload.kind.partition(".")[0], workload.name), *created])
    return [pod for owner in owners for pod in pods.get(owner, ()) if REPLICA_LABEL not in (value_at(pod, "metadata.labels") or {})]
