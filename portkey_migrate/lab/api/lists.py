"""Lists and watches: the requests that read many objects.

Reproduces facts/kubernetes#lists and facts/kubernetes#watches.
"""

import re
from typing import Any

from portkey_migrate.lab.api.message import Refused, Request, Response, bad_request, encoded, json_response
from portkey_migrate.lab.api.selectors import Selection
from portkey_migrate.lab.objects.kinds import Kind
from portkey_migrate.lab.objects.store import CompactedError, Object, Store, merge_patch

# ---- lists ----
# LIST: one snapshot, in pages if requested. Later pages show the same snapshot as the first (measured).
# The first page always has the newest version. A token for the next one has that version and the number of objects before it.


def list_objects(store: Store, cluster: str, kind: Kind, namespace: str, request: Request) -> Response:
    query = request.query
    selection = Selection(kind, query.get("labelSelector", ""), query.get("fieldSelector", ""))
    limit = int(query["limit"]) if query.get("limit", "").isdigit() else 0
    objects, skipped = store.list(cluster, kind.kind, namespace), 0
    version = store.versions[cluster]  # after the list, which updates objects that change only with time
    if token := query.get("continue"):
        if not re.fullmatch(r"\d+-\d+", token):
            raise bad_request("continue key is not valid: invalid encoding")
        version, skipped = map(int, token.split("-"))
        objects = _objects_at(store, cluster, kind, namespace, version)
    metadata: dict[str, Any] = {"resourceVersion": str(version)}
    chosen = [(n, obj) for n, obj in enumerate(objects, 1) if n > skipped and selection(obj)][: limit or None]
    # A full page announces more if any object follows, whether or not the selector matches it. So the last page can be empty.
    if limit and len(chosen) == limit and (following := len(objects) - chosen[-1][0]):
        metadata["continue"] = f"{version}-{chosen[-1][0]}"
        if selection.all:
            metadata["remainingItemCount"] = following
    if "as=PartialObjectMetadataList" in request.headers.get("accept", ""):
        kind_fields = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1"}
        items = [{**kind_fields, "metadata": obj["metadata"]} for _, obj in chosen]
        return json_response(200, {"kind": "PartialObjectMetadataList", "apiVersion": "meta.k8s.io/v1", "metadata": metadata, "items": items})
    # Only custom resources repeat kind and apiVersion.
    items = [obj if kind.crd else {key: value for key, value in obj.items() if key not in ("kind", "apiVersion")} for _, obj in chosen]
    return json_response(200, {"kind": f"{kind.kind}List", "apiVersion": kind.api_version, "metadata": metadata, "items": items})


def _objects_at(store: Store, cluster: str, kind: Kind, namespace: str, version: int) -> list[Object]:
    """The objects of a kind at an earlier version: the current ones, with the later changes reverted."""
    objects = store.list(cluster, kind.kind, namespace)
    try:
        changes = store.changes(cluster, version)
    except CompactedError:
        raise Refused(410, "Expired", "The provided continue parameter is too old to display a consistent list result.") from None
    old_objects = {(obj["metadata"].get("namespace", ""), obj["metadata"]["name"]): obj for obj in objects}
    for event in reversed(changes):
        if event.kind != kind.kind or (namespace and event.namespace != namespace):
            continue
        if event.old is None:
            old_objects.pop((event.namespace, event.name), None)
        else:
            old_objects[event.namespace, event.name] = event.old
    return [old_objects[key] for key in sorted(old_objects)]


# ---- watches ----
# An open watch. It never waits: the server calls `take_events` for new events.


class Watch:
    """One open watch. `take_events` returns the events since the last call; an ERROR event is the last one."""

    status = 200

    def __init__(self, store: Store, cluster: str, kind: Kind, namespace: str, request: Request, now: float) -> None:
        query = request.query
        self.store, self.cluster, self.kind, self.namespace = store, cluster, kind.kind, namespace
        self.selection = Selection(kind, query.get("labelSelector", ""), query.get("fieldSelector", ""))
        self.headers = {"Content-Type": "application/json"}
        seconds = query.get("timeoutSeconds", "")
        self.until = now + int(seconds) if seconds.isdigit() and int(seconds) else None
        self.ended = False
        self.initial_events: list[bytes] = []
        since = query.get("resourceVersion", "")
        initial = query.get("sendInitialEvents", "")
        if since and not since.isdigit():
            raise Refused(500, "", f'resourceVersion: Invalid value: "{since}": strconv.ParseUint: parsing "{since}": invalid syntax')
        if initial != "true" and since not in ("", "0"):
            self.since = int(since)
            return
        objects = [obj for obj in store.list(cluster, self.kind, namespace) if self.selection(obj)]
        self.since = store.versions[cluster]
        if initial != "false":
            self.initial_events = [self._line("ADDED", obj) for obj in objects]
        if initial == "true":  # kubectl asks for this in place of a list
            metadata = {"resourceVersion": str(self.since), "annotations": {"k8s.io/initial-events-end": "true"}}
            self.initial_events.append(self._line("BOOKMARK", {"kind": kind.kind, "apiVersion": kind.api_version, "metadata": metadata}))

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
            if not self.concerns(self.cluster, event.kind, event.namespace):
                continue
            matched = event.old is not None and self.selection(event.old)
            matches = event.type != "DELETED" and self.selection(event.object)
            if matches:
                out.append(self._line("MODIFIED" if matched else "ADDED", event.object))
            elif matched:
                # An object that no longer matches is reported as deleted, in its last matching state and with the version of the change.
                last = event.object if event.type == "DELETED" else event.old
                out.append(self._line("DELETED", merge_patch(last, {"metadata": {"resourceVersion": str(event.version)}})))
        return b"".join(out)

    @staticmethod
    def _line(type_: str, obj: Object) -> bytes:
        return encoded({"type": type_, "object": obj})
