"""`migrate plan`."""

import click

from portkey_migrate.commands.cli import options, plan_duration, printing, run_command, subjects
from portkey_migrate.commands.cli.journal_status import now_of
from portkey_migrate.commands.report.plan import PlanOverview, PlanPreview

SOMETHING_TO_DO = 2


@click.command("plan", cls=run_command.Verb, busy="Reading the clusters")
@subjects.argument()
@click.option("--detailed-exitcode", is_flag=True, help="Exit 2 if there are changes, 0 if there are none.")
@options.clusters
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(subject: tuple[str, ...], detailed_exitcode: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Shows the phases in their order, or the steps of one subject with their undo.

    `-o wide` lists each object that a step changes. It takes no lock and changes nothing.
    """
    wanted = run_command.known_subject(shared, subjects.parse(subject))
    return show(shared, wanted, detailed=detailed_exitcode)


def show(shared: run_command.SharedOptions, wanted: str | None, *, detailed: bool = False) -> int:
    """The plan of one subject needs the clusters; the list of phases needs only the files and the journal."""
    if wanted is None or wanted.startswith("phase/"):
        snapshot = run_command.trusted_snapshot(shared.state_folder)
        plan = shared.plan()
        plan_duration.save(plan)
        page = PlanOverview.of(plan, snapshot, now_of(snapshot, shared.state_folder), wanted)
        run_command.warn_unverified(shared.state_folder)
        printing.result(page, shared.output)
        return SOMETHING_TO_DO if detailed and page.left else 0
    with shared.view() as viewer:
        view = viewer.plan_of(wanted)
    run_command.warn_unverified(shared.state_folder)
    printing.result(PlanPreview(view, run_command.world_of(shared.state_folder)), shared.output)
    return SOMETHING_TO_DO if detailed and view.lines else 0
