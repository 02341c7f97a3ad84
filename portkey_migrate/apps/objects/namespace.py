"""Creates the app's namespace and its Secrets on the target, and closes the namespace before a rollback deletes it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.apps.network.network_policies import namespace_keys
from portkey_migrate.apps.network.route_addresses import GATEWAY, readable
from portkey_migrate.apps.storage.volumes_volume_place import with_claims
from portkey_migrate.apps.workloads.pod_security import ENFORCE, needs_privileged
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD, WITHOUT_HELPER_PODS, lineage_of, quota_key
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.items import Item, Undo
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, escape_key, split_path, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step

#: Labels and annotations that decide which Pods may run. Others are specific to a cluster and are not copied.
_CARRIED = ("pod-security.kubernetes.io/", "volsync.backube/")
_NOT_SELECTED = (*_CARRIED, "kubernetes.io/metadata.name", "portkey-migrate.io/")  # Talos gets them in other ways
#: A quota accepts names of resources up to this length.
_LONGEST = 63


@dataclass(frozen=True)
class MakeNamespace(Step):
    """Creates the namespace on the target, with the labels for Pod security and NetworkPolicies, and the profile that the app's Pods need."""

    kind: ClassVar[str] = "namespace"
    shared: ClassVar[bool] = True
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch", "delete")
    namespace: str

    @property
    def name(self) -> str:
        return f"namespace:target/{self.namespace}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Namespace", "", self.namespace)

    def desired(self, observed: Observation, context: Context) -> Fields:
        enforce = f"metadata.labels.{escape_key(ENFORCE)}"
        original = context.get(Ref("source", "Namespace", "", self.namespace)).object or {}
        selected = _selected_labels(original, context)
        if observed.object is not None:
            missing = {path: value for path, value in selected.items() if value_at(observed.object, path) is None}
            # Another app can have created it without the profile of this one.
            return {**missing, enforce: "privileged"} if self._needs_privileged(context) else missing
        out: dict[str, object] = {MADE_BY_FIELD: context.key, **selected}
        for part in ("labels", "annotations"):
            for key, value in original.get("metadata", {}).get(part, {}).items():
                if key.startswith(_CARRIED):
                    out[f"metadata.{part}.{escape_key(key)}"] = value
        if self._needs_privileged(context):
            out[enforce] = "privileged"
        return out

    def _needs_privileged(self, context: Context) -> bool:
        members = [member for member in (context.inventory.members if context.inventory is not None else ()) if member.namespace == self.namespace]
        specs = (pod_spec(member.kind, context.get(member.ref("source")).object) for member in members)
        return any(needs_privileged({**spec, "volumes": with_claims(spec.get("volumes") or (), self.namespace, context.inventory)}) for spec in specs)


def _selected_labels(namespace: Mapping[str, Any], context: Context) -> Fields:
    """The labels by which a policy or a Gateway of K3s admits the namespace. Others could switch on a program of Talos, such as a service mesh."""
    if context.inventory is not None and not context.inventory.has_relays:
        return {}  # the export of an earlier release has no policies
    labels = {key: value for key, value in (value_at(namespace, "metadata.labels") or {}).items() if not key.startswith(_NOT_SELECTED)}
    keys = {key for policy in context.list("source", "NetworkPolicy") for key in namespace_keys(policy)} if labels else set()
    gateways = readable(context, "source", GATEWAY) if labels else ()
    listeners = (listener for gateway in gateways or () for listener in value_at(gateway, "spec.listeners") or ())
    for selector in (value_at(listener, "allowedRoutes.namespaces.selector") or {} for listener in listeners):
        keys |= {*(selector.get("matchLabels") or ()), *(term["key"] for term in selector.get("matchExpressions") or ())}
    return {f"metadata.labels.{escape_key(key)}": value for key, value in labels.items() if key in keys}


