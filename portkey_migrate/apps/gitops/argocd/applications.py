"""What an Application of Argo CD says: its sources, its sync policy, and its errors."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any

from portkey_migrate.apps.gitops.folder import json_pointer
from portkey_migrate.apps.gitops.staying import CHILDREN, Division, divide
from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.platform.carried import carried_settings
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import AUTOMATED
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Fields, Ref, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.shared_deployers import resource_name

_REFRESH = "argocd.argoproj.io/refresh"
REFRESH: Fields = {annotation_path(_REFRESH): "normal"}
#: The directory that has one with stubs for each Application that skips objects on Talos.
SKIPPED = "skipped-on-talos"
IN_CLUSTER = "https://kubernetes.default.svc"
#: With both, an Application leaves the pause of those that it deploys alone (facts/argo-cd#applications-of-an-application).
IGNORED_PAUSE = {"group": "argoproj.io", "kind": "Application", "jsonPointers": ["/spec/syncPolicy/automated"]}
RESPECT_IGNORED = "RespectIgnoreDifferences=true"
TOLERATED = frozenset({"/spec/syncPolicy", "/spec/syncPolicy/automated"})
#: Argo CD quotes the arguments of helm, which have the inline parameters.
_NOT_SHOWN = re.compile(r"(?<=`helm template) .*(?=` failed)|rpc error: code = \w+ desc = ")
_LONGEST_MESSAGE = 600


def applications_of_apps(assignment: Assignment, installed: Collection[str]) -> dict[ObjectKey, set[str]]:
    """The Applications of K3s that deploy apps or have their names, each with these apps."""
    apps = [app for app in assignment.apps.values() if app.name not in installed]
    keys = sorted(assignment.index.of_kind("Application"))
    return {key: names for key in keys if (names := {app.name for app in apps if key in app.deployed_by or key.name == app.name})}


def division_of(application: Object, assignment: Assignment, tasks: Iterable[Task], fates: Fates | None, waiting: Collection[str]) -> Division:
    """What Talos gets of an Application whose chart no task installs. `waiting`: the uncommitted apps."""
    entries = (entry for entry in in_git(application) if not entry.get("hook"))
    listed_objects = {ObjectKey.parse(resource_name(entry)) for entry in entries}
    deployed = {key for key in listed_objects if key.kind != "Namespace"}
    deployers = {key: assignment.deployers.source_of(key) for key in sorted(deployed) if key in assignment.objects}
    own = [key for key, deployer in deployers.items() if deployer == ObjectKey.of(application)]
    if fates is None:
        passive = (key for key in own if key.kind not in CHILDREN and key not in assignment.index.workloads)
        of_apps = {key for key in passive if (apps := assignment.places[key].apps) and set(apps).isdisjoint(waiting)}
        is_complete = deployed and deployed <= carried_settings(tasks) | of_apps
        return Division({}, "" if is_complete else "the plan installs nothing with its values")
    if own or deployed <= carried_settings(tasks):
        return divide(fates, deployed or listed_objects, waiting)
    if other := next(filter(None, deployers.values()), None):
        return Division({}, f"{other.kind} {other.name} deploys the same objects")
    return Division({}, "K3s has none of its objects")


def ignoring_addresses(application: Object, fates: Fates | None) -> Fields:
    """The fields of its `spec` with which an Application does not bring back the requests for addresses that the copies lack."""
    rules = []
    for resource in in_git(application) if fates is not None else ():
        key = ObjectKey.parse(resource_name(resource))
        if fates is not None and (paths := fates.address_requests(key)):
            place = {field: resource[field] for field in ("group", "kind", "name", "namespace") if resource.get(field)}
            rules.append({**place, "jsonPointers": [*map(json_pointer, paths)]})
    if not rules:
        return {}
    policy = value_at(application, "spec.syncPolicy") or {}
    options = list(dict.fromkeys([*(policy.get("syncOptions") or ()), RESPECT_IGNORED]))
    return {"ignoreDifferences": [*(value_at(application, "spec.ignoreDifferences") or ()), *rules], "syncPolicy": {**policy, "syncOptions": options}}


def sources_of(application: Object | None) -> list[Object]:
    """The owner's sources."""
    sources = value_at(application, "spec.sources") or [value_at(application, "spec.source")]
    return [source for source in sources if source and not is_skipping(source)]


