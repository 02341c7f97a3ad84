"""`migrate pin`."""

from datetime import UTC

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.pin import Pins
from portkey_migrate.core.errors import Usage
from portkey_migrate.journal.read import load


@click.command("pin", cls=run_command.Verb)
@click.option("--replace", is_flag=True, help="Pin the clusters of the current contexts instead. Asks for the name of the plan.")
@click.option(
    "--insecure-skip-tls-verify",
    "unverified",
    is_flag=True,
    allow_from_autoenv=False,
    help="With --replace: accept a server whose TLS certificate cannot be verified.",
)
@options.of_a_change()
def command(replace: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Shows the two clusters of this migration. Every command refuses other clusters.

    The first command that connects to them pins them. They can be replaced until an app, a node or a task has moved.
    """
    if replace:
        return run_command.run("pin", shared, None, lambda session: session.pin())
    if shared.unverified:
        raise Usage("--insecure-skip-tls-verify needs --replace", hint="migrate pin --replace --insecure-skip-tls-verify")
    snapshot = load(shared.state_folder, page=0)
    page = Pins((), "") if snapshot is None else Pins(tuple(snapshot.pins.values()), snapshot.world, UTC if shared.utc else None, snapshot.untrusted)
    printing.result(page, shared.output)
    return 0
