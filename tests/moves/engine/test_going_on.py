"""On a terminal, one `migrate advance` continues until the operator has to wait."""

from dataclasses import replace

import pytest

from portkey_migrate.commands.cli import progress_output
from portkey_migrate.commands.cli.run_command import SharedOptions
from portkey_migrate.core.errors import Refused
from portkey_migrate.core.model import Need, Phase, PhaseItem, Task
from portkey_migrate.core.model.tasks import TALOS_RUNS
from portkey_migrate.moves.control.phases import Phases
from tests.support import toy_moves
from tests.support.toy_moves import APP, PLAN, run_until_done

MOVE = Phase("1-move", "", ((PhaseItem("app/x", "committed"),),))
LAST = Phase("2-last", "", (), needs=(Need(MOVE.id, "closed"),))


def questions(*names):
    tasks = {name: Task(name, "ask", text=f"Is {name} done?") for name in names}
    return replace(PLAN, tasks=tasks, phases=(Phase("0-ready", "", (tuple(PhaseItem(f"task/{name}", "done") for name in names),)), MOVE))


def parts(harness, only=None, *, goes_on=True):
    """The outcomes of one command."""
    outcomes = []
    while not outcomes or outcomes[-1].goes_on:
        outcomes.append(run_until_done(harness, lambda transitions: Phases(transitions, goes_on).advance(only)))
    return outcomes


def test_command_passes_gates_and_phases_until_the_end_of_the_plan(harness):
    harness.plan = replace(PLAN, phases=(MOVE, LAST))
    assert parts(harness)[-1].next == "Next, to end the migration: migrate finish"


@pytest.mark.parametrize(("goes_on", "state"), [(True, "protected"), (False, "prepared")])
def test_command_stops_at_a_soak_and_a_script_at_each_gate(harness, goes_on, state):
    harness.plan = replace(PLAN, apps={"x": replace(APP, soak=60.0)}, phases=(MOVE, LAST))
    parts(harness, goes_on=goes_on)
    assert harness.state() == state


def test_command_for_one_phase_does_not_open_the_next(harness):
    harness.plan = replace(PLAN, phases=(MOVE, LAST))
    last = parts(harness, MOVE.id)[-1]
    assert (last.subject, last.state) == (MOVE.id, "closed")


@pytest.mark.parametrize(("task", "state"), [(TALOS_RUNS, "planned"), ("other", "committed")])
def test_command_stops_where_the_rest_is_planned_again(harness, task, state):
    harness.plan = questions(task)
    parts(harness)
    assert harness.state() == state


def test_no_ends_the_command_with_the_next_one(harness, monkeypatch):
    harness.plan = questions("told")
    monkeypatch.setattr(toy_moves.ConfirmingOperator, "answer", lambda *_: "")
    [outcome] = parts(harness)
    assert (outcome.exit, outcome.error, outcome.lines, outcome.next) == (3, None, ("You answered no.",), "To continue: migrate advance")
    assert isinstance(harness.run(lambda transitions: Phases(transitions).advance()), Refused)


@pytest.mark.parametrize("option", [{"yes": True}, {"confirm": "home"}, {"no_input": True}, {"output": "json"}, {"events": "jsonl"}])
def test_options_of_scripts_keep_the_stops_on_a_terminal(monkeypatch, option):
    monkeypatch.setattr(progress_output, "prompt", lambda *, no_input: None if no_input else input)
    assert (SharedOptions(None, None).is_attended, SharedOptions(None, None, **option).is_attended) == (True, False)
