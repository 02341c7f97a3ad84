"""Whether a node is alive, and which Pods fit on it.

Reproduces facts/kubernetes#silent-nodes, facts/kubernetes#pods-of-a-deleted-node, facts/kubernetes#telling-clusters-apart,
facts/kubernetes#pods-that-do-not-fit and facts/simplifications#workloads.
"""

import hashlib
import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

from portkey_migrate.lab.api.fields import amount
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, is_ready, key_of
from portkey_migrate.lab.objects.store import Object, has_ended
from portkey_migrate.lab.world import Simulation

# ---- Nodes and Leases ----
# Nodes and their Leases. The renewal time of a Lease is computed when it is read, so a simulated week of heartbeats costs nothing.

NAMESPACE = "kube-node-lease"
RENEW_INTERVAL = 10.0  # seconds between two renewals of a Lease (facts/kubernetes#silent-nodes)
#: Seconds for which a Pod tolerates an unreachable node (the default tolerations).
EVICTION_AFTER = 300.0
#: Seconds after which the Pods of a deleted Node are deleted.
ORPHANS_AFTER = 60.0
#: In intervals. Without it, the time of a renewal can be rounded to the interval before, and the simulation would wait for it forever.
_ROUNDING = 1e-6
NOT_READY_AFTER = 50.0  # seconds of silence after which a node is NotReady


