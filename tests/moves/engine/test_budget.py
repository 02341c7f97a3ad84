"""When an automatic rollback begins. This depends on the budget that was left when the command began."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.moves.engine.execution import MoveHooks

NOW = datetime(2026, 11, 24, 14, 6, tzinfo=UTC)
MOVE: Any = SimpleNamespace(subject="app/a", direction="forward", id=1)
METHOD: Any = SimpleNamespace(outage_states=("quiesced",), rollback_seconds=60.0)


def hooks(down: float | None, now: datetime = NOW, late: dict[str, bool] | None = None) -> MoveHooks:
    """The hooks of a move with a budget of 180 s, of which 60 s are reserved for a rollback. `down`: how many seconds the app has been down."""
    down_since = None if down is None else NOW - timedelta(seconds=down)
    stop = SimpleNamespace(direction="forward", reaches="quiesced", down_from=down_since, down_to=None)
    journal = SimpleNamespace(transitions=lambda _: [stop], rows=lambda _: [])
    subjects = SimpleNamespace(
        journal=journal, ports=SimpleNamespace(clock=SimpleNamespace(now=lambda: now)), entry=lambda _: SimpleNamespace(outage=180.0),
        switchover_attempted=lambda _: False,
    )  # fmt: skip
    subject: Any = SimpleNamespace(id="app/a")
    return MoveHooks(
        lambda: False, has_outage=True, subjects=subjects, subject=subject, method=METHOD, transition=MOVE,
        write_runbook=lambda: None, over_limit_at_start={} if late is None else late,
    )  # fmt: skip


@pytest.mark.parametrize(("down", "left"), [(None, None), (50.0, 70.0), (130.0, None)])
def test_command_continues_if_the_budget_was_already_used_up(down: float | None, left: float | None) -> None:
    """The operator knows this, and the move must not roll back at its first wait."""
    assert hooks(down).seconds_until_rollback() == left


def test_command_that_uses_up_the_budget_rolls_back() -> None:
    """For example, an API could not be read for 80 s. The next transition of the same command has to roll back."""
    late: dict[str, bool] = {}
    hooks(50.0, late=late)
    assert hooks(50.0, NOW + timedelta(seconds=80), late).seconds_until_rollback() == -10.0
