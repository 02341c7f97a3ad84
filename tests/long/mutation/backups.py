"""Mutations of the backups: their tags, their contents, their repository and their schedule."""

import pytest

from portkey_migrate.apps import volsync as storage_volsync
from portkey_migrate.core.model import Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.data import backups
from portkey_migrate.lab.faults import CallHook, add_hook
from portkey_migrate.lab.scenarios.backups import start_backup
from portkey_migrate.lab.storage.records import count
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.world import Simulation
from tests.long.mutation.lab_run import APP, LabRun
from tests.long.mutation.mutation import DIFFERS, Metric, Mutation, Removal, always_passing, change_rollback, without

UNBACKED = Metric(
    "unbacked_writes", "writes", lambda result: count(data_audit.writes_missing_in_source_backups(result.world, APP, result.world.started))
)
FOREIGN = Metric("foreign_backups", "backups", lambda result: data_audit.target_backups_in_source_repository(result.world, APP))


# ---- disturbances ----


def start_scheduled_backup(world: Simulation, app: str) -> None:
    """While the app is being prepared, its scheduled backup begins. It runs for at least a minute."""
    add_hook(world, CallHook("after", "source", "POST", rf"/namespaces/{app}/replicasets", start_backup, (app,)))


def empty_source_directory(world: Simulation, app: str) -> None:
    """From now on, backups find an empty directory. The last scheduled one was complete."""
    world.volsync.empty.add(f"source/{app}/{app}")


# ---- mutations ----


def check_only_the_tag(patch: pytest.MonkeyPatch) -> None:
    """Accept a backup if `lastManualSync` is the tag of `migrate`."""

    def check_backup(seen: Observation, tag: str, _: str, watch: Ref) -> CheckResult:
        return ok() if value_at(seen.object, "status.lastManualSync") == tag else not_yet("the backup runs", watch=watch)

    patch.setattr(storage_volsync, "backup_result", check_backup)


def check_only_the_result(patch: pytest.MonkeyPatch) -> None:
    """Accept a backup if the mover was `Successful`, without reading its log."""

    def check_result(status: object, **_: bool) -> CheckResult:
        result = value_at(status, "latestMoverStatus.result")
        return ok(result=result) if result == "Successful" else block(f"the mover ended {result}")

    patch.setattr(backups, "saved_snapshot", check_result)


MUTATIONS = [
    Mutation(
        "backup tag set during a scheduled sync",
        always_passing("volsync-is-idle"),
        LabRun(to="protected", disturbance=start_scheduled_backup),
        UNBACKED,
        guards=(Removal("safety-backup checks only the tag", check_only_the_tag),),
        refused_by="safety-backup",
    ),
    Mutation(
        "empty backup accepted",
        check_only_the_result,
        LabRun(to="protected", disturbance=empty_source_directory),
        UNBACKED,
    ),
    Mutation(
        "backup into the source's repository",
        always_passing("target-repository-is-its-own"),
        LabRun(to="protected", scenario="repository-not-own"),
        FOREIGN,
    ),
    Mutation("backup schedule not resumed", change_rollback(without("undo-safety-backup")), LabRun(rollback_at="routed"), DIFFERS),
]
