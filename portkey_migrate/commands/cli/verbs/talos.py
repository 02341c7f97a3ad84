"""`migrate talos`."""

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.core.errors import Refused
lazy from portkey_migrate.commands.session import talos


@click.command("talos", cls=run_command.Verb, busy="Writing the files")
@options.output("table", "json", "yaml", "name")
@options.folders
def command(shared: run_command.SharedOptions) -> None:
    """Writes each node's machine configuration to files.

    The patches go into talos/machines/, with a page of talosctl commands that change, add and upgrade a node. They hold no secrets, and a
    file that you have edited stays as it is. The command reads only the journal and the plan. `migrate finish` runs it too.
    """
    with shared.view() as viewer:
        page = talos.write(viewer.subjects, viewer.connections, shared.state_folder)
    if page is None:
        why = f"the journal in {shared.state_folder} has none. If you have configured Talos yourself, your own files describe it"
        raise Refused("no node runs with a machine configuration that `migrate` generated", why=why, hint="migrate status")
    printing.result(page, shared.output)
