"""Checks of Argo CD: whether its sync stays paused, and what it would change when the sync is resumed."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.gitops.argocd.applications import (
    RESPECT_IGNORED,
    generator_of,
    ignore_pause,
    in_git,
    is_automated,
    rendering_of,
    tolerates_pause,
)
from portkey_migrate.apps.gitops.argocd.copies import COPY_APPLICATIONS
from portkey_migrate.apps.gitops.argocd.ignoring import lines_to_ignore
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD, AUTOMATED, MADE_BY_FIELD, STAND_IN_FIELD
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, first_problem, not_yet, ok, skip, unknown, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.platform.provided import pending, task_for_kind, task_for_method
from portkey_migrate.inspection.platform.shared_deployers import resource_name, waiting_for

_PAUSE_CONFIRMED_AFTER = 2.0  # seconds; an ApplicationSet reverts a pause within 20 to 40 ms (facts/argo-cd#changes-to-generated-applications)
_COMMIT = FileEdit("commit to the ApplicationSet, below spec", "ignoreApplicationDifferences: [{jsonPointers: [/spec/syncPolicy]}]")
_COMMIT_TO_LIST = FileEdit("commit to the ApplicationSet, below spec.ignoreApplicationDifferences", "- jsonPointers: [/spec/syncPolicy]")
_PAUSE_RULE = ("- group: argoproj.io", "  kind: Application", "  jsonPointers: [/spec/syncPolicy/automated]")


def objects(context: Context, side: str, kind: str) -> Sequence[Mapping[str, Any]]:
    """All objects of a kind of Argo CD on one side. Empty if this cluster has another GitOps engine."""
    return context.list(side, kind, context.names(side).argocd_namespace) if context.uses(side, ARGOCD) else ()


def _by_name(context: Context, side: str, kind: str) -> dict[str, Mapping[str, Any]]:
    return {found["metadata"]["name"]: found for found in objects(context, side, kind)}


def _applications(context: Context, side: str) -> dict[str, Mapping[str, Any] | None]:
    """The Applications of the app by name. None: it does not exist."""
    return {name: _by_name(context, side, "Application").get(name) for name in inventory_of(context).applications}


def _has_pause_rule(parent: Mapping[str, Any], name: str) -> bool:
    rules = (rule for rule in value_at(parent, "spec.ignoreDifferences") or () if rule.get("kind") in ("Application", "*"))
    return ignore_pause(rules, name)


def reverts_pause(parent: Mapping[str, Any], name: str) -> bool:
    """Whether an Application deploys the one of this name, and would give it the sync policy in Git again."""
    tolerates = _has_pause_rule(parent, name) and RESPECT_IGNORED in (value_at(parent, "spec.syncPolicy.syncOptions") or ())
    is_parent = parent["metadata"]["name"] != name and any(entry["name"] == name for entry in in_git(parent, "Application"))
    return is_parent and is_automated(parent) and not tolerates


@check(
    product=ARGOCD,
    scenario="pause-not-tolerated",
    needs_target=False,
    sources="facts/argo-cd#changes-to-generated-applications, facts/argo-cd#self-heal",
    settled_by=("commit",),
)
def gitops_pause_is_tolerated(context: Context) -> CheckResult:
    """No ApplicationSet on either cluster, and no parent Application on K3s, reverts a sync pause of the app's Applications."""
    if not context.has_target and not read_assignment(context, context.app).index.of_kind("Application"):
        return skip("K3s has no Application", cluster="source")
    results = [
        _before_commit(context, parents_tolerate(context, inventory_of(context).applications), "parent-applications-tolerate-a-pause"),
        _before_commit(context, _sets_tolerate(context), "applicationsets-tolerate-a-pause"),
    ]
    return next((result for result in results if not result.passes), next((result for result in results if result.verdict != "ok"), results[-1]))


def _before_commit(context: Context, result: CheckResult, check_of_task: str) -> CheckResult:
    if not result.passes and (task := task_for_method(context.tasks_ahead, check_of_task)):
        return pending(task, result.message)
    return result


def parents_tolerate(context: Context, names: Iterable[str]) -> CheckResult:
    """Whether no Application of K3s reverts a sync pause of these Applications."""
    applications = _by_name(context, "source", "Application")
    automated = [name for name in names if is_automated(applications.get(name))]
    results = []
    for name, parent in applications.items():
        if reverted := [child for child in automated if reverts_pause(parent, child)]:
            what = f"Application {name} on K3s would revert a sync pause of {listed(reverted)}"
            rule = () if all(_has_pause_rule(parent, child) for child in reverted) else _PAUSE_RULE
            fix = [FileEdit(f"add to Application {name}:"), *file_lines(*lines_to_ignore(parent, rule))]
            results.append(block(what, fix, cluster="source"))
    return worst_of(results, ok("no Application reverts a sync pause of another one", cluster="source"))