def is_skipping(source: Object) -> bool:
    """Whether `migrate` has added a source, with the stubs of `skipping.py`."""
    return PurePosixPath(source.get("path") or "").parent.name == SKIPPED


def destination_on_talos(application: Object) -> dict[str, Any]:
    """Any other address or name of a cluster would lead back to K3s."""
    namespace = value_at(application, "spec.destination.namespace")
    return {"server": IN_CLUSTER, **({"namespace": namespace} if namespace else {})}


def names_a_cluster(application: Object | None) -> bool:
    """Argo CD syncs no other Application, not even on request (facts/argo-cd#applications-of-an-application)."""
    return bool(value_at(application, "spec.destination.server") or value_at(application, "spec.destination.name"))


def is_automated(application: Object | None) -> bool:
    return value_at(application, AUTOMATED) is not None and value_at(application, f"{AUTOMATED}.enabled") is not False


def with_policy(application: Object, automated: Fields | None) -> Object:
    """An Application as it was before a move has paused it."""
    if automated is None or value_at(application, AUTOMATED) is not None:
        return application
    policy = {**(value_at(application, "spec.syncPolicy") or {}), "automated": dict(automated)}
    policy = dict(sorted(policy.items()))  # as the API server will return it, so that its file stays the same
    return {**application, "spec": {**application["spec"], "syncPolicy": policy}}


def tolerates_pause(application_set: Object, name: str = "") -> bool:
    """Whether an ApplicationSet leaves the sync policy of one Application alone, or without a name that of all."""
    rules = value_at(application_set, "spec.ignoreApplicationDifferences") or ()
    return ignore_pause(rules, name) or value_at(application_set, "spec.syncPolicy.applicationsSync") == "create-only"


def ignore_pause(rules: Iterable[Object], name: str) -> bool:
    return any(TOLERATED.intersection(rule.get("jsonPointers") or ()) for rule in rules if rule.get("name") in (None, "", name))


def generator_of(application: Object) -> str:
    """The name of the ApplicationSet that owns an Application, or ""."""
    return next((owner["name"] for owner in application["metadata"].get("ownerReferences") or () if owner["kind"] == "ApplicationSet"), "")


def generators_in(generators: Iterable[Object]) -> Iterator[tuple[str, Object]]:
    """All generators with their kind, including those inside a matrix or a merge."""
    for generator in generators:
        for kind, settings in generator.items():
            if kind in ("matrix", "merge"):
                yield from generators_in(settings.get("generators") or [])
            elif isinstance(settings, Mapping):
                yield kind, settings


def in_git(application: Object | None, kind: str = "") -> list[Object]:
    """The entries of `status.resources` that Git still has, and that are not skipped: all, or those of one kind."""
    resources = value_at(application, "status.resources") or ()
    if any(map(is_skipping, value_at(application, "spec.sources") or ())):
        resources = [resource for resource in resources if resource.get("status")]
    return [resource for resource in resources if not resource.get("requiresPruning") and kind in ("", resource["kind"])]


def rendering_of(context: Context, application: Object) -> CheckResult:
    """Whether Argo CD on Talos has rendered an Application, and its project allows it."""
    if value_at(application, next(iter(REFRESH))):
        return _waiting(application, "is being compared with Git")
    if error := _condition(application, "InvalidSpecError", "ComparisonError", "UnknownError"):
        return _failure(context, application, error)
    is_compared = value_at(application, "status.sync.status") in ("Synced", "OutOfSync")
    return ok("Argo CD has rendered it", cluster="target") if is_compared else _waiting(application, "has not been compared with Git yet")


