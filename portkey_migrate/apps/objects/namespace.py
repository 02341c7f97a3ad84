"""Creates the app's namespace on the target, checks it, and closes it before a rollback deletes it."""

from collections.abc import Mapping
from dataclasses import replace
from itertools import chain
from typing import Any, ClassVar

from portkey_migrate.apps.pods.helper_pods import with_claims
from portkey_migrate.apps.secrets.helm_revisions import other_revisions_on_talos
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD, WITHOUT_HELPER_PODS, lineage_of, quota_key
from portkey_migrate.core.cluster.selectors import selector_keys
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.items import Item, Undo
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, split_path, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, Marks, block, first_problem, not_yet, ok, skip, unknown
from portkey_migrate.core.steps import OnRollback, Sharing, Step, inventory_of
from portkey_migrate.inspection.assignment.api_calls import WEBHOOK_CONFIGURATIONS
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.network_policies import namespace_keys
from portkey_migrate.inspection.network.route_addresses import GATEWAY, readable
from portkey_migrate.inspection.objects.metadata import carried_metadata
from portkey_migrate.inspection.workloads.pod_security import ENFORCE, needs_privileged
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL

# ---- steps ----

#: Labels and annotations that decide which Pods may run.
_CARRIED = ("pod-security.kubernetes.io/", "volsync.backube/")
_PRIVILEGED_MOVERS = annotation_path("volsync.backube/privileged-movers")
_NOT_SELECTED = (*_CARRIED, "kubernetes.io/metadata.name", "portkey-migrate.io/")  # Talos gets them in other ways
#: A quota accepts names of resources up to this length.
_LONGEST = 63


class MakeNamespace(Step):
    """Creates the namespace on the target, with its labels and annotations, and the profile that the app's Pods need."""

    kind = "namespace"
    name_format = "namespace:target/{namespace}"
    sharing = Sharing.WITH_APPS
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch", "delete")
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Namespace", "", self.namespace)

    def desired(self, observed: Observation, context: Context) -> Fields:
        original = context.get(Ref("source", "Namespace", "", self.namespace)).object or {}
        selected = _selected_labels(original, context)
        profile = {f"metadata.labels.{escape_key(ENFORCE)}": "privileged"} if self._needs_privileged(context) else {}
        if observed.object is not None:
            if context.inventory is not None and context.inventory.backups and (allowed := value_at(original, _PRIVILEGED_MOVERS)):
                selected = {**selected, _PRIVILEGED_MOVERS: allowed}
            missing = {path: value for path, value in selected.items() if value_at(observed.object, path) is None}
            # Another app can have created it without the profile of this one.
            return missing | profile
        out: dict[str, object] = {MADE_BY_FIELD: context.key, **selected}
        for part in ("labels", "annotations"):
            for key, value in original.get("metadata", {}).get(part, {}).items():
                if key.startswith(_CARRIED):
                    out[f"metadata.{part}.{escape_key(key)}"] = value
        return {**out, **profile}

    def first_change(self, observed: Observation, context: Context) -> Change:
        """A namespace that Talos has from elsewhere gets only what the app needs."""
        change = super().first_change(observed, context)
        original = context.get(Ref("source", "Namespace", "", self.namespace)).object if change.call == "create" else None
        return change if original is None else replace(change, sent_only=carried_metadata(original))

    def _needs_privileged(self, context: Context) -> bool:
        members = [member for member in (context.inventory.members if context.inventory is not None else ()) if member.namespace == self.namespace]
        specs = (pod_spec(member.kind, context.get(member.ref("source")).object) for member in members)
        return any(needs_privileged({**spec, "volumes": with_claims(spec.get("volumes") or (), self.namespace, context.inventory)}) for spec in specs)


def _selected_labels(namespace: Mapping[str, Any], context: Context) -> Fields:
    """The labels by which a policy, a Gateway or a webhook of K3s selects the namespace."""
    labels = {key: value for key, value in (value_at(namespace, "metadata.labels") or {}).items() if not key.startswith(_NOT_SELECTED)}
    keys = {key for policy in readable(context, "source", "NetworkPolicy") or () for key in namespace_keys(policy)} if labels else set()
    gateways = readable(context, "source", GATEWAY) if labels else ()
    listeners = (listener for gateway in gateways or () for listener in value_at(gateway, "spec.listeners") or ())
    for selector in (value_at(listener, "allowedRoutes.namespaces.selector") or {} for listener in listeners):
        keys |= selector_keys(selector)
    for configuration in chain.from_iterable(readable(context, "source", kind) or () for kind in WEBHOOK_CONFIGURATIONS if labels):
        keys.update(*(selector_keys(webhook.get("namespaceSelector") or {}) for webhook in configuration.get("webhooks") or ()))
    return {f"metadata.labels.{escape_key(key)}": value for key, value in labels.items() if key in keys}


def lacking_labels(original: Mapping[str, Any], copy: Mapping[str, Any]) -> dict[str, str]:
    """The owner's labels of a namespace that its copy does not have."""
    carried = {split_path(path)[-1]: value for path, value in carried_metadata(original).items() if path.startswith("metadata.labels.")}
    return {key: value for key, value in carried.items() if not key.startswith(_NOT_SELECTED) and key not in ObjectMeta(copy).labels}


