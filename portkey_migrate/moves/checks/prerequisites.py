"""Checks of what must be committed before any app moves. They are about whole clusters. A check that fails prints the lines to commit."""

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.gitops.argocd.applications import applications_of_apps, generators_in, is_automated, pause_command, tolerates_pause
from portkey_migrate.apps.gitops.argocd.checks import objects, parents_tolerate
from portkey_migrate.apps.gitops.argocd.engine import TRACKED_BY
from portkey_migrate.apps.volsync import uses_restic
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, is_owned, pod_spec
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, warn
from portkey_migrate.core.text import count, shell_word
from portkey_migrate.data.backups import KEEPS, keeps_enough
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.workloads.images import digest, image_ids

_OPTIONS = "argocd.argoproj.io/sync-options"
#: Generators that create an Application for each new folder, repository or cluster, without a list of names.
_OPEN = frozenset({"git", "scmProvider", "pullRequest", "clusters", "plugin", "clusterDecisionResource"})
_MOVES = frozenset({"", "HEAD", "main", "master"})
_IGNORE_PAUSE = ("spec:", "  ignoreApplicationDifferences:", "    - jsonPointers: [/spec/syncPolicy]")
_FROZEN = {
    "Application": ("spec: {source: {targetRevision: k3s-frozen}}",),
    "ApplicationSet": ("spec:", "  generators: [{git: {revision: k3s-frozen}}]", "  template: {spec: {source: {targetRevision: k3s-frozen}}}"),
}


def _apps(plan: Plan, but: str = "") -> frozenset[str]:
    """The names of the plan's apps and their members, without the apps that have the method `but`."""
    return frozenset(name for app in plan.apps.values() if app.method != but for name in (app.name, *app.members))


# ---- ApplicationSets ----


@check(
    for_tasks=True,
    scenario="pause-not-tolerated",
    sources="facts/argo-cd#changes-to-generated-applications, facts/argo-cd#self-heal",
    settled_by=("commit",),
)
def applicationsets_tolerate_a_pause(context: Context) -> CheckResult:
    """No ApplicationSet on either cluster reverts the sync policy of its Applications. Otherwise a paused sync resumes within a second."""
    sets = [(side, found) for side in context.sides for found in objects(context, side, "ApplicationSet")]
    reverting = [(side, ObjectMeta(found).name) for side, found in sets if not tolerates_pause(found)]
    values: Marks = {"value": len(reverting), "threshold": 0, "cluster": "both"}
    if reverting:
        fix = [*file_lines(f"# {side}: ApplicationSet {name}", *_IGNORE_PAUSE) for side, name in reverting]
        return block(f"these ApplicationSets revert a sync pause at once: {', '.join(f'{name} ({side})' for side, name in reverting)}", fix, **values)
    return ok(f"{len(sets)} of {len(sets)} ApplicationSets do not revert a sync pause", **values)


@check(
    for_tasks=True,
    real_case="test_plan_remedies.py::test_root_application_gets_its_commit",
    reads=("source",),
    sources="facts/argo-cd#self-heal",
    settled_by=("commit",),
)
def parent_applications_tolerate_a_pause(context: Context) -> CheckResult:
    """No Application on K3s, such as a root, reverts the sync policy of the Application of an app."""
    return parents_tolerate(context, [key.name for key in applications_of_apps(read_assignment(context), ())])


@check(for_tasks=True, scenario="source-not-frozen", sources="facts/argo-cd#frozen-revision")
def source_is_frozen(context: Context) -> CheckResult:
    """K3s follows a Git revision of its own, so that commits for Talos do not change K3s."""
    on_target = {(repo, revision) for _, repo, revision in _followed(context, "target")} if context.has_target else set()
    on_source = list(_followed(context, "source"))
    unfrozen = [(what, revision) for what, repo, revision in on_source if (repo, revision) in on_target or revision in _MOVES or "*" in revision]
    revisions = sorted({revision for _, revision in unfrozen})
    values: Marks = {"value": revisions, "threshold": "a revision of the source's own", "cluster": "both"}
    if unfrozen:
        now = min(revision or "HEAD" for _, revision in unfrozen)
        names = grouped(sorted({what for what, _ in unfrozen}))
        kind = "ApplicationSet" if "ApplicationSet" in names else "Application"
        fix = [Fix(to_copy=f"git tag k3s-frozen -- {shell_word(now)} && git push origin k3s-frozen")]
        fix += [*file_lines(f"# source: {kind} {name}", *_FROZEN[kind]) for name in names[kind]]
        counted = " and ".join(count(len(found), kind) for kind, found in names.items())
        moving = ", ".join(revision or "HEAD" for revision in revisions)
        return block(f"{counted} on K3s follow {moving}, so a commit for Talos also changes K3s", fix, **values)
    if not on_source:
        return warn("no Application on K3s follows Git", cluster="source")
    return ok(f"K3s follows {', '.join(sorted({revision for *_, revision in on_source}))}", **values)


