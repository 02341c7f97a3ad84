"""Scripts keep working: no command, option, choice, environment variable or exit status is ever removed."""

import json

import pytest

from portkey_migrate.commands.cli.verbs import doctor, guard, lint, plan, preflight
from tests.commands.cli import command_line


def test_command_line_offers_everything_that_was_recorded():
    """To record what is new: python -m tests.commands.cli.command_line."""
    assert command_line.recorded() - command_line.offered() == set()


def test_results_that_are_no_errors_keep_their_exit_statuses():
    statuses = (plan.SOMETHING_TO_DO, doctor.Refused.exit, preflight.REFUSED, preflight.ONLY_WARNINGS, lint.ONLY_WARNINGS, guard.SOMETHING_IS_WRONG)
    assert statuses == (2, 3, 3, 4, 4, 9)


@pytest.mark.parametrize("arguments", [(), ("help",), ("-h",)])
def test_each_way_to_ask_for_help_prints_it(migrate, arguments):
    assert migrate(*arguments) == (0, migrate("--help").out, "")


@pytest.mark.parametrize("output", ["-o", "--output"])
def test_options_of_status_may_come_before_the_verb(migrate, working_folder, output):
    assert json.loads(migrate(output, "json", "--utc", "status").out)["kind"] == json.loads(migrate("status", output, "json").out)["kind"]
    assert "mine/" in migrate("--state", "mine", "-C", str(working_folder), "status").out
