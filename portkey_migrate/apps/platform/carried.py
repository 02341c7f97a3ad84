"""What the plan carries of K3s' platform, and whether Talos has the settings that an app names."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from portkey_migrate.apps.platform.seed import GITOPS_KEYS
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, arguments, file_lines
from portkey_migrate.core.model import AppInventory, Task, flatten, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown, warn, worst_of
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta, short_kind
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.objects.writers import SEALING_KEY, original_of
from portkey_migrate.inspection.platform.planned_copy import copied_by_the_plan, has_copy_task, with_copies
from portkey_migrate.inspection.platform.provided import task_for_method
from portkey_migrate.systems import helm

CLUSTER_ISSUER, SECRET_STORE = "ClusterIssuer.cert-manager.io", "ClusterSecretStore.external-secrets.io"
#: The usual name of a task that copies single objects.
COPY_PLATFORM_SETTINGS = "copy-platform-settings"


def carried_settings(tasks: Iterable[Task]) -> set[ObjectKey]:
    """The objects that tasks copy to Talos unchanged."""
    return {ObjectKey.parse(name) for task in tasks for name in task.copies}


def stored_release(installer: Object) -> ObjectKey:
    """Where Helm stores the release of a HelmRelease, or of a HelmChart of K3s."""
    key, spec = ObjectKey.of(installer), installer.get("spec") or {}
    target = spec.get("targetNamespace")
    if key.kind != "HelmRelease":
        return ObjectKey(helm.RELEASE, target or key.namespace, key.name)
    name = spec.get("releaseName") or (f"{target}-{key.name}" if target else key.name)
    return ObjectKey(helm.RELEASE, spec.get("storageNamespace") or key.namespace, name)


def installation_of(origin: ObjectKey, tasks: Iterable[Task]) -> helm.Installation | None:
    """The last command that installs a chart with the values of a release or an Application of K3s."""
    return {found.origin: found for task in tasks for found in helm.installations(task.commands.run)}.get(origin)


def release_overrides(tasks: Iterable[Task], helm_release: Object) -> dict[str, Any] | None:
    """The merge patch for `spec.values` with which a HelmRelease describes what the plan installs. None: there is no such patch, or no such task."""
    found = installation_of(stored_release(helm_release), tasks)
    if found is None or found.other_layers:
        return None
    # A patch removes only inline values, and a reference with `targetPath` wins over them.
    references, inline = value_at(helm_release, "spec.valuesFrom") or (), flatten(value_at(helm_release, "spec.values") or {})
    stays = references and any(value is None and path not in inline for path, value in found.overrides.items())
    return None if stays or any(reference.get("targetPath") in found.overrides for reference in references) else unflatten(found.overrides)


@check(
    real_case="test_platform.py::test_platform_is_checked_copied_and_compared",
    needs_target=False,
    sources="facts/certificates-and-secrets#certificates, facts/certificates-and-secrets#secrets-in-git",
)
def settings_are_on_target(context: Context) -> CheckResult:
    """Talos has the app's ClusterIssuers, ClusterSecretStores, sealing keys and originals of mirrors, and the Services of an installed app."""
    result = _settings(context)
    return worst_of([result, *_mirrors(context), *_services_of_installed_app(context)], result)


def _services_of_installed_app(context: Context) -> Iterator[CheckResult]:
    """Before Talos has the workloads, their chart can still bring any Service."""
    inventory = inventory_of(context)
    if not inventory.installed or not context.has_target or "source" not in context.sides:
        return
    owned = read_assignment(context, context.app).apps[context.subject.partition("/")[2]].owned
    services = {key for key in owned if key.kind == "Service" and str(key) in inventory.owned} - carried_settings(context.tasks_ahead)
    missing = sorted(key for key in services if not context.exists(key.ref("target")))
    if missing and _is_installed(inventory, context):
        what = f"Talos lacks Service {listed([f'{key.namespace}/{key.name}' for key in missing])}, and moving an installed app copies no Services"
        yield block(what, _how_to_copy(missing, context), value=len(missing), threshold=0, cluster="target").until("time")


def _is_installed(inventory: AppInventory, context: Context) -> bool:
    try:
        return all(context.exists(member.ref("target")) for member in inventory.members)
    except NotServed:
        return False


def _how_to_copy(keys: Sequence[ObjectKey], context: Context) -> list[Fix]:
    """A repeated task does not bring back a copy that somebody has deleted on Talos."""
    done_without = Fix("to do without it, add it to the app's `leave-behind`")
    if not copied_by_the_plan(context).isdisjoint(keys):
        return [Fix("run the task that copies it. If you have deleted its copy, create it on Talos yourself"), done_without]
    task, entries = COPY_PLATFORM_SETTINGS, [f"- {key}" for key in keys]
    if task in context.plan.tasks:
        edit = [FileEdit(f"add to `copies` of the task {task}:"), *file_lines(*entries)]
    else:
        edit = [FileEdit("add this task before the app:"), *file_lines(f"- task: {task}", "  copies:", *(f"  {entry}" for entry in entries))]
    return [*edit, Fix("then run it", f"migrate advance {arguments(f'task/{task}')}"), done_without]


