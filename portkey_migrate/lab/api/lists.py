"""Lists and watches: the requests that read many objects.

Reproduces facts/kubernetes#lists and facts/kubernetes#watches.
"""

from __future__ import annotations

import base64
import binascii
import json
from typing import Any

from portkey_migrate.lab.api.message import Cause, Refused, Request, Response, bad_request, encoded, invalid, json_response, unsupported_value
from portkey_migrate.lab.api.selectors import Selection
from portkey_migrate.lab.objects.kinds import Kind
from portkey_migrate.lab.objects.store import CompactedError, Object, Store

# ---- lists ----
# LIST: one snapshot, in pages if requested. Later pages show the same snapshot as the first (measured).

_TOO_OLD_TOKEN = (
    "The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token "  # noqa: E501, S105 - one text or table row, as it is read
    "in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, "  # noqa: E501 - one text or table row, as it is read
    "or deleted between the time the first chunk was returned and now may show up in the list."
)


def list_objects(store: Store, cluster: str, kind: Kind, namespace: str, request: Request) -> Response:
    query = request.query
    selection = Selection(kind, query.get("labelSelector", ""), query.get("fieldSelector", ""))
    token, version = query.get("continue", ""), query.get("resourceVersion", "")
    limit = int(query["limit"]) if query.get("limit", "").isdigit() else 0
    _refuse_match(version, query.get("resourceVersionMatch", ""), token)
    if token and version not in ("", "0"):
        raise bad_request("specifying resource version is not allowed when using continue")
    if version and not version.isdigit():
        raise bad_request(f"invalid resource version: {invalid_version(version).message}")
    if not token:
        store.list(cluster, kind.kind, namespace)  # updates objects that change only with time
    newest, start = store.versions[cluster], ""
    if token:
        as_of, start = _parse_token(token)
        as_of = newest if as_of < 0 else as_of
    else:
        as_of = checked_version(store, cluster, version)
        if query.get("resourceVersionMatch") != "Exact" or not as_of:
            as_of = newest
        if version == "0":
            limit = 0  # the real cache ignores the limit here (measured)
    objects = _objects_at(store, cluster, kind, namespace, as_of, token=token, start=start)
    objects = [obj for obj in objects if not start or _key(obj) > start]
    metadata: dict[str, Any] = {"resourceVersion": str(as_of)}
    chosen = [(n, obj) for n, obj in enumerate(objects, 1) if selection(obj)]
    # A full page announces more if any object follows, whether or not the selector matches it. So the last page can be empty.
    if limit and len(chosen) >= limit and (following := len(objects) - chosen[limit - 1][0]):
        metadata["continue"] = _continue_token(as_of, _key(objects[-following - 1]))
        if selection.all:
            metadata["remainingItemCount"] = following
        chosen = chosen[:limit]
    if "as=PartialObjectMetadataList" in request.headers.get("accept", ""):
        kind_fields = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1"}
        metadata_items = [{**kind_fields, "metadata": obj["metadata"]} for _, obj in chosen]
        return json_response(
            200, {"kind": "PartialObjectMetadataList", "apiVersion": "meta.k8s.io/v1", "metadata": metadata, "items": metadata_items}
        )
    items = [item_of(kind, obj) for _, obj in chosen]
    return json_response(200, {"kind": f"{kind.kind}List", "apiVersion": kind.api_version, "metadata": metadata, "items": items})


def item_of(kind: Kind, obj: Object) -> Object:
    """An object inside a list: only custom resources repeat kind and apiVersion."""
    return obj if kind.crd else {key: value for key, value in obj.items() if key not in ("kind", "apiVersion")}


def _refuse_match(version: str, match: str, token: str) -> None:
    """Raises the 422 for an invalid resourceVersionMatch."""
    if not match or (token and version in ("", "0")):
        return
    cause = None
    if match not in ("Exact", "NotOlderThan"):
        cause = unsupported_value("resourceVersionMatch", match, ("Exact", "NotOlderThan", ""))
    elif not version:
        cause = Cause(
            "FieldValueForbidden", "resourceVersionMatch", "Forbidden: resourceVersionMatch is forbidden unless resourceVersion is provided"
        )
    elif match == "Exact" and version == "0":
        cause = Cause("FieldValueForbidden", "resourceVersionMatch", 'Forbidden: resourceVersionMatch "exact" is forbidden for resourceVersion "0"')
    if cause is not None:
        raise invalid("ListOptions", "meta.k8s.io", "", [cause])


def invalid_version(version: str) -> Refused:
    """The error for a resourceVersion that is not a number: a 500 without a reason, but a 400 for a list (measured)."""
    return Refused(500, "", f'resourceVersion: Invalid value: "{version}": strconv.ParseUint: parsing "{version}": invalid syntax')


def checked_version(store: Store, cluster: str, version: str) -> int:
    """The resourceVersion of a read as a number, 0 for none. Raises if it is invalid or in the future."""
    if not version:
        return 0
    if not version.isdigit():
        raise invalid_version(version)
    requested, newest = int(version), store.versions[cluster]
    if requested > newest:
        causes = [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}]
        raise Refused(
            504,
            "Timeout",
            f"Too large resource version: {requested}, current: {newest}",
            {"causes": causes, "retryAfterSeconds": 1},
            {"Retry-After": "1"},
        )
    return requested


def _key(obj: Object) -> str:
    metadata = obj["metadata"]
    return f"{metadata['namespace']}/{metadata['name']}" if metadata.get("namespace") else str(metadata["name"])


