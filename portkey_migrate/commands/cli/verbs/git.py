"""`migrate git`."""

import click

from portkey_migrate.commands.cli import options, printing, run_command
lazy from portkey_migrate.commands.session import git


@click.command("git", cls=run_command.Verb, busy="Reading the clusters")
@options.clusters
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(shared: run_command.SharedOptions) -> None:
    """Writes the Talos directory for Flux or Argo CD, for you to commit.

    The files go into git/ beside phases/, with the paths that they get in your repository. They point to your own directories, and hold no secrets.
    One of them explains how to rebuild the cluster, even without GitOps. The command reads both clusters, changes neither, and pushes nothing.
    """
    with shared.view(needs_journal=False) as viewer:
        viewer.reads.widen()
        folder, rebuild = git.read(viewer.subjects)
        checkout = viewer.connections.settings.repo
    run_command.warn_unverified(shared.state_folder)
    page = git.write(folder, shared.plan_folder) if folder is not None else None
    page = git.write_rebuild(rebuild, shared.plan_folder, page) if rebuild is not None else page
    assert page is not None  # noqa: S101 (`read` refuses if it has neither)
    printing.result(git.compared_with_checkout(page, checkout), shared.output)
