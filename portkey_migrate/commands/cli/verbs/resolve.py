"""`migrate resolve`."""

from typing import Literal

import click

from portkey_migrate.commands.cli import options, run_command


@click.command("resolve", cls=run_command.Verb)
@click.argument("row", metavar="ROW")
@click.option("--as", "as_", type=click.Choice(["done", "undone"]), required=True, help="done: it took effect. undone: it did not, run it again.")
@options.of_a_change()
def command(row: str, as_: Literal["done", "undone"], shared: run_command.SharedOptions) -> int:
    """Records the result of a step that `migrate` cannot check.

    ROW is the number of the step in `migrate history`, for example 7.4. Confirm it by typing the number, or with --confirm ROW.
    """
    return run_command.run("resolve", shared, None, lambda session: session.resolve(row, as_))
