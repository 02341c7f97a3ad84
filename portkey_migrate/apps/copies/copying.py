"""Copies the objects of an app to the target, for a cluster on which no GitOps engine creates them."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, ClassVar

from portkey_migrate.apps.copies.cluster_ips import fix_for_cluster_ip, with_cluster_ip
from portkey_migrate.apps.copies.node_ports import fix_for_node_port, with_node_ports
from portkey_migrate.apps.copies.rollouts import with_one_writer
from portkey_migrate.apps.local_time.copies import in_local_time
from portkey_migrate.apps.pods.folder_mounts import mounts_of_claims
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD, MADE_BY_FIELD, STAND_IN_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN, WORKLOADS
from portkey_migrate.core.errors import Blocked, NotServed, SendRefused
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import (
    CLUSTERS,
    Change,
    Fields,
    Observation,
    Ref,
    contains,
    escape_key,
    matches,
    split_path,
    unflatten,
    value_at,
)
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip
from portkey_migrate.core.steps import Sharing, Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.core.titles import CREATES_OBJECTS
from portkey_migrate.inspection.nodes.machine_data import folders_left_behind
from portkey_migrate.inspection.nodes.on_talos import with_node_names
from portkey_migrate.inspection.objects.metadata import without_settings_of_engines
from portkey_migrate.inspection.objects.object_rules import cleaned, rule_of
from portkey_migrate.inspection.platform.fates import DEFINITION
from portkey_migrate.inspection.platform.provided import pending, task_for_kind, tasks_before
from portkey_migrate.inspection.platform.shared_deployers import resource_name
from portkey_migrate.inspection.workloads.images import changed_images, has_data, running_digests
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.secret import IS_AUTHORITY

ANNOTATIONS = "metadata.annotations."


class StepOnTalos(Step):
    """Changes one object of any kind on Talos."""

    name_format = "{kind}:target/{namespace}/{object}"
    object_kind: str
    namespace: str
    object: str

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.object_kind, self.namespace, self.object)

    def ref(self, context: Context) -> Ref:
        return self.key.ref("target")

    @property
    def _original(self) -> Ref:
        return self.key.ref("source")


class CopyObject(StepOnTalos):
    """Creates an object on the target as it is on the source, without what its cluster has added. Workloads are created stopped."""

    kind = "object"
    name_format = "object:target/{object_kind}/{namespace}/{object}"
    title = CREATES_OBJECTS
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch", "delete")
    sharing = Sharing.WITH_APPS
    ingress_class: str = ""  # of an Ingress, if the target has another controller

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), *([("get", self._original)] if "." in self.object_kind else [])]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """The content is sent and not compared, because the API server of another version can add fields to it."""
        if observed.object is None:
            return {MADE_BY_FIELD: context.key, **self._stopped(context)}
        if value_at(observed.object, STAND_IN_FIELD):
            return {STAND_IN_FIELD: None}  # the same patch sends the whole content
        is_ours = bool(value_at(observed.object, MADE_BY_FIELD))
        if rule_of(self.object_kind).target_may_differ or (
            is_ours and context.uses("target", ARGOCD) and context.migration.other_users(self.ref(context))
        ):
            return {}  # in the second case, Argo CD has given it the values in Git
        content = self.content(context)
        if self.object_kind == "Service" and is_ours and not value_at(observed.object, "spec.selector"):
            # It was created for callers that have moved before (`MakeCalledService`).
            return {path: value for path, value in content.items() if path.startswith("spec.selector.")}
        if (self.object_kind, self.object) == ("ServiceAccount", "default"):  # Kubernetes has created it with the namespace
            missing = {path: value for path, value in content.items() if value_at(observed.object, path) is None}
            if contains(observed.object, {path: value for path, value in content.items() if path not in missing}):
                return missing
        has_content = contains(observed.object, without_settings_of_engines(content))
        if matches(observed.object, self._stopped(context)) and (self._stopped(context) or has_content):
            return {}
        raise Blocked(f"{self.object_kind} {self.namespace}/{self.object} already exists on Talos with different values", why="delete it there")

    def sent_only(self, context: Context) -> Fields:
        """Of a custom resource, the journal gets only the labels and a digest. The copy has the version in which the original was read."""
        content = self.content(context)
        if self.object_kind == "Service":
            return with_cluster_ip(self.ref(context), with_node_ports(self.ref(context), content, context), context)
        if "." not in self.object_kind and self.object_kind != DEFINITION:  # a definition is too large for the journal
            return content
        annotations = [split_path(path)[-1] for path in content if path.startswith(ANNOTATIONS)]
        return {
            "apiVersion": kube_of(context, "source").api_versions(self.object_kind)[0],
            **{path: value for path, value in content.items() if path.startswith("metadata.labels.")},
            **copy_of(self._original, context, annotations),
        }

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Deletes a created object, also if it was changed since, for example scaled. Of Flux only while it is suspended: else it deletes the app."""
        if change.before is not None:
            return (change.inverse,)
        stopped = self._stopped(context) if rule_of(self.object_kind).deletes_others else {}
        return (Change(change.ref, before={MADE_BY_FIELD: context.key, **stopped}, after=None),)

    def fix_for(self, refusal: SendRefused) -> str:
        return fix_for_node_port(refusal) or fix_for_cluster_ip(refusal)

    def _stopped(self, context: Context) -> Fields:
        members = context.inventory.members if context.inventory is not None else ()
        of_plan = (member.stopped for member in members if member.ref("source") == self._original)
        return next(of_plan, None) or rule_of(self.object_kind).stopped

    def content(self, context: Context) -> Fields:
        """The field paths and values that a copy would get now."""
        original = context.get(self._original).object
        if original is None:
            raise Blocked(f"{self.object_kind} {self.namespace}/{self.object} no longer exists on K3s")
        if self.object_kind in WORKLOADS:
            original = in_local_time(self.key, with_node_names(context, self.object_kind, original), context.inventory)
        out = cleaned(self.object_kind, original)
        if self.ingress_class:
            out["spec.ingressClassName"] = self.ingress_class
        if self.object_kind in WORKLOADS and context.app is not None and (path := f"{WORKLOADS[self.object_kind].template}.spec.volumes") in out:
            out[path] = _without_folders(out[path] or (), folders_left_behind(context.app, context.plan))
        if context.inventory is not None and self.object_kind in (WORKLOADS if has_data(context.inventory) else BUILT_IN):
            out |= self._pinned_images(original, context)
        if self.object_kind in WORKLOADS:
            out |= mounts_of_claims(self.object_kind, unflatten(out), self.namespace, context.inventory)
        return {**with_one_writer(out, original, context), **self._stopped(context)}

    def _pinned_images(self, original: Mapping[str, Any], context: Context) -> Fields:
        """A move upgrades nothing, and a tag can lead to another image now."""
        digests = running_digests(context, self._original)

        def pinned(name: str, image: str) -> str:
            return f"{image.partition('@')[0]}@{digests[name]}" if name in digests else image

        return changed_images(self.object_kind, original, pinned)


