"""`migrate lint`. The loader raises the faults, so this verb shows only warnings."""

from __future__ import annotations

from collections.abc import Iterator

import click

from portkey_migrate.commands.cli import options, plan_duration, printing, run_command
from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.plan_faults import Faults
from portkey_migrate.core.model import Plan, aliases, products
from portkey_migrate.core.model.tasks import method_text
from portkey_migrate.core.model.versions import newer_than_has_run
from portkey_migrate.journal.read import load

ONLY_WARNINGS = 4


@click.command("lint", cls=run_command.Verb, busy="Checking the plan")
@click.option("--strict", is_flag=True, help="Exit 4 if there are warnings.")
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.folders
def command(strict: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Checks the plan in phases/ and lists faults and warnings as file:line:column. It connects to no cluster."""
    from portkey_migrate.core.plan import rules
    from portkey_migrate.systems.talos.schematics import edited_schematics

    run_command.warn_unverified(shared.state_folder)
    plan = shared.plan()
    plan_duration.save(plan)
    warnings = [*rules.lint(plan), *_changed_methods(plan, shared)]
    warnings += [f"{file}:1: installers-follow-schematics: {message}" for file, message in edited_schematics(plan)]
    without_commands = [name for name, task in plan.tasks.items() if task.method in aliases.TASKS_WITHOUT_COMMANDS]
    printing.result(
        Faults(plan.name, len(plan.subjects()), warnings, without_commands, products(plan.platforms), _untried_versions(plan)), shared.output
    )
    return ONLY_WARNINGS if strict and warnings else 0


def _untried_versions(plan: Plan) -> list[str]:
    from portkey_migrate.systems import helm

    of_cluster = [(name, plan.target.facts.get(name, "")) for name in ("talos", "kubernetes")]
    installations = helm.installations(command for task in plan.tasks.values() for command in task.commands.run)
    of_charts = [(installation.chart.rpartition("/")[2], installation.version) for installation in installations]
    return newer_than_has_run([*of_cluster, *of_charts])


def _changed_methods(plan: Plan, shared: run_command.SharedOptions) -> Iterator[str]:
    """A warning for each entry whose method was changed after its first move. The subject keeps the recorded method until it is rolled back."""
    snapshot = load(shared.state_folder, page=None)
    for subject in (subject for subject in snapshot.subjects if subject.id in snapshot.recorded) if snapshot and not snapshot.untrusted else ():
        planned, recorded = method_text(plan.method_of(subject.id), plan.strategy_of(subject.id)), method_text(subject.method, subject.strategy)
        if subject.kind != "node" and (entry := plan.entry(subject.id)) and planned != recorded:
            yield f"{entry.where}: method-is-the-recorded-one: {words.changed_method(subject.id, planned, recorded)}"
