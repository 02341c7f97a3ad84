"""An app that has been down on K3s since a drain, as `accept-waiting` allows. Its move relies on what was recorded before that drain."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.apps.nodes.placement import device_of
from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.model.results import RECORDED_ANSWERS

WAITS = "the app has no node on K3s since a drain, as the plan accepts"


def before_the_drain(context: Context) -> Mapping[str, Any]:
    """The `answers` of the app, and the `digests` of its images. Empty unless the app waits now."""
    if context.inventory is None:
        return {}
    nodes = (f"node/{name}" for name, node in context.plan.nodes.items() if node.accept_waiting)
    results = (context.migration.passed_entry_check(node, "waiting-apps-can-move") for node in nodes if context.migration.reached(node, "drained"))
    records = [record for result in results if result is not None and (record := result.values.get(RECORDED_ANSWERS, {}).get(context.subject))]
    pods = (pod for member in context.inventory.members for pod in context.pods(member.ref("source")) if not is_ready(pod))
    waits = records and any(condition_of(pod, "PodScheduled").get("reason") == "Unschedulable" or device_of(pod) for pod in pods)
    return max(records, key=lambda record: len(record["answers"])) if waits else {}  # a later drain has found it down
