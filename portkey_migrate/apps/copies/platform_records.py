"""Which cluster has changed an object since a task has copied it. The journal has an HMAC of what its owner has declared on each."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from http import HTTPStatus
from typing import Any, NamedTuple

from portkey_migrate.apps.copies.copy_record import COPY_STEP, Record, declared, digest_of_declared
from portkey_migrate.apps.earlier_releases import copy_records
from portkey_migrate.core.cluster.conditions import healthy_conditions
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import escape_key
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import ROWS
from portkey_migrate.core.model.results import CheckResult, Details
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta
from portkey_migrate.inspection.network.route_addresses import object_if_served
from portkey_migrate.inspection.objects import writers
from portkey_migrate.systems.kube import ownership
from portkey_migrate.systems.kube.secret import IS_AUTHORITY

#: The API server refuses to change what these declare.
_FIXED = ("StorageClass", "PriorityClass", "CSIDriver", "IngressClass", CLAIM, "PersistentVolume")


class Drift(Enum):
    NONE = auto()  # also if only Talos has changed it, or if it is no copy
    OUTDATED = auto()  # only K3s has changed it, and the copy can be replaced
    CONFLICT = auto()  # they differ, and only the operator can decide


@dataclass(frozen=True)
class _Written(Details):
    declared: tuple[str, str, str]  # the first three fields of a `Record`
    healthy: Sequence[str] = ()


class Records(NamedTuple):
    """What the tasks have done so far."""

    copies: Mapping[ObjectKey, Record]
    unreturned: Collection[ObjectKey]  # the task has failed before their deployers got their fields back
    changed_on_k3s: Collection[ObjectKey]  # by a task, such as the Service that has given up the address of the ingress
    unrecorded: Collection[ObjectKey] = ()  # the task has failed between their creation and their record


def read_records(context: Context) -> Records:
    copies: dict[ObjectKey, Record] = {}
    unreturned: set[ObjectKey] = set()
    changed: set[ObjectKey] = set()
    created: set[ObjectKey] = set()
    for row in (row for row in context.migration.sent_rows("task") if row.change is not None):
        ref = ownership.object_of(row.change.ref) if row.change.ref.kind == ownership.KIND else row.change.ref
        key = ObjectKey(ref.kind, ref.namespace, ref.name)
        step = row.item["step"]["kind"]
        if ref.system == "source":
            changed.add(key)
        elif written := _Written.of(row.result):
            copies[key] = Record(*written.declared, written.healthy, step)
            unreturned.update([key] if step == COPY_STEP else [])
        elif (record := copy_records.record_in(row)) is not None:
            copies[key] = record
        elif row.done_at is not None and row.change.ref.kind == ownership.KIND:
            unreturned.discard(key)
        elif row.change.call == "create" and step == COPY_STEP:
            created.add(key)
    return Records(copies, unreturned, changed, created.difference(copies))


def record_of(key: ObjectKey, original: Object, copy: Object, context: Context) -> Record:
    return Record(
        digest_of_declared(key, original, context), digest_of_declared(key, copy, context), str(original["metadata"].get("resourceVersion", ""))
    )


def with_record(result: CheckResult, key: ObjectKey, original: Object, copy: Object, context: Context) -> CheckResult:
    """The result of a step that has just written a copy."""
    record = record_of(key, original, copy, context)
    return result.having(details=_Written((record.source, record.target, record.version), healthy_conditions(original)))


def drift_of_copy(key: ObjectKey, records: Records, context: Context, *, with_renewals: bool = False) -> Drift:
    """A deleted copy is not made again: an upgrade on Talos can have removed it. `with_renewals`: a renewed certificate is a change too."""
    then = records.copies.get(key)
    original = _original(key, context) if then is not None and key not in records.changed_on_k3s else None
    if then is None or original is None or then.has_content(key, "source", original, context):
        return Drift.NONE
    if _follows_a_controller(key, original) and not (with_renewals or _keeps_its_values(original, context)):
        return Drift.NONE
    return _drift_after_a_change(key, then, original, context)


def _drift_after_a_change(key: ObjectKey, then: Record, original: Object, context: Context) -> Drift:
    """The labels do not count if a controller writes them."""
    try:
        copy = object_if_served(context, key.ref("target"))
    except Unreachable as error:
        if error.status != HTTPStatus.FORBIDDEN:
            raise
        return Drift.OUTDATED  # its remedy needs an administrator, who can tell more
    ignored = ("metadata.",) if _follows_a_controller(key, original) else then.ignored
    if copy is None or all(path.startswith(ignored) for path in _differences(key, original, copy)):
        return Drift.NONE
    can_be_replaced = not is_fixed(key, copy) and not (key.kind == "Secret" and writers.writer_of(original) in writers.FROM_OTHER_OBJECTS)
    return Drift.OUTDATED if can_be_replaced and then.has_content(key, "target", copy, context) else Drift.CONFLICT


def is_fixed(key: ObjectKey, copy: Object) -> bool:
    return key.kind in _FIXED or bool(copy.get("immutable"))


def lacking_fields(key: ObjectKey, context: Context) -> list[str]:
    """For an object that somebody has created on Talos: the settings of K3s that it lacks, or has with other values.

    What only Talos has does not count, because a newer version adds defaults. Nor does what a known product generates for itself.
    """
    original = _original(key, context)
    own = object_if_served(context, key.ref("target"))
    if original is None or own is None or _follows_a_controller(key, original):
        return []
    on_talos = declared(key, own)
    generated = (*product.generates.get(key.name, "").split() for product in ROWS if key.kind == "Secret")
    ignored = ("metadata.", *(["rules"] if "aggregationRule" in original else []), *(f"data.{escape_key(entry)}" for entry in generated))
    return sorted(path for path, value in declared(key, original).items() if not (path.startswith(ignored) or _has(on_talos.get(path), value)))


def _has(found: Any, wanted: Any) -> bool:
    if isinstance(found, Mapping) and isinstance(wanted, Mapping):
        return all(_has(found.get(field), value) for field, value in wanted.items())
    if isinstance(found, list) and isinstance(wanted, list):
        return len(found) == len(wanted) and all(map(_has, found, wanted, strict=True))
    return bool(found == wanted)


def differing_fields(key: ObjectKey, context: Context) -> list[str]:
    """The paths in which a copy in conflict differs from its original."""
    return _differences(key, _original(key, context) or {}, object_if_served(context, key.ref("target")) or {})


def _differences(key: ObjectKey, original: Object, copy: Object) -> list[str]:
    on_k3s = declared(key, original)
    on_talos = declared(key, copy)
    return sorted(path for path in {*on_k3s, *on_talos} if on_k3s.get(path) != on_talos.get(path))


def _original(key: ObjectKey, context: Context) -> Object | None:
    """The printed role for K3s may list each kind, but get only some."""
    try:
        return object_if_served(context, key.ref("source"))
    except Unreachable as error:
        if error.status != HTTPStatus.FORBIDDEN:
            raise
    return next((one for one in context.list("source", key.kind, key.namespace) if ObjectMeta(one).name == key.name), None)


def _follows_a_controller(key: ObjectKey, original: Object) -> bool:
    """Such a Secret is up to the controller on Talos."""
    return key.kind == "Secret" and writers.writer_of(original) in (*writers.FROM_OTHER_OBJECTS, writers.CERT_MANAGER, writers.KUBERNETES)


def _keeps_its_values(secret: Object, context: Context) -> bool:
    """Whether the Secret of a controller is a CA of cert-manager, or has values that External Secrets has generated once."""
    is_own_authority = IS_AUTHORITY in secret and writers.writer_of(secret) is writers.CERT_MANAGER
    return is_own_authority or writers.values_of(secret, context) is writers.Values.KEPT
