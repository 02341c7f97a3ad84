"""Which cluster has changed an object since a task has copied it. The journal has an HMAC of the content on each."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Any

from portkey_migrate.core.cluster.conditions import healthy_conditions
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.inspection.network.route_addresses import object_if_served
from portkey_migrate.inspection.objects.object_rules import rule_of
from portkey_migrate.systems.kube import kube_of

#: Values of the result of a step: the content by side, and the conditions that held on K3s.
_CONTENT, _HEALTHY = "content", "healthy"


class Drift(Enum):
    NONE = auto()  # also if only Talos has changed it, or if it is no copy
    MISSING = auto()  # it was never copied, and Talos lacks it
    OUTDATED = auto()  # only K3s has changed it, and the copy can be replaced
    CONFLICT = auto()  # they differ, and only the operator can decide


def with_record(result: CheckResult, key: ObjectKey, context: Context) -> CheckResult:
    """The result of a step that has just copied an object for a task."""
    if not result.passes or context.task is None or key.kind == "CustomResourceDefinition":
        return result
    content = {side: _content(key, side, context) for side in CLUSTERS}
    return result.changed(values={**result.values, _CONTENT: content, _HEALTHY: healthy_conditions(context.get(key.ref("source")).object)})


def drift_of(key: ObjectKey, context: Context) -> Drift:
    if key.kind == "CustomResourceDefinition":
        return Drift.NONE
    rows = _rows(context).get(key)
    if rows is None:
        is_missing = _is_served(key, context) and not context.exists(key.ref("target")) and object_if_served(context, key.ref("source"))
        return Drift.MISSING if is_missing else Drift.NONE
    then = _values(rows[-1]).get(_CONTENT, {})  # an earlier release has recorded none
    is_copied_whole = rule_of(key.kind).clean is None
    if not (then or is_copied_whole) or not all(_is_served(key, context, side) for side in CLUSTERS):
        return Drift.NONE
    if (on_k3s := _content(key, "source", context)) == then.get("source") or on_k3s == (on_talos := _content(key, "target", context)):
        return Drift.NONE
    original, copy = (context.get(key.ref(side)).object for side in CLUSTERS)
    if original is None or copy is None:
        return Drift.NONE
    is_fixed = copy.get("immutable") or key.kind in ("StorageClass", "PriorityClass") or not is_copied_whole
    may_patch = kube_of(context, "target").can_i(verb="patch", kind=key.kind, namespace=key.namespace)["allowed"]
    return Drift.OUTDATED if on_talos == then.get("target") and may_patch and not is_fixed else Drift.CONFLICT


def was_copied(key: ObjectKey, context: Context) -> bool:
    return key in _rows(context)


def has_changed_on_talos(key: ObjectKey, step: str, context: Context) -> bool:
    """Whether this step has written the object before, and it has other content now."""
    recorded = [content for row in _rows(context).get(key, ()) if row.name == step and (content := _values(row).get(_CONTENT))]
    return bool(recorded) and recorded[-1]["target"] != _content(key, "target", context)


def healthy_when_copied(context: Context) -> dict[ObjectKey, list[str]]:
    """The copies whose originals had conditions that held."""
    return {key: types for key, rows in _rows(context).items() if (types := _values(rows[-1]).get(_HEALTHY))}


def _rows(context: Context) -> Mapping[ObjectKey, list[Any]]:
    """The rows with which tasks have written each object of Talos since its creation, the oldest first."""

    def read() -> dict[ObjectKey, list[Any]]:
        found: dict[ObjectKey, list[Any]] = {}
        for row in context.migration.sent_rows("task"):
            if row.change is not None and row.change.ref.system == "target" and row.done_at is not None:
                key = ObjectKey(row.change.ref.kind, row.change.ref.namespace, row.change.ref.name)
                found[key] = [row] if row.change.call == "create" else [*found.get(key, ()), row]
        return found

    return context.remembered("rows of tasks", read)


def _values(row: Any) -> Mapping[str, Any]:
    return row.result.values if row.result is not None else {}


def _content(key: ObjectKey, side: str, context: Context) -> str:
    return kube_of(context, side).digest(*key, ())


def _is_served(key: ObjectKey, context: Context, side: str = "target") -> bool:
    try:
        kube_of(context, side).kind(key.kind)
    except NotServed:
        return False
    return True