class _OfClosingQuota(Step):
    name_format = "{kind}:target/{namespace}"
    on_rollback = OnRollback.NOTHING
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", "ResourceQuota", self.namespace, FENCE)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return MakeNamespace(self.namespace).name in recorded_changes


class CloseNamespace(_OfClosingQuota):
    """Blocks new objects of every kind in the namespace, while a rollback checks that it is empty and deletes it.

    A ResourceQuota then allows 0 objects of each kind. Its usage also shows objects that our role may not list.
    """

    kind = "close-namespace"
    verbs = ("get", "create", "patch")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        namespace = Ref("target", "Namespace", "", self.namespace)
        if context.migration.other_users(namespace):
            return None if observed.object is None else {}
        if observed.object is None:
            if lineage_of(value_at(context.get(namespace).object, MADE_BY_FIELD) or "") != lineage_of(context.key):
                return None  # no move of this journal has created the namespace
            limits = self._limits(context)
            return {**limits, MADE_BY_FIELD: context.key} if limits else None
        fence = context.changes.get(f"fence-on:target/{self.namespace}")
        if fence is None or fence.before is not None or value_at(observed.object, MADE_BY_FIELD) != (fence.after or {}).get(MADE_BY_FIELD):
            return {}  # not our quota, so the rollback would not reopen the namespace
        limits = self._limits(context)
        return {**limits, **dict.fromkeys(WITHOUT_HELPER_PODS)} if limits else {}  # with a scope, a quota counts only Pods

    def _limits(self, context: Context) -> Fields:
        try:
            kinds = kube_of(context, "target").kinds()
        except Unreachable as error:  # an unavailable API service does not stop the rollback; the namespace is then not deleted
            if error.is_outage:
                raise
            return {}
        return {f"spec.hard.{escape_key(quota_key(resource))}": "0" for resource in kinds if len(resource) <= _LONGEST}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("the namespace is not closed, and will not be deleted")
        status = value_at(context.get(change.ref).object, "status.hard") or {}
        if any(status.get(split_path(path)[-1]) != "0" for path in change.after or {} if path.startswith("spec.hard.")):
            return not_yet("the quota is not in effect yet", watch=Ref("target", "ResourceQuota", self.namespace, ""))
        return ok(f"new objects are blocked ({len(change.after or {})} kinds)")


class ReopenNamespace(_OfClosingQuota):
    """Deletes the quota that `CloseNamespace` created, if the namespace stays."""

    kind = "reopen-namespace"
    verbs = ("get", "delete")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None or value_at(observed.object, MADE_BY_FIELD) == context.key else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop or change.compare(context.get(change.ref)) == "after":
            return ok("new objects are allowed")
        return not_yet("the quota is not deleted yet", watch=Ref("target", "ResourceQuota", self.namespace, ""))


def delete_namespace(namespace: str) -> list[Item]:
    """Deletes a namespace that a move has created on the target, unless somebody else uses it."""
    return [CloseNamespace(namespace), Undo(MakeNamespace(namespace), only_if=("namespace-is-empty",)), ReopenNamespace(namespace)]


# ---- checks ----

#: Objects that Kubernetes creates in every namespace, and the quota that closes it, which is deleted with it.
_ALWAYS_THERE = frozenset({("configmaps", "kube-root-ca.crt"), ("serviceaccounts", "default"), ("resourcequotas", FENCE)})
#: Kinds that run something or store data.
RUNS = ("Pod", "Deployment", "StatefulSet", "DaemonSet", "CronJob", "PersistentVolumeClaim")
#: Seconds until the check is repeated while objects are being deleted. Some kinds cannot be watched.
_REPEAT_AFTER = 1.0


@check(scenario="namespace-taken", reads=("target",), sources="facts/kubernetes#deleted-namespaces")
def app_is_not_on_the_target(context: Context) -> CheckResult:
    """Talos has no workload, PVC, route or Helm revision with the name of one of the app. Others can run in its namespaces."""
    inventory = inventory_of(context)
    if inventory.installed:
        return skip("the app is installed on Talos", cluster="target")
    rooms = (_has_room(context, namespace) for namespace in inventory.namespaces)
    return first_problem(chain(rooms, other_revisions_on_talos(context)), none=skip("the app has no workload"))


