"""Collects all that a plan accepts as lines of `accept-losses`. The keys of single apps, nodes and phases are read only here."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.core.plan.entries.apps import AppsFile
from portkey_migrate.core.plan.entries.migration import MigrationFile
from portkey_migrate.core.plan.entries.phase import PhaseFile

#: In `accept` of a phase, this name stands for what the check of the same name finds.
ORDER_WORKS = "plan-can-finish"


def with_acceptances(plan: Plan, migration: MigrationFile, apps: AppsFile, phases: Mapping[str, PhaseFile]) -> Plan:
    """The plan with all its acceptances, in the order of the files."""
    lines = [*_of_migration(migration), *_of_apps(apps)]
    for name, phase in phases.items():
        lines += _of_phase(plan, name, phase)
    return replace(plan, acceptances=tuple(lines), has_accept_losses="accept_losses" in migration.model_fields_set)


def _of_migration(migration: MigrationFile) -> Iterator[Acceptance]:
    yield from map(Acceptance.parse, migration.accept_losses or ())
    for name, node in migration.nodes.items():
        yield from (Acceptance(f"node/{name}", "waiting", prefix, is_prefix=True) for prefix in node.accept_waiting)
        yield from (Acceptance(f"node/{name}", "restart", app) for app in node.restart_any_time)


def _of_apps(file: AppsFile) -> Iterator[Acceptance]:
    for name, app in file.apps.items():
        subject = f"app/{name}"
        if app.accept_lost_acls:
            yield Acceptance(subject, "acls")
        if (app.trial or file.defaults.trial) == "accept-failure":
            yield Acceptance(subject, "trial")
        yield from (Acceptance(subject, "in-memory", workload) for workload, keys in app.in_memory.items() if keys == "cache")


def _of_phase(plan: Plan, name: str, phase: PhaseFile) -> Iterator[Acceptance]:
    for rule, reason in phase.accept.items():
        if rule == ORDER_WORKS:
            yield Acceptance(f"phase/{name}", "order", reason=reason)
            nodes = (f"node/{node}" for node in plan.nodes if not plan.moves_at_once)
            yield from (Acceptance(node, "later-machine", reason=reason) for node in nodes if plan.phase_of(node) == name)
        else:
            yield Acceptance(f"phase/{name}", "lint", rule, reason)
