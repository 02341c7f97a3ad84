"""`migrate finish`."""

from __future__ import annotations

from typing import Any

import click

from portkey_migrate.commands.cli import options, printing, run_command


@click.command("finish")
@click.option("--dry-run", is_flag=True, help="Run the checks and show the list, and change nothing.")
@options.of_a_change(events=True)
def command(dry_run: bool, **values: Any) -> int:  # noqa: FBT001 - click passes by keyword
    """Ends the migration: removes everything temporary, and with it every rollback.

    It refuses until each app is committed or forgotten and nothing routes through K3s. Then it lists what it removes and what stays, and asks
    for the name of the plan. K3s may be off. After a crash, run the same command again.
    """
    from portkey_migrate.commands.session import session

    shared = run_command.shared_options(values)
    if not dry_run:
        return run_command.run("finish", shared, None, lambda opened: opened.finish(printing.notice))
    with session.view(shared.plan_folder, shared.state_folder, shared.options()) as viewer:
        printing.result(viewer.ending(shared.state_folder), shared.output)
    return 0