def _mirrors(context: Context) -> Iterator[CheckResult]:
    inventory = inventory_of(context)
    if inventory.installed or context.migration.reached(context.subject, "prepared"):
        return
    objects = read_assignment(context, context.app).objects
    keys = (key for key in map(ObjectKey.parse, (*inventory.owned, *inventory.shared)) if key.kind == "Secret" and key in objects)
    planned = carried_settings(context.tasks_ahead) if context.has_target else copied_by_the_plan(context)
    for key in keys:
        original = original_of(objects[key])
        if original is None or original not in objects or original in planned or (context.has_target and context.exists(original.ref("target"))):
            continue
        what = f"Secret {key.namespace}/{key.name} mirrors {original}, which Talos lacks, so it would never be updated there"
        fix = f"add {original} to `copies` of a task, with the Certificate or whatever creates it, and run that task"
        yield report(context, "mirrors", [f"{original.namespace}/{original.name}"], what, fix, cluster="target")


def _settings(context: Context) -> CheckResult:
    inventory = inventory_of(context)
    keys = [ObjectKey.parse(name) for name in (*inventory.owned, *inventory.shared)]
    tasks = context.tasks_ahead if context.has_target else with_copies(context.plan.tasks.values(), context)
    needed = set[ObjectKey]()
    if keys:
        assignment = read_assignment(context, context.app)
        needed = {key for key in _named_settings(keys, assignment) if not _comes_with_a_chart(key, assignment, tasks)}.difference(keys)
    has_keys = task_for_method(tasks, GITOPS_KEYS)
    needed = {key for key in needed - carried_settings(tasks) if not (has_keys and key.kind == "Secret")}
    if not context.has_target:
        if unplanned := sorted(str(key).replace("//", "/") for key in needed):
            what = f"the app needs {listed(unplanned)} on Talos"
            advice = "unless a chart installs it, add it to `copies` of a task"
            if context.plan.moves_at_once:  # Talos can be asked only when all apps are down
                return report(context, "settings", unplanned, what, advice, cluster="target")
            return warn(what, advice, cluster="target")
        return ok("the plan copies the settings that the app names", cluster="target")
    lists = {key.kind: readable(context, "target", key.kind) for key in needed}
    there = {(kind, ObjectMeta(manifest).name) for kind, manifests in lists.items() for manifest in manifests or ()}
    if missing := sorted(str(key).replace("//", "/") for key in needed if lists[key.kind] is not None and (key.kind, key.name) not in there):
        fix = Fix("run a task that has it in `copies`, or create it on Talos. To do without it, add it to `leave-behind.objects`")
        if not copied_by_the_plan(context).isdisjoint(needed) and has_copy_task(context.plan.tasks.values()):
            fix = Fix("copy the platform", f"migrate advance task {COPY_PLATFORM}")
        if (task := task_for_method([*context.plan.tasks.values()], GITOPS_KEYS)) and all(name.startswith("Secret/") for name in missing):
            fix = Fix("copy the Sealed Secrets keys", f"migrate advance {arguments(f'task/{task}')}")
        return block(f"Talos lacks {listed(missing)}, which the app needs", fix, value=len(missing), threshold=0, cluster="target").until("time")
    if unread := sorted(kind for kind, manifests in lists.items() if manifests is None):
        return unknown(f"`migrate` may not list {listed(unread)} on Talos", "apply the roles that `migrate roles` prints", cluster="target")
    return ok("Talos has the settings that the app names", value=0, threshold=0, cluster="target")


def _comes_with_a_chart(setting: ObjectKey, assignment: Assignment, tasks: Sequence[Task]) -> bool:
    """Whether a task installs the release that has a setting on K3s. Of an Application with several sources, it installs only one."""
    if release := assignment.deployers.release_of(setting):
        origin = release if release.kind == helm.RELEASE else stored_release(assignment.objects[release])
        return installation_of(origin, tasks) is not None
    application = assignment.deployers.source_of(setting)
    if application is None or installation_of(application, tasks) is None:
        return False
    sources = value_at(assignment.objects[application], "spec.sources") or ()
    return sum(bool(source.get("chart") or source.get("path")) for source in sources) <= 1


def _named_settings(keys: Iterable[ObjectKey], assignment: Assignment) -> Iterator[ObjectKey]:
    """The settings that these objects need. One that K3s lacks too, or that the same Application deploys, is not among them."""
    objects, source_of = assignment.objects, assignment.deployers.source_of
    for key in (key for key in keys if key in objects):
        named = [other for other in assignment.companions_of(key) if other.kind in (CLUSTER_ISSUER, SECRET_STORE)]
        named.append(ObjectKey(CLUSTER_ISSUER, "", ObjectMeta(objects[key]).annotations.get("cert-manager.io/cluster-issuer", "")))
        if short_kind(key) == "SealedSecret":
            named += (secret for secret in assignment.index.of_kind("Secret") if SEALING_KEY in ObjectMeta(objects[secret]).labels)
        for setting in named:
            if setting in objects and assignment.places[setting].assignment != "left-behind":
                deployer = source_of(setting)
                if deployer is None or deployer.kind != "Application" or deployer != source_of(key):
                    yield setting
