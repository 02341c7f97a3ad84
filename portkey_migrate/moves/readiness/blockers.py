"""Finds what keeps the apps of a plan from moving, as far as the objects of K3s show it. It needs no Talos, and sends no request to an app."""

from __future__ import annotations

from collections.abc import Sequence

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import App
from portkey_migrate.core.model.results import block
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.subjects.entry_checks import run_checks
from portkey_migrate.moves.subjects.subjects import Subjects

#: Checks whose failure lasts until somebody changes the app or the plan, unlike that of a Pod that is not ready.
_LASTING = (
    "app-keeps-no-data",
    "flux-mounts-no-copied-folder",
    "host-paths-exist-on-talos",
    "statefulsets-keep-their-claims",
    "talos-kernel-suffices",
)
#: Checks that demand a change to the definition of an app. A task of the plan can wait for that commit.
_DEMAND_A_COMMIT = (
    "backup-keeps-three",
    "backups-can-continue",
    "claims-fit-their-definitions",
    "flux-pause-is-tolerated",
    "gitops-pause-is-tolerated",
    "images-fit-the-machines",
    "local-time-is-kept",
)


def blockers(subjects: Subjects, checks: Sequence[str] = _LASTING) -> dict[str, list[CheckRecord]]:
    """The failed checks of each app of the plan, by its name. An app whose move has begun has none. `subjects`: as from `Subjects.of_source`."""
    return {app.name: [] if subjects.recorded_method(app) else _of_app(subjects, app, checks) for app in _apps(subjects)}


def stranded_apps(subjects: Subjects) -> dict[str, str]:
    """The apps that have workloads on K3s and cannot move, each with the first reason. An entry that selects nothing keeps nothing there."""
    apps = read_assignment(subjects.phase_context("K3s")).apps
    lasting = blockers(subjects, (*_LASTING, *_DEMAND_A_COMMIT) if subjects.plan.knows("later-commit") else _LASTING)
    failed = {app.name: lasting[app.name] or _before_common_stop(subjects, app) for app in _apps(subjects)}
    return {name: records[0].result.message for name, records in failed.items() if records and apps[name].workloads}


def refusal(subjects: Subjects, subject: Subject, error: Blocked) -> CheckRecord:
    """A refusal to read or to plan a subject, as a failed check."""
    result = error.result or block(error.what, error.advice or [Fix(to_copy=str(hint)) for hint in error.hints])
    return CheckRecord(subject.id, error.check or "app-is-as-planned", result, subjects.ports.clock.now())


def _apps(subjects: Subjects) -> list[Subject]:
    return [subjects.find(id_) for id_ in subjects.plan.subjects() if isinstance(subjects.plan.entry(id_), App)]


def _of_app(subjects: Subjects, app: Subject, checks: Sequence[str]) -> list[CheckRecord]:
    method = subjects.method(app)
    try:
        context = subjects.context(app, looks_ahead=True)
        method.forward(subjects.entry(app), context.subject_inventory)
    except Blocked as error:
        return [refusal(subjects, app, error)]
    lasting = registry.applicable_checks(checks, method.guarantee.data, context.products)
    return [record for record in run_checks(context, app.id, lasting, lambda _: None) if not record.result.passes]


def _before_common_stop(subjects: Subjects, app: Subject) -> list[CheckRecord]:
    """The checks that would refuse a prepared app which stops together with all others, when those are down already."""
    method = subjects.recorded_method(app) and subjects.method(app)
    if not method or not method.outage_task or app.state != (life := subjects.lifecycle(app)).prepared:
        return []
    context = subjects.context(app)
    before_stop = kinds.entry_checks(method, life, method.outage_states[0], context)
    return [record for record in run_checks(context, app.id, before_stop, lambda _: None) if not record.result.passes]
