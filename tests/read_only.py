"""What the fake systems and clocks of checks have in common: a change or a wait fails the test."""

from __future__ import annotations

from typing import Any

from portkey_migrate.core.model import Change, Observation


class ReadOnlySystem:
    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        raise AssertionError("a check never waits")

    def send(self, change: Change, seen: Observation, token: str) -> str:
        raise AssertionError("a check changes nothing")

    def manual_commands(self, change: Change) -> Any:
        raise AssertionError("a check changes nothing")


class ClockWithoutSleep:
    def sleep(self, seconds: float) -> None:
        raise AssertionError("a check never waits")
