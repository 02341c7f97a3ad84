"""A warning does not return in later commands, and `migrate status` keeps it."""

from dataclasses import replace

import pytest

from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.commands.report.progress.short_progress import ShortProgress
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.core.model import Phase, PhaseItem
from portkey_migrate.journal.read import load
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.control.repeated_warnings import RepeatedWarnings
from portkey_migrate.moves.kinds import lifecycle
from tests.support.toy_moves import PLAN, Ids, advance, run_until_done

CHECK = {"event": "check", "subject": "app/x", "name": "backup-is-fresh", "verdict": "warn", "why": "no backup", "took": 0.0, "guard": True}
NOTE = {"event": "note", "text": "Warning: no passphrase", "topic": "passphrase-differs"}


@pytest.fixture
def command(harness):
    """Runs a command that has one event, and returns whether its screen shows that as a warning."""
    harness.plan = replace(PLAN, phases=(Phase("1-move", "", ((PhaseItem("app/x", "committed"),),)),))

    def run(event, who="ada", *, has_terminal=True):
        screen, lines = ShortProgress() if has_terminal else Progress(), []
        with Journal.open(harness.folder, world="lab:toy", clock=harness.clock, ids=Ids()) as journal:
            journal.seed(harness.plan, lifecycle)
            journal.who = who
            RepeatedWarnings(journal, lambda event: lines.extend(screen.lines(event)), has_terminal)({**event})
        return any(" no " in line for line in lines)

    return run


def status(harness):
    report = status_page.build(load(harness.folder), state_folder="state/", now=harness.clock.now())
    return [line for line in formats.render(report, "table", Terminal(80)).splitlines() if line.startswith(" !")]


@pytest.mark.parametrize("has_terminal", [True, False])
@pytest.mark.parametrize("event", [CHECK, NOTE])
def test_warning_is_shown_once_to_each_operator(command, event, has_terminal):
    assert [command(event, who, has_terminal=has_terminal) for who in ("ada", "ada", "ben", "ben", "ada")] == [True, False, True, False, False]


def test_warning_that_only_a_script_has_got_is_shown_before_a_question(command):
    assert [command(CHECK, has_terminal=has_terminal) for has_terminal in (False, True, False)] == [True, True, False]


@pytest.mark.parametrize("change", [{"why": "no backup of films"}, {"subject": "app/y"}, {"loss": True}])
def test_changed_warning_and_known_loss_are_shown(command, change):
    assert [command(CHECK), command({**CHECK, **change})] == [True, True]


def test_warning_inside_a_recipe_is_shown_before_each_question(command):
    assert [command({**CHECK, "guard": False}) for _ in range(2)] == [True, True]


def test_warning_whose_cause_was_gone_is_new(command, harness):
    command(CHECK)
    command({**CHECK, "verdict": "ok"})
    assert (status(harness), command(CHECK)) == ([], True)


def test_status_keeps_the_warning_of_an_app_until_its_move_is_complete(command, harness):
    command(CHECK)
    command(NOTE)
    run_until_done(harness, advance("protected"))
    assert status(harness) == [" !  no passphrase", " !  x: no backup"]
    run_until_done(harness, advance("committed"))
    assert status(harness) == [" !  no passphrase"]