def _continue_token(version: int, start: str) -> str:
    return base64.urlsafe_b64encode(json.dumps({"v": "meta.k8s.io/v1", "rv": version, "start": start + "\u0000"}).encode()).decode().rstrip("=")


def _parse_token(token: str) -> tuple[int, str]:
    try:
        content = json.loads(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)))
        return int(content["rv"]), str(content["start"]).rstrip("\u0000")
    except (binascii.Error, ValueError, KeyError, TypeError):
        raise bad_request("continue key is not valid: invalid encoding") from None


def _objects_at(store: Store, cluster: str, kind: Kind, namespace: str, version: int, *, token: str, start: str) -> list[Object]:
    """The objects of a kind at an earlier version: the current ones, with the later changes reverted."""
    objects = store.list(cluster, kind.kind, namespace)
    if version == store.versions[cluster]:
        return objects
    try:
        changes = store.changes(cluster, version)
    except CompactedError:
        if token:
            error = Refused(410, "Expired", _TOO_OLD_TOKEN)
            status = error.status
            status["metadata"] = {"continue": _continue_token(-1, start)}
            raise RefusedWithStatus(error, status) from None
        raise Refused(410, "Expired", "The resourceVersion for the provided list is too old.") from None
    old_objects = {(obj["metadata"].get("namespace", ""), obj["metadata"]["name"]): obj for obj in objects}
    for event in reversed(changes):
        if event.kind != kind.kind or (namespace and event.namespace != namespace):
            continue
        if event.old is None:
            old_objects.pop((event.namespace, event.name), None)
        else:
            old_objects[event.namespace, event.name] = event.old
    return [old_objects[key] for key in sorted(old_objects)]


class RefusedWithStatus(Refused):
    """A refusal whose Status has additional fields."""

    def __init__(self, refused: Refused, status: Object) -> None:
        super().__init__(refused.code, refused.reason, refused.message, refused.details, refused.headers)
        self._status = status

    @property
    def status(self) -> Object:
        return self._status


# ---- watches ----
# An open watch. It never waits: the server calls `take_events` for new events.


class Watch:
    """One open watch. `take_events` returns the events since the last call; an ERROR event is the last one."""

    status = 200

    def __init__(self, store: Store, cluster: str, kind: Kind, namespace: str, request: Request, now: float) -> None:
        query = request.query
        self.store, self.cluster, self.kind, self.namespace = store, cluster, kind.kind, namespace
        self.selection = Selection(kind, query.get("labelSelector", ""), query.get("fieldSelector", ""))
        self.kind_definition = kind
        self.headers = {"Content-Type": "application/json"}
        seconds = query.get("timeoutSeconds", "")
        self.until = now + int(seconds) if seconds.isdigit() and int(seconds) else None
        self.ended = False
        self.initial_events: list[bytes] = []
        since = query.get("resourceVersion", "")
        initial = query.get("sendInitialEvents", "")
        if since and not since.isdigit():
            raise invalid_version(since)
        if initial != "true" and since not in ("", "0"):
            self.since = int(since)
            return
        objects = [obj for obj in store.list(cluster, self.kind, namespace) if self.selection(obj)]
        self.since = store.versions[cluster]
        if initial != "false":
            self.initial_events = [self._line("ADDED", obj) for obj in objects]
        if initial == "true":
            self.initial_events.append(self.bookmark(end=True))

    def concerns(self, cluster: str, kind: str, namespace: str) -> bool:
        return cluster == self.cluster and kind == self.kind and self.namespace in ("", namespace)

    def take_events(self) -> bytes:
        """All new events, one per line; b"" if there is none."""
        if self.ended:
            return b""
        out, self.initial_events = self.initial_events, []
        if self.kind in self.store.time_dependent:
            self.store.list(self.cluster, self.kind, self.namespace)  # updates objects that change only with time
        try:
            events = self.store.changes(self.cluster, self.since)
        except CompactedError as error:
            self.ended = True
            expired = Refused(410, "Expired", f"too old resource version: {self.since} ({error.args[0]})")
            return b"".join(out) + encoded({"type": "ERROR", "object": expired.status})
        for event in events:
            self.since = event.version
            if event.kind != self.kind or (self.namespace and event.namespace != self.namespace):
                continue
            matched = event.old is not None and self.selection(event.old)
            matches = event.type != "DELETED" and self.selection(event.object)
            if matches:
                out.append(self._line("MODIFIED" if matched else "ADDED", event.object))
            elif matched:
                # An object that no longer matches is reported as deleted, in its last matching state and with the version of the change.
                last = (
                    event.object
                    if event.type == "DELETED"
                    else {**(event.old or {}), "metadata": {**(event.old or {})["metadata"], "resourceVersion": str(event.version)}}
                )
                out.append(self._line("DELETED", last))
        return b"".join(out)

    def bookmark(self, *, end: bool = False) -> bytes:
        """The current version, for a watch that allows bookmarks."""
        metadata: Object = {"resourceVersion": str(self.since)}
        if end:
            metadata["annotations"] = {"k8s.io/initial-events-end": "true"}
        return self._line("BOOKMARK", {"kind": self.kind_definition.kind, "apiVersion": self.kind_definition.api_version, "metadata": metadata})

    @staticmethod
    def _line(type_: str, obj: Object) -> bytes:
        return encoded({"type": type_, "object": obj})
