"""`migrate rollback`."""

import os

import click

from portkey_migrate.commands.cli import completion, options, printing, run_command, subjects
from portkey_migrate.commands.report.rollback import RollbackDryRun, RollbackRunbooks
from portkey_migrate.core.errors import Usage
from portkey_migrate.journal import file
lazy from portkey_migrate.commands.session import session


@click.command("rollback", cls=run_command.Verb)
@subjects.argument(required=True)
@click.option(
    "--to",
    metavar="STATE",
    shell_complete=completion.states,
    help="The state to return to. An app returns to prepared; `planned` also deletes what was created on Talos.",
)
@click.option("--dry-run", is_flag=True, help="Show the runbook and what would refuse the rollback, and change nothing.")
@click.option("--without-copy", is_flag=True, help="Do not copy volumes back: K3s starts with its files from before the move.")
@click.option("--overwrite", is_flag=True, help="Copy volumes back without saving what that replaces on K3s, if there is no disk space for it.")
@click.option("--keep-in-volume", is_flag=True, help="When copying back, save the replaced data in the volume itself, where the app can read it.")
@click.option("--talos-is-off", is_flag=True, help="State that Talos, or the app's node, is switched off. Nothing is copied back.")
@click.option("--from-snapshots", is_flag=True, help="With `all`, as the last resort: stop all VMs, and restore the K3s VMs from their snapshots.")
@options.of_a_change(events=True)
def command(subject: tuple[str, ...], to: str | None, dry_run: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Rolls back an app, a node, a task or a phase; `all` rolls back everything.

    An app returns to `prepared`: it runs on K3s, and stays on Talos without Pods. `--to planned` also deletes what was created on Talos.
    """
    wanted = subjects.parse(subject, everything=True)
    if wanted is None:
        raise Usage("rollback needs a subject", hint="migrate rollback --help")
    if shared.from_snapshots and (wanted != "all" or to or dry_run or shared.without_copy or shared.overwrite or shared.keep_in_volume):
        why = "it restores all K3s VMs together, and says what that loses before it asks"
        raise Usage("--from-snapshots needs `all`, and takes no other rollback option", why=why, hint="migrate rollback all --from-snapshots")
    if shared.keep_in_volume and (shared.overwrite or shared.without_copy):
        raise Usage("--keep-in-volume cannot be combined with --overwrite or --without-copy", hint="migrate rollback --help")
    run_command.known_subject(shared, wanted, rolls_back=True)
    if dry_run:
        printing.result(_dry_run(shared, wanted, to), shared.output)
        return 0
    return run_command.run(
        "rollback", shared, wanted, lambda opened: opened.restore_from_snapshots() if shared.from_snapshots else opened.rollback(wanted, to)
    )


def _dry_run(shared: run_command.SharedOptions, subject: str, to: str | None) -> RollbackDryRun:
    """Before the first move, no cluster is asked."""
    runbooks = RollbackRunbooks.read(shared.state_folder, subject, None if os.environ.get("PORTKEY_MIGRATE_LAB") else "real")
    if not file.path_of(shared.state_folder).exists():
        return RollbackDryRun(runbooks)
    outlook = session.rollback_outlook(shared.plan_folder, shared.state_folder, shared.options(), subject, to)
    return RollbackDryRun(runbooks, outlook.refusals, outlook.notes, outlook.checked, outlook.not_checked)
