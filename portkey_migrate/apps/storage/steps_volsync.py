"""VolSync: takes a backup on the source before the outage, with a manual trigger.

`lastManualSync` is not enough to verify it. If the trigger is set while a sync runs, VolSync reports it as done when that earlier sync ends
(facts/volsync#trigger-during-a-sync), and a backup of an empty directory also succeeds (facts/volsync#success-without-data). A manual trigger
also suspends the schedule (facts/volsync#manual-trigger).
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import ClassVar

from portkey_migrate.apps.storage.volsync import is_idle, last_sync_start
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, unknown
from portkey_migrate.core.steps import Step

MANUAL = "spec.trigger.manual"
REQUESTED_AT = "metadata.annotations.portkey-migrate\\.io/asked-at"
_ROUNDING = 2.0  # seconds by which the start of a sync can look too early (facts/volsync#start-of-a-sync)


@dataclass(frozen=True)
class SafetyBackup(Step):
    """Takes a backup while the app still runs on the source."""

    kind: ClassVar[str] = "safety-backup"
    timeout: ClassVar[float] = 1800.0
    namespace: str
    source: str
    required_checks: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return f"safety-backup:source/{self.source}"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "ReplicationSource", self.namespace, self.source)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MANUAL: f"{context.key}-backup", REQUESTED_AT: context.now().isoformat()}

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        if change.compare(observed) != "after":
            return not_yet("the trigger is not set yet", watch=Ref("source", "ReplicationSource", self.namespace, ""))
        tag = (change.after or {}).get(MANUAL)
        if tag is None or not str(tag).startswith("pm-"):
            return ok("the original trigger is restored")
        return backup_result(
            observed,
            str(tag),
            str((change.after or {}).get(REQUESTED_AT)),
            Ref("source", "ReplicationSource", self.namespace, ""),
        )


def backup_result(observed: Observation, tag: str, requested_at: str, watch: Ref) -> CheckResult:
    """Whether the requested sync has ended, and began after the request. The check `backup-is-real` looks at what it saved."""
    status = value_at(observed.object, "status") or {}
    if status.get("lastManualSync") != tag or not is_idle(observed.object)[0]:
        result = value_at(status, "latestMoverStatus.result")
        return not_yet(f"the backup is running{' (an attempt has failed)' if result == 'Failed' else ''}", watch=watch, waits_for="the safety backup")
    began = last_sync_start(status)
    requested = datetime.fromisoformat(requested_at).timestamp()
    if began is None:
        return unknown("VolSync does not say when the backup began")
    if began < requested - _ROUNDING:
        return block("VolSync reports a sync that began before the requested backup", began=began, asked=requested)
    return ok(f"backup finished in {status.get('lastSyncDuration')}", tag=tag, took=status.get("lastSyncDuration"))
