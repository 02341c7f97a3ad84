"""Relays, and workloads beside an app in its namespace: what `migrate` has created must not keep their Pods from starting."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from portkey_migrate.lab.app_facts import APP, is_relay
from portkey_migrate.lab.controllers.admission import next_pod, start_refusal
from portkey_migrate.lab.worlds.chart import is_part_of

if TYPE_CHECKING:
    from portkey_migrate.lab.objects.store import Object
    from portkey_migrate.lab.world import Simulation

_WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "CronJob")


def reasons(world: Simulation) -> Iterator[str]:
    """One for each workload that should run, and whose Pod would not return if it were deleted now."""
    for cluster in sorted(world.store.objects):
        for workload in (workload for kind in _WORKLOADS for workload in world.store.list(cluster, kind) if _is_running_neighbour(workload)):
            if "pm-fence" in (refusal := start_refusal(world, cluster, next_pod(workload))):
                name = "/".join((cluster, workload["kind"], workload["metadata"]["namespace"], workload["metadata"]["name"]))
                yield f"{name} is not part of a moved app, but its Pods are refused: {refusal}"
        for relay in world.store.list(cluster, "ReplicaSet"):
            if is_relay(pod := next_pod(relay)) and relay["spec"]["replicas"] and (refusal := start_refusal(world, cluster, pod)):
                yield f"a lost Pod of {cluster}/{relay['metadata']['namespace']}/{relay['metadata']['name']} would not return: {refusal}"


def _is_running_neighbour(workload: Object) -> bool:
    """An app of the world is judged by its state. An operator owns the workloads that it has created."""
    metadata = workload["metadata"]
    is_own = is_part_of(workload, metadata["namespace"]) or APP in metadata.get("labels", {}) or metadata.get("ownerReferences")
    return not is_own and workload["spec"].get("replicas") != 0 and not workload["spec"].get("suspend")
