"""`migrate finish`."""

from __future__ import annotations

import click

from portkey_migrate.commands.cli import options, printing, run_command


@click.command("finish", cls=run_command.Verb)
@click.option("--dry-run", is_flag=True, help="Run the checks and show the list, and change nothing.")
@options.of_a_change(events=True)
def command(dry_run: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Ends the migration: removes everything temporary, and with it every rollback.

    It refuses until each app is committed or forgotten and nothing routes through K3s. Then it lists what it removes and what stays, and asks
    for the name of the plan. K3s may be off. After a crash, run the same command again.
    """
    if not dry_run:
        return run_command.run("finish", shared, None, lambda opened: opened.finish(printing.notice))
    with shared.view(finishes=True) as viewer:
        printing.result(viewer.ending(shared.state_folder), shared.output)
    return 0