def _followed(context: Context, side: str) -> Iterator[tuple[tuple[str, str], str, str]]:
    """Each Application and ApplicationSet with its repository and revision. Helm charts are left out, because they have no Git revision."""
    for application in objects(context, side, "Application"):
        single = value_at(application, "spec.source")
        sources = [*(value_at(application, "spec.sources") or []), *([single] if single else [])]
        for source in sources:
            if not source.get("chart"):
                yield ("Application", ObjectMeta(application).name), str(source.get("repoURL", "")), str(source.get("targetRevision") or "")
    for application_set in objects(context, side, "ApplicationSet"):
        for kind, generator in generators_in(value_at(application_set, "spec.generators") or []):
            if kind == "git":
                yield ("ApplicationSet", ObjectMeta(application_set).name), str(generator.get("repoURL", "")), str(generator.get("revision") or "")


@check(for_tasks=True, scenario="target-follows-everything", reads=("target",), sources="facts/argo-cd#a-second-argo-cd-on-one-repository")
def target_follows_an_allow_list(context: Context) -> CheckResult:
    """On Talos, only listed apps have an Application, and automated sync is off for every app of the plan."""
    if not context.has_target:
        return skip("Talos does not exist yet, so it follows nothing", cluster="target")
    apps, problems, fixes = _apps(context.plan), [], []
    applications = {ObjectMeta(application).name: application for application in objects(context, "target", "Application")}
    for application_set in objects(context, "target", "ApplicationSet"):
        name, open_ = (
            ObjectMeta(application_set).name,
            sorted({kind for kind, _ in generators_in(value_at(application_set, "spec.generators") or []) if kind in _OPEN}),
        )
        automated = value_at(application_set, "spec.template.spec.syncPolicy.automated") is not None
        if not (open_ or automated) or not (apps & _made_by(context, name, applications)):
            continue  # it belongs to the platform of the target, whose sync should be automated
        problems_of_set = [
            *(f"creates an Application for everything that its generator {kind} finds" for kind in open_),
            *(["turns on automated sync"] if automated else []),
        ]
        problems.append(f"ApplicationSet {name} {' and '.join(problems_of_set)}")
        fixes += file_lines(f"# target: ApplicationSet {name}", "spec:")
        fixes += file_lines("  generators:", "    - list: {elements: []} # {name: NAME, path: PATH} of each app that is to move") if open_ else []
        fixes += [Fix(to_copy="  template: {spec: {syncPolicy: {automated: null}}}")] if automated else []
    values: Marks = {"value": len(problems), "threshold": 0, "cluster": "target"}
    if problems:
        return block("; ".join(problems), fixes, **values)
    automated_apps = sorted(name for name, application in applications.items() if name in apps and is_automated(application))
    if automated_apps:
        fixes = [*pause_command(context, name) for name in automated_apps]
        return block(f"automated sync is on for apps of the plan on Talos: {', '.join(automated_apps)}", fixes, **values)
    return ok(f"automated sync is off for all apps of the plan ({count(len(applications), 'Application')} checked)", **values)


def _made_by(context: Context, set_: str, on_target: Mapping[str, Mapping[str, Any]]) -> frozenset[str]:
    """The Applications that an ApplicationSet owns on either cluster."""
    both = [*on_target.values(), *objects(context, "source", "Application")]
    return frozenset(ObjectMeta(application).name for application in both if is_owned(application, "ApplicationSet", set_))


# ---- backups and volumes ----