def _has_room(context: Context, namespace: str) -> CheckResult:
    found, inventory = context.get(Ref("target", "Namespace", "", namespace)), inventory_of(context)
    if found.object is None:
        return ok(f"namespace {namespace} is not on Talos yet", value=0, threshold=0, cluster="target")
    if found.deleting:
        # After a rollback to `planned`, Kubernetes needs about 5 s to delete the namespace (facts/kubernetes#deleted-namespaces).
        watch = Ref("target", "Namespace", "", "")
        return not_yet(f"namespace {namespace} on Talos is being deleted", watch=watch, waits_for="Kubernetes to clean up", cluster="target")
    refs = [member.ref("target") for member in inventory.members if member.kind in RUNS or member.stopped]
    reused = {f"{volume.namespace}/{volume.claim}" for volume in inventory.reused}  # `claim-name-is-free` compares these with their volumes
    refs += [Ref("target", "PersistentVolumeClaim", *claim.split("/")) for claim in inventory.own_claims if claim not in reused]
    refs += [host.ref("target") for host in inventory.hosts if host.kind == "Ingress"]
    taken = [ref for ref in refs if ref.namespace == namespace and _is_taken(context, ref)]
    existing = sorted({f"{ref.kind} {ref.name}" for ref in taken})
    values: Marks = {"value": len(existing), "threshold": 0, "cluster": "target"}
    if existing and any(context.pods(member.ref("target")) for member in inventory.members if member.namespace == namespace):
        adopt = Fix("if you have moved it by hand, stop it on K3s, and then", f"migrate adopt {arguments(context.subject)}")
        return block(f"it runs on Talos already, and also on K3s: {', '.join(existing[:5])}", [adopt, "if that is another app, rename it"], **values)
    if existing:
        has_claim = any(ref.kind == "PersistentVolumeClaim" for ref in taken)
        fix = f"{'save the data in the PVC, which K3s may lack. Then ' if has_claim else ''}delete or rename these objects there"
        return block(f"namespace {namespace} on Talos already has {', '.join(existing[:5])}", fix, **values)
    return ok(f"namespace {namespace} on Talos has no object of the app", **values)


def _is_taken(context: Context, ref: Ref) -> bool:
    """Whether the object exists, and no other app has brought it as one that they share."""
    return any(
        found["metadata"]["name"] == ref.name for found in context.list(ref.system, ref.kind, ref.namespace)
    ) and not context.migration.other_users(ref)


@check(scenario="namespace-not-empty", when="moving", reads=("target",), sources="facts/kubernetes#deleted-namespaces")
def namespace_is_empty(context: Context) -> CheckResult:
    """The namespace on Talos has only objects of this move, and a quota blocks new ones while it is deleted."""
    namespace = context.changing.name if context.changing is not None else inventory_of(context).namespaces[0]
    found = context.get(Ref("target", "Namespace", "", namespace)).object
    if found is not None and not value_at(found, MADE_BY_FIELD):
        return ok(f"no move has created namespace {namespace}, so only its labels are restored", cluster="target")
    return _is_empty(context, namespace)


def _is_empty(context: Context, namespace: str) -> CheckResult:
    delete = Fix(to_copy=KUBECTL.line(context, "target", "", "delete", "namespace", namespace))
    watch = Ref("target", "ResourceQuota", namespace, "")
    try:
        contents = kube_of(context, "target").contents(namespace)
    except Unreachable as error:
        return not_yet(error.what, watch, "its API to answer", cluster="target", retry_after=_REPEAT_AFTER).changed(fix=delete)
    quota = context.get(Ref("target", "ResourceQuota", namespace, FENCE)).object
    limits, used = value_at(quota, "status.hard") or {}, value_at(quota, "status.used") or {}
    objects = [item for item in contents["objects"] if (item["resource"], item["metadata"]["name"]) not in _ALWAYS_THERE]
    # Kubernetes deletes objects with an owner shortly after their owner.
    being_deleted = [item for item in objects if "deletionTimestamp" in item["metadata"] or item["metadata"].get("ownerReferences")]
    foreign = [_named(item) for item in objects if item not in being_deleted]
    # For kinds that our role cannot list, the quota shows the number of objects, including the one that is always there.
    usual = {kind: "1" for kind, _ in _ALWAYS_THERE}
    counted = [f"{used[quota_key(kind)]} {kind}" for kind in contents["forbidden"] if used.get(quota_key(kind), "0") not in ("0", usual.get(kind))]
    unseen = [kind for kind in contents["forbidden"] if quota_key(kind) not in used]
    values: Marks = {"value": len(objects) + len(counted), "threshold": 0, "cluster": "target"}
    if foreign:
        return block(f"the namespace contains {', '.join(sorted(foreign)[:5])}, which `migrate` did not create", delete, **values)
    if being_deleted or counted:
        what = ", ".join([*map(_named, being_deleted), *counted][:5])
        return (
            not_yet(f"the namespace still contains {what}", watch, "Kubernetes to clean up", **values)
            .having(retry_after=_REPEAT_AFTER)
            .changed(fix=delete)
        )
    if unseen:
        return unknown(f"it is unknown whether the namespace is empty: the role of `migrate` may not list {', '.join(unseen[:5])}", delete, **values)
    if any(limits.get(quota_key(kind)) != "0" for kind in contents["kinds"]):
        return unknown("the quota that blocks new objects in the namespace is not in effect", delete, **values)
    return ok(f"namespace {namespace} on Talos is empty ({len(contents['kinds'])} kinds checked)", **values)


def _named(item: Mapping[str, Any]) -> str:
    return f"{item['kind']} {item['metadata']['name']}"
