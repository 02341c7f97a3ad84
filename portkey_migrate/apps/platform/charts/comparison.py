"""How a release on Talos would differ from the one that K3s runs, for no reason that the plan gives."""

from collections.abc import Iterator, Mapping

from portkey_migrate.apps.platform.carried import carried_settings
from portkey_migrate.apps.platform.charts.fields import Path, name_of
from portkey_migrate.apps.platform.charts.renderings import WHOLE, Difference, Rendering, differences
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta, pod_template, short_kind
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.objects.writers import BY_HAND, writer_of
from portkey_migrate.inspection.platform.fates import DEFINITION
from portkey_migrate.inspection.platform.origins import Origins
from portkey_migrate.inspection.workloads.jobs import is_hook
from portkey_migrate.systems import helm

#: They end by themselves, or they come from elsewhere than the release.
_NOT_COMPARED = ("Job", "Pod", "Endpoints", "EndpointSlice", "Namespace", DEFINITION)
_CHART = "helm.sh/chart"
_SHOWN = 6


def losses(release: Rendering, context: Context) -> Iterator[CheckResult]:
    assignment = read_assignment(context)
    ours = {key: manifest for key, manifest in release.owned.items() if _is_compared(key, manifest, assignment, context)}
    if release.installation.origin is not None or _has_same_chart(ours, assignment):
        found = set(_with_k3s(ours, release, assignment, context))
    else:
        found = set(_lost_containers(ours, assignment))
    for explained in (release.generated, release.overridden):
        found -= explained() if found else set()
    paths = grouped(sorted(found))
    if paths:
        parts = [_described(key, differing, is_rendered=key in ours) for key, differing in paths.items()]
        what = f"{release.task} would differ from K3s: {listed(parts, _SHOWN)}"
        fix = "if K3s has this from a manual change, or from values that were not found, add it to `overrides` or `--values` of that task"
        yield report(context, "release-differs", map(_named, paths), what, fix, subject=f"task/{release.task}")


def _is_compared(key: ObjectKey, manifest: Object, assignment: Assignment, context: Context) -> bool:
    """A move changes the objects of its app on K3s."""
    apps = assignment.places[key].apps if key in assignment.places and not context.plan.moves_at_once else ()
    is_moving = any(context.migration.reached(f"app/{app}", "prepared") for app in apps)
    return not (is_moving or is_hook(manifest) or key.kind in _NOT_COMPARED or key.kind in assignment.unread)


def _has_same_chart(ours: Mapping[ObjectKey, Object], assignment: Assignment) -> bool:
    """Whether K3s runs the chart with values that were not found. Other manifests would differ in each name and argument."""
    workloads = [key for key in ours if key in assignment.index.workloads]
    return any(ObjectMeta(ours[key]).labels.get(_CHART, "") == ObjectMeta(assignment.objects[key]).labels.get(_CHART) for key in workloads)


def _with_k3s(ours: Mapping[ObjectKey, Object], release: Rendering, assignment: Assignment, context: Context) -> Iterator[Difference]:
    theirs = {key: assignment.objects[key] for key in (*ours, *_only_in_the_release(release, assignment, context)) if key in assignment.objects}
    for key in ours.keys() & theirs.keys():
        if key.kind == "Secret":
            secret = context.get(key.ref("source")).object or theirs[key]
            # The keys that the chart lacks arrive with the copy of the Secret.
            data = {name: value for name, value in secret.get("data", {}).items() if name in ours[key]["data"]}
            theirs[key] = {**secret, "data": data}
    return differences(ours, theirs)


def _only_in_the_release(release: Rendering, assignment: Assignment, context: Context) -> Iterator[ObjectKey]:
    """The objects of the release on K3s that nothing else of the plan accounts for."""
    origin = release.installation.origin
    plan = context.plan
    origins = Origins(assignment, [*plan.tasks.values()])
    known = {*carried_settings(plan.tasks.values()), *release.objects}
    for key in assignment.index.keys if origin is not None else ():
        manifest, place = assignment.objects[key], assignment.places[key]
        if origin not in (helm.release_in(ObjectMeta(manifest).annotations), assignment.deployers.source_of(key)):
            continue
        is_made = key in assignment.index.owners or (key.kind in ("Secret", "ConfigMap") and writer_of(manifest) is not BY_HAND)
        is_planned = key in known or "/".join(filter(None, key)) in plan.not_copied or place.assignment == "left-behind"
        moves_as_app = any(not plan.apps[app].installed for app in place.apps)
        if not (is_made or is_planned or moves_as_app or origins.is_of_the_cluster(key)) and _is_compared(key, manifest, assignment, context):
            yield key


def _lost_containers(ours: Mapping[ObjectKey, Object], assignment: Assignment) -> Iterator[Difference]:
    """The containers that the owner has added to other manifests, such as a plugin of Argo CD."""
    for key in ours.keys() & assignment.index.workloads.keys():
        on_k3s, on_talos = pod_template(key, assignment.objects[key]), pod_template(key, ours[key])
        if on_k3s is not None and on_talos is not None:
            added = on_k3s.spec["containers"][len(on_talos.spec["containers"]) :]
            yield from ((key, ("spec", "template", "spec", "containers", f"[{container['name']}]")) for container in added)


def _described(key: ObjectKey, paths: list[Path], *, is_rendered: bool) -> str:
    if paths == [WHOLE]:
        return f"{_named(key)} ({'only on Talos' if is_rendered else 'only on K3s'})"
    return f"{_named(key)} ({listed([*map(name_of, paths)], 3)})"


def _named(key: ObjectKey) -> str:
    return f"{short_kind(key)}/{key.name}"
