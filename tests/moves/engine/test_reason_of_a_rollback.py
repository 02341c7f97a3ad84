"""A rollback can take long, and can ask the operator to restart a machine. So the screen says before that why it has begun."""

from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.commands.report.progress.short_progress import ShortProgress
from portkey_migrate.core.items import Question
from portkey_migrate.moves.control.transitions import Transitions
from tests.support.toy_moves import ConfirmingOperator


def run_and_show(harness, command):
    lines, progress = [], Progress()
    harness.run(lambda made: command(Transitions(made.subjects, lambda event: lines.extend(progress.lines(event)), rehearsal=True)))
    return lines


def test_automatic_rollback_follows_its_reason_which_is_given_once(harness, monkeypatch):
    run_and_show(harness, lambda transitions: transitions.advance("app/x", "prepared"))
    monkeypatch.setattr(ConfirmingOperator, "confirm", lambda *_: False)
    lines = run_and_show(harness, lambda transitions: transitions.advance("app/x", "routed"))
    [begin] = (number for number, line in enumerate(lines) if line.endswith("(rollback)"))
    assert [number for number, line in enumerate(lines) if "the answer was no" in line] == [begin - 1]


def test_terminal_shows_the_reason_early_only_if_the_rollback_asks_for_help():
    progress, row = ShortProgress(), {"event": "row", "subject": "node/barn", "item": Question("Does it run?"), "direction": "back"}
    assert progress.lines({"event": "begin", "subject": "node/barn", "automatic": True, "why": "no disk"}) == ["! barn  Rolling back automatically"]
    assert [progress.lines(row), progress.lines(row)] == [["! barn  What failed: no disk"], []]
