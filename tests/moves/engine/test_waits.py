"""What the engine does while it waits: it commits the results, reports the reason, and repeats failed reads."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.moves.engine.sender import Sender
from portkey_migrate.moves.run import Hooks, Run
from portkey_migrate.moves.subjects.waiting import RETRY_INTERVAL, repeat_until_final
from tests.support.fake_clock import FakeClock


def runner(reported: list[str], flushed: list[float]) -> Run:
    clock = FakeClock(tick=0.004)
    context: Any = SimpleNamespace(clock=clock, refresh=lambda: None, systems={})
    journal = SimpleNamespace(flush=lambda: flushed.append(clock.at))
    unused: Any = None
    transition: Any = SimpleNamespace(subject="app/a")
    return Run(transition, context, journal, unused, lambda event: reported.append(str(event["waits_for"])), Hooks())  # type: ignore[arg-type] # only `flush` of the journal is used


def after_reads(reads: int, result: Callable[[], CheckResult]) -> Callable[[], CheckResult]:
    """A check that returns `result` for some reads, then ok."""
    remaining = [reads]

    def read() -> CheckResult:
        remaining[0] -= 1
        return result() if remaining[0] >= 0 else ok()

    return read


def test_results_are_committed_before_a_wait() -> None:
    """A wait can take half an hour, and other processes read the journal meanwhile."""
    reported: list[str] = []
    flushed: list[float] = []
    row: Any = SimpleNamespace(name="scale")
    runner(reported, flushed).wait_for(row, after_reads(1, lambda: not_yet("no", waits_for="Pods to end")), 60.0)
    assert flushed
    assert flushed[0] < 0.1


def test_new_reason_to_wait_is_reported_at_once() -> None:
    """An unchanged reason is reported once."""
    reported: list[str] = []
    reasons = iter(["Pods to end", "Pods to end", "Pods to end", "the volume to be detached"])
    row: Any = SimpleNamespace(name="quiet")
    runner(reported, []).wait_for(row, after_reads(4, lambda: not_yet("no", waits_for=next(reasons))), 60.0)
    assert reported == ["Pods to end", "the volume to be detached"]


@pytest.mark.parametrize("error", [Unreachable("no answer"), NotServed("serves no applications.argoproj.io")])
def test_failed_read_is_repeated_during_a_wait(error: Exception) -> None:
    """An API server that is starting serves its own resources before custom ones. This must not cause a rollback."""

    def fails() -> CheckResult:
        raise error

    context: Any = SimpleNamespace(clock=FakeClock(tick=0.004), refresh=lambda: None, systems={})
    assert repeat_until_final(context, after_reads(2, fails), 60.0).verdict == "ok"
    assert repeat_until_final(context, fails, 5.0).verdict == "not-yet"


@pytest.mark.parametrize(("lost", "waited"), [(1, []), (2, [RETRY_INTERVAL])])
def test_single_lost_reply_costs_no_downtime(monkeypatch: pytest.MonkeyPatch, lost: int, waited: list[float]) -> None:
    """The system is read again at once. If it does not answer twice, it is read less often."""

    def fails() -> CheckResult:
        raise Unreachable("no answer")

    slept: list[float] = []
    monkeypatch.setattr(FakeClock, "sleep", lambda _, seconds: slept.append(seconds))
    context: Any = SimpleNamespace(clock=FakeClock(tick=0.004), refresh=lambda: None, systems={})
    assert repeat_until_final(context, after_reads(lost, fails), 60.0).verdict == "ok"
    assert slept == waited
    slept.clear()
    read = after_reads(lost, fails)
    row: Any = SimpleNamespace(attempt=0, reply="", change=None, name="scale")
    step: Any = SimpleNamespace(ref=lambda _: None, observe=lambda *_, **__: SimpleNamespace(deleting=False, result=read()))
    Sender(runner([], []), None)._read_object(row, step, 60.0)
    assert [seconds for seconds in slept if seconds] == waited
