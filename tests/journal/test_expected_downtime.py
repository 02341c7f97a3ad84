"""An announcement rests on a downtime that went as planned, or on the estimate, and says which."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from portkey_migrate.core.model.effects import LOST_COMPUTER
from portkey_migrate.core.model.estimates import Estimate, EstimateSummary, Part
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.expected_downtime import expected_downtimes, interruption, rounded
from portkey_migrate.journal.rows import CheckRecord, Transition
from portkey_migrate.journal.stored_texts import Purpose


def at(second):
    return datetime(2026, 11, 24, tzinfo=UTC) + timedelta(seconds=second)


def transition(begun, reaches, down=None, outcome="done", **more):
    """As in a journal, the transition that begins a downtime has its end too."""
    direction = "back" if reaches == "prepared" else "forward"
    times = {"down_from": at(begun), "down_to": at(begun + down)} if down else {}
    return Transition(begun, "app/notes", "", reaches, direction, "copy", "", "", "", {}, at(begun), outcome=outcome, **times, **more)


def move(begun, down, **more):
    return [transition(begun, "quiesced", down, **more), transition(begun + 1, "routed"), transition(begun + down, "protected")]


def estimate(seconds, second=0):
    return CheckRecord("app/notes", "stop-fits-the-limit", ok(details=EstimateSummary(seconds, "parts")), at(second))


def announced(transitions, *records):
    return tuple(map(str, expected_downtimes(transitions, (), records)))


def test_nothing_is_announced_before_a_measurement():
    assert announced([]) == ("not measured yet", "not measured yet")


def test_newest_estimate_holds_for_both_directions():
    assert announced([], estimate(90), estimate(8, second=1)) == ("about 8s (estimate: parts)", "about 8s (estimate)")


@pytest.mark.parametrize(
    ("in_trial", "text"), [(2.5, "about 8s (estimate: stop 5s, start 3s)"), (11.2, "about 17s (estimate: stop 5s, start as in its trial 12s)")]
)
def test_longer_start_of_a_trial_counts_for_the_move_but_not_for_the_rollback(in_trial, text):
    estimate = Estimate([Part("stop", 5), Part("start", 3)])
    values = json.loads(json.dumps(ok(details=estimate).having(details=estimate.summary).values))
    record = CheckRecord("app/notes", "stop-fits-the-limit", ok(**values), at(0))
    assert tuple(map(str, expected_downtimes([], (), [record], in_trial))) == (text, "about 8s (estimate)")


@pytest.mark.parametrize(("seconds", "text"), [(10, "about 25s (as in its last move)"), (40, "about 40s (estimate: parts)")])
def test_second_move_expects_at_least_the_downtime_of_the_first(seconds, text):
    assert announced(move(1, 25), estimate(seconds)) == (text, "about 25s (as in its move)")


def test_second_rollback_expects_the_downtime_of_the_first():
    assert announced([*move(1, 25), transition(100, "prepared", 12)])[1] == "about 12s (last time)"


@pytest.mark.parametrize(
    "later",
    [
        [transition(100, "quiesced", 190), transition(280, "prepared", by_itself=True)],
        [transition(100, "quiesced", 190), transition(110, "routed", outcome="rolled-back"), transition(280, "prepared")],
        [transition(100, "prepared", 190, why=Purpose.WITHOUT_TALOS.value)],
        move(100, 190, who=LOST_COMPUTER),
    ],
    ids=["failed", "failed-after-the-switchover", "without-talos", "restored"],
)
def test_downtime_with_a_fault_is_ignored(later):
    assert announced([*move(1, 25), *later]) == announced(move(1, 25))


@pytest.mark.parametrize("later", [move(100, 190), [transition(100, "prepared", 190)]])
def test_downtime_that_another_command_has_ended_is_ignored(later):
    assert announced([*move(1, 25), *later], interruption(later[0], at(280))) == announced(move(1, 25))


@pytest.mark.parametrize(("seconds", "text"), [(0.2, "1s"), (6.4, "6s"), (21, "25s"), (58, "1m"), (60, "1m"), (126, "2m 10s")])
def test_only_longer_durations_are_rounded_up_to_five_seconds(seconds, text):
    assert rounded(seconds) == text
