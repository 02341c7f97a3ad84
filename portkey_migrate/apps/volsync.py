"""VolSync: its status, and the steps that take a backup or continue the backups on Talos.

VolSync also reports `result: Successful` if it has saved nothing (facts/volsync#success-without-data). So only a log line that names a snapshot
proves a backup. The status contains the last 1024 bytes of the log.
"""

import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

import durationpy

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD, FLUX, MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked, NotServed
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, unknown
from portkey_migrate.core.model.shown_details import SavedSnapshot
from portkey_migrate.core.steps import Sharing, Step
from portkey_migrate.core.titles import Title

# ---- status ----

_DEFINITION = "replicationsources.volsync.backube"
#: Added to the path of a repository for the target, and to the name of its Secret where that cannot stay.
TARGET_SUFFIX = "-talos"
_SAVED = re.compile(r"^snapshot ([0-9a-f]{8,}) saved$", re.MULTILINE)
_NOTHING = re.compile(r"Directory is empty|^No eligible|No data will be restored|^Fatal|^ERROR", re.MULTILINE)
_NEW = re.compile(r"^created restic repository", re.MULTILINE)  # an error if the app had backups: the path of the repository has changed
_BUSY = frozenset({"SyncInProgress", "CleaningUp", "Error"})


def saved_snapshot(status: object, *, new: bool = False) -> CheckResult:
    """Whether the newest sync saved a snapshot, according to its log. `new`: the sync may have created the repository.

    See facts/volsync#success-without-data.
    """
    result, logs = value_at(status, "latestMoverStatus.result"), value_at(status, "latestMoverStatus.logs") or ""
    if result != "Successful":
        return block(f"the latest VolSync sync ended with {result}", value=result)
    if nothing := _NOTHING.search(logs) or (None if new else _NEW.search(logs)):
        return block(f"VolSync reports Successful, but its log says {nothing.group(0)!r}", value=result)
    if found := _SAVED.search(logs):
        return ok(f"restic snapshot {found[1]}", details=SavedSnapshot(found[1]))
    return unknown("the VolSync log does not say that a snapshot was saved")


def last_sync_start(status: Mapping[str, object]) -> float | None:
    """When the last completed sync began. VolSync reports only its end and its duration."""
    if not status.get("lastSyncTime"):
        return None
    took = durationpy.from_str(str(status.get("lastSyncDuration") or "0s"))
    return (datetime.fromisoformat(str(status["lastSyncTime"])) - took).timestamp()


def is_idle(source: object) -> tuple[bool, str]:
    """Whether no sync is running, and the reason that VolSync reports."""
    reason = str(condition_of(source, "Synchronizing").get("reason", ""))
    return not value_at(source, "status.lastSyncStartTime") and reason not in _BUSY, reason or "no status yet"


def secret_of(source: object) -> str:
    """The Secret with which a ReplicationSource reaches its destination. Without one, it cannot continue on Talos."""
    fields = ("restic.repository", "rclone.rcloneConfig", "rsyncTLS.keySecret", "rsync.sshKeys")
    return next((str(name) for field in fields if (name := value_at(source, f"spec.{field}"))), "")


def uses_restic(source: object) -> bool:
    return value_at(source, "spec.restic") is not None


def mover_of(backup: str) -> tuple[str, str]:
    """Namespace and name of the Job with which VolSync makes a backup. `backup`: "namespace/name" of its ReplicationSource."""
    namespace, _, name = backup.partition("/")
    return namespace, f"volsync-src-{name}"


def replication_sources(context: Context, side: str, namespace: str) -> Sequence[Mapping[str, Any]]:
    """The ReplicationSources of a namespace; none on a cluster without VolSync.

    An API server that has just started does not serve them for a moment, but it already has their definition.
    """
    try:
        return context.list(side, "ReplicationSource", namespace)
    except NotServed:
        if context.get(Ref(side, "CustomResourceDefinition", "", _DEFINITION)).object is not None:
            raise
        return ()


def secret_on_target(context: Context, namespace: str, secret: str) -> str:
    """The name of the Secret with the target's repository.

    Flux, or the controller that owns the Secret, would write the repository of K3s into a Secret of the same name.
    """
    inventory = context.inventory
    if is_deployed_by_flux(context):
        return f"{secret}{TARGET_SUFFIX}"
    if inventory is None or not inventory.owned or context.uses("target", ARGOCD):
        return secret  # Git has a Secret for each cluster, or an earlier release has copied this one
    is_owned = value_at(context.get(Ref("source", "Secret", namespace, secret)).object, "metadata.ownerReferences")
    return f"{secret}{TARGET_SUFFIX}" if is_owned else secret


def is_deployed_by_flux(context: Context) -> bool:
    """Whether Flux deploys the app on the target after its move."""
    return context.inventory is not None and bool(context.inventory.deployed_by) and context.uses("target", FLUX)


# ---- the backup before the downtime ----

MANUAL = "spec.trigger.manual"
REQUESTED_AT = annotation_path("portkey-migrate.io/asked-at")
_ROUNDING = 2.0  # seconds by which the start of a sync can look too early (facts/volsync#start-of-a-sync)