def copy_of(original: Ref, context: Context, annotations: Sequence[str] = ()) -> Fields:
    """The fields that stand for the content of an object until it is sent. It can be secret, so the journal gets only its digest."""
    digest = kube_of(context, original.system).digest(original.kind, original.namespace, original.name, annotations)
    return {"copy-of": f"{original.system}/{original.namespace}/{original.name}", "copy-content": {"digest": digest, "annotations": [*annotations]}}


def replacing(key: ObjectKey, side: str, context: Context, annotations: Sequence[str] = ()) -> Fields:
    """The fields of a patch that gives an object the content which it has on `side`. A patch removes only the fields that it names."""
    new, old = (context.get(key.ref(cluster)).object or {} for cluster in sorted(CLUSTERS, key=lambda cluster: cluster != side))
    return {**copy_of(key.ref(side), context, annotations), **dict.fromkeys(removed_fields(old, new))}


def removed_fields(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[str]:
    """The paths in the content of an object that its new form lacks."""
    return _removed({field: value for field, value in old.items() if field not in ("apiVersion", "kind", "metadata", "status", IS_AUTHORITY)}, new)


def _removed(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[str]:
    for field, value in old.items():
        if field not in new:
            yield escape_key(field)
        elif isinstance(value, Mapping) and isinstance(new[field], Mapping):
            yield from (f"{escape_key(field)}.{path}" for path in _removed(value, new[field]))


def _without_folders(volumes: Sequence[Mapping[str, Any]], folders: Collection[str]) -> list[Mapping[str, Any]]:
    """Replaces folders of a K3s node with empty ones. Talos can create folders only below /var, so the Pod would not start."""
    paths = ((volume, value_at(volume, "hostPath.path")) for volume in volumes)
    return [{"name": volume["name"], "emptyDir": {}} if path and path.rstrip("/") in folders else volume for volume, path in paths]


# ---- whether the target can take them ----


@check(
    real_case="test_shared_kustomization.py::test_apps_of_one_kustomization_move_and_roll_back_in_mixed_order",
    needs_target=False,
    sources="facts/kubernetes#discovery",
    settled_by=("time",),
)
def kinds_are_served(context: Context) -> CheckResult:
    """Talos serves each custom resource that the move creates, in the version in which K3s has it."""
    examples = {name.partition("/")[0]: name for name in reversed(list(_created_objects(context)))}
    custom = sorted(kind for kind in examples if not is_kubernetes_group(group_and_kind(kind)[0]))
    if not context.has_target:
        if not context.plan.moves_at_once or not custom:
            return skip("the Talos cluster does not exist yet", cluster="target")
        tasks = tasks_before(context, context.subject)
        if unplanned := [kind for kind in custom if not task_for_kind(tasks, kind)]:
            fix = "let a task of the plan install their CRDs on Talos, or add the objects to the app's `leave-behind`"
            what = f"the app can start on Talos only if Talos serves {listed(unplanned)}"
            return report(context, "missing", unplanned, what, fix, cluster="target")
        return ok(f"the plan installs the CRDs for {listed(custom)}", cluster="target")
    missing = {kind: problem for kind in custom if (problem := _problem(kind, context))}
    problems = {kind: problem for kind, problem in missing.items() if not task_for_kind(context.tasks_ahead, kind)}
    if missing and not problems:
        return pending(task_for_kind(context.tasks_ahead, min(missing)), missing[min(missing)])
    values: Marks = {"value": len(problems), "threshold": 0, "cluster": "target"}
    if problems:
        names = ", ".join(examples[kind] for kind in problems)
        return block("; ".join(problems.values()), Fix("install the CRD on Talos, or add to the app's `leave-behind`", names), **values)
    return ok(f"Talos serves {listed(custom)}" if custom else "the move creates no custom resource", **values)


def _created_objects(context: Context) -> Iterator[str]:
    """Those that the move copies, and those of the app that Argo CD syncs."""
    inventory = inventory_of(context)
    yield from inventory.objects
    if inventory.installed or not context.has_target or not context.uses("target", ARGOCD):
        return
    for name in inventory.applications:
        try:
            application = context.get(context.application("target", name)).object
        except NotServed:
            return  # `target-gitops-is-paused` reports it
        yield from (name for name in map(resource_name, value_at(application, "status.resources") or []) if name in inventory.owned)


def _problem(kind: str, context: Context) -> str:
    try:
        served = kube_of(context, "target").api_versions(kind)
    except NotServed as error:
        return error.what
    # Argo CD applies the version that Git names.
    is_copied = any(name.startswith(f"{kind}/") for name in inventory_of(context).objects)
    wanted = kube_of(context, "source").api_versions(kind)[0] if is_copied else served[0]
    return "" if wanted in served else f"Talos serves {kind} only as {', '.join(served)}, and K3s has it as {wanted}"
