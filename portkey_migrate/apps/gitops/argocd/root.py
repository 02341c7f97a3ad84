"""The root Application of Talos, which deploys Talos' own folder in Git."""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.gitops.argocd import application_sets, folder
from portkey_migrate.apps.gitops.argocd.applications import (
    REFRESH,
    generator_of,
    in_git,
    is_automated,
    orphan_command,
    pause_command,
    progress_of,
    refresh_command,
    rendering_of,
    words_of,
)
from portkey_migrate.apps.gitops.engine import folder_request
from portkey_migrate.apps.gitops.folder import MARKER_FILE, ROOT
from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import CommitOfTalosFolder, Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, first_problem, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Step, inventory_of
from portkey_migrate.core.titles import DEPLOYS_FROM_GIT, Title
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object

#: With this field, Argo CD reads single files and ignores kustomization.yaml.
_DIRECTORY = "spec.source.directory"
_ONLY_THE_MARKER = {f"{_DIRECTORY}.include": MARKER_FILE}
_COMMIT = "run `migrate git`, commit and push what it writes"


class _RootStep(Step):
    name_format = "{kind}:target"

    def ref(self, context: Context) -> Ref:
        return context.application("target", ROOT)

    def sent_only(self, context: Context) -> Fields:
        return REFRESH


class MakeRootApplication(_RootStep):
    """Gives Talos a root Application that applies only the marker of its folder, and lets it look for commits now."""

    kind = "argocd-root"
    title = Title("Read the directory from Git")
    on_rollback = OnRollback.STAYS
    verbs = ("get", "create", "patch")

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), *(("list", Ref("target", kind, "", "")) for kind in (*folder.KINDS, "ConfigMap"))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        written = folder.build(folder_request(context, folder.KINDS, is_live=True))
        if written is None or (observed.object is not None and not value_at(observed.object, MADE_BY_FIELD)):
            raise Blocked(f"Talos has an Application {ROOT} that `migrate` has not created", why="give that one another name")
        if value_at(observed.object, "spec.source.path") == written.location.path:
            return {MADE_BY_FIELD: context.key}  # it is not interrupted, and keeps a repository or revision that the operator has set
        return {**flatten(written.root["spec"], "spec"), **_ONLY_THE_MARKER, MADE_BY_FIELD: context.key}