class SafetyBackup(Step):
    """Takes a backup while the app still runs on the source.

    `lastManualSync` is not enough to verify it. If the trigger is set while a sync runs, VolSync reports it as done when that earlier sync ends
    (facts/volsync#trigger-during-a-sync), and a backup of an empty directory also succeeds (facts/volsync#success-without-data). A manual trigger
    also suspends the schedule (facts/volsync#manual-trigger).
    """

    kind = "safety-backup"
    name_format = "safety-backup:source/{source}"
    title = Title("Back up on K3s")
    timeout = 1800.0
    namespace: str
    source: str
    required_checks: tuple[str, ...] = ()

    def ref(self, context: Context) -> Ref:
        return Ref("source", "ReplicationSource", self.namespace, self.source)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MANUAL: f"{context.key}-backup", REQUESTED_AT: context.now().isoformat()}

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        watch = Ref("source", "ReplicationSource", self.namespace, "")
        if change.compare(observed) != "after":
            return not_yet("the trigger is not set yet", watch=watch)
        tag = (change.after or {}).get(MANUAL)
        if tag is None or not str(tag).startswith("pm-"):
            return ok("the original trigger is restored")
        return backup_result(observed, str(tag), str((change.after or {}).get(REQUESTED_AT)), watch)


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
        return block("VolSync reports a sync that began before the requested backup", value=began, threshold=requested)
    return ok(f"backup finished in {status.get('lastSyncDuration')}")


# ---- backups on a target without a GitOps engine ----

_REPOSITORY = "RESTIC_REPOSITORY"
SECRET_FIELD = "spec.restic.repository"  # noqa: S105 (a field path)
#: With these, Flux leaves an object as it is (facts/flux#drift).
NOT_RECONCILED = {annotation_path(key): "disabled" for key in ("kustomize.toolkit.fluxcd.io/reconcile", "helm.toolkit.fluxcd.io/driftDetection")}


class CopyBackupRepository(Step):
    """Copies the Secret that names the repository of a backup, with `-talos` added to the repository's path.

    In one repository, each cluster would delete the backups of the other (facts/volsync#one-writer-per-repository). A Secret that the operator
    has created on the target is used as it is. The Secret of another mover than restic is not changed.
    """

    kind = "backup-repository"
    name_format = "backup-repository:target/{namespace}/{replication_source}"
    title = Title("Back up on Talos", undo="Stop the backups on Talos")
    verbs = ("get", "create", "delete")
    sharing = Sharing.WITH_APPS
    namespace: str
    replication_source: str

    def ref(self, context: Context) -> Ref:
        name = self._original(context)
        return Ref("target", "Secret", self.namespace, secret_on_target(context, self.namespace, name) if self._suffixes(context) else name)

    def _backup(self, context: Context) -> object:
        return context.get(Ref("source", "ReplicationSource", self.namespace, self.replication_source)).object

    def _suffixes(self, context: Context) -> dict[str, str]:
        return {_REPOSITORY: TARGET_SUFFIX} if uses_restic(self._backup(context)) else {}

    def _original(self, context: Context) -> str:
        if not (secret := secret_of(self._backup(context))):
            raise Blocked(f"ReplicationSource {self.namespace}/{self.replication_source} on K3s names no Secret")
        return secret

    def possible_calls(self, context: Context) -> list[tuple[str, Ref]]:
        return [(verb, Ref("target", "Secret", self.namespace, "")) for verb in self.verbs]

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is not None:
            return {}
        name = self._original(context)
        values = value_at(context.get(Ref("source", "Secret", self.namespace, name)).object, "data") or {}
        if not values or self._suffixes(context).keys() - values.keys():
            raise Blocked(f"Secret {self.namespace}/{name} on K3s does not exist, or has no key {_REPOSITORY}")
        return {**{f"data.{escape_key(key)}": value for key, value in values.items() if key != _REPOSITORY}, MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return {"copy-of": f"source/{self.namespace}/{self._original(context)}", "copy-with-suffix": self._suffixes(context)}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Deletes a created Secret, also if the operator has put another repository into it since."""
        return (change.inverse,) if change.before is not None else (Change(change.ref, before={MADE_BY_FIELD: context.key}, after=None),)


class CopyBackupSchedule(CopyObject):
    """Creates the target's ReplicationSource. It comes last because it starts a backup at once (facts/volsync#first-sync)."""

    kind = "backup-schedule"
    title = Title("Back up on Talos", undo="Stop the backups on Talos")
    effect = "backs-up:target"

    def content(self, context: Context) -> Fields:
        """Leaves out the trigger of the safety backup, which would switch the schedule off (facts/volsync#manual-trigger)."""
        content = {path: value for path, value in super().content(context).items() if not (path == MANUAL and str(value).startswith("pm-"))}
        if content.get(SECRET_FIELD):
            content[SECRET_FIELD] = secret_on_target(context, self.namespace, content[SECRET_FIELD])
        return content | (NOT_RECONCILED if is_deployed_by_flux(context) else {})
