"""`migrate refresh`."""

import click

from portkey_migrate.commands.cli import options, run_command


@click.command("refresh", cls=run_command.Verb)
@options.of_a_change(events=True)
def command(shared: run_command.SharedOptions) -> int:
    """Brings relays and entrances up to date, without a downtime.

    They follow the nodes, the ports and policies of the apps, the plan, and this version. It lists what is out of date, and asks.
    """
    return run_command.run("refresh", shared, None, lambda session: session.refresh())
