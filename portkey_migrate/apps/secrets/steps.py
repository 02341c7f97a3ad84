"""The steps that give Talos a Secret of K3s. Only `send` sees its values; everything else uses HMACs of them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import ClassVar

from portkey_migrate.apps.copies.copying import replacing
from portkey_migrate.apps.copies.platform_records import Drift, drift_of_copy, read_records, with_record
from portkey_migrate.apps.secrets.remedies import differing_keys, make_equal
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ACCOUNT_TOKEN, MADE_BY_FIELD, MARK_FIELD, identifying_fields
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, escape_key
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.steps import OnRollback, Retry, Sharing, Step
from portkey_migrate.core.titles import CREATES_OBJECTS
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.writers import Values
from portkey_migrate.systems.kube.ownership import COPY_ANNOTATIONS

_HELM_REVISION = "helm.sh/release.v1"


class StepOnSecret(Step):
    name_format = "secret:target/{namespace}/{secret}"
    namespace: str
    secret: str

    @property
    def key(self) -> ObjectKey:
        return ObjectKey("Secret", self.namespace, self.secret)

    def ref(self, context: Context) -> Ref:
        return self.key.ref("target")

    def original(self, context: Context) -> Object:
        found = context.get(self.key.ref("source")).object
        if found is None:
            raise Blocked(f"Secret {self.namespace}/{self.secret} is not on K3s", check="secrets-are-there")
        return found


class CopySecret(StepOnSecret):
    """Copies one Secret to the target, with its labels and annotations, by which its controller there takes it over."""

    kind = "secret"
    title = CREATES_OBJECTS
    sharing = Sharing.WITH_APPS
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch", "delete")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        original = self.original(context)
        data = {} if original.get("type") == ACCOUNT_TOKEN else original.get("data", {})  # Talos fills in a token of its own
        if observed.object is None:
            values = {f"data.{escape_key(key)}": value for key, value in data.items()}
            return {"type": original.get("type", "Opaque"), **values, MADE_BY_FIELD: context.key}
        if data.keys().isdisjoint(differing_keys(original, observed.object)):
            return {}
        if is_replaced(original, context):
            return {MARK_FIELD: context.key}
        refuse_other_values(original, observed.object, context)
        return {}

    def first_change(self, observed: Observation, context: Context) -> Change:
        change = super().first_change(observed, context)
        if change.call != "patch" or change.is_noop:
            return change
        annotations = [name for name in change.sent_only.get(COPY_ANNOTATIONS, ()) if name.startswith("cert-manager")]
        return replace(change, sent_only=replacing(self.key, "source", context, annotations))

    def sent_only(self, context: Context) -> Fields:
        original = context.get(self.key.ref("source")).object or {"metadata": {}}
        mirrored = writers.original_of(original)
        metadata = writers.metadata_of_a_copy(original, has_original=mirrored is None or context.exists(mirrored.ref("target")))
        return {**metadata, **({"immutable": True} if original.get("immutable") else {}), "copy-of": f"source/{self.namespace}/{self.secret}"}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """The earlier values of a replaced copy are gone."""
        return () if MARK_FIELD in (change.after or ()) else super().rollback(change, context)

    def delete_to_send(self, undo: Change, observed: Observation) -> Change:
        """A controller or Helm can have changed the values and removed our annotation. The uid still tells that the Secret is ours."""
        found = observed.object
        is_rewritten = found is not None and (found.get("type") == _HELM_REVISION or writers.writer_of(found) is not writers.BY_HAND)
        return replace(undo, before={}, sent_only=identifying_fields(undo)) if is_rewritten else undo


class KeepValues(StepOnSecret):
    """Gives a Secret the values of K3s again, after External Secrets has generated new ones on Talos."""

    kind = "keep-values"
    name_format = "{kind}:target/{namespace}/{secret}"
    title = CREATES_OBJECTS
    on_rollback = OnRollback.NOTHING  # the undo of the copy deletes it
    sharing = Sharing.WITH_CONTROLLERS
    retry = Retry.RENEWED
    required_checks = ("secret-has-its-controller",)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("list", Ref("target", writers.EXTERNAL_SECRET, self.namespace, ""))]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """It is sent also if the values are equal now, because the controller may not have begun."""
        if observed.object is None:
            return None
        original = self.original(context)
        if writers.values_of(original, context) is not Values.KEPT or observed.object.get("immutable"):
            return {}
        then = read_records(context).copies.get(self.key) if context.task is not None else None
        has_changed = then is not None and then.step == self.kind and not then.has_content(self.key, "target", observed.object, context)
        return {} if has_changed else {MARK_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return replacing(self.key, "source", context, [writers.DATA_HASH])

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("its values are not replaced")
        original, copy = self.original(context), context.get(change.ref).object or {"metadata": {}}
        if differing_keys(original, copy):
            return block(f"Secret {self.namespace}/{self.secret} has received new values again on Talos", make_equal(original, copy, context))
        return with_record(ok("it has the values from K3s"), self.key, original, copy, context)


def refuse_other_values(original: Object, copy: Object, context: Context) -> None:
    """Raises `Blocked` if the Secret on Talos lacks a value of K3s. Only the operator can know which of the two is correct."""
    is_equal = original.get("type") == ACCOUNT_TOKEN or set(original.get("data", ())).isdisjoint(differing_keys(original, copy))
    # External Secrets follows its store, or `KeepValues` follows.
    if not (is_equal or writers.values_of(original, context) is Values.RENEWED or writers.writer_of(original) is writers.EXTERNAL_SECRETS):
        key = ObjectKey.of(original)
        result = block(f"Secret {key.namespace}/{key.name} has a different value on Talos", make_equal(original, copy, context))
        raise Blocked(result.message, why=result.fix, check="secrets-are-equal", result=result)


def is_replaced(original: Object, context: Context) -> bool:
    """Whether a task has copied a Secret that only K3s has changed since. With the newest certificate, Talos requests none."""
    key = ObjectKey.of(original)
    drift = drift_of_copy(key, context.remembered("records", lambda: read_records(context)), context, with_renewals=True)
    return drift is Drift.OUTDATED


def copy_secrets(inventory: AppInventory) -> list[CopySecret]:
    """One step for each Secret of an app, and for the certificates of its Ingresses."""
    return [CopySecret(*name.split("/")) for name in (*inventory.secrets, *inventory.tls_secrets)]


def keep_values(inventory: AppInventory) -> list[KeepValues]:
    """After the ExternalSecrets were created, and before the app can start."""
    return [KeepValues(*name.split("/")) for name in inventory.generated]
