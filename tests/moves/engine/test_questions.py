"""Questions before an outage and before a rollback show measured values, and mark estimates as such."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.items import Confirm
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Direction, Ref
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.volumes.ceph import RestorePoint
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.moves.engine.execution import resumed_event
from portkey_migrate.moves.engine.outage_record import OutageEvents
from portkey_migrate.moves.engine.questions import about, fill_in, refuse_without_operator, rounded
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.rollback.question import question_about_all, rollback_question
from portkey_migrate.moves.state_machines.node import CONVERTED
from portkey_migrate.moves.stored_items import to_data
from portkey_migrate.moves.triggers.back import Rollback
from portkey_migrate.traffic.earlier_releases.ingress_nginx import Route
from tests.support.fake_clock import FakeClock
from tests.support.inventories import make_image, make_inventory
from tests.support.journals import EMPTY_PLAN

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


def test_estimate_is_marked_before_the_first_move() -> None:
    """The recipe contains the estimate."""
    question = fill_in(QUESTION, [], METHODS["handover"])
    assert question == ("Expected: about 1m (estimate). Automatic rollback: about 1m (estimate). Later rollback: about 1m (estimate). Continue?")


def test_rollback_is_expected_to_take_as_long_as_the_move() -> None:
    moves = [_move(1, "forward", 0, 10), _move(2, "forward", 15, up=20, reaches="routed")]
    question = fill_in(QUESTION, moves, METHODS["handover"])
    assert question == "Expected: about 10s. Automatic rollback: about 10s (estimate). Later rollback: about 10s (estimate). Continue?"


def test_measured_durations_replace_estimates() -> None:
    """The automatic rollback is measured from the failure."""
    moves = [
        _move(1, "forward", 0, 10), _move(2, "back", 130, up=171),
        _move(3, "forward", 300, 310), _move(4, "forward", 400, up=439, reaches="routed"),
        _move(5, "back", 900, 905, 1029),
    ]  # fmt: skip
    question = fill_in(QUESTION, moves, METHODS["handover"])
    assert question == "Expected: about 2m 10s. Automatic rollback: about 45s. Later rollback: about 2m 05s. Continue?"


@pytest.mark.parametrize(
    ("method", "text"),
    [
        (METHODS["handover"], "keeps writes to volumes until K3s ends or the image changes"),
        (METHODS["copy"], "keeps writes to volumes until K3s ends, the image changes, or a machine with its old data leaves K3s"),
        (METHODS["singleton"], "is possible until K3s ends"),
    ],
)
def test_question_promises_only_what_the_method_guarantees(method: Method, text: str) -> None:
    assert fill_in("`migrate rollback` {rollback_keeps}.", [], method) == f"`migrate rollback` {text}."


@pytest.mark.parametrize(
    ("wait", "text"),
    [
        (0, ""),
        (30, "; new connections wait for up to 30s (connection-wait), so some users may see errors"),
        (120, "; new connections wait for up to 2m"),
    ],
)
def test_question_warns_if_the_downtime_outlasts_the_wait(wait, text):
    assert fill_in("{waiting}", [], METHODS["handover"], wait=wait) == text


def test_question_without_braces_is_unchanged() -> None:
    """The question of a stateless app contains no estimate."""
    assert fill_in("Switch over?", [], METHODS["handover"]) == "Switch over?"


@pytest.mark.parametrize(("seconds", "text"), [(1, "5s"), (41, "45s"), (58, "1m"), (60, "1m"), (120, "2m"), (126, "2m 10s")])
def test_durations_are_rounded_up_to_five_seconds(seconds: float, text: str) -> None:
    assert rounded(seconds) == text
    assert about(seconds, 0) == f"about {text}"


def _subjects_with_operator(**answers: bool) -> Any:
    operator = SimpleNamespace(can_answer=lambda **_: "yes" in answers, confirm=lambda _: answers["yes"])
    subjects: Any = SimpleNamespace(
        ports=SimpleNamespace(operator=operator),
        plan=SimpleNamespace(connection_wait=30.0, name="home"),
        journal=SimpleNamespace(transitions=lambda _: []),
        method=lambda subject: METHODS[subject.method],
        switchover_attempted=lambda _: False,
        context=lambda _: None,
    )
    return subjects


def test_question_that_nobody_can_answer_is_shown_with_its_durations() -> None:
    with pytest.raises(Usage) as refused:
        refuse_without_operator(_subjects_with_operator(), Subject("app", "vaultwarden", "prepared", 7, "handover"), "quiesced", [Confirm(QUESTION)])
    assert refused.value.why.startswith("Expected: about 1m (estimate).")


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
    route = Row(4, 1, "route:source/vaultwarden", to_data(Route("vaultwarden", "vaultwarden")), attempt=1, sent_at=NOW)
    return [(_move(3, "forward", 0, reaches="transferred"), snapshot), (_move(4, "forward", 1, reaches="routed"), route)]


def test_rollback_of_everything_names_the_order_and_the_time() -> None:
    moves = [replace(_move(n, "forward", 0), ended=NOW + timedelta(seconds=300)) for n in (1, 2)]
    question = question_about_all(["node/metal1", "app/vaultwarden"], moves)
    assert question.startswith("These are rolled back to K3s, one after the other: node/metal1, app/vaultwarden. Their moves took 10m,")


def test_rollback_question_shows_writes_since_the_switchover() -> None:
    subject = Subject("app", "vaultwarden", "protected", 7, "handover", outage=180.0)
    written = "at most about 812 KiB"
    question = rollback_question(subject, written, [], _steps_since_the_snapshot(), METHODS["handover"], "2 nodes take Pods, 6 objects stand")
    assert question == (
        "vaultwarden stops on Talos and starts on K3s. Expected downtime: about 1m (estimate). "
        "Written since the switchover (Tue 2026-11-24 14:06 UTC): at most about 812 KiB. The rollback keeps the writes to its volumes "
        "(same volume). "
        "K3s can take it back: 2 nodes take Pods, 6 objects stand. No other app goes back with it. Roll back to K3s?"
    )


def test_first_rollback_is_expected_to_take_as_long_as_the_move() -> None:
    move = replace(_move(1, "forward", 0), down_from=NOW, down_to=NOW + timedelta(seconds=8))
    question = rollback_question(Subject("app", "notes", "protected", 7, "copy"), "", [move], [], METHODS["copy"], "")
    assert "Expected downtime: about 10s, as in its move." in question


@pytest.mark.parametrize(("seconds", "warning"), [(8, ""), (33, " (connection-wait), so some users may see errors")])
def test_rollback_question_names_the_wait_and_warns_if_the_downtime_reaches_it(seconds, warning):
    move = replace(_move(1, "forward", 0), down_from=NOW, down_to=NOW + timedelta(seconds=seconds))
    question = rollback_question(Subject("app", "notes", "protected", 7, "copy"), "", [move], [], METHODS["copy"], "", 30.0)
    assert f"as in its move; new connections wait for up to 30s{warning}. " in question


def test_rollback_question_of_an_app_without_data_names_no_writes() -> None:
    question = rollback_question(Subject("app", "usb", "protected", 7, "singleton"), "", [], _steps_since_the_snapshot(), METHODS["singleton"], "")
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
