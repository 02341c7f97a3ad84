"""The last sync of each ReplicationSource. The check `backup-is-real` looks at what it has saved."""

from collections.abc import Iterator
from dataclasses import replace

from portkey_migrate.core.model import value_at
from portkey_migrate.data.backup_tools.coverage import Coverage, Tool, time_at
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object


def coverage_by(source: Object) -> Coverage:
    claim = f"{value_at(source, 'metadata.namespace')}/{value_at(source, 'spec.sourcePVC')}"
    failing = f"ReplicationSource {value_at(source, 'metadata.name')}" if value_at(source, "status.latestMoverStatus.result") == "Failed" else ""
    schedules = (str(value_at(source, "spec.trigger.schedule") or ""),)
    return Coverage("VolSync", claim, time_at(source, "status.lastSyncTime"), schedules, failing_job=failing)


def scheduled_coverage_by(source: Object) -> Coverage:
    """It has no schedule if no backup follows by itself."""
    is_stopped = value_at(source, "spec.paused") or value_at(source, "spec.trigger.manual")  # facts/volsync#manual-trigger
    return replace(coverage_by(source), schedules=()) if is_stopped else coverage_by(source)


def _coverage(cluster: ClusterObjects) -> Iterator[Coverage]:
    return map(scheduled_coverage_by, cluster.list("ReplicationSource"))


VOLSYNC = Tool(("ReplicationSource",), _coverage)
