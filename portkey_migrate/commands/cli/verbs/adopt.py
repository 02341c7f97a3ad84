"""`migrate adopt`."""

import click

from portkey_migrate.commands.cli import options, run_command, subjects


@click.command("adopt", cls=run_command.Verb)
@subjects.argument("app NAME", required=True)
@options.of_a_change()
def command(subject: tuple[str, ...], shared: run_command.SharedOptions) -> int:
    """Records that you have moved an app by hand, after checking it.

    The app must be stopped on K3s, and must run and answer on Talos. Its data is not compared. `migrate` then blocks its Pods on K3s and
    relays its users and callers to Talos, as far as K3s allows. The app is then `committed`.
    """
    wanted = run_command.known_app(shared, subjects.parse(subject))
    return run_command.run("adopt", shared, wanted, lambda session: session.adopt(wanted))
