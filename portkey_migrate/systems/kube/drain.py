"""Treats the Pods that a drain has to move off a node as one object, `Drain`.

As with `kubectl drain`, Pods of DaemonSets, static Pods and finished ones stay. An eviction respects PodDisruptionBudgets, a DELETE does not
(facts/kubernetes#drains-and-disruption-budgets). So a Pod is only deleted if its budget can never be met, and by a step of its own.
The last ready Pod of a workload moves only when an evicted one is ready again: neither relays nor Talos' CoreDNS have a budget.
Longhorn's Pods are never deleted. Those that serve its volumes are evicted last, once Longhorn has removed their budgets.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from portkey_migrate.core.cluster.drained_pods import (
    budgets_of,
    has_to_move,
    is_blocked,
    is_of_longhorn,
    name_of,
    serves_volumes,
    waits_for_replacement,
)
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.systems.kube.catalog import url
lazy from portkey_migrate.systems.kube.reader import Reader

#: Fields of the object. `pods`: still to be evicted. `blocked`: those whose budget can never be met. `ending`: evicted, but not gone yet.
#: `protected`: Pods of Longhorn whose turn has not come.
PODS, BLOCKED, ENDING, PROTECTED = "pods", "blocked", "ending", "protected"


def read(kube: Reader, node: str, now: datetime) -> Observation:
    """The object of a node. It has no version: each eviction names the uid of its Pod."""
    pods = [pod for pod in kube.list("Pod", fields=f"spec.nodeName={node}")[0] if has_to_move(pod) or serves_volumes(pod)]
    budgets = kube.list("PodDisruptionBudget")[0] if pods else ()
    staying = {name_of(one): one for one in pods if "deletionTimestamp" not in one["metadata"]}
    are_apps_left = not all(map(serves_volumes, pods))  # one that is ending still writes
    protected = sorted(name for name, pod in staying.items() if serves_volumes(pod) and (are_apps_left or budgets_of(pod, budgets)))
    blocked = sorted(name for name, pod in staying.items() if not is_of_longhorn(pod) and is_blocked(budgets_of(pod, budgets)))
    ending = sorted(name_of(one) for one in pods if name_of(one) not in staying)
    uids = {name: one["metadata"]["uid"] for name, one in staying.items()}
    everywhere = kube.list("Pod")[0] if staying else ()
    held = sorted(name for name, pod in staying.items() if waits_for_replacement(pod, everywhere, now))
    evictable = sorted(staying.keys() - {*blocked, *protected})
    return Observation({PODS: evictable, BLOCKED: blocked, ENDING: ending, PROTECTED: protected, "held": held, "uids": uids})


def request(change: Change, seen: Observation, refused: Mapping[str, int]) -> tuple[str, str, str, dict[str, Any]]:
    """The request that moves the next Pod: its name, the method, the path and the body. `refused`: how often each Pod was refused before."""
    restart = BLOCKED in (change.after or {})
    waiting = {*((seen.object or {}).get(BLOCKED if restart else PODS) or ())}.difference((seen.object or {}).get("held") or ())
    if not waiting:
        raise Conflict(f"{change.ref}: no Pod can move now")
    name = min(waiting, key=lambda one: (refused.get(one, 0), one))  # one Pod that has to wait does not stop the others
    namespace, _, pod = name.partition("/")
    options = {"preconditions": {"uid": (seen.object or {})["uids"][name]}}
    path = url("Pod", namespace, pod)
    if restart:
        return name, "DELETE", path, {"apiVersion": "v1", "kind": "DeleteOptions", **options}
    metadata = {"name": pod, "namespace": namespace}
    return name, "POST", f"{path}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata, "deleteOptions": options}


def commands(change: Change, kubectl: Sequence[str]) -> list[list[str]]:
    """For the rollback runbook."""
    node = change.ref.name
    drain = [*kubectl, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data"]
    return [drain, [*kubectl, "get", "pods", "-A", "--field-selector", f"spec.nodeName={node}"]]