@dataclass(frozen=True)
class CloseNamespace(Step):
    """Blocks new objects of every kind in the namespace, while a rollback checks that it is empty and deletes it.

    A ResourceQuota then allows 0 objects of each kind. Its usage also shows objects that our role may not list.
    """

    kind: ClassVar[str] = "close-namespace"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch")
    namespace: str

    @property
    def name(self) -> str:
        return f"close-namespace:target/{self.namespace}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "ResourceQuota", self.namespace, FENCE)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return f"namespace:target/{self.namespace}" in recorded_changes

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        namespace = Ref("target", "Namespace", "", self.namespace)
        if context.other_users(namespace):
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
            kinds = context.ask("target", "kinds")["kinds"]
        except Unreachable:  # an unavailable API service does not stop the rollback; the namespace is then not deleted
            return {}
        return {f"spec.hard.{escape_key(quota_key(resource))}": "0" for resource in kinds if len(resource) <= _LONGEST}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("the namespace is not closed, and will not be deleted")
        status = value_at(context.get(change.ref).object, "status.hard") or {}
        if any(status.get(split_path(path)[-1]) != "0" for path in change.after or {} if path.startswith("spec.hard.")):
            return not_yet("the quota is not in effect yet", watch=Ref("target", "ResourceQuota", self.namespace, ""))
        return ok(f"new objects are blocked ({len(change.after or {})} kinds)")


@dataclass(frozen=True)
class ReopenNamespace(Step):
    """Deletes the quota that `CloseNamespace` created, if the namespace stays."""

    kind: ClassVar[str] = "reopen-namespace"
    verbs: ClassVar[tuple[str, ...]] = ("get", "delete")
    namespace: str

    @property
    def name(self) -> str:
        return f"reopen-namespace:target/{self.namespace}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "ResourceQuota", self.namespace, FENCE)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return CloseNamespace(self.namespace).rolls_back(recorded_changes)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None or value_at(observed.object, MADE_BY_FIELD) == context.key else {}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop or change.compare(context.get(change.ref)) == "after":
            return ok("new objects are allowed")
        return not_yet("the quota is not deleted yet", watch=Ref("target", "ResourceQuota", self.namespace, ""))


def delete_namespace(namespace: str) -> list[Item]:
    """Deletes a namespace that a move has created on the target, unless somebody else uses it."""
    return [CloseNamespace(namespace), Undo(MakeNamespace(namespace), only_if=("namespace-is-empty",)), ReopenNamespace(namespace)]


@dataclass(frozen=True)
class CopySecret(Step):
    """Copies one Secret to the target. Only `send` sees its values; everything else uses HMACs of them."""

    kind: ClassVar[str] = "secret"
    shared: ClassVar[bool] = True
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    namespace: str
    secret: str

    @property
    def name(self) -> str:
        return f"secret:target/{self.namespace}/{self.secret}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Secret", self.namespace, self.secret)

    def desired(self, observed: Observation, context: Context) -> Fields:
        original = context.get(Ref("source", "Secret", self.namespace, self.secret)).object
        if original is None:
            raise Blocked(f"Secret {self.namespace}/{self.secret} is not on the source", check="secrets-are-there")
        data = {f"data.{escape_key(key)}": value for key, value in original.get("data", {}).items()}
        if observed.object is None:
            return {"type": original.get("type", "Opaque"), **data, MADE_BY_FIELD: context.key}
        if any(observed.object.get("data", {}).get(key) != value for key, value in original.get("data", {}).items()):
            # Only the operator can know which of the two values is correct.
            raise Blocked(
                f"Secret {self.namespace}/{self.secret} has another value on the target",
                check="secrets-are-equal",
                hint=f"migrate preflight {context.subject.replace('/', ' ')}",
            )
        return {}

    def sent_only(self, context: Context) -> Fields:
        return {"copy-of": f"source/{self.namespace}/{self.secret}"}


def copy_secrets(inventory: AppInventory) -> list[CopySecret]:
    """One step for each Secret of an app, and for the certificates of its Ingresses."""
    return [CopySecret(*name.split("/")) for name in (*inventory.secrets, *inventory.tls_secrets)]