def progress_of(context: Context, application: Object) -> CheckResult:
    """Whether Argo CD on Talos has applied all that Git has. A failure blocks before Argo CD has ended its retries (facts/argo-cd#errors)."""
    if not (rendering := rendering_of(context, application)).passes:
        return rendering
    status, operation = value_at(application, "status.sync.status"), value_at(application, "status.operationState") or {}
    # Without `prune`, an object that has left Git keeps the Application out of sync.
    if status == "Synced" or {resource.get("status") or "Synced" for resource in in_git(application)} == {"Synced"}:
        return ok("automatic sync is on and the app is in sync", value=status, cluster="target")
    if differing := _differing_after_sync(application):
        what = f"Argo CD has synced Application {application['metadata']['name']}, and still shows a difference in {listed(differing)}"
        return warn(what, "if Talos or a controller sets these fields, add them to `ignoreDifferences`", value=status, cluster="target")
    is_retrying = operation.get("phase") == "Running" and "Retrying attempt" in operation.get("message", "")
    error = operation["message"] if is_retrying else _condition(application, "SyncError")
    return _failure(context, application, error) if error else _waiting(application, f"is {status}")


def _differing_after_sync(application: Object) -> list[str]:
    """The objects that are out of sync, if an automatic sync has applied each from what Git has now. No further sync would change that."""
    operation, sync = value_at(application, "status.operationState") or {}, value_at(application, "status.sync") or {}
    result, compared = operation.get("syncResult") or {}, {**sync, **(sync.get("comparedTo") or {})}
    has_ended = operation.get("phase") == "Succeeded" and not application.get("operation")
    is_current = all((result.get(field) or None) == (compared.get(field) or None) for field in _what_is_synced(application))
    if not (has_ended and is_current and value_at(operation, "operation.initiatedBy.automated")):
        return []
    applied = {_place(resource) for resource in result.get("resources") or () if resource.get("status") == "Synced"}
    differing = [resource for resource in in_git(application) if (resource.get("status") or "Synced") != "Synced"]
    return [f"{resource['kind']} {resource['name']}" for resource in differing] if applied.issuperset(map(_place, differing)) else []


def _what_is_synced(application: Object) -> tuple[str, str]:
    return ("sources", "revisions") if value_at(application, "spec.sources") else ("source", "revision")


def _place(resource: Object) -> tuple[str, str]:
    """Without the namespace: the result of a sync gives one to an object that has none."""
    return resource["kind"], resource["name"]


def words_of(message: str) -> str:
    """A message of Argo CD as it can be shown and recorded."""
    return hide(_NOT_SHOWN.sub("", " ".join(message.split())))[:_LONGEST_MESSAGE]


def refresh_command(context: Context, name: str, depth: str = "normal") -> list[Fix]:
    """The command that lets Argo CD on Talos read Git again. With the depth `hard`, it also renders the Application again."""
    return _command(context, "annotate", name, "--overwrite", f"{_REFRESH}={depth}")


def pause_command(context: Context, name: str) -> list[Fix]:
    """The command that turns off the automatic sync of an Application on Talos."""
    return _command(context, "patch", name, "--type=merge", "-p", '{"spec":{"syncPolicy":{"automated":null}}}')


def orphan_command(context: Context, name: str) -> list[Fix]:
    """The command that deletes an ApplicationSet on Talos, and leaves its Applications."""
    namespace = context.names("target").argocd_namespace
    return kubectl_lines(context, "target", ["-n", namespace, "delete", f"applicationsets.argoproj.io/{name}"], ["--cascade=orphan"])


def _command(context: Context, verb: str, name: str, *arguments: str) -> list[Fix]:
    namespace = context.names("target").argocd_namespace
    return kubectl_lines(context, "target", ["-n", namespace, verb, f"applications.argoproj.io/{name}"], list(arguments))


def _condition(application: Object, *types: str) -> str:
    return next((condition["message"] for condition in value_at(application, "status.conditions") or () if condition["type"] in types), "")


def _failure(context: Context, application: Object, message: str) -> CheckResult:
    name = application["metadata"]["name"]
    fix = [Fix("correct that, and then:"), *refresh_command(context, name, "hard")]
    return block(f"Argo CD on Talos reports for Application {name}: {words_of(message)}", fix, cluster="target")


def _waiting(application: Object, state: str) -> CheckResult:
    metadata = application["metadata"]
    return not_yet(f"Application {metadata['name']} {state}", Ref("target", "Application", metadata["namespace"], ""), "Argo CD", cluster="target")