class Leases:
    """The current renewal times of Leases. The store calls it whenever a Lease is read."""

    def __init__(self, silent: dict[tuple[str, str], float]) -> None:
        self.silent_nodes = silent
        self.nodes: dict[str, tuple[str, str]] = {}  # the Lease's uid → cluster and node

    def renewed(self, lease: Object, now: float) -> tuple[Object, float | None]:
        """The Lease with its latest renewal time, and the next one. A frozen node does not renew it."""
        node = self.nodes.get(lease["metadata"]["uid"])
        if node is None:
            return lease, None
        phase = int(hashlib.sha256("/".join(node).encode()).hexdigest()[:6], 16) % 10_000 / 1000.0
        stopped_at = self.silent_nodes.get(node)
        until = min(now, stopped_at) if stopped_at is not None else now
        last = math.floor((until - phase) / RENEW_INTERVAL + _ROUNDING) * RENEW_INTERVAL + phase
        renew_time = datetime.fromtimestamp(last, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        next_renewal = None if stopped_at is not None else last + RENEW_INTERVAL
        if lease["spec"].get("renewTime") == renew_time:
            return lease, next_renewal
        return {**lease, "spec": {**lease["spec"], "renewTime": renew_time}}, next_renewal


@dataclass
class NodeLifecycle(Controller):
    """Marks a silent node as NotReady after fifty seconds, and as Ready when it reports again. Deletes the Pods of a deleted node."""

    name = "node-lifecycle-controller"
    kinds = frozenset({"Node"})

    orphaned: dict[str, float] = field(default_factory=dict)  # deleted node → time at which its Pods are deleted

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        yield key_of(obj), 0.1

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        node = self.get(world, "Node", *key)
        if node is None:
            return self._delete_orphans(world, now, key[1])
        self.orphaned.pop(key[1], None)
        silent_since = world.environment.silent_nodes.get((self.cluster, key[1]))
        unknown = any(one["type"] == "Ready" and one["status"] == "Unknown" for one in node["status"]["conditions"])
        if silent_since is None:
            if unknown:
                if f"{self.cluster}/kubelet-network" in world.controllers:  # it is not ready until the network plugin runs there
                    self.set_conditions(world, node, {"type": "Ready", "status": "False", "reason": "KubeletNotReady"})
                else:
                    self.set_conditions(world, node, {"type": "Ready", "status": "True", "reason": "KubeletReady"})
                self._set_pods_ready(world, key[1], "True")
            return None
        if now < silent_since + NOT_READY_AFTER:
            return silent_since + NOT_READY_AFTER
        if not unknown:
            self.set_conditions(world, node, {"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"})
            self._set_pods_ready(world, key[1], "False")
        return self._evict(world, now, key[1], silent_since + NOT_READY_AFTER)

    def _evict(self, world: Simulation, now: float, node: str, unreachable_since: float) -> float | None:
        """The taint manager only marks Pods: they exist until the node reports their end."""
        later = []
        for pod in self.list(world, "Pod"):
            if pod["spec"].get("nodeName") == node and is_active(pod):
                seconds = {toleration.get("key"): toleration.get("tolerationSeconds") for toleration in pod["spec"].get("tolerations", ())}
                if now < (due := unreachable_since + (seconds.get("node.kubernetes.io/unreachable") or EVICTION_AFTER)):
                    later.append(due)
                else:
                    self.delete(world, pod)
        return min(later, default=None)

    def _set_pods_ready(self, world: Simulation, node: str, status: str) -> None:
        """Pods of a node that is NotReady are not ready either, so the endpoints change then (facts/kubernetes#silent-nodes)."""
        for pod in self.list(world, "Pod"):
            if pod["spec"].get("nodeName") == node and is_active(pod) and pod.get("status", {}).get("phase") == "Running":
                if status == "True" and not self._runs(world, pod):
                    continue  # its processes ended with the machine: the kubelet starts them again
                self.set_conditions(world, pod, {"type": "Ready", "status": status})

    def _runs(self, world: Simulation, pod: Object) -> bool:
        kubelets: Any = world.controllers[f"{self.cluster}/kubelet"]
        return bool(kubelets.stages.get(pod["metadata"]["uid"], ("",))[0] == "runs")

    def _delete_orphans(self, world: Simulation, now: float, node: str) -> float | None:
        """The garbage collector of Pods looks at a missing node twice before it deletes (facts/kubernetes#pods-of-a-deleted-node)."""
        pods = [pod for pod in self.list(world, "Pod") if pod["spec"].get("nodeName") == node]
        if not pods:
            self.orphaned.pop(node, None)
            return None
        due = self.orphaned.setdefault(node, now + ORPHANS_AFTER)
        if now < due:
            return due
        for pod in pods:
            self.delete(world, pod, grace=0)
        return None


# ---- scheduler ----
# Where a Pod fits: CPU, memory and other resources of the nodes, their taints and labels. The reasons are worded as in the real scheduler.


def requests(pod: Object) -> dict[str, Decimal]:
    """What the containers of a Pod request together, and one of `pods`."""
    out = {"pods": Decimal(1)}
    for container in pod["spec"]["containers"]:
        resources = container.get("resources", {})
        for name, value in {**resources.get("limits", {}), **resources.get("requests", {})}.items():
            out[name] = out.get(name, Decimal(0)) + amount(value)
    return out


def nodes_with(volume: Object) -> set[str] | None:
    """The nodes that have a local volume; None if all can reach it."""
    terms = volume["spec"].get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", ())
    expressions = [one for term in terms for one in term.get("matchExpressions", ()) if one["key"] == "kubernetes.io/hostname"]
    return {value for one in expressions for value in one["values"]} if expressions else None


def nodes_that_fit(
    pod: Object, volumes: Collection[Object], nodes: Sequence[Object], pods: Iterable[Object], works: Callable[[str], bool]
) -> tuple[list[str], str]:
    """The nodes on which the Pod fits, and why the others do not. `volumes`: those of its claims. `works`: whether a node answers."""
    used: dict[str, dict[str, Decimal]] = {}
    for other in pods:
        node = other["spec"].get("nodeName", "")
        if node and not has_ended(other):
            total = used.setdefault(node, {})
            for name, value in requests(other).items():
                total[name] = total.get(name, Decimal(0)) + value
    fitting: list[str] = []
    reasons: Counter[str] = Counter()
    for node in nodes:
        name = node["metadata"]["name"]
        found = _reasons(pod, node, used.get(name, {})) or ([] if works(name) else ["node(s) had untolerated taint(s)"])
        if not found and any((with_volume := nodes_with(volume)) is not None and name not in with_volume for volume in volumes):
            found = ["node(s) didn't match PersistentVolume's node affinity"]
        reasons.update(found)
        if not found:
            fitting.append(name)
    texts = sorted(f"{count} {reason}" for reason, count in reasons.items())
    return fitting, f"0/{len(nodes)} nodes are available{': ' if texts else ''}{', '.join(texts)}."


def _refusal(node: Object, tolerations: Sequence[Object]) -> str:
    """Why a node accepts no Pod with these tolerations; "" if it does."""
    tolerated = {(toleration.get("key"), toleration.get("effect")) for toleration in tolerations if toleration.get("operator") == "Exists"}
    taints = {(taint["key"], taint["effect"]) for taint in node.get("spec", {}).get("taints", ())}
    tainted = any(effect in ("NoSchedule", "NoExecute") for _, effect in taints - tolerated)
    if node.get("spec", {}).get("unschedulable"):
        return "node(s) were unschedulable"
    return "" if is_ready(node) and not tainted else "node(s) had untolerated taint(s)"


def _matches_affinity(pod: Object, node: Object) -> bool:
    """The affinity that a Pod requires: one of the terms, with all its expressions. Of the operators, only `In` is simulated."""
    required = pod["spec"].get("affinity", {}).get("nodeAffinity", {}).get("requiredDuringSchedulingIgnoredDuringExecution")
    labels, fields = node["metadata"].get("labels", {}), {"metadata.name": node["metadata"]["name"]}
    return required is None or any(
        all(labels.get(one["key"]) in one["values"] for one in term.get("matchExpressions", ()))
        and all(fields[one["key"]] in one["values"] for one in term.get("matchFields", ()))
        for term in required["nodeSelectorTerms"]
    )


def _reasons(pod: Object, node: Object, used: Mapping[str, Decimal]) -> list[str]:
    """Only the first check that fails is reported, but all resources that are missing."""
    tolerations = pod["spec"].get("tolerations", ())
    refusal = "" if {"operator": "Exists"} in tolerations else _refusal(node, tolerations)  # such a Pod runs on every node
    if refusal:
        return [refusal]
    if not pod["spec"].get("nodeSelector", {}).items() <= node["metadata"].get("labels", {}).items() or not _matches_affinity(pod, node):
        return ["node(s) didn't match Pod's node affinity/selector"]
    allocatable = node.get("status", {}).get("allocatable", {})
    missing = [name for name, value in requests(pod).items() if value + used.get(name, Decimal(0)) > amount(allocatable.get(name, "0"))]
    return ["Too many pods" if name == "pods" else f"Insufficient {name}" for name in missing]
