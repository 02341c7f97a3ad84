"""`migrate forget`."""

import click

from portkey_migrate.commands.cli import options, run_command, subjects


@click.command("forget", cls=run_command.Verb)
@subjects.argument("app NAME", required=True)
@options.of_a_change()
def command(subject: tuple[str, ...], shared: run_command.SharedOptions) -> int:
    """Drops an app that was deleted, so that the plan can end without it.

    It refuses while a cluster runs the app, and asks for the name of the plan. It changes no cluster.
    """
    wanted = run_command.known_app(shared, subjects.parse(subject))
    return run_command.run("forget", shared, wanted, lambda session: session.forget(wanted))
