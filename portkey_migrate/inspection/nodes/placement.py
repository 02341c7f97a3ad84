"""Finds out whether Pods fit on other nodes, with the rules of the scheduler that depend on nodes only.

These are resources, node selectors, required node affinity and taints (kubernetes.io, "Assigning Pods to Nodes"). Affinity between Pods and
preferences are not considered.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import Any

from portkey_migrate.core.cluster.context import Context, is_finished, is_node_ready
from portkey_migrate.core.cluster.selectors import selects_node
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import ObjectMeta
lazy from portkey_migrate.systems.kube.quantities import value_of

_TOLERANCE = 1e-9  # of the sums of fractions of a CPU
#: The resources of every node. Those with a slash in their name are devices.
COMMON = ("cpu", "memory", "pods", "ephemeral-storage")
#: A system with systemd creates them at boot (facts/kubernetes#room-on-other-nodes).
_ON_ALL_MACHINES = ("/dev/net", "/dev/net/tun", "/dev/fuse")
Resources = Mapping[str, float]


def quantity(text: Any) -> float:
    """The value of a quantity, such as `250m`, `1Gi` or `12e6`; 0 for a text that is none."""
    try:
        return value_of(str(text))
    except ValueError:
        return 0.0


def requests_of(pod: Mapping[str, Any]) -> dict[str, float]:
    """What a Pod needs on its node, by resource. Init containers run before the others, and sidecars beside them."""
    init = value_at(pod, "spec.initContainers") or ()
    beside = [_requests(one) for one in (*(value_at(pod, "spec.containers") or ()), *(one for one in init if one.get("restartPolicy") == "Always"))]
    before = [_requests(one) for one in init if one.get("restartPolicy") != "Always"]
    overhead = {key: quantity(value) for key, value in (value_at(pod, "spec.overhead") or {}).items()}
    keys = {"cpu", "memory", *(key for one in (*beside, *before, overhead) for key in one)}
    needed = {
        key: max(sum(one.get(key, 0.0) for one in beside), *(one.get(key, 0.0) for one in before), 0.0) + overhead.get(key, 0.0) for key in keys
    }
    return {**needed, "pods": 1.0}


def _requests(container: Mapping[str, Any]) -> dict[str, float]:
    """A limit without a request is also a request."""
    resources = container.get("resources") or {}
    return {key: quantity(value) for key, value in {**(resources.get("limits") or {}), **(resources.get("requests") or {})}.items()}


def device_of(pod: Mapping[str, Any]) -> str:
    """A device of its machine that a Pod uses directly, for example a Zigbee stick. The scheduler does not know it."""
    paths = (str(value_at(volume, "hostPath.path") or "") for volume in value_at(pod, "spec.volumes") or ())
    return next((path for path in paths if f"{path}/".startswith("/dev/") and path not in _ON_ALL_MACHINES), "")


def without(free: Resources, taken: Resources) -> Resources:
    return {key: amount - taken.get(key, 0.0) for key, amount in free.items()}


def lacking(free: Resources, requests: Resources) -> list[str]:
    """The resources of which too little is free. A node that does not state one has no such device, and no other limit."""
    return sorted(key for key, needed in requests.items() if needed and needed > free.get(key, 0.0 if "/" in key else needed) + _TOLERANCE)


@dataclass
class Place:
    """A node with what is free on it."""

    node: Mapping[str, Any]
    free: Resources

    @classmethod
    def of(cls, node: Mapping[str, Any], pods: Iterable[Mapping[str, Any]]) -> Place:
        offered: Resources = {key: quantity(value) for key, value in (value_at(node, "status.allocatable") or {}).items()}
        return cls(node, reduce(without, map(requests_of, pods), offered))

    def why_not(self, pod: Mapping[str, Any]) -> str:
        """Why a Pod cannot run here; "" if it can."""
        if not is_selected(pod, self.node):
            return "its node selector"
        taint = next((taint["key"] for taint in value_at(self.node, "spec.taints") or () if not tolerates(pod, taint)), "")
        return f"taint {taint}" if taint else ", ".join(lacking(self.free, requests_of(pod)))

    def add(self, pod: Mapping[str, Any]) -> None:
        self.free = without(self.free, requests_of(pod))


def places_of(context: Context, side: str) -> list[Place]:
    """The nodes of a cluster that take new Pods."""
    nodes = (node for node in context.list(side, "Node") if is_node_ready(node) and not value_at(node, "spec.unschedulable"))
    running = [pod for pod in context.list(side, "Pod") if not is_finished(pod)]
    return [Place.of(node, (pod for pod in running if value_at(pod, "spec.nodeName") == ObjectMeta(node).name)) for node in nodes]


def place(pods: Iterable[Mapping[str, Any]], places: Sequence[Place]) -> list[tuple[Mapping[str, Any], str]]:
    """The Pods that fit on no node, with the reason. The largest ones are placed first, each where most memory is free."""
    left = []
    for pod in sorted(pods, key=lambda one: -requests_of(one)["memory"]):
        reasons = {ObjectMeta(one.node).name: one.why_not(pod) for one in places}
        fitting = [one for one in places if not reasons[ObjectMeta(one.node).name]]
        if fitting:
            max(fitting, key=lambda one: one.free.get("memory", 0.0)).add(pod)
        else:
            left.append((pod, " or ".join(sorted(set(reasons.values()))) or "no other node"))
    return left


def is_selected(pod: Mapping[str, Any], node: Mapping[str, Any]) -> bool:
    """Whether a node matches the node selector and the required node affinity of a Pod."""
    labels = value_at(node, "metadata.labels") or {}
    if not (value_at(pod, "spec.nodeSelector") or {}).items() <= labels.items():
        return False
    terms = value_at(pod, "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms")
    return selects_node(terms, node)


def tolerates(pod: Mapping[str, Any], taint: Mapping[str, Any]) -> bool:
    return taint.get("effect") == "PreferNoSchedule" or any(
        one.get("key") in (None, "", taint["key"])
        and one.get("effect") in (None, "", taint.get("effect"))
        and (one.get("operator") == "Exists" or (one.get("value") or "") == (taint.get("value") or ""))
        for one in value_at(pod, "spec.tolerations") or ()
    )
