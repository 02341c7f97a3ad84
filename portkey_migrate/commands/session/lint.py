"""What `migrate lint` finds in a plan that can be loaded. It connects to no cluster."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.lint import Faults
from portkey_migrate.core.model import Plan, products
from portkey_migrate.core.model.known_products import newer_than_has_run
from portkey_migrate.core.model.tasks import method_text
from portkey_migrate.core.plan import rules
from portkey_migrate.core.plan.rules import PlanWarning
from portkey_migrate.journal.read import load
from portkey_migrate.systems import helm
from portkey_migrate.systems.talos.schematics import edited_schematics


def warnings(plan: Plan, state: Path) -> list[PlanWarning]:
    """The warnings that no phase accepts."""
    of_schematics = [PlanWarning(f"{file}:1", "installers-follow-schematics", message) for file, message in edited_schematics(plan)]
    return [*rules.lint(plan), *_changed_methods(plan, state), *of_schematics]


def page(plan: Plan, found: Sequence[PlanWarning]) -> Faults:
    versions = _untried_versions(plan)
    return Faults(plan.name, len(plan.subjects()), [*map(str, found)], products(plan.platforms), versions, [*rules.notes(plan)])


def _untried_versions(plan: Plan) -> list[str]:
    of_cluster = [(name, plan.target.facts.get(name, "")) for name in ("talos", "kubernetes")]
    installations = helm.installations(command for task in plan.tasks.values() for command in task.commands.run)
    of_charts = [(installation.chart.rpartition("/")[2], installation.version) for installation in installations]
    return newer_than_has_run([*of_cluster, *of_charts])


def _changed_methods(plan: Plan, state: Path) -> Iterator[PlanWarning]:
    """A warning for each entry whose method was changed after its first move. The subject keeps the recorded method until it is rolled back."""
    snapshot = load(state, page=None)
    if snapshot is None or snapshot.untrusted:
        return
    for subject in snapshot.subjects:
        if subject.id not in snapshot.recorded:
            continue
        planned = method_text(plan.method_of(subject.id), plan.strategy_of(subject.id))
        recorded = method_text(subject.method, subject.strategy)
        if subject.kind != "node" and (entry := plan.entry(subject.id)) and planned != recorded:
            yield PlanWarning(entry.where, "method-is-the-recorded-one", words.changed_method(subject.id, planned, recorded))
