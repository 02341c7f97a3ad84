"""Finds the root Application of K3s in a chart of the plan. On Talos it would start the apps before their turn."""

from collections.abc import Iterator, Mapping

from portkey_migrate.apps.gitops.argocd.applications import applications_of_apps
from portkey_migrate.apps.gitops.engine import installed_apps
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import AUTOMATED
from portkey_migrate.core.hints import FileEdit
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.assignment.reading import read_assignment

#: The fields that say what an Application or an ApplicationSet deploys.
_ORIGIN = ("spec.source.repoURL", "spec.source.path", "spec.source.targetRevision", "spec.sources", "spec.generators", "spec.template.spec.source")


def roots_in_chart(task: str, rendered: Mapping[ObjectKey, Object], context: Context) -> Iterator[CheckResult]:
    """One that follows another revision or directory than on K3s was written for Talos."""
    assignment = read_assignment(context)
    applications = applications_of_apps(assignment, installed_apps(context))
    for key in sorted(key for key in rendered if key in assignment.objects and _syncs_like(rendered[key], assignment.objects[key])):
        apps = {app for application, names in applications.items() if key in _with_parents(application, assignment) for app in names}
        if apps:
            what = f"the chart of {task} has {key.kind} {key.name}, which would start {listed(sorted(apps))} on Talos too early"
            yield block(what, FileEdit("turn it off with `overrides` of that task, or remove it from the chart's templates"))


def _syncs_like(rendered: Object, on_k3s: Object) -> bool:
    policies = (value_at(rendered, path) for path in (AUTOMATED, f"spec.template.{AUTOMATED}"))
    is_automated = any(policy is not None and policy.get("enabled") is not False for policy in policies)
    return is_automated and all(value_at(rendered, path) == value_at(on_k3s, path) for path in _ORIGIN)


def _with_parents(application: ObjectKey, assignment: Assignment) -> list[ObjectKey]:
    """An Application can deploy itself."""
    chain: list[ObjectKey] = []
    key: ObjectKey | None = application
    while key is not None and key not in chain and key in assignment.objects:
        chain.append(key)
        owners = assignment.objects[key]["metadata"].get("ownerReferences") or ()
        sets = [ObjectKey("ApplicationSet", key.namespace, owner["name"]) for owner in owners if owner["kind"] == "ApplicationSet"]
        key = sets[0] if sets else assignment.deployers.source_of(key)
    return chain