class ReleaseRootApplication(_RootStep):
    """Lets the root apply its whole folder."""

    kind = "argocd-release-root"
    title = DEPLOYS_FROM_GIT

    def desired(self, observed: Observation, context: Context) -> Fields:
        """The annotation always changes, so that a repeated task records its undo too."""
        return {_DIRECTORY: None, MADE_BY_FIELD: f"{context.key}-released"}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Also if an earlier run of the task has released the root. If everything moves at once, a rollback must not need Talos."""
        if context.plan.moves_at_once:
            return ()
        return (Change(change.ref, dict.fromkeys(_ONLY_THE_MARKER), _ONLY_THE_MARKER),)


def folder_is_applied(context: Context) -> CheckResult:
    copied = [ObjectKey.parse(name).name for name in context.copies.objects] if context.copies is not None else []
    if copied and ROOT not in copied:
        return _are_applied(context, copied, "Argo CD on Talos has the Applications of the platform")
    root = context.get(context.application("target", ROOT)).object
    if root is None or value_at(root, _DIRECTORY):
        return block("Talos does not follow its directory in Git", Fix(to_copy="migrate advance task git-takes-over"), cluster="target")
    if not (result := progress_of(context, root)).passes:
        return result
    names = [entry["name"] for entry in in_git(root, "Application")]
    if ROOT not in names:
        fix = CommitOfTalosFolder(_COMMIT)
        return not_yet(f"{ROOT} does not deploy itself", context.application("target", ""), "Argo CD", cluster="target").changed(fix=fix)
    listed = {entry["name"] for entry in in_git(root, "ApplicationSet")}
    for application_set in (found for found in _sets_from_k3s(context) if found["metadata"]["name"] in listed):
        if not (result := _has_adopted(context, application_set)).passes:
            return result
        names += application_sets.to_adopt(application_set)
    return _are_applied(context, names, f"{ROOT} and all that it deploys come from Git")


def _are_applied(context: Context, names: Sequence[str], success: str) -> CheckResult:
    applications = filter(None, (context.get(context.application("target", name)).object for name in names))
    result = first_problem(
        (progress_of(context, found) if is_automated(found) else rendering_of(context, found) for found in applications), none=ok()
    )
    return ok(success, cluster="target") if result.verdict == "ok" else result


def _sets_from_k3s(context: Context) -> list[Object]:
    return list(filter(application_sets.is_from_k3s, context.list("target", "ApplicationSet", context.names("target").argocd_namespace)))


def _has_adopted(context: Context, application_set: Object) -> CheckResult:
    name, error = application_set["metadata"]["name"], condition_of(application_set, "ErrorOccurred")
    if error.get("status") == "True":
        what = f"Argo CD on Talos reports for ApplicationSet {name}: {words_of(error.get('message', ''))}"
        return block(what, "correct that. Argo CD tries again within three minutes", cluster="target")
    applications = context.list("target", "Application", application_set["metadata"]["namespace"])
    generated = {found["metadata"]["name"] for found in applications if generator_of(found) == name}
    if not error or not generated.issuperset(application_sets.to_adopt(application_set)):
        what = f"ApplicationSet {name} does not manage all its Applications yet"
        return not_yet(what, context.application("target", ""), "Argo CD", cluster="target", retry_after=2.0)
    return ok()


def _generator_that_holds(context: Context, application: Object | None) -> str:
    """The ApplicationSet from K3s that would create an Application again."""
    if application is None or not generator_of(application):
        return ""
    owners = (found for found in _sets_from_k3s(context) if found["metadata"]["name"] == generator_of(application))
    return generator_of(application) if any(not application_sets.leaves_out(found, application) for found in owners) else ""


def has_let_go(context: Context) -> CheckResult:
    """The root leaves a pause alone, but it would create a deleted Application again, with automatic sync."""
    for name in inventory_of(context).applications:
        root = context.get(context.application("target", ROOT)).object
        if not value_at(root, _DIRECTORY) and any(entry["name"] == name for entry in in_git(root, "Application")):
            what = f"{ROOT} still deploys Application {name} from Git, which could start the app on both clusters"
            fix = [CommitOfTalosFolder(f"{_COMMIT}, and then:"), *refresh_command(context, ROOT)]
            return not_yet(what, context.application("target", ""), "your commit", cluster="target").changed(fix=fix)
        application = context.get(context.application("target", name)).object
        if generator := _generator_that_holds(context, application):
            what = f"ApplicationSet {generator} on Talos still generates Application {name}, which could start the app on both clusters"
            if value_at(root, _DIRECTORY) or all(entry["name"] != generator for entry in in_git(root, "ApplicationSet")):
                return block(what, orphan_command(context, generator), cluster="target")
            fix = [CommitOfTalosFolder(f"{_COMMIT}, and then:"), *refresh_command(context, ROOT)]
            return not_yet(what, context.application("target", ""), "your commit", cluster="target").changed(fix=fix)
        if is_automated(application):
            what = f"Application {name} on Talos syncs automatically, so the app would run on both clusters"
            return block(what, pause_command(context, name), cluster="target")
    return ok("no Application on Talos was found that syncs the app by itself", cluster="target")


def not_in_git(on_talos: ClusterObjects) -> set[ObjectKey]:
    from_git = {(entry["kind"], entry["name"]) for application in on_talos.list("Application") for entry in in_git(application)}
    return {key for key in on_talos if key.kind in folder.KINDS and (key.kind, key.name) not in from_git and not generator_of(on_talos[key])}


def loose_ends(on_talos: ClusterObjects) -> Iterator[tuple[str, str]]:
    only_here = not_in_git(on_talos)
    for key, manifest in on_talos.items():
        if key.kind == "Application" and not is_automated(manifest):
            yield "Application without automatic sync", key.name
        if key.kind != "AppProject" and key in only_here:
            yield f"{key.kind} that does not come from Git", key.name
