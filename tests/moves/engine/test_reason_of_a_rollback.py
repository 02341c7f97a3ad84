"""A rollback can take long, and can ask the operator to restart a machine. So the screen says first why it has begun."""

from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.moves.engine.transitions import Transitions
from tests.support.toy_moves import ConfirmingOperator


def run_and_show(harness, command):
    lines, progress = [], Progress()
    harness.run(lambda made: command(Transitions(made.subjects, lambda event: lines.extend(progress.lines(event)), rehearsal=True)))
    return lines


def test_automatic_rollback_begins_with_its_reason(harness, monkeypatch):
    run_and_show(harness, lambda transitions: transitions.advance("app/x", "prepared"))
    monkeypatch.setattr(ConfirmingOperator, "confirm", lambda *_: False)
    lines = run_and_show(harness, lambda transitions: transitions.advance("app/x", "routed"))
    [begin] = (number for number, line in enumerate(lines) if line.endswith("(rollback)"))
    assert lines[begin + 1] == "  Reason: confirm: the answer was no"


def test_requested_rollback_names_no_reason(harness):
    run_and_show(harness, lambda transitions: transitions.advance("app/x", "prepared"))
    lines = run_and_show(harness, lambda transitions: transitions.rollback("app/x", "planned"))
    assert lines[0].endswith("(rollback)")
    assert not [line for line in lines if "Reason" in line]
