"""`migrate inventory`."""

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.inventory import InventoryPage
lazy from portkey_migrate.commands.session import inventory
lazy from portkey_migrate.commands.session.plan_files import load_draft


@click.command("inventory", cls=run_command.Verb, busy="Reading the cluster")
@options.clusters
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(shared: run_command.SharedOptions) -> None:
    """Shows where each K3s object belongs, and what blocks each app.

    An object belongs to an app, is shared, is part of the platform, is left behind, or is unassigned. The command reads K3s and the plan, and works
    before Talos exists and while decisions are open. It sends no request to an app, and exits with 0 even if an app is blocked.
    """
    plan, undecided = load_draft(shared.plan_folder)
    with shared.view(needs_journal=False, draft=plan) as viewer:
        viewer.reads.widen()
        content = inventory.read(viewer.subjects, undecided)
    run_command.warn_unverified(shared.state_folder)
    printing.result(InventoryPage(content), shared.output)
