"""A clock that advances by itself, fixed ids, a small plan, and a journal on the disk."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.journal.rows import NewRow, Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle
from tests.support.fake_clock import FakeClock, ticking_clock
from tests.support.journals import FixedIds, plan_of


@pytest.fixture
def clock() -> FakeClock:
    return ticking_clock()


@pytest.fixture
def state(tmp_path: Path) -> Path:
    return tmp_path / "state"


@pytest.fixture
def open_journal(state: Path, clock: FakeClock) -> Iterator[Callable[..., Journal]]:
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
