"""Mutations of the journal: what is recorded before a request, what a resumed step may change, and what a missing reply means."""

from collections.abc import Mapping
from typing import Any

import pytest
from sqlmodel import update

from portkey_migrate.apps.gitops.argocd import engine as argocd
from portkey_migrate.core.items import Undo, step_of
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import acceptance, file, queries, tables, writer
from portkey_migrate.journal.commit import Commits
from portkey_migrate.journal.rows import Row, change_text, undo_text
from portkey_migrate.journal.tables import Rows
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.storage.records import count
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.world import Simulation
from portkey_migrate.moves.engine import late_requests
from portkey_migrate.moves.engine.sender import Sender
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.systems.kube import operation
from portkey_migrate.systems.kube.api import Kube
from tests.long.mutation.lab_run import LabRun, RunResult
from tests.long.mutation.mutation import DIFFERS, DOWN, TWICE, Metric, Mutation, Removal, always_passing


def unprotected_writes(result: RunResult) -> int:
    """Writes that the source accepted and no backup of the target contains, once the app is protected."""
    name, state, world = result.app["name"], result.app["state"], result.world
    return count(data_audit.writes_missing_in_target_backups(world, name, world.started)) if state in ("protected", "committed") else 0


UNPROTECTED = Metric("unprotected_writes", "writes", unprotected_writes)
SCALE = "PATCH vaultwarden/scale@source"
PAUSE_SYNC = "PATCH applications/vaultwarden@source"
REQUEST_SYNC = "PATCH applications/vaultwarden@target"


def forget_earlier_syncs(world: Simulation, app: str) -> None:
    """Argo CD on the target has never synced this app, so the first operation of `migrate` is also the first one with a state."""
    world.store.patch("target", "Application", ARGOCD, app, {"status": {"operationState": None}}, INITIAL_WRITER)


def keep_old_operation_state(patch: pytest.MonkeyPatch) -> None:
    """The patch that requests a sync does not clear the state of the last operation."""
    original = operation.patch

    def patch_without_status(change: Change, observed: Mapping[str, Any]) -> dict[str, Any]:
        body = original(change, observed)
        body.pop("status", None)
        return body

    patch.setattr(operation, "patch", patch_without_status)


def trust_result_of_sync(patch: pytest.MonkeyPatch) -> None:
    """Accept Argo CD's `Succeeded` without looking for the resources."""
    patch.setattr(argocd, "_exists", lambda *_: True)


def compute_change_again(patch: pytest.MonkeyPatch) -> None:
    """A repeated step computes its change from the current state."""
    original = Sender._change_to_send

    def compute_expected(self: Sender, row: Row, item: Step | Undo, seen: Observation) -> Change:
        return self._make_change(item, seen) if isinstance(item, Step) else original(self, row, item, seen)

    patch.setattr(Sender, "_change_to_send", compute_expected)


def overwrite_recorded_change(patch: pytest.MonkeyPatch) -> None:
    """A completed step stores its latest change and undo, and the journal accepts that. The first ones are lost.

    A step that is sent in parts is left alone: its change is computed again for each part.
    """
    statements = tuple(statement for statement in tables.schema() if " rows_once " not in statement)
    for module in (acceptance, file, queries):
        patch.setattr(module, "schema", lambda: statements)
    original = writer.Journal.done

    def done(self: writer.Journal, row: Row, change: Change | None, *arguments: Any) -> Row:
        if change is not None and row.change not in (None, change) and not step_of(stored_items.from_data(row.item)).retry.is_in_parts:
            values = {"change": change_text(change), "undo": undo_text((change.inverse,))}
            self._commits.hold(update(Rows).filter_by(transition=row.transition, n=row.n), values)
        return original(self, row, change, *arguments)

    patch.setattr(writer.Journal, "done", done)


class DeferredTransaction:
    """Replaces a transaction. The writes are committed with the next one."""

    rowcount = 1

    def __init__(self, commits: Commits) -> None:
        self.commits = commits

    def execute(self, statement: Any, values: Mapping[str, Any]) -> DeferredTransaction:
        self.commits.hold(statement, values)
        return self


def record_after_request(patch: pytest.MonkeyPatch) -> None:
    """Commit an attempt after its request instead of before it."""
    original = writer.Journal.attempt

    def deferred_attempt(self: writer.Journal, *arguments: Any) -> Row:
        with pytest.MonkeyPatch.context() as inner_patch:
            inner_patch.setattr(self._commits, "write", lambda write, *_: write(DeferredTransaction(self._commits)))
            return original(self, *arguments)

    patch.setattr(writer.Journal, "attempt", deferred_attempt)


def repeat_at_once(patch: pytest.MonkeyPatch) -> None:
    """Send a request again at once if it gets no reply."""
    original = Sender._send

    def send_twice(self: Sender, row: Row, *arguments: Any) -> Row:
        row = original(self, row, *arguments)
        return original(self, row, *arguments) if row.reply == "no-reply" else row

    patch.setattr(Sender, "_send", send_twice)


def omit_version(patch: pytest.MonkeyPatch) -> None:
    """Send a patch without the `resourceVersion`."""
    original = Kube._write

    def write_without_version(self: Kube, ref: Any, method: str, path: str, body: Mapping[str, Any], *more: Any) -> Any:
        metadata = {key: value for key, value in (body.get("metadata") or {}).items() if key != "resourceVersion"}
        return original(self, ref, method, path, {**body, "metadata": metadata} if method == "PATCH" else body, *more)

    patch.setattr(Kube, "_write", write_without_version)


def ignore_missing_reply(patch: pytest.MonkeyPatch) -> None:
    """If the object is unchanged after a request without a reply, assume that the request will never arrive."""
    patch.setattr(late_requests, "undone_by", lambda *_: None)


MUTATIONS = [
    Mutation(
        "old operationState not cleared",
        keep_old_operation_state,
        LabRun(to="protected", disturbance=forget_earlier_syncs),
        UNPROTECTED,
        guards=(
            Removal("sync-source does not check the resources", trust_result_of_sync),
            Removal("target-backup-is-real always passes", always_passing("target-backup-is-real")),
        ),
        refused_by="sync-source",
    ),
    Mutation(
        "change computed again on resume",
        compute_change_again,
        LabRun(rollback_at="routed", kill_point=f"after {PAUSE_SYNC}"),  # a stop would take its original replicas from the inventory
        DIFFERS,
        guards=(Removal("the recorded change and undo can be overwritten", overwrite_recorded_change),),
    ),
    Mutation(
        "request sent before it is recorded",
        record_after_request,
        LabRun(rollback_at="routed", kill_point=f"after {SCALE}", report_interval=0.5),  # the pause of 4.5 s before the stop is repeated
        DOWN,
    ),
    Mutation(
        "request repeated after a time-out",
        repeat_at_once,
        LabRun(to="protected", fault=("reply-lost", REQUEST_SYNC)),
        TWICE,
        guards=(Removal("patches have no resourceVersion", omit_version),),
    ),
    Mutation(
        "undo skipped after a lost reply",
        ignore_missing_reply,
        LabRun(rollback_at="routed", fault=("delayed-duplicate", PAUSE_SYNC), in_doubt=True, next_command="rollback"),
        DIFFERS,
    ),
]
