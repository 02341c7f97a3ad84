"""The values that stop the Pods of an operator which `migrate` does not know. The API server tries each in a dry run, also a guess."""

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import REPLICAS
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import App, Fields, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.reading import refuse
from portkey_migrate.systems.kube import kube_of

_NUMBERS_OF_PODS = (REPLICAS, "spec.instances", "spec.replicaCount")


def require_stop(app: App, key: ObjectKey, manifest: Mapping[str, Any], context: Context | None) -> None:
    """Refuses the app unless its `stop` has values for this object that the server keeps. Without a context, no server is asked."""
    name = f"{key.kind} {key.namespace}/{key.name}"
    if key.kind not in app.stop:
        what = f"{name} is run by an operator that `migrate` cannot stop and start"
    elif refusal := _refusal(key, app.stop[key.kind], context):
        what = f"`stop` would not stop {name}: {refusal}"
    else:
        return
    refuse(app, what, [*_ways_out(app, key, _guess(key, manifest, context), context)])


def _refusal(key: ObjectKey, fields: Fields, context: Context | None) -> str:
    if context is None or "source" not in context.sides:
        return ""
    return kube_of(context, "source").refusal_of_fields(key.ref("source"), fields)


def _guess(key: ObjectKey, manifest: Mapping[str, Any], context: Context | None) -> str:
    """The field that seems to tell the operator how many Pods to run; "" if the kind has none."""
    fields = sorted(_NUMBERS_OF_PODS, key=lambda field: not isinstance(value_at(manifest, field), int))
    return next((field for field in fields if not _refusal(key, {field: 0}, context)), "")


def _ways_out(app: App, key: ObjectKey, field: str, context: Context | None) -> Iterator[Fix]:
    if field:
        yield FileEdit(f"say how it is stopped, below `{app.name}:` in phases/apps.yaml", f"stop: {{{key.kind}: {{{field}: 0}}}}")
    reason = "or" if field else "its kind has no replica count, so"
    yield FileEdit(f"{reason} apply its manifest on Talos yourself, and add to phases/migration.yaml:")
    yield from lines_to_leave(context.plan if context is not None else None, {"objects": [key.as_in_plans]})
    yield Fix("then", "migrate init --replan")
