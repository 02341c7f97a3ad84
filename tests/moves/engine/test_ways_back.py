"""The decisions of a rollback that brings data back to K3s, in states that a failure or a person has left."""

from dataclasses import dataclass
from datetime import UTC, datetime
from unittest.mock import Mock

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.data.cloudnative_pg.replication import AdmitClients, EndInstances, Follow, Promote, StopWrites
from portkey_migrate.data.copy.copies import Copies
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.inspection.storage.postgres import FENCED
from portkey_migrate.journal.rows import NewRow, Row
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback import runbook
from portkey_migrate.moves.rollback.waivers import RollbackNeeds, Waiver
from tests.support.journals import EMPTY_PLAN

FOLLOW, STOP_WRITES, PROMOTE = Follow("source", "shop", "db"), StopWrites("target", "shop", "db"), Promote("source", "shop", "db")
COPY, OVERWRITE = CopyVolume("shop", "files", "target", "last"), CopyVolume("shop", "files", "target", "last", overwrites=True)
SHUT_DOWN = {"metadata": {"annotations": {"cnpg.io/fencedInstances": '["*"]'}}}
BEING_EMPTIED = {"metadata": {"annotations": {"cnpg.io/reconciliationLoop": "disabled"}}}
EMPTY_REPLICA = {"metadata": {"annotations": {"portkey-migrate.io/as-primary": "{}"}}}
FULL_REPLICA = {**EMPTY_REPLICA, "status": {"currentPrimary": "db-1"}}
PLAIN = {"metadata": {"name": "db"}}


@dataclass
class Cluster:
    """It answers each read with the same object."""

    found: dict | None

    def read(self, _ref):
        return Observation(self.found)

    def list(self, _kind, _namespace=""):
        return [], "1"


def rolling_back(source, target):
    systems = {"source": Cluster(source), "target": Cluster(target)}
    systems["copies"] = Copies(systems, None, b"")
    return Context(
        "app/shop", "pm-1", None, systems, None, None, plan=EMPTY_PLAN, migration=NothingBegun(), identity={"target": ("", "")}, rolling_back=True
    )


def rows(*steps):
    return [NewRow(step.name, stored_items.to_data(step)) for step in steps]


def waive(waiver, steps, context, done=(), begun=()):
    """The names of the rows that replace a rollback which has completed the steps `done`, and has stopped in `begun`."""
    subjects, now = Mock(), datetime(2026, 1, 1, tzinfo=UTC)
    subjects.started_rows.return_value = []
    subjects.journal.transitions.return_value = [Mock(direction="back")]
    earlier = [(step, now) for step in done] + [(step, None) for step in begun]
    subjects.journal.rows.return_value = [
        Row(1, n, step.name, stored_items.to_data(step), attempt=1, done_at=at) for n, (step, at) in enumerate(earlier)
    ]
    return [row.name for row in RollbackNeeds(subjects, Mock(), Mock(id="app/shop"), context).waive(waiver, rows(*steps), Mock(), lambda: None)]


@pytest.mark.parametrize(("source", "has_arrived"), [(SHUT_DOWN, False), (PLAIN, True)], ids=["as the move has left it", "filled and promoted"])
def test_database_that_is_shut_down_on_talos_counts_as_returned_only_if_k3s_was_filled(source, has_arrived):
    context = rolling_back(source, SHUT_DOWN)
    assert bool(FOLLOW.reason_to_leave(context)) == has_arrived
    assert STOP_WRITES.verify(Change(STOP_WRITES.on("target"), FENCED, FENCED), context).passes == has_arrived


@pytest.mark.parametrize(
    ("promotion", "is_admitted", "replicates"),
    [({"refuses_clients": True}, False, False), ({"refuses_clients": True}, True, True), ({}, False, True)],
    ids=["never started", "started", "promoted by an earlier release"],
)
def test_database_is_replicated_back_only_if_talos_may_have_admitted_a_client(promotion, is_admitted, replicates):
    change = Change(PROMOTE.on("target"), None, {"done": True}, promotion)
    recorded = {step("target", "shop", "db").name: change for step in (Promote, *([AdmitClients] if is_admitted else []))}
    assert (FOLLOW.rolls_back(recorded), STOP_WRITES.rolls_back(recorded)) == (replicates, replicates)
    assert EndInstances("target", "shop", "db").rolls_back(recorded)


@pytest.mark.parametrize("source", [BEING_EMPTIED, EMPTY_REPLICA])
def test_talos_is_not_stopped_for_a_database_of_k3s_that_has_no_data(source):
    with pytest.raises(Refused, match="cluster db on K3s was emptied"):
        waive(Waiver(without_copy=True), [FOLLOW, STOP_WRITES, PROMOTE], rolling_back(source, PLAIN), begun=[FOLLOW])


@pytest.mark.parametrize("source", [SHUT_DOWN, FULL_REPLICA])
def test_database_of_k3s_that_has_data_starts_without_a_copy(source):
    assert waive(Waiver(without_copy=True), [FOLLOW, STOP_WRITES, PROMOTE], rolling_back(source, PLAIN), begun=[FOLLOW]) == [PROMOTE.name]


@pytest.mark.parametrize(("done", "left"), [([FOLLOW], [FOLLOW, STOP_WRITES]), ([FOLLOW, STOP_WRITES], [])])
def test_overwriting_does_not_wait_for_a_database_that_has_returned(done, left):
    names = waive(Waiver(overwrite=True), [FOLLOW, STOP_WRITES, COPY, PROMOTE], rolling_back(FULL_REPLICA, PLAIN), done=done)
    assert names == [step.name for step in (*left, COPY, PROMOTE)]


def test_overwriting_can_be_given_up_only_if_talos_has_lost_the_claim():
    with pytest.raises(Refused, match="partly overwritten"):
        waive(Waiver(without_copy=True), [COPY], rolling_back(PLAIN, PLAIN), begun=[OVERWRITE])
    assert "copy-restore:source/files" in waive(Waiver(without_copy=True), [COPY], rolling_back(PLAIN, None), begun=[OVERWRITE])


@pytest.mark.parametrize(("steps", "warns"), [([FOLLOW, STOP_WRITES, PROMOTE], True), ([], False)])
def test_runbook_says_that_it_does_not_bring_a_database_back(steps, warns):
    text = runbook.Runbook("app/shop", rows(*steps), {}, {}).text("prepared", "migrate rollback app shop", "lab")
    assert ("no command here replicates cluster db back" in text) == warns
