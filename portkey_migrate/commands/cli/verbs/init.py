"""`migrate init`."""

from contextlib import suppress

import click
from click.core import ParameterSource

from portkey_migrate.commands.cli import options, paths, plan_duration, printing, run_command
from portkey_migrate.commands.report.drawing.pages import Page
from portkey_migrate.commands.report.init import InitPage, ReplanPage
from portkey_migrate.core.errors import NoPlan, PlanInvalid, Usage
from portkey_migrate.core.model.boards import BOARDS
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, ROLLING
lazy from portkey_migrate.commands.session import init, plan_folder
lazy from portkey_migrate.commands.session.replan import replan as update_plan

STRATEGIES = ROLLING, ALL_AT_ONCE


def _overlays(_context: click.Context, _option: click.Parameter, given: tuple[str, ...]) -> dict[str, str]:
    overlays = dict(text.partition("=")[::2] for text in given)
    if not BOARDS.keys() >= {*overlays.values()}:
        raise click.BadParameter(f"write NODE=OVERLAY, with one of: {', '.join(BOARDS)}")
    return overlays


@click.command("init", cls=run_command.Verb, busy="Reading the cluster")
@click.option("--name", metavar="NAME", default="", help="The name of the plan. Default: the name of the directory.")
@click.option(
    "--example",
    type=click.Choice(STRATEGIES),
    is_flag=False,
    flag_value=ROLLING,
    default=None,
    help="Write the plan for another cluster as an example, without reading yours.",
)
@click.option(
    "--strategy",
    type=click.Choice(STRATEGIES),
    default=ROLLING,
    help="`rolling` moves apps and nodes one by one. `all-at-once` stops everything and converts all nodes in a single downtime.",
)
@click.option("--repo", metavar="PATH", default="", help="Your Git checkout, for the charts and values in it. It is added to your settings.")
@click.option("--retire", metavar="NODE", multiple=True, help="A node that is switched off at the end instead of converted. Can be repeated.")
@click.option("--board", metavar="NODE=OVERLAY", multiple=True, callback=_overlays, help="The Talos overlay for a board that is not recognized.")
@click.option("--replan", is_flag=True, help="Update the existing plan. It keeps your answers, your edits, and whatever has already begun.")
@click.option("--dry-run", is_flag=True, help="With --replan: show the changes, and write nothing.")
@options.clusters
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(
    name: str,
    example: str | None,
    strategy: str,
    repo: str,
    *,
    retire: tuple[str, ...],
    board: dict[str, str],
    replan: bool,
    dry_run: bool,
    shared: run_command.SharedOptions,
) -> None:
    """Reads your clusters and writes a plan for you to review.

    It also reads the nodes, if ssh can reach them. It changes nothing there or in a cluster. An existing plan changes only with --replan:
    without it, the command shows what has changed in the clusters since. The warnings are shortened to fit on one screen, and `-o wide`
    shows all of them.
    """
    folder = paths.home_or_here(shared.home)
    state = paths.state(shared.state, shared.home, new=True)
    is_named = click.get_current_context().get_parameter_source("strategy") is not ParameterSource.DEFAULT
    request = init.Request(name, repo, strategy if is_named else "", retire, board)
    if replan and example:
        raise Usage("--replan reads your clusters, and --example does not", hint="migrate init --replan")
    if dry_run and not replan:
        raise Usage("--dry-run needs --replan", hint="migrate init --replan --dry-run")
    if replan and not plan_folder.has_plan(folder):
        raise NoPlan("no plan found", why=f"--replan updates an existing plan, and {folder} has none", hint="migrate init")
    page: Page
    if replan:
        page = ReplanPage(update_plan(folder, state, shared.options(), request, is_dry_run=dry_run, progress=printing.busy_with))
    elif example:
        page = InitPage(init.write_example(folder, all_at_once=ALL_AT_ONCE in (example, strategy)))
    else:
        warn = run_command.warn_of_other_migration
        page = InitPage(init.init(folder, state, shared.options(), request, other_migration=warn, progress=printing.busy_with))
    with suppress(PlanInvalid):  # it can have values that the operator has to decide
        plan_duration.save(shared.plan())
    printing.result(page, shared.output)
