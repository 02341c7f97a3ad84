"""What the `seed-*` tasks and `copies` select. Talos gets these objects before the components that would otherwise generate new ones."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.copies.platform_records import read_records
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.operator_state import compare_state
from portkey_migrate.apps.objects.ownership import NOBODY, RETURNED, ReturnFields
from portkey_migrate.apps.operators.discovery import is_of_an_unknown_operator
from portkey_migrate.apps.operators.steps import carry_again, with_state
from portkey_migrate.apps.platform.copy.operator_state import operator_state_of
from portkey_migrate.apps.platform.copy.steps import CopyOfTask, OfPlatform
from portkey_migrate.apps.platform.custom_dns import AddCustomDns, RestartCoreDns
from portkey_migrate.apps.secrets.sealing_keys import ReadSealingKeys
from portkey_migrate.apps.secrets.steps import KeepValues, StepOnSecret, refuse_other_values
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ACCOUNT_TOKEN, ROOK_CSI_SECRETS, ROOK_MONITORS
from portkey_migrate.core.errors import Blocked, SendRefused
from portkey_migrate.core.hints import Fixes
from portkey_migrate.core.items import Recipe
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.model.tasks import COPY_SETTINGS, COPY_WHAT_ACTS_OUTSIDE, CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.titles import COPIES_SETTINGS, Title
from portkey_migrate.inspection.assignment.field_managers import managers_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectIndex, ObjectMeta
from portkey_migrate.inspection.objects.object_rules import rule_of
from portkey_migrate.inspection.objects.writers import EXTERNAL_SECRET, SEALING_KEY
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS, DEFINITION
from portkey_migrate.inspection.platform.planned_copy import read_fates

#: Secrets that belong to one cluster.
_NOT_COPIED = (ACCOUNT_TOKEN, "helm.sh/release.v1", "bootstrap.kubernetes.io/token")
_ISSUED = "cert-manager.io/"
#: The usual namespace of cert-manager, and the annotation on the Secret that its webhook keeps in whichever namespace it runs.
_CERT_MANAGER, _WEBHOOK_CA = "cert-manager", "cert-manager.io/allow-direct-injection"
GITOPS_KEYS = "seed-gitops-keys"
GLOBAL_SECRETS = "seed-global-secrets"
_SOPS_KEYS = (".agekey", ".asc")


class _CopySelected(CopyOfTask):
    """Copies an object that a task selects. A repetition does not bring back a copy that the owner has deleted."""

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """They include the list from which `find` selects."""
        return [*super().possible_calls(context), ("get", self.key.ref("source")), ("list", Ref("source", self.key.kind, "", ""))]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """The move of an app copies no CRD, because its rollback would delete it. These copies stay."""
        kind = self.key.kind
        if rule_of(kind).stopped or not (rule_of(kind).is_copied or kind == DEFINITION):
            raise Blocked(f"{kind} {self.key.name} is not a setting", why="take it out of `copies`. Workloads and their data move as apps")
        original = self.as_read("source", context)
        was_copied = self.key in context.once(read_records).copies
        if observed.object is not None:
            if original is not None and not was_copied:
                self.refuse_own_object(original, observed.object, context)
        elif context.migration.reached(context.subject, "done"):
            if was_copied:
                return None
        elif original is None:
            raise Blocked(f"{self.key.as_in_plans} is not on K3s", why="if the task has it in `copies`, correct or remove that entry")
        return super().desired(observed, context)

    def refuse_own_object(self, original: Object, own: Object, context: Context) -> None:
        """Raises `Blocked` if the object that Talos already has cannot take the place of the copy."""


class SeedSecret(StepOnSecret, _CopySelected):
    """Copies a Secret, and refuses if Talos has its own with other values."""

    kind = "seed-secret"
    title = Title("Copy Secrets and ConfigMaps", undo="Delete the copies")

    def refuse_own_object(self, original: Object, own: Object, context: Context) -> None:
        refuse_other_values(original, own, context)


class SeedConfigMap(_CopySelected):
    """Copies a ConfigMap for a `seed-*` task, and refuses if Talos has its own with other values."""

    kind = "seed-config-map"
    name_format = "config-map:target/{namespace}/{config_map}"
    title = Title("Copy Secrets and ConfigMaps", undo="Delete the copies")
    namespace: str
    config_map: str

    @property
    def key(self) -> ObjectKey:
        return ObjectKey("ConfigMap", self.namespace, self.config_map)

    def refuse_own_object(self, original: Object, own: Object, context: Context) -> None:
        if own.get("data", {}) != original.get("data", {}):
            raise Blocked(f"ConfigMap {self.namespace}/{self.config_map} has different values on Talos")


class SeedObject(OfPlatform, _CopySelected):
    """Copies an entry of `copies` that is no Secret."""

    kind = "seed-object"
    name_format = "object:target/{object_kind}/{namespace}/{object}"
    title = COPIES_SETTINGS
    ingress_class: str = ""  # journals have this field, always empty

    def fix_for(self, refusal: SendRefused) -> Fixes:
        return super().fix_for(refusal) or "create this object on Talos yourself, or take it out of `copies`"


class ReturnGatewayDefinition(ReturnFields):
    """Leaves a CRD of the Gateway API with `migrate` if Helm has it on K3s. Otherwise any chart could replace it with an older one."""

    kind = "return-gateway-definition"

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        is_of_helm = "helm" in managers_of(context.get(self._on("source", context)).object or {"metadata": {}})
        return RETURNED if is_of_helm else super().observe(ref, context, attempted=attempted)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("`migrate` keeps its fields") if change.after else super().verify(change, context)


def objects_of(task: Task, context: Context) -> list[ObjectKey]:
    """What a task would copy now."""
    if task.method == COPY_WHAT_ACTS_OUTSIDE:
        return sorted(read_fates(context).last)
    if task.method not in _SELECTIONS:
        return [*map(ObjectKey.parse, task.copies)]
    return [ObjectKey(kind, ObjectMeta(found).namespace, ObjectMeta(found).name) for kind, found in _SELECTIONS[task.method](context)]


def selections_of_finished_tasks(context: Context) -> dict[ObjectKey, Task]:
    """What the finished tasks would copy now, each with one of these tasks."""
    done = (task for task in context.plan.tasks.values() if context.migration.reached(f"task/{task.name}", "done"))
    return {key: task for task in done for key in objects_of(task, context)}


def find(method: str, context: Context) -> CopiedObjects | None:
    """The objects that a task copies. None: the task copies nothing, or the plan says all about its objects."""
    if method not in _SELECTIONS:
        keys = [*map(ObjectKey.parse, context.task.copies)] if context.task is not None else []
        return CopiedObjects((), operator_state=operator_state_of(keys, context)) if any(map(is_of_an_unknown_operator, keys)) else None
    found = tuple(map(str, objects_of(Task(method, method), context)))
    if not found:
        raise Blocked(f"{method} finds nothing to copy on K3s")
    return CopiedObjects(found)


_Found = Iterator[tuple[str, Mapping[str, Any]]]


def _of_namespace(context: Context, namespace: str) -> _Found:
    return (("Secret", one) for one in context.list("source", "Secret", namespace) if one.get("type") not in _NOT_COPIED)


def secrets_to_seed(index: ObjectIndex, namespaces: Collection[str]) -> set[ObjectKey]:
    """The Secrets that `seed-global-secrets` would copy from these namespaces."""
    return {key for key in index.of_kind("Secret") if key.namespace in namespaces and not _is_of_its_cluster(index.objects[key])}


def _is_of_its_cluster(secret: Mapping[str, Any]) -> bool:
    """Whether a Secret is a release of Helm or a token. An index has only its metadata, which lacks its type."""
    return ObjectMeta(secret).labels.get("owner") == "helm" or "kubernetes.io/service-account.name" in ObjectMeta(secret).annotations


def _global_secrets(context: Context) -> _Found:
    for namespace in context.names("source").global_secrets:
        yield from _of_namespace(context, namespace)


def _certificates(context: Context) -> _Found:
    """Certificates from cert-manager, and its account keys at the issuers (facts/certificates-and-secrets#certificates)."""
    secrets = context.list("source", "Secret")
    namespaces = {_CERT_MANAGER, *(ObjectMeta(secret).namespace for secret in secrets if _WEBHOOK_CA in secret["metadata"].get("annotations", {}))}
    for one in secrets:
        is_for_a_renewal = bool(one["metadata"].get("ownerReferences"))
        account_key = one["metadata"].get("namespace") in namespaces and set(one.get("data", {})) == {"tls.key"} and not is_for_a_renewal
        issued = one.get("type") == "kubernetes.io/tls" and any(key.startswith(_ISSUED) for key in one["metadata"].get("annotations", {}))
        if account_key or issued:
            yield "Secret", one


def _ceph_access(context: Context) -> _Found:
    """What Rook needs to connect to an external Ceph cluster (facts/ceph#driver-secrets)."""
    secrets = [secret["metadata"] for secret in context.list("source", "Secret")]
    for namespace in sorted({secret["namespace"] for secret in secrets if secret["name"].startswith(ROOK_CSI_SECRETS)}):
        yield from (("Secret", secret) for _, secret in _of_namespace(context, namespace) if ObjectMeta(secret).name.startswith("rook-"))
        yield from (("ConfigMap", found) for found in context.list("source", "ConfigMap", namespace) if ObjectMeta(found).name == ROOK_MONITORS)


def _gitops_keys(context: Context) -> _Found:
    """The keys of SOPS and Sealed Secrets, which decrypt the Secrets in Git (facts/certificates-and-secrets#secrets-in-git)."""
    for one in context.list("source", "Secret"):
        if SEALING_KEY in (one["metadata"].get("labels") or {}) or any(key.endswith(_SOPS_KEYS) for key in one.get("data") or {}):
            yield "Secret", one


_SELECTIONS: Mapping[str, Callable[[Context], _Found]] = {
    GLOBAL_SECRETS: _global_secrets,
    "seed-tls-secrets": _certificates,
    "seed-ceph-access": _ceph_access,
    GITOPS_KEYS: _gitops_keys,
}


# ---- the recipe ----


def _forward(task: Task, found: CopiedObjects | None) -> Recipe:
    """Without `found`, typical objects stand for a selection, so that the recipe can be read without asking a cluster."""
    selected = found.objects if found is not None else ("Secret/a/b", "ConfigMap/a/b")
    keys = [*map(ObjectKey.parse, selected if task.method in _SELECTIONS else task.copies)]
    namespaces = sorted({key.namespace for key in keys} - {""})
    with_generators = {key.namespace for key in keys if key.kind == EXTERNAL_SECRET}
    state = found.operator_state if found is not None else OperatorState()
    return {
        "done": [
            *map(MakeNamespace, namespaces),
            *with_state([_copy_step(key, task) for key in keys], state),
            *(KeepValues(key.namespace, key.name) for key in keys if key.kind == "Secret" and key.namespace in with_generators),
            *carry_again(state),
            *compare_state(state),
            *(ReturnFields("target", "Namespace", "", namespace) for namespace in namespaces),
            *map(_return_step, keys),
            *([ReadSealingKeys()] if task.method == GITOPS_KEYS else []),
            *([AddCustomDns(), RestartCoreDns()] if CUSTOM_DNS in keys else []),
        ]
    }


def _copy_step(key: ObjectKey, task: Task) -> _CopySelected:
    if key.kind == "Secret":
        return SeedSecret(key.namespace, key.name)
    return SeedConfigMap(key.namespace, key.name) if task.method in _SELECTIONS else SeedObject(*key)


def _return_step(key: ObjectKey) -> ReturnFields:
    if key.kind != DEFINITION:
        return ReturnFields("target", *key)
    if "gateway.networking." in key.name:
        return ReturnGatewayDefinition("target", *key)
    return ReturnFields("target", *key, NOBODY)  # a chart of the plan can have a CRD that another program has applied on K3s


_WORDS = {
    "back": "the copies stay",
    "stays": "the copies stay on Talos, because its components use them, until its last node is rolled back",
}
#: The copies stay in a rollback: the components that use them would generate new passwords and request new certificates.
SEED_TASKS = tuple(
    Method(name, _forward, nothing_to_undo, words={"moves": moves, **_WORDS}, kind="task", expiry_checks=("copies-are-current",), follows_k3s=True)
    for name, moves in (dict.fromkeys(_SELECTIONS, "copies Secrets to Talos") | {COPY_SETTINGS: "copies the objects in `copies`"}).items()
)
