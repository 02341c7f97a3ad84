"""`migrate rehearse`."""

from typing import Any

import click

from portkey_migrate.commands.cli import completion, options, printing, run_command, subjects
from portkey_migrate.commands.report.rehearsal import Rehearsal
lazy from portkey_migrate.commands.rehearsal.rehearse import rehearse


@click.command("rehearse", cls=run_command.Verb, busy="Rehearsing in the lab")
@subjects.argument()
@click.option("--seed", type=int, default=1, show_default=True, help="The random seed for latencies, faults and requests.")
@click.option(
    "--world",
    metavar="NAME|FILE",
    default="",
    shell_complete=completion.worlds,
    help="The simulated clusters. Default: your own, as `migrate init` saw them, else those of the example.",
)
@click.option("--to", metavar="STATE", shell_complete=completion.states, help="Stop at this state. Default: committed, after the soak.")
@click.option("--rollback-at", metavar="STATE", shell_complete=completion.states, help="Roll back from this state.")
@click.option("--kill", metavar="all|POINT", help="Kill `migrate` at every crash point, or at one.")
@click.option(
    "--scenario",
    "--with",
    metavar="NAME",
    shell_complete=completion.scenarios,
    help="Start with a scenario: a problem that a check has to find.",
)
@click.option("--fault", metavar="KIND@N|KIND@all", help="A fault at the Nth mutating call, or at each one in turn.")
@options.output("table", "json", "yaml")
@options.folders
def command(subject: tuple[str, ...], shared: run_command.SharedOptions, **request: Any) -> int:
    """Runs the plan in the lab, with faults and crashes, and reports what users saw.

    It uses no real cluster and does not open state/journal.db. Exit 0 clean or skipped, 3 blocked, 11 not clean.
    """
    wanted = run_command.known_subject(shared, subjects.parse(subject, everything=True))
    page = Rehearsal(rehearse(wanted, **request, home=shared.plan_folder, home_state=shared.state_folder))
    printing.result(page, shared.output)
    return page.exit
