"""`migrate doctor`."""

from __future__ import annotations

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.doctor import Doctor
from portkey_migrate.core.errors import Refused


@click.command("doctor", cls=run_command.Verb, busy="Trying each connection")
@options.clusters
@options.output("table", "json", "yaml", "name", "markdown")
@options.folders
def command(shared: run_command.SharedOptions) -> int:
    """Checks this machine and its access to the clusters, the machines and Proxmox.

    It needs no journal, asks nothing, changes nothing, and waits some seconds at most for each system. Exit 3 if something does not work.
    """
    from portkey_migrate.commands.session import doctor

    findings, world = doctor.examine(shared.plan_folder, shared.state_folder, shared.options())
    page = Doctor(findings, world)
    printing.result(page, shared.output)
    return Refused.exit if page.problems else 0
