"""Questions before an outage and before a rollback show measured values, and mark estimates as such."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import chain
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.items import Confirm
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Direction, Ref
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.data.volumes.ceph import RestorePoint
from portkey_migrate.journal.expected_downtime import Downtime, Downtimes
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.moves.engine.execution import resumed_event
from portkey_migrate.moves.engine.outage_record import OutageEvents
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.questions.questions import fill_in, refuse_without_operator
from portkey_migrate.moves.recorded.stored_items import to_data
from portkey_migrate.moves.rollback.question import question_about_all, rollback_question
from portkey_migrate.moves.state_machines.node import CONVERTED
from portkey_migrate.moves.triggers.back import Rollback
from tests.support.fake_clock import FakeClock
from tests.support.inventories import make_image, make_inventory
from tests.support.journals import EMPTY_PLAN
from tests.support.vaultwarden import APP

NOW = datetime(2026, 11, 24, 14, 6, tzinfo=UTC)
VOLUME = make_image("vaultwarden", "csi-vol-1")
FOUND = make_inventory("vaultwarden", VOLUME)
QUESTION = "Expected: {down}. Automatic rollback: {automatic_rollback}. Later rollback: {requested_rollback}. Continue?"


def _context(**more: Any) -> Context:
    unused: Any = None
    return Context("app/vaultwarden", "", unused, {}, unused, unused, plan=EMPTY_PLAN, migration=NothingBegun(), inventory=FOUND, **more)


def _move(id_: int, direction: Direction, begun: float, down: float | None = None, up: float | None = None, reaches: str = "quiesced") -> Transition:
    def when(seconds: float | None) -> datetime | None:
        return None if seconds is None else NOW + timedelta(seconds=seconds)

    leaves, begun_at = "prepared", NOW + timedelta(seconds=begun)
    return Transition(
        id_,
        "app/vaultwarden",
        leaves,
        reaches,
        direction,
        "handover",
        f"pm-8f2c-{id_}",
        "",
        "0",
        {},
        begun_at,
        down_from=when(down),
        down_to=when(up),
    )


def test_question_names_each_downtime_with_its_basis() -> None:
    question = fill_in(QUESTION, Downtimes(Downtime(8, "a"), Downtime(41, "b")), METHODS["handover"])
    assert question == "Expected: about 8s (a). Automatic rollback: about 45s (b). Later rollback: about 45s (b). Continue?"


@pytest.mark.parametrize(
    ("method", "text"),
    [
        (METHODS["handover"], "with the new data is possible until you upgrade the app or decommission K3s"),
        (METHODS["copy"], "with the new data is possible until you upgrade the app, decommission K3s, or convert a node with its old data"),
        (METHODS["singleton"], "is possible until K3s is decommissioned"),
    ],
)
def test_question_promises_only_what_the_method_guarantees(method: Method, text: str) -> None:
    assert fill_in("`migrate rollback` {rollback_keeps}.", Downtimes(), method) == f"`migrate rollback` {text}."


@pytest.mark.parametrize(
    ("wait", "text"),
    [
        (0, ""),
        (30, "; new connections wait for up to 30s (connection-wait), so some users may see errors"),
        (120, "; new connections wait for up to 2m"),
    ],
)
def test_question_warns_if_the_downtime_outlasts_the_wait(wait, text):
    assert fill_in("{waiting}", Downtimes(Downtime(60)), METHODS["handover"], wait=wait) == text


def test_question_without_braces_is_unchanged() -> None:
    """The question of a stateless app contains no estimate."""
    assert fill_in("Switch over?", Downtimes(), METHODS["handover"]) == "Switch over?"


def _subjects_with_operator(**answers: bool) -> Any:
    operator = SimpleNamespace(can_answer=lambda **_: "yes" in answers, confirm=lambda _: answers["yes"])
    subjects: Any = SimpleNamespace(
        ports=SimpleNamespace(operator=operator),
        plan=SimpleNamespace(connection_wait=30.0, name="home"),
        journal=SimpleNamespace(transitions=lambda _: [], check_records=lambda _: [], latest_trials=dict),
        method=lambda subject: METHODS[subject.method],
        switchover_attempted=lambda _: False,
        context=lambda _: None,
    )
    return subjects


def test_question_that_nobody_can_answer_names_no_time_that_was_not_measured() -> None:
    with pytest.raises(Usage) as refused:
        refuse_without_operator(_subjects_with_operator(), Subject("app", "vaultwarden", "prepared", 7, "handover"), "quiesced", [Confirm(QUESTION)])
    assert refused.value.why.startswith("Expected: not measured yet.")


@pytest.mark.parametrize(("answers", "error"), [({}, Usage), ({"yes": False}, Refused), ({"yes": True}, None)])
def test_machine_is_rolled_back_only_after_a_confirmation(
    monkeypatch: pytest.MonkeyPatch, answers: dict[str, bool], error: type[Exception] | None
) -> None:
    """The Pods on it move to other nodes."""
    for warning in ("lost_writes_warning", "data_lost_with_vm"):
        monkeypatch.setattr(f"portkey_migrate.moves.triggers.back.{warning}", lambda _: "")
    machine = Subject("node", "metal2", "drained", 7, "convert")
    subjects = _subjects_with_operator(**answers)
    rollback = Rollback(CONVERTED, machine, "k3s", SimpleNamespace(subjects=subjects, say=None), None, "", ())
    with pytest.raises(error) if error else nullcontext():
        rollback.operator_agrees()


def _steps_since_the_snapshot() -> list[tuple[Transition, Row]]:
    step = RestorePoint("ceph-block", "csi-vol-1", "t0")
    snapshot = Row(3, 1, step.name, to_data(step), Change(Ref("ceph", "Snapshot", "ceph-block", "csi-vol-1@pm-8f2c-3-t0"), None, {"name": "x"}))
    (switchover,) = (item for item in chain(*METHODS["handover"].forward(APP, FOUND).values()) if isinstance(item, Step) and item.switchover)
    route = Row(4, 1, switchover.name, to_data(switchover), attempt=1, sent_at=NOW)
    return [(_move(3, "forward", 0, reaches="transferred"), snapshot), (_move(4, "forward", 1, reaches="routed"), route)]


def test_rollback_of_everything_names_the_order_and_the_time() -> None:
    moves = [replace(_move(n, "forward", 0), ended=NOW + timedelta(seconds=300)) for n in (1, 2)]
    question = question_about_all(["node/metal1", "app/vaultwarden"], moves)
    assert question.startswith("These are rolled back to K3s, one after the other: node/metal1, app/vaultwarden. Their moves took 10m,")


def test_rollback_question_shows_writes_since_the_switchover() -> None:
    subject = Subject("app", "vaultwarden", "protected", 7, "handover", outage=180.0)
    written = "at most about 812 KiB"
    question = rollback_question(subject, written, Downtime(60, "estimate"), _steps_since_the_snapshot(), METHODS["handover"], source_is_ready=True)
    assert question == (
        "vaultwarden stops on Talos and starts on K3s. Expected downtime: about 1m (estimate). "
        "Written since the switchover (Tue 2026-11-24 14:06 UTC): at most about 812 KiB. The rollback keeps what was written to its volumes "
        "(same volume). "
        "K3s is ready to run it again. No other app goes back with it. Roll back to K3s?"
    )


@pytest.mark.parametrize(("seconds", "warning"), [(8, ""), (33, " (connection-wait), so some users may see errors")])
def test_rollback_question_names_the_wait_and_warns_if_the_downtime_reaches_it(seconds, warning):
    question = rollback_question(Subject("app", "notes", "protected", 7, "copy"), "", Downtime(seconds, "as in its move"), [], METHODS["copy"], 30.0)
    assert f"as in its move); new connections wait for up to 30s{warning}. " in question


def test_rollback_question_names_no_amount_if_nothing_was_measured():
    question = rollback_question(Subject("app", "notes", "protected", 7, "copy"), "", Downtime(8, "estimate"), [], METHODS["copy"])
    assert "(estimate). The rollback keeps what was written to its volumes (by copying them back). No other app" in question


def test_rollback_question_of_an_app_without_data_names_no_writes() -> None:
    question = rollback_question(
        Subject("app", "usb", "protected", 7, "singleton"), "", Downtime(30, "estimate"), _steps_since_the_snapshot(), METHODS["singleton"]
    )
    assert question == (
        "usb stops on Talos and starts on K3s. Expected downtime: about 30s (estimate). It has no volume to take back. "
        "No other app goes back with it. "
        "Roll back to K3s?"
    )


def test_events_contain_the_downtime_during_an_outage() -> None:
    """After a crash, the downtime is counted from the beginning of the outage."""
    events: list[dict[str, Any]] = []
    clock = FakeClock(NOW)
    telling = OutageEvents(lambda event: events.append(dict(event)), clock, [], 180.0)
    telling({"event": "step", "name": "hold"})
    telling({"event": "down"})
    clock.at = 9
    telling({"event": "step", "name": "scale"})
    telling({"event": "up", "for": 9.0})
    assert [event.get("down") for event in events] == [None, 0.0, 9.0, None]
    resumed_telling = OutageEvents(lambda event: events.append(dict(event)), clock, [_move(1, "forward", -60, -51)], 180.0)
    resumed_telling({"event": "wait", "name": "node-is-responsive"})
    assert (events[-1]["down"], events[-1]["budget"]) == (60.0, 180.0)


def test_resumed_event_names_the_interrupted_step() -> None:
    """It contains the time of its request, if one was sent."""
    move = _move(4, "forward", 0, reaches="routed")
    sent = Row(4, 2, "route:source/vaultwarden", {}, attempt=1, sent_at=NOW, reply="")
    done = SimpleNamespace(n=1, name="gitops-stays-paused", done_at=NOW, attempt=0, sent_at=None, reply="")
    rows: list[Any] = [done, sent]
    event = resumed_event(move, rows)
    assert (event["step"], event["of"], event["name"], event["sent"], event["attempt"]) == (2, 2, "route:source/vaultwarden", NOW, 1)
    assert resumed_event(move, [done])["sent"] is None  # type: ignore[list-item] # it has the attributes of a Row
