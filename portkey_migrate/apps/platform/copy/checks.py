"""What can be known about the copy of the platform before it runs, and the comparison of both clusters before K3s ends."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from posixpath import normpath

from portkey_migrate.apps.copies.copy_record import COPY_STEP
from portkey_migrate.apps.copies.platform_records import Drift, Records, differing_fields, drift_of_copy, lacking_fields, read_records
from portkey_migrate.apps.copies.platform_repetition import REPEAT, how_to_repeat, may_repeat, repetition_of
from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.apps.platform.copy.task import drifts_of, pending_objects, unfinished_copies
from portkey_migrate.apps.platform.seed import selections_of_finished_tasks
from portkey_migrate.apps.secrets.remedies import differing_keys, make_equal
from portkey_migrate.apps.workloads.host_paths import is_on_talos
from portkey_migrate.apps.workloads.node_demands import label_node, shortfall_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.cluster.workloads import BUILT_IN, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix, Fixes, file_lines
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import CLUSTERS, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group, is_prerelease, is_removed
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, warn, worst_of
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.core.text import count, listed
from portkey_migrate.inspection.assignment.field_managers import creators_of, kubectl_creators, managers_of
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, Object, ObjectMeta, read_cluster, short_kind
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines
from portkey_migrate.inspection.objects.object_rules import is_still_to_copy
from portkey_migrate.inspection.platform.components import Way
from portkey_migrate.inspection.platform.fates import DEFINITION, Fates
from portkey_migrate.inspection.platform.origins import is_helm_revision
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, is_platform_copied, read_fates
from portkey_migrate.inspection.workloads.images import imported_images
from portkey_migrate.systems.helm import installations, release_in
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.talos.documents import documents_of

_SUBJECT = f"task/{COPY_PLATFORM}"
_REAL_CASE = "test_platform.py::test_platform_is_checked_copied_and_compared"
_SOURCES = "facts/platform-components#a-copy-of-a-running-component"
_GRANTING = (*ROUTE_KINDS, "RoleBinding", "ClusterRoleBinding")
_OWN_KINDS = (DEFINITION, CLAIM, "PersistentVolume")


@check(for_tasks=True, real_case=_REAL_CASE, needs_target=False, sources=_SOURCES, settled_by=("commit",))
def platform_can_be_copied(context: Context) -> CheckResult:
    """The plan carries or leaves each component, but leaves no operator of an app. Talos has the directories, nodes and kinds for the copies."""
    if not has_copy_task(context.plan.tasks.values()):
        return skip("no task copies the platform", cluster="source")
    fates = read_fates(context)
    workloads = sorted(key for key in fates.to_copy if key.kind in BUILT_IN)
    results = [*_undecided(fates), *_left_operators(fates), *_gated_kinds(fates, context), *_permissions(fates, context)]
    is_ahead = context.subject == _SUBJECT or not is_platform_copied(context)
    for key in workloads if is_ahead else ():
        results += [*_directories(key, fates, context), *_nodes(key, fates, context), *_volumes(key, fates, context), *_images(key, context)]
    if is_ahead and context.clusters_run_together and may_repeat(context):
        results += conflicts(fates, read_cluster(context, "target"), context)
    copied = [component for component in fates.components if component.way is Way.COPIED]
    result = worst_of(results, ok(f"{count(len(copied), 'component')} and {count(len(fates.to_copy), 'object')} can be copied"))
    return result.having(cluster="source")


def _undecided(fates: Fates) -> Iterator[CheckResult]:
    if names := [component.name for component in fates.components if component.way is Way.UNDECIDED]:
        advice = FileEdit("add to phases/migration.yaml. With `leave` in place of `carry`, it is lost when K3s is decommissioned:")
        what = f"the plan neither carries nor leaves {listed(names)}, which may act outside the cluster"
        yield block(what, [advice, *file_lines("components:", *(f"  {name}: carry" for name in names))])


def _left_operators(fates: Fates) -> Iterator[CheckResult]:
    """Without its operator, a custom resource would stop on K3s and never start on Talos."""
    for name, app in fates.assignment.apps.items():
        for key in (key for key in app.workloads if not is_kubernetes_group(group_and_kind(key.kind)[0])):
            operators = fates.exceptions.controllers_of(key)
            if operators and all(one.way is Way.LEFT for one in operators):
                operator = operators[0].name
                what = f"the plan leaves {operator}, which runs the {short_kind(key)} of {name}"
                yield block(what, [FileEdit(f"in phases/migration.yaml, replace `{operator}: leave` with `{operator}: carry`")])


def _gated_kinds(fates: Fates, context: Context) -> Iterator[CheckResult]:
    built_in = sorted(key for key in fates.to_copy if is_kubernetes_group(group_and_kind(key.kind)[0]) and key in fates.assignment.objects)
    for version, of_version in grouped((fates.assignment.objects[key]["apiVersion"], key) for key in built_in).items():
        if keys := [key for key in of_version if is_behind_a_gate(key.kind, version, context)]:
            kind = keys[0].kind
            given_up = lines_to_leave(context.plan, {"objects": [key.as_in_plans for key in keys]})
            patch = how_to_open_gate(kind, version)
            fix = [*patch, FileEdit(f"{'or ' if patch else ''}add to phases/migration.yaml:"), *given_up]
            yield block(f"the platform has a {kind}, and {why_not_served(kind, version)}", fix)


def is_behind_a_gate(kind: str, version: str, context: Context) -> bool:
    """Whether a kind of Kubernetes has an alpha or beta version that Talos does not serve, or that no patch of the plan turns on."""
    if not is_prerelease(version):
        return False
    if context.has_target:
        served = kube_of(context, "target").catalog.find(kind)
        return served is None or version not in served.api_versions
    patches = str([documents_of(node, context.plan) for node in context.plan.nodes.values()])
    return bool(context.plan.nodes) and version not in patches and "api/all" not in patches


def why_not_served(kind: str, version: str) -> str:
    return f"Kubernetes has removed {version}" if is_removed(kind, version) else f"Talos serves {version} only behind a feature gate"


def how_to_open_gate(kind: str, version: str) -> list[Fix]:
    """Nothing for a version that was removed: with an unknown gate, the API server does not start."""
    if is_removed(kind, version):
        return []
    flags = {"runtime-config": f"{version}=true", "feature-gates": f"{kind.removesuffix('Binding')}=true"}
    return [
        FileEdit("apply this patch to the Talos control plane nodes, with the feature gates that K3s uses:"),
        *patch_lines({"cluster": {"apiServer": {"extraArgs": flags}}}),
    ]


def _permissions(fates: Fates, context: Context) -> Iterator[CheckResult]:
    if context.has_target and not is_platform_copied(context):
        talos = kube_of(context, "target")
        rules = talos.rules()
        kinds = {key.kind for key in fates.to_copy if is_kubernetes_group(group_and_kind(key.kind)[0])}
        if denied := sorted(kind for kind in kinds if not talos.can_i(verb="create", kind=kind, rules=rules)["allowed"]):
            fix = "run this task with an administrator's kubeconfig for both clusters"
            yield block(f"`migrate` may not create {listed(denied)} on Talos", fix).until("time")


def conflicts(fates: Fates, on_talos: ClusterObjects, context: Context) -> Iterator[CheckResult]:
    """The objects that Talos had already, with other values. Each cluster has its own CRDs, volumes and Helm history."""
    records = read_records(context)
    recorded = {*records.copies, *records.changed_on_k3s}
    present = [key for key in sorted((fates.to_copy | fates.last) - recorded) if not (is_still_to_copy(on_talos.get(key)) or key.kind in _OWN_KINDS)]
    of_components = _kept_by_components_of_talos(fates) if present else set()
    compared = (key for key in present if key not in of_components and not _is_up_to_talos(on_talos[key], context))
    differing = {key: fields for key in compared if (fields := lacking_fields(key, context))}
    if not differing:
        return
    names = names_of([*differing])
    fix = [
        Fix(f"delete {name} on Talos, so that it is copied, or give it the same {listed(fields)} as on K3s")
        for name, fields in zip(names, differing.values(), strict=True)
    ]
    what = f"Talos has its own {listed(names)}, with other values than on K3s"
    yield report(context, "settings", names, what, fix, subject=subject_of_the_platform(context.plan))


def _is_up_to_talos(manifest: Object, context: Context) -> bool:
    """Whether an object of Talos has an owner, or comes from Talos itself or from a task of the plan."""
    metadata = ObjectMeta(manifest)
    planned = {found.key for task in context.plan.tasks.values() for found in installations(task.commands.run)}
    if MADE_BY in metadata.annotations or is_helm_revision(manifest) or release_in(metadata.annotations) in planned:
        return True
    return "ownerReferences" in manifest["metadata"] or (bool(managers_of(manifest)) and not creators_of(manifest))


def _kept_by_components_of_talos(fates: Fates) -> set[ObjectKey]:
    """The Secrets and ConfigMaps beside a component that Talos has already, if no copy needs them. Such is the certificate of its webhook."""
    namespaces = {key.namespace for component in fates.components if component.way is Way.OWN for key in component.workloads}
    beside = {key for key in fates.to_copy if key.kind in ("Secret", "ConfigMap") and key.namespace in namespaces - {"kube-system"}}
    made = {key for key in beside if not (kubectl_creators(fates.assignment.objects[key]) or fates.assignment.deployers.of(key))}
    return made - fates.with_needs(fates.to_copy - made)


def _problem(key: ObjectKey, what: str, fix: Fixes, context: Context) -> CheckResult:
    """Each remedy is a change on K3s, because a deployer would undo a change of the copy."""
    return report(context, "component", [key.as_in_plans], f"{key.kind} {key.namespace}/{key.name} {what}", fix, subject=_SUBJECT)


def _directories(key: ObjectKey, fates: Fates, context: Context) -> Iterator[CheckResult]:
    volumes = pod_spec(key.kind, fates.assignment.objects[key]).get("volumes") or ()
    paths = {normpath(path) for volume in volumes if (path := value_at(volume, "hostPath.path"))}
    if missing := sorted(path for path in paths if not is_on_talos(path)):
        fix = "where you deploy it to K3s, replace that `hostPath` with a PVC or with a directory below /var, or remove it"
        yield _problem(key, f"mounts {listed(missing)}, which Talos does not have", fix, context)


def _nodes(key: ObjectKey, fates: Fates, context: Context) -> Iterator[CheckResult]:
    """Node Feature Discovery sets its labels on Talos once it is copied."""
    at_the_end = replace(context, machines_ahead=[*context.plan.nodes])
    shortfall = shortfall_of(at_the_end, pod_spec(key.kind, fates.assignment.objects[key]))
    on_k3s = context.list("source", "Node")
    unmet = [demand for demand in shortfall.unmet if not demand.is_detected and any(map(demand.is_met_by, on_k3s))] if shortfall else []
    if shortfall is None or not unmet:
        return
    what = f"selects {listed([*map(str, unmet)])}, which no Talos node has"
    if all(demand.is_label for demand in unmet):
        fix = label_node(context, shortfall.node, {demand.key: next(iter(demand.values), "true") for demand in unmet})
    else:
        both = ". A node affinity with `Exists` matches that label on both clusters" if any(one.key == CONTROL_PLANE for one in unmet) else ""
        fix = [Fix(f"where you deploy it to K3s, remove that selector{both}")]
    yield _problem(key, what, fix, context)


def _volumes(key: ObjectKey, fates: Fates, context: Context) -> Iterator[CheckResult]:
    """A PVC of a StorageClass is created again, and empty."""
    objects = fates.assignment.objects
    for claim in (other for other in fates.assignment.companions_of(key) if other.kind == CLAIM and other in fates.to_copy):
        storage_class = ObjectKey("StorageClass", "", value_at(objects[claim], "spec.storageClassName") or "")
        volume = ObjectKey("PersistentVolume", "", value_at(objects[claim], "spec.volumeName") or "")
        if volume not in fates.to_copy and (storage_class not in objects or fates.of(storage_class).way == "stays"):
            what = f"gets an empty PVC {claim.name} of the default StorageClass, which its manifest does not name"
            yield warn(f"{key.kind} {key.namespace}/{key.name} {what}", "before you deploy it to Talos, name that StorageClass in its manifest")


def _images(key: ObjectKey, context: Context) -> Iterator[CheckResult]:
    if containers := sorted(imported_images(context, key.ref("source"))):
        yield _problem(key, f"has a non-registry image in {listed(containers)}", "push it to a registry, and use it from there on K3s", context)


# ---- after the copy ----


@check(real_case=_REAL_CASE, sources=_SOURCES)
def platform_copy_is_current(context: Context) -> CheckResult:
    """Nothing in the K3s platform was added or changed since it was copied."""
    if not context.clusters_run_together:
        return skip("the clusters do not run together", cluster="both")
    if not may_repeat(context):
        return skip("only an administrator can repeat the copy", cluster="both")
    fates = read_fates(context)
    records = read_records(context)
    if pending := pending_objects(fates, records, context):
        return block(f"since the platform was copied, K3s has gained or changed {listed(names_of(pending))}", REPEAT, cluster="both")
    if unfinished := [*unfinished_copies(fates, records, context)]:
        return block(f"the copy of {listed(names_of(unfinished))} was interrupted", REPEAT, cluster="both")
    return ok("Talos has the same platform as K3s", cluster="both")


def changes_since_the_copy(context: Context) -> Iterator[CheckResult]:
    """Before K3s ends: the copies of any task that lack a change of K3s. Each cluster has its own history of a Helm release."""
    records = read_records(context)
    tasks = selections_of_finished_tasks(context)
    found = {key: drift_of_copy(key, records, context) for key in tasks}
    if is_platform_copied(context):
        fates = read_fates(context)
        found |= {key: drift for key, drift in drifts_of(fates, records, context).items() if not is_helm_revision(fates.assignment.objects[key])}
    drifts = grouped((drift, key) for key, drift in found.items())
    subject = subject_of_the_platform(context.plan)
    for name, keys in grouped((tasks[key].name if key in tasks else "", key) for key in drifts.get(Drift.OUTDATED, ())).items():
        what = f"since {f'task {name} ran' if name else 'the platform was copied'}, K3s has changed {listed(names_of(keys))}"
        yield report(context, "settings", names_of(keys), what, [repetition_of(tasks[keys[0]])] if name else how_to_repeat(context), subject=subject)
    if conflicts := drifts.get(Drift.CONFLICT, ()):
        differing = names_of(conflicts)
        what = f"K3s has changed {listed(differing)}, and `migrate` does not replace the copy on Talos"
        yield report(context, "settings", differing, what, [fix for key in conflicts for fix in _make_equal(key, context)], subject=subject)
    deleted = _deleted_on_k3s(records, context)
    if granting := sorted(key for key in deleted if key.kind in _GRANTING):
        what = f"Talos still grants access through {listed(names_of(granting))}, which K3s no longer has"
        deletions = (KUBECTL.line(context, "target", key.namespace, "delete", key.kind.lower(), key.name) for key in granting)
        yield report(context, "settings", names_of(granting), what, [Fix(to_copy=line) for line in deletions], subject=subject)
    if left_over := names_of([key for key in deleted if key.kind not in _GRANTING]):
        yield warn(f"since the platform was copied, K3s has lost {listed(left_over)}", "no upgrade removes the copies, so delete them on Talos")


def _make_equal(key: ObjectKey, context: Context) -> list[Fix]:
    if key.kind == "Secret":
        original, copy = (context.get(key.ref(side)).object or {} for side in CLUSTERS)
        if differing_keys(original, copy):
            return [*make_equal(original, copy, context)]
    return [Fix(f"change or replace {names_of([key])[0]} on Talos, so that it has the same {listed(differing_fields(key, context))} as on K3s")]


def _deleted_on_k3s(records: Records, context: Context) -> list[ObjectKey]:
    """Helm deletes old revisions by itself. What another task has copied can belong to an app that has left K3s."""
    if not (context.clusters_run_together and is_platform_copied(context)):
        return []
    on_k3s = read_cluster(context, "source")
    on_talos = read_cluster(context, "target")
    gone = (key for key in records.copies if key not in on_k3s and key.kind not in on_k3s.unread and key not in records.changed_on_k3s)
    return [key for key in gone if records.copies[key].step == COPY_STEP and key in on_talos and not is_helm_revision(on_talos[key])]


def names_of(keys: Iterable[ObjectKey]) -> list[str]:
    return [key._replace(kind=short_kind(key)).as_in_plans for key in sorted(keys)]