@check(for_tasks=True, scenario="retain-missing", reads=("source",), sources="facts/volsync#retention", settled_by=("commit",))
def retain_is_rendered(context: Context) -> CheckResult:
    """Every ReplicationSource on K3s keeps at least three backups. Without `retain`, restic keeps only the last one."""
    sources = [source for source in context.list("source", "ReplicationSource") if uses_restic(source)]
    few = [source for source in sources if not keeps_enough(source, context.now()).passes]
    values: Marks = {"value": len(few), "threshold": 0, "cluster": "source"}
    if few:
        names = [f"{ObjectMeta(source).namespace}/{ObjectMeta(source).name}" for source in few]
        fix = [*file_lines(f"# source: ReplicationSource {name}", "spec:", '  restic: {retain: {last: "3", daily: 7, weekly: 4}}') for name in names]
        return block(f"restic keeps fewer than {KEEPS} backups of {', '.join(names)}", fix, **values)
    if not sources:
        return warn("nothing on K3s is backed up by VolSync", cluster="source")
    return ok(f"{len(sources)} of {len(sources)} ReplicationSources keep at least {KEEPS} backups", **values)


@check(for_tasks=True, scenario="claim-prunable", sources="facts/argo-cd#cascading-deletion")
def claims_are_never_pruned(context: Context) -> CheckResult:
    """Argo CD does not delete a PVC with its Application: each PVC has Prune=false and Delete=false."""
    checked, unprotected = 0, []
    for side in context.sides:
        rendered = {
            (str(part.get("namespace", "")), str(part["name"]))
            for application in objects(context, side, "Application")
            for part in value_at(application, "status.resources") or []
            if part["kind"] == "PersistentVolumeClaim"
        }
        for claim in context.list(side, "PersistentVolumeClaim"):
            meta = claim["metadata"]
            if (meta["namespace"], meta["name"]) not in rendered and value_at(claim, TRACKED_BY) is None:
                continue
            checked += 1
            options = {option.strip() for option in ObjectMeta(claim).annotations.get(_OPTIONS, "").split(",")}
            if not {"Prune=false", "Delete=false"} <= options:
                unprotected.append((side, f"{meta['namespace']}/{meta['name']}"))
    values: Marks = {"value": len(unprotected), "threshold": 0, "cluster": "both"}
    if unprotected:
        required = f"  annotations: {{{_OPTIONS}: 'Prune=false,Delete=false'}}"
        fix = [*file_lines(f"# {side}: PersistentVolumeClaim {name}", "metadata:", required) for side, name in unprotected]
        return block(
            f"Argo CD deletes these PVCs with their Application: {', '.join(f'{name} ({side})' for side, name in unprotected)}", fix, **values
        )
    return ok(f"{checked} of {checked} PVCs have Prune=false and Delete=false", **values)


# ---- images ----


@check(for_tasks=True, scenario="image-by-tag", reads=("source",), sources="facts/kubernetes#image-pulls")
def images_are_by_digest(context: Context) -> CheckResult:
    """Every image of the plan's apps is pinned by digest. A tag can point to another version by the time Talos starts it."""
    # Apps with the method `singleton` have no data, so their versions can differ.
    apps, all_, without_digest, runs = _apps(context.plan, but="singleton"), 0, [], _running(context)
    for kind in ("Deployment", "StatefulSet"):
        for workload in context.list("source", kind):
            namespace, name = ObjectMeta(workload).namespace, ObjectMeta(workload).name
            if name not in apps:
                continue
            for container in containers_of(pod_spec(kind, workload)):
                all_ += 1
                image = str(container.get("image", ""))
                if not digest(image):
                    without_digest.append((f"{kind} {namespace}/{name}, {container['name']}", image, runs.get((namespace, image), "")))
    values: Marks = {"value": len(without_digest), "threshold": 0, "cluster": "source"}
    if without_digest:
        fix = [
            *file_lines(f"# source and target: {where}", f"image: {shell_word(image)}@{runs or 'sha256:DIGEST'}")
            for where, image, runs in without_digest
        ]
        return block(f"images without a digest: {', '.join(image for _, image, _ in without_digest)}", fix, **values)
    return ok(f"{all_} of {all_} images have a digest", **values)


def _running(context: Context) -> dict[tuple[str, str], str]:
    """Namespace and image reference → the digest that currently runs for it."""
    out: dict[tuple[str, str], str] = {}
    for pod in context.list("source", "Pod"):
        named = {str(container["name"]): str(container.get("image", "")) for container in containers_of(pod["spec"])}
        for container, image in image_ids(pod).items():
            if found := digest(image):
                out[ObjectMeta(pod).namespace, named.get(container, "")] = found
    return out