def _sets_tolerate(context: Context) -> CheckResult:
    tolerated, reverting, fixes = [], [], []
    sides = ("source",) if task_for_kind(context.tasks_ahead, "Application") else context.sides
    both = ((side, name, one) for side in sides for name, one in _applications(context, side).items())
    for side, application_name, application in both:
        name = generator_of(application) if application else ""
        owner = _by_name(context, side, "ApplicationSet").get(name) if name else None
        if owner is None:
            tolerated.append(f"{side}: no ApplicationSet")
        elif tolerates_pause(owner, application_name):
            tolerated.append(f"{side}: ApplicationSet {name} does not revert a pause")
        else:
            reverting.append(f"ApplicationSet {name} on {CLUSTERS[side]} reverts a sync pause within 40 ms")
            fixes.append(_COMMIT if value_at(owner, "spec.ignoreApplicationDifferences") is None else _COMMIT_TO_LIST)
    values: Marks = {"value": len(reverting), "threshold": 0, "cluster": "both"}
    if reverting:
        return block("; ".join(dict.fromkeys(reverting)), [*dict.fromkeys(fixes)], **values)
    return ok("; ".join(dict.fromkeys(tolerated)), **values)


@check(
    product=ARGOCD,
    scenario="target-not-paused",
    reads=("target",),
    sources="facts/argo-cd#a-second-argo-cd-on-one-repository, facts/argo-cd#automated-sync-off",
)
def target_gitops_is_paused(context: Context) -> CheckResult:  # noqa: PLR0911 (one for each verdict)
    """The app's Applications exist on Talos, Argo CD there can render them, they restore no backup, and their automated sync is off."""
    if inventory_of(context).installed:
        return skip("Talos gets the app from its platform, not from an Application", cluster="target")
    if not inventory_of(context).applications:
        return skip("no Application deploys the app", cluster="target")
    values: Marks = {"threshold": "off", "cluster": "target"}
    for name, application in _applications(context, "target").items():
        if application is None and (task := task_for_method(context.tasks_ahead, COPY_APPLICATIONS)):
            return pending(task, f"Application {name} is not on Talos")
        if application is None:
            fix: Fix = FileEdit(f"commit {name} to the allow-list for Talos, with automated sync off")
            if COPY_APPLICATIONS in context.plan.tasks:
                verbs = ("rollback", "advance") if context.migration.reached(f"task/{COPY_APPLICATIONS}", "done") else ("advance",)
                fix = Fix(to_copy=" && ".join(f"migrate {verb} task {COPY_APPLICATIONS}" for verb in verbs))
            return block(f"Application {name} is not on Talos", fix, cluster="target")
        if is_automated(application):
            fix = FileEdit("commit to the ApplicationSet for Talos: no spec.template.spec.syncPolicy.automated")
            return block(f"automated sync of Application {name} is on", fix, **values).having(value=value_at(application, AUTOMATED))
        has_begun = context.migration.reached(context.subject, "prepared")  # then only the commit refuses a restore
        if not (result := (None if has_begun else _restore_by(application)) or rendering_of(context, application)).passes:
            return result
    return ok(f"Application {', '.join(inventory_of(context).applications)} exists, automated sync is off", **values).having(value="off")


def _restore_by(application: Mapping[str, Any]) -> CheckResult | None:
    """Automatic sync can leave no object out, and a new ReplicationDestination runs at once (facts/volsync#restores-happen-once)."""
    names = [entry["name"] for entry in in_git(application, "ReplicationDestination") if entry.get("status") != "Synced"]
    what = f"Application {application['metadata']['name']} would restore an old backup on Talos with ReplicationDestination {listed(names)}"
    return block(what, "take that out of the revision that Talos follows, and leave the PVC as it is", cluster="target") if names else None


class _FirstSeenPaused(dict[tuple[str, str], float]):
    """The side and the name of an Application → when its pause was first seen."""


