"""`migrate finish`."""

from functools import partial

import click

from portkey_migrate.commands.cli import options, printing, run_command


@click.command("finish", cls=run_command.Verb)
@click.option("--dry-run", is_flag=True, help="Run the checks and show what you would give up, and change nothing.")
@options.of_a_change(events=True)
def command(dry_run: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Ends the migration: removes everything temporary, after which nothing can be rolled back.

    It refuses until each app is committed or forgotten and nothing routes through K3s. Then it says what you give up, and asks for the name
    of the plan. `-o wide` lists all that it removes and all that stays. K3s may be off. After a crash, run the same command again.
    """
    if not dry_run:
        return run_command.run("finish", shared, None, lambda opened: opened.finish(partial(printing.notice, wide=shared.output == "wide")))
    with shared.view(finishes=True) as viewer:
        printing.result(viewer.ending(shared.state_folder), shared.output)
    return 0
