"""The clock of tests that have no lab."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

START = datetime(2026, 1, 10, 8, tzinfo=UTC)


@dataclass
class FakeClock:
    """A clock whose `sleep` returns at once. A test lets time pass by setting `at`."""

    start: datetime = START
    at: float = 0.0  # the seconds since `start`
    tick: float = 0.0  # the seconds that each reading takes
    after_sleep: Callable[[], None] = lambda: None
    slept: list[float] = field(default_factory=list)

    def now(self) -> datetime:
        return self.start + timedelta(seconds=self.monotonic())

    def monotonic(self) -> float:
        self.at += self.tick
        return self.at

    def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        self.at += seconds
        self.after_sleep()


def clock_of_checks(start: datetime = START) -> FakeClock:
    """A clock that fails the test if something sleeps."""

    def fail() -> None:
        raise AssertionError("a check never waits")

    return FakeClock(start, after_sleep=fail)


def ticking_clock(seconds: int = 1) -> FakeClock:
    """A clock that gives each entry of a journal a time of its own."""
    return FakeClock(datetime(2026, 11, 24, 12, tzinfo=UTC), tick=seconds)