@check(scenario="pause-reverted", when="moving", timeout=30.0, sources="facts/argo-cd#changes-to-generated-applications, facts/argo-cd#self-heal")
def gitops_stays_paused(context: Context) -> CheckResult:
    """Sync is still paused after two seconds. An ApplicationSet that reverts the pause would have done so by then."""
    # On the target, sync is paused from before `prepared` until `committed`. On the source, this move pauses it. There it is not checked during a
    # rollback, because an operator who follows the rollback runbook can have resumed it.
    names = inventory_of(context).applications
    paused = [("target", name) for name in names if context.uses("target", ARGOCD) and context.has_target and not inventory_of(context).installed]
    paused += [("source", name) for name in names if f"pause-sync:source/{name}" in context.changes and not context.rolling_back]
    if not paused:
        return ok("this move has paused no sync", cluster="both")
    began = context.clock.monotonic()
    first_seen = context.state(_FirstSeenPaused)
    for side, name in paused:
        application = _applications(context, side)[name]
        if application is None and not context.rolling_back:  # what was deleted cannot start the app again
            return block(f"Application {name} does not exist on {CLUSTERS[side]} any more", cluster=side)
        automated = value_at(application, AUTOMATED)
        if automated is not None:
            return block(
                f"the sync pause of Application {name} on {CLUSTERS[side]} was reverted", _COMMIT, value=automated, threshold=None, cluster=side
            )
        first_seen.setdefault((side, name), began)
    seconds = began - max(first_seen.values())
    values: Marks = {"value": round(seconds, 1), "threshold": _PAUSE_CONFIRMED_AFTER, "cluster": "both"}
    if seconds < _PAUSE_CONFIRMED_AFTER:
        return not_yet(f"paused for {seconds:.1f} s", waits_for="a possible revert by the ApplicationSet", **values)
    return ok(f"sync stayed paused for {seconds:.1f} s", **values)


@check(scenario="drift-on-release", when="between", reads=("target",), sources="facts/argo-cd#drift-on-resume")
def no_drift_before_release(context: Context) -> CheckResult:
    """With automated sync on, Argo CD on Talos would change only objects that this move created."""
    results = (_drift(context, name, application) for name, application in _applications(context, "target").items())
    return first_problem(results, none=unknown("the app has no Application", cluster="target"))


def _drift(context: Context, name: str, application: Mapping[str, Any] | None) -> CheckResult:
    watch = context.application("target", "")
    if application is None:
        return block(f"Application {name} is not on Talos", cluster="target")
    status = value_at(application, "status.sync.status")
    if application.get("operation") or value_at(application, "status.operationState.phase") == "Running":
        return not_yet("a sync operation is running", watch=watch, waits_for="Argo CD to finish its operation", cluster="target")
    if (rendering := rendering_of(context, application)).verdict == "block":
        return rendering
    if status not in ("Synced", "OutOfSync"):
        return unknown(f"Argo CD reports {status or 'no status'} for Application {name}", value=status, threshold="Synced", cluster="target")
    return _restore_by(application) or _differences(context, name, application)


def _is_ours(ref: Ref, found: Mapping[str, Any] | None, inventory: AppInventory) -> bool:
    """Whether the object has its values from a move. A stand-in of this app does not count, because a sync has given it those in Git."""
    is_taken_over = value_at(found, STAND_IN_FIELD) and f"{ref.kind}/{ref.namespace}/{ref.name}" in inventory.owned
    return bool(value_at(found, MADE_BY_FIELD)) and not is_taken_over


def _differences(context: Context, name: str, application: Mapping[str, Any]) -> CheckResult:
    # A stand-in only precedes the object in Git, which a staged sync has put over it.
    changes = (change for change in context.changes.values() if change.ref.system == "target" and STAND_IN_FIELD not in (change.after or {}))
    made = {(change.ref.kind, change.ref.name) for change in changes if change.before is None}
    drift = [
        resource
        for resource in value_at(application, "status.resources") or []
        if resource.get("status") not in (None, "Synced") or resource.get("requiresPruning")
    ]
    inventory, waiting = inventory_of(context), waiting_for(context, context.application("target", name), f"resume-sync:target/{name}")
    if waiting:  # sync stays off, and the last app compares all objects
        drift = [resource for resource in drift if resource_name(resource) in inventory.owned]
    refs = [ref for resource in drift if ((ref := Ref("target", *resource_name(resource).split("/", 2))).kind, ref.name) not in made]
    created = []
    if inventory.shared_deployer("Application", context.names("source").argocd_namespace, name) is not None:
        on_target = {ref: context.get(ref).object for ref in refs}
        # Objects that the moves of the other apps have created, and objects of no app, which no move has synced.
        created = [f"{ref.kind} {ref.name}" for ref in refs if on_target[ref] is None]
        refs = [ref for ref in refs if on_target[ref] is not None and not _is_ours(ref, on_target[ref], inventory)]
    foreign = sorted(f"{ref.kind} {ref.name}" for ref in refs)
    values: Marks = {"value": len(foreign), "threshold": 0, "cluster": "target"}
    look = f"look at the diff of Application {name} in Argo CD on Talos"
    if foreign:
        remedy = f"{look}, then commit the wanted values"
        return block(f"Argo CD would change {', '.join(foreign)}", remedy, **values)
    if waiting:
        fix = FileEdit("commit the other apps. If these objects do not move, take them out of Git and turn on automatic sync")
        return warn(f"automatic sync of Application {name} stays off on Talos, because it also deploys {listed(waiting)}", fix, **values)
    if created:
        return warn(f"Argo CD will also create {listed(created)}", look, **values)
    return ok(f"Application {name} is {value_at(application, 'status.sync.status')}; no other object differs", **values)
