"""`migrate git`."""

from __future__ import annotations

import click

from portkey_migrate.commands.cli import options, printing, run_command


@click.command("git", cls=run_command.Verb)
@options.clusters
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(shared: run_command.SharedOptions) -> None:
    """Writes Talos' folder for Flux or Argo CD, for you to commit.

    The files go into git/ beside phases/, with the paths that they get in your repository. They point to your own folders, and hold no secret.
    The command reads both clusters, changes neither, and pushes nothing.
    """
    from portkey_migrate.commands.session import git_files

    with shared.view(needs_journal=False) as viewer:
        folder = viewer.talos_folder()
    run_command.warn_unverified(shared.state_folder)
    printing.result(git_files.write(folder, shared.plan_folder), shared.output)
