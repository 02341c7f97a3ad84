"""`migrate lint`. The loader raises the faults, so this verb shows only warnings."""

import click

from portkey_migrate.commands.cli import options, plan_duration, printing, run_command
lazy from portkey_migrate.commands.session import lint

ONLY_WARNINGS = 4


@click.command("lint", cls=run_command.Verb, busy="Checking the plan")
@click.option("--strict", is_flag=True, help="Exit 4 if there are warnings.")
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(strict: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Checks the plan in phases/ and lists faults and warnings as file:line:column. It connects to no cluster."""
    run_command.warn_unverified(shared.state_folder)
    plan = shared.plan()
    plan_duration.save(plan)
    warnings = lint.warnings(plan, shared.state_folder)
    printing.result(lint.page(plan, warnings), shared.output)
    return ONLY_WARNINGS if strict and warnings else 0
