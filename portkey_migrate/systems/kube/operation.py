"""Treats the field `operation` of an Argo CD Application as an object, with our tag in its `info` (facts/argo-cd#operations).

Argo CD removes the field when the operation ends, and copies it to `status.operationState`. A second operation replaces the first one without
an error, and one that was sent while the controller was down runs later. So only the tag shows which operation is ours.
"""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import Change, unflatten, value_at

_TAG = "pm"
_OPERATION_FIELDS = ("tag", "queued", "resources", "prune", "revision")


def read(application: Mapping[str, Any]) -> dict[str, Any]:
    """`queued`: the tag of the waiting operation. `tag`: the same, or the tag of the last one. The other fields are about the last one."""
    waiting, state = application.get("operation"), value_at(application, "status.operationState") or {}
    queued = _tag(waiting)
    return {
        "tag": queued or _tag(state.get("operation")),
        "queued": queued,
        "phase": state.get("phase"),
        "message": str(state.get("message") or "")[:300],
        "revision": value_at(state, "syncResult.revision"),
        "resources": value_at(state, "syncResult.resources") or [],
        "running": state.get("phase") in ("Running", "Terminating"),
        "sync-options": value_at(application, "spec.syncPolicy.syncOptions") or [],
    }


def patch(change: Change, seen: Mapping[str, Any]) -> dict[str, Any]:
    """The merge patch that sets the operation with our tag, or removes it.

    It also clears `operationState`. With fields of the last operation (dryRun, resources, results), Argo CD could report a success without a sync.
    """
    wanted = {**change.sent_only, **(change.after or {})}
    out = unflatten({path: value for path, value in wanted.items() if path not in _OPERATION_FIELDS})
    tag = wanted.get("tag") or wanted.get("queued")
    if tag is None:
        return {**out, "operation": None}
    sync: dict[str, Any] = {"prune": bool(wanted.get("prune", False))}
    if wanted.get("revision"):
        sync["revision"] = wanted["revision"]
    if wanted.get("resources"):
        sync["resources"] = wanted["resources"]
    if seen.get("sync-options"):
        # An operation does not use the sync options of its Application.
        sync["syncOptions"] = seen["sync-options"]
    operation = {"initiatedBy": {"username": "portkey-migrate"}, "info": [{"name": _TAG, "value": tag}], "sync": sync}
    return {**out, "operation": operation, "status": {"operationState": None}}


def _tag(operation: Any) -> str | None:
    info = operation.get("info") if isinstance(operation, Mapping) else None
    return next((one.get("value") for one in info or [] if one.get("name") == _TAG), None)
