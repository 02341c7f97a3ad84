"""`migrate doctor`."""

from pathlib import Path

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.doctor import Doctor
from portkey_migrate.core.errors import MigrateError, Refused, Usage
from portkey_migrate.journal.read import load
lazy from portkey_migrate.commands.earlier_releases.repair import Repairs, need_for_a_repair
lazy from portkey_migrate.commands.session import doctor
lazy from portkey_migrate.commands.session.prompts import Prompter


@click.command("doctor", cls=run_command.Verb, busy="Trying each connection")
@click.option("--repair", is_flag=True, help="Repair the field managers of moved objects, so that removing a setting takes effect.")
@click.option("-y", "--yes", is_flag=True, help="With --repair: do not ask. It never deletes a setting.")
@options.clusters
@options.output("table", "json", "yaml", "name", "markdown")
@options.folders
def command(shared: run_command.SharedOptions, *, repair: bool) -> int:
    """Checks this computer and its access to the clusters, the nodes and Proxmox.

    It needs no journal, asks nothing, changes nothing, and waits a few seconds at most for each system. Exit 3 if something does not work.

    With --repair, it hands the fields that `migrate` still manages to kubectl, Helm, Flux and Argo CD, and lists the removed settings that are
    still in effect. It creates the missing fence of a copied hostPath. It asks first, and also works without K3s and after `migrate finish`.
    """
    if repair:
        return _repair(shared)
    findings, world = doctor.examine(shared.plan_folder, shared.state_folder, shared.options(), need_for_a_repair)
    page = Doctor(findings, world, is_finished=_is_finished(shared.state_folder))
    printing.result(page, shared.output)
    return Refused.exit if page.problems else 0


def _repair(shared: run_command.SharedOptions) -> int:
    given = shared.options()
    printing.busy_with("Reading all objects")
    repairs = Repairs.read(shared.plan_folder, shared.state_folder, given)
    findings, prompter = repairs.findings, Prompter(given, None)
    if findings.to_repair:
        printing.notice(findings.preview())
        if prompter.confirm("Repair them?"):
            repairs.apply()
    printing.result(findings, shared.output)
    if findings.repaired == findings.to_repair:
        return 0
    return Refused.exit if prompter.can_answer(severe=False) else Usage.exit


def _is_finished(state_folder: Path) -> bool:
    try:
        snapshot = load(state_folder, page=0)
    except MigrateError:
        return False  # a finding says what is wrong with the journal
    return snapshot is not None and snapshot.finish == "done"
