"""Reads the status of VolSync, for steps and checks.

VolSync also reports `result: Successful` if it has saved nothing (facts/volsync#success-without-data). So only a log line that names a
snapshot proves a backup. The status contains the last 1024 bytes of the log.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown

_DEFINITION = "replicationsources.volsync.backube"
#: Added to the path of a repository for the target, and to the name of its Secret where that cannot stay.
TARGET_SUFFIX = "-talos"
_SAVED = re.compile(r"^snapshot ([0-9a-f]{8,}) saved$", re.MULTILINE)
_NOTHING = re.compile(r"Directory is empty|^No eligible|No data will be restored|^Fatal|^ERROR", re.MULTILINE)
_NEW = re.compile(r"^created restic repository", re.MULTILINE)  # an error if the app had backups: the path of the repository has changed
_BUSY = frozenset({"SyncInProgress", "CleaningUp", "Error"})


def seconds(duration: str) -> float:
    """Converts a duration of Go, such as `1m2.5s`, to seconds."""
    units = {"h": 3600.0, "m": 60.0, "s": 1.0, "ms": 0.001, "us": 1e-6, "µs": 1e-6, "ns": 1e-9}
    return sum(float(number) * units[unit] for number, unit in re.findall(r"([0-9.]+)(h|ms|m|us|µs|ns|s)", duration))


def saved_snapshot(status: object, *, new: bool = False) -> CheckResult:
    """Whether the newest sync saved a snapshot, according to its log. `new`: the sync may have created the repository.

    See facts/volsync#success-without-data.
    """
    result, logs = value_at(status, "latestMoverStatus.result"), value_at(status, "latestMoverStatus.logs") or ""
    if result != "Successful":
        return block(f"the newest sync of VolSync ended with {result}", result=result)
    if nothing := _NOTHING.search(logs) or (None if new else _NEW.search(logs)):
        return block(f"VolSync reports Successful, but its log says {nothing.group(0)!r}", result=result)
    found = _SAVED.search(logs)
    return (
        ok(f"restic snapshot {found.group(1)}", snapshot=found.group(1))
        if found
        else unknown("the log of VolSync does not say that a snapshot was saved")
    )


def last_sync_start(status: Mapping[str, object]) -> float | None:
    """When the last completed sync began. VolSync reports only its end and its duration."""
    if not status.get("lastSyncTime"):
        return None
    return datetime.fromisoformat(str(status["lastSyncTime"])).timestamp() - seconds(str(status.get("lastSyncDuration") or "0s"))


def is_idle(source: object) -> tuple[bool, str]:
    """Whether no sync is running, and the reason that VolSync reports."""
    one = value_at(source, "status") or {}
    reason = next((str(c.get("reason")) for c in one.get("conditions") or [] if c.get("type") == "Synchronizing"), "")
    return not one.get("lastSyncStartTime") and reason not in _BUSY, reason or "no status yet"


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
    except NotServed as missing:
        try:
            definition = context.get(Ref(side, "CustomResourceDefinition", "", _DEFINITION)).object
        except Unreachable:
            raise missing from None
        if definition is not None:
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
