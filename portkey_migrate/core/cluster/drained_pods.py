"""Which Pods a drain has to move, and which of them a disruption budget keeps in place (facts/kubernetes#drains-and-disruption-budgets)."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from portkey_migrate.core.cluster.context import is_finished, is_ready
from portkey_migrate.core.cluster.names import ENTRANCE_LABEL, is_copy_pod, is_relay
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.model import value_at

_STATIC = "kubernetes.io/config.mirror"
_TIME_TO_START = timedelta(minutes=2)  # a drain does not wait longer for a new Pod
_CORDONED = "node.kubernetes.io/unschedulable"  # the taint of a cordoned node
#: Kinds that control Pods of Longhorn (facts/longhorn#instance-managers).
_SERVE_VOLUMES = ("InstanceManager", "ShareManager")
_NEED_NO_ROOM = ("DaemonSet", *_SERVE_VOLUMES, "BackingImageManager", "BackingImageDataSource")


def has_to_move(pod: Mapping[str, Any]) -> bool:
    """Whether a drain has to find another node for this Pod. Longhorn places its own Pods."""
    owner = controller_of(pod)
    static = _STATIC in (value_at(pod, "metadata.annotations") or {})
    return not static and owner.get("kind") not in _NEED_NO_ROOM and not is_finished(pod) and not _returns(pod) and not is_copy_pod(pod)


def serves_volumes(pod: Mapping[str, Any]) -> bool:
    """Whether other Pods lose their Longhorn volumes with this one."""
    return controller_of(pod).get("kind") in _SERVE_VOLUMES and not is_finished(pod)


def is_of_longhorn(pod: Mapping[str, Any]) -> bool:
    """No drain deletes such a Pod against its budget (facts/longhorn#attacher-and-provisioner)."""
    return serves_volumes(pod) or value_at(pod, "spec.serviceAccountName") == "longhorn-service-account"


def _returns(pod: Mapping[str, Any]) -> bool:
    """Whether the scheduler would place the Pod on the cordoned node again, because it tolerates every taint. It moves when the machine is off."""
    tolerations = value_at(pod, "spec.tolerations") or ()
    return any(
        one.get("effect") in (None, "", "NoSchedule") and (one.get("key") == _CORDONED or (not one.get("key") and one.get("operator") == "Exists"))
        for one in tolerations
    )


def controller_of(pod: Mapping[str, Any]) -> Mapping[str, Any]:
    """The controller that replaces the Pod; {} if there is none."""
    return next((dict(owner) for owner in value_at(pod, "metadata.ownerReferences") or () if owner.get("controller")), {})


def carries_traffic(pod: Mapping[str, Any]) -> bool:
    """Whether a Pod is a relay or an entrance. Its app runs on the other cluster."""
    return is_relay(pod) or ENTRANCE_LABEL in (value_at(pod, "metadata.labels") or {})


def waits_for_replacement(pod: Mapping[str, Any], pods: Iterable[Mapping[str, Any]], now: datetime) -> bool:
    """Whether a workload has no other ready Pod, because a drain has just evicted that one. `pods`: those of the cluster."""
    owner = controller_of(pod).get("uid")
    siblings = (other for other in pods if owner and controller_of(other).get("uid") == owner)
    others = [other for other in siblings if name_of(other) != name_of(pod) and not is_finished(other)]
    if any(condition.get("reason") == "Unschedulable" for other in others for condition in value_at(other, "status.conditions") or ()):
        return False
    changed = (other["metadata"].get("deletionTimestamp") or other["metadata"]["creationTimestamp"] for other in others)
    return is_ready(pod) and not any(map(is_ready, others)) and any(now - datetime.fromisoformat(time) < _TIME_TO_START for time in changed)


def budgets_of(pod: Mapping[str, Any], budgets: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """The PodDisruptionBudgets that select a Pod."""
    labels, namespace = value_at(pod, "metadata.labels") or {}, value_at(pod, "metadata.namespace")
    return [one for one in budgets if one["metadata"]["namespace"] == namespace and selects_labels(value_at(one, "spec.selector"), labels)]


def is_blocked(budgets: Sequence[Mapping[str, Any]]) -> bool:
    """Whether the budgets of a Pod forbid its eviction forever: all of their Pods are healthy, or the Pod has two budgets, which is not supported."""
    return len(budgets) > 1 or any(map(_never_met, budgets))


def interrupted_pods(pods: Sequence[Mapping[str, Any]], node: str) -> list[Mapping[str, Any]]:
    """The Pods whose workloads are down while a drain moves them: no other node has a ready Pod of the same controller."""
    elsewhere = {controller_of(pod).get("uid") for pod in pods if value_at(pod, "spec.nodeName") != node and is_ready(pod)}
    moving = [pod for pod in pods if value_at(pod, "spec.nodeName") == node and has_to_move(pod) and not carries_traffic(pod)]
    return [pod for pod in moving if controller_of(pod).get("uid") not in elsewhere]


def name_of(pod: Mapping[str, Any]) -> str:
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def _never_met(budget: Mapping[str, Any]) -> bool:
    status = budget.get("status") or {}
    healthy, expected = int(status.get("currentHealthy") or 0), int(status.get("expectedPods") or 0)
    return int(status.get("disruptionsAllowed") or 0) == 0 and 0 < expected <= healthy
