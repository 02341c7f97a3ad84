"""A clock that advances by itself, fixed ids, a small plan, and a journal on the disk."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.model import App, Change, Cluster, Phase, PhaseItem, Plan, Ref, Task
from portkey_migrate.journal.rows import NewRow, Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle

STATES = ("planned", "prepared", "started", "routed", "protected", "committed", "reclaimed")
CHANGE = Change(Ref("source", "Deployment", "a", "a"), {"spec.replicas": 1}, {"spec.replicas": 0})


class TickingClock:
    """Advances whenever it is read."""

    def __init__(self, seconds: int = 1) -> None:
        self.step = timedelta(seconds=seconds)
        self.at = datetime(2026, 11, 24, 12, 0, tzinfo=UTC)

    def now(self) -> datetime:
        self.at += self.step
        return self.at

    def monotonic(self) -> float:
        return self.at.timestamp()

    def sleep(self, seconds: float) -> None:
        self.at += timedelta(seconds=seconds)


class FixedIds:
    def __init__(self, who: str = "anna", pid: int = 4411) -> None:
        self._who, self._pid = who, pid

    def hex(self, length: int) -> str:
        return ("7c1e" * length)[:length]

    def who(self) -> str:
        return self._who

    def host(self) -> str:
        return "ws-12"

    def pid(self) -> int:
        return self._pid


def plan_of(*apps: str, **more: Any) -> Plan:
    """A plan with one task and these apps, in one phase."""
    items = tuple((PhaseItem(f"app/{name}", "committed"),) for name in apps)
    fields: dict[str, Any] = {
        "name": "small",
        "timezone": "UTC",
        "source": Cluster("k3s"),
        "target": Cluster("talos"),
        "nodes": {},
        "apps": {name: App(name, "stateless", (name,), outage=60.0, soak=0.0) for name in apps},
        "tasks": {"agree": Task("agree", "ask")},
        "phases": (Phase("1-first", "the apps move", ((PhaseItem("task/agree", "done"),), *items)),),
        "at_once": {},
        "hash": "8f2c",
        "home": "",
    }
    return Plan(**{**fields, **more})


@pytest.fixture
def clock() -> TickingClock:
    return TickingClock()


@pytest.fixture
def state(tmp_path: Path) -> Path:
    return tmp_path / "state"


@pytest.fixture
def open_journal(state: Path, clock: TickingClock) -> Iterator[Callable[..., Journal]]:
    """Opens the journal of the test. Journals that are still open at the end of the test are closed."""
    with ExitStack() as stack:

        def opened(**options: Any) -> Journal:
            journal = Journal.open(state, **{"world": "real", "clock": clock, "ids": FixedIds(), **options})
            stack.callback(journal.close)
            return journal

        yield opened


@pytest.fixture
def journal(open_journal: Callable[..., Journal]) -> Journal:
    """A journal that contains a plan with the apps a and b."""
    opened = open_journal()
    opened.seed(plan_of("a", "b"), lifecycle)
    return opened


@pytest.fixture
def begin() -> Callable[..., Transition]:
    """Begins a move. By default, it is a forward move of app a with two steps and a check."""

    def begin_move(journal: Journal, leaves: str = "planned", reaches: str = "prepared", **more: Any) -> Transition:
        rows = [NewRow("fence-on", {"do": "step"}), NewRow("scale-to-0", {"do": "step"}), NewRow("gitops-stays-paused", {"do": "check"})]
        defaults = {"direction": "forward", "method": "stateless", "rows": rows, "plan_hash": "8f2c", "found": {"namespace": "a"}}
        return journal.begin(more.pop("subject", "app/a"), leaves=leaves, reaches=reaches, **{**defaults, **more})

    return begin_move
