"""`migrate forget`."""

from __future__ import annotations

from typing import Any

import click

from portkey_migrate.commands.cli import options, run_command, subjects


@click.command("forget")
@subjects.argument("app NAME", required=True)
@options.of_a_change()
def command(subject: tuple[str, ...], **values: Any) -> int:
    """Drops an app that was deleted, so that the plan can end without it.

    It refuses while a cluster runs the app, and asks for the name of the plan. It changes no cluster.
    """
    shared = run_command.shared_options(values)
    wanted = run_command.known_app(shared, subjects.parse(subject))
    return run_command.run("forget", shared, wanted, lambda session: session.forget(wanted))
