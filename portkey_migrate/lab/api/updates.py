"""How a request changes an existing object.

Reproduces facts/kubernetes#patches, facts/simplifications#kubernetes-api, facts/kubernetes#versions-and-preconditions,
facts/kubernetes#field-managers and facts/kubernetes#scale.
"""

import copy
import json
from collections.abc import Iterator
from typing import Any

from portkey_migrate.lab.api.message import Cause, Refused, Request, bad_request, conflict, forbidden_value, invalid, invalid_value
from portkey_migrate.lab.objects.kinds import Kind
from portkey_migrate.lab.objects.store import Object, Store, merge_patch, timestamp

# ---- patches ----
# PATCH: merge patch (RFC 7386), JSON patch (RFC 6902), and strategic merge patch as kubectl sends it. Server-side apply gets a 415.

MERGE, JSON, STRATEGIC = "application/merge-patch+json", "application/json-patch+json", "application/strategic-merge-patch+json"

#: Lists that a strategic merge patch merges by a key of their items. It replaces all others.
_MERGE_KEYS = {
    "containers": "name", "initContainers": "name", "volumes": "name", "env": "name", "ports": "containerPort", "volumeMounts": "mountPath", "imagePullSecrets": "name",  # noqa: E501 - one text or table row, as it is read
    "conditions": "type", "ownerReferences": "uid", "hostAliases": "ip", "addresses": "type",
}  # fmt: skip


def apply_patch(kind: Kind, old: Object, content_type: str, body: bytes) -> Object:
    """The patched object. Raises 400, 415 and 422 as the server does."""
    media = refuse_media(kind, content_type)
    try:
        patch = json.loads(body)
    except ValueError as no:
        raise bad_request(f"error decoding patch: {no}") from None
    if media == JSON:
        if not isinstance(patch, list):
            raise bad_request("error decoding patch: json: cannot unmarshal object into Go value of type []handlers.jsonPatchOp")
        return _json_patch(old, patch)
    if not isinstance(patch, dict):
        raise bad_request("error decoding patch: json: cannot unmarshal array into Go value of type map[string]interface {}")
    out: Object = _strategic_merge(old, patch, kind) if media == STRATEGIC else merge_patch(old, patch)
    return out


def refuse_media(kind: Kind, content_type: str) -> str:
    """The patch's media type. Raises 415 for an unknown one, and for a strategic merge patch of a custom resource."""
    media = content_type.partition(";")[0].strip().lower()
    if media in ((JSON, MERGE) if kind.crd else (JSON, MERGE, STRATEGIC)):
        return media
    if kind.crd:
        accepted = "application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml"
        raise Refused(415, "UnsupportedMediaType", f"the body of the request was in an unknown format - accepted media types include: {accepted}")
    raise Refused(415, "UnsupportedMediaType", "415: Unsupported Media Type", {})


def _rejected() -> Refused:
    return Refused(422, "Invalid", "the server rejected our request due to an error in our request", {})


def _json_patch(old: Object, steps: list[Any]) -> Object:
    doc: Any = copy.deepcopy(old)
    for step in steps:
        try:
            doc = _apply_step(doc, step["op"], _pointer(step["path"]), step)
        except KeyError, IndexError, TypeError, ValueError, AttributeError:
            raise _rejected() from None
    if not isinstance(doc, dict):
        raise _rejected()
    return doc


def _pointer(text: str) -> list[str]:
    return [part.replace("~1", "/").replace("~0", "~") for part in text.split("/")[1:]]


def _value_at(doc: Any, parts: list[str]) -> Any:
    for part in parts:
        doc = doc[int(part)] if isinstance(doc, list) else doc[part]
    return doc


def _apply_step(doc: Any, op: str, parts: list[str], step: dict[str, Any]) -> Any:
    if op == "test":
        if _value_at(doc, parts) != step.get("value"):
            raise _rejected()
        return doc
    if op in ("move", "copy"):
        source = _pointer(step["from"])
        value = copy.deepcopy(_value_at(doc, source))
        if op == "move":
            doc = _apply_step(doc, "remove", source, {})
        return _apply_step(doc, "add", parts, {"value": value})
    if not parts:
        return step["value"]
    into, last = _value_at(doc, parts[:-1]), parts[-1]
    if isinstance(into, list):
        if op == "remove":
            del into[int(last)]
        elif op == "replace":
            into[int(last)] = step["value"]
        else:
            into.insert(len(into) if last == "-" else int(last), step["value"])
    elif op == "remove":
        del into[last]
    else:  # the real server's "replace" of a missing key adds it (measured)
        into[last] = step["value"]
    return doc


def _strategic_merge(into: Any, patch: dict[str, Any], kind: Kind) -> Any:
    out = dict(into) if isinstance(into, dict) else {}
    if patch.get("$patch") == "replace":
        return {key: value for key, value in patch.items() if key != "$patch"}
    for key, value in patch.items():
        if key.startswith("$deleteFromPrimitiveList/"):
            name = key.partition("/")[2]
            out[name] = [one for one in out.get(name, ()) if one not in value]
        elif key.startswith("$"):
            continue
        elif value is None:
            out.pop(key, None)
        elif isinstance(value, dict):
            out[key] = _strategic_merge(out.get(key), value, kind)
        elif isinstance(value, list) and key == "finalizers":
            out[key] = list(dict.fromkeys([*out.get(key, ()), *value]))
        elif isinstance(value, list) and (key_field := "port" if key == "ports" and kind.kind == "Service" else _MERGE_KEYS.get(key)):
            out[key] = _merge_list(list(out.get(key) or ()), value, key_field, kind)
        else:
            out[key] = value
    return out


def _merge_list(items: list[Any], patch: list[Any], key_field: str, kind: Kind) -> list[Any]:
    for item in patch:
        index = next((n for n, existing in enumerate(items) if isinstance(existing, dict) and existing.get(key_field) == item.get(key_field)), None)
        if item.get("$patch") == "delete":
            if index is not None:
                del items[index]
        elif index is None:
            items.append({key: value for key, value in item.items() if not key.startswith("$")})
        else:
            items[index] = _strategic_merge(items[index], item, kind)
    return items


# ---- updates ----
# PUT and PATCH on an existing object: preconditions, and the fields that a path may change.

#: Kinds whose PUT needs a resourceVersion, as every custom resource does.
_VERSION_REQUIRED = frozenset({"Lease", "PodDisruptionBudget"})


def refuse_stale(kind: Kind, old_object: Object, metadata: Object, *, put: bool, version_optional: bool) -> None:
    """Raises if the request names another uid or resourceVersion. `version_optional`: a PUT that may omit the version for every kind."""
    current, name = old_object["metadata"], old_object["metadata"]["name"]
    if put and metadata.get("uid") and metadata["uid"] != current["uid"]:
        raise conflict(kind, name, f"Precondition failed: UID in precondition: {metadata['uid']}, UID in object meta: {current['uid']}")
    if metadata.get("resourceVersion") and metadata["resourceVersion"] != current["resourceVersion"]:
        raise conflict(kind, name, "the object has been modified; please apply your changes to the latest version and try again")
    if put and not metadata.get("resourceVersion") and not version_optional and (kind.crd or kind.kind in _VERSION_REQUIRED):
        raise invalid(kind.resource, kind.group, name, [invalid_value("metadata.resourceVersion", 0, "must be specified for an update")])


def uid_change_errors(old: Object, given: Object) -> list[Cause]:
    """In a PATCH, another uid is an invalid change of a field and not a conflict (measured)."""
    uid = given.get("uid")
    return [invalid_value("metadata.uid", uid, "field is immutable")] if uid and uid != old["metadata"]["uid"] else []


def with_allowed_changes(kind: Kind, old: Object, new: Object, subresource: str) -> Object:
    """The new object, with fields that belong to another path left unchanged. Raises for finalizers that are added too late."""
    old_metadata = old["metadata"]
    metadata = {**(new.get("metadata") or {}), **{key: old_metadata[key] for key in ("name", "namespace") if key in old_metadata}}
    late_finalizers = set(metadata.get("finalizers") or ()) - set(old_metadata.get("finalizers") or ())
    if "deletionTimestamp" in old_metadata and late_finalizers:
        why = f"no new finalizers can be added if the object is being deleted, found new finalizers {json.dumps(sorted(late_finalizers))}"
        raise invalid(kind.kind, kind.group, old_metadata["name"], [forbidden_value("metadata.finalizers", why)])
    new = {**new, "metadata": metadata}
    if subresource == "status":
        kept = {key: old[key] for key in old if key != "status"}
        return {**kept, **({"status": new["status"]} if "status" in new else {})}
    if subresource == "finalize":
        return {**old, "spec": new.get("spec") or {}}
    if "status" in kind.subresources:
        new = {key: value for key, value in new.items() if key != "status"}
        if "status" in old:
            new["status"] = old["status"]
    if kind.kind == "Namespace":  # its finalizers change only through /finalize, and the label with its name is restored
        metadata["labels"] = {**(metadata.get("labels") or {}), "kubernetes.io/metadata.name": old_metadata["name"]}
        new["spec"] = {**(new.get("spec") or {}), "finalizers": (old.get("spec") or {}).get("finalizers", [])}
    return new


# ---- field managers ----
# `metadata.managedFields`: which client has set which field.
# Only clusters with Flux record them for every object. Others do so for an object that was given some.

#: Fields of the metadata that belong to clients.
_METADATA = ("annotations", "finalizers", "labels", "ownerReferences")


def with_managers(store: Store, cluster: str, request: Request, subresource: str, old: Object, new: Object) -> Object:
    """The new object with the manager of each changed field. A request can replace the list first, and `[{}]` empties it."""
    sent = None if subresource else new["metadata"].get("managedFields")
    entries = [entry for entry in sent or old["metadata"].get("managedFields", []) if entry]
    if (entries or store.serves(cluster, "Kustomization")) and (changed := _differences(_owned_by_clients(old), _owned_by_clients(new))):
        manager = request.query.get("fieldManager") or request.headers.get("user-agent", "unknown").partition("/")[0]
        own = {"manager": manager, "operation": "Update", **({"subresource": subresource} if subresource else {})}
        kept = [{**entry, "fieldsV1": fields} for entry in entries if (fields := _without(entry["fieldsV1"], changed))]
        previous = next((one for one in kept if all(one.get(key) == own.get(key) for key in ("manager", "operation", "subresource"))), None)
        changed = _present(changed, new)
        if previous is not None:
            kept.remove(previous)
            changed = merge_patch(previous["fieldsV1"], changed)
        time = timestamp(store.clock.now)
        entry = {**own, "apiVersion": old["apiVersion"], "time": time, "fieldsType": "FieldsV1", "fieldsV1": changed}
        entries = [*kept, entry] if changed else kept
    return dict(merge_patch(new, {"metadata": {"managedFields": entries or None}}))


def field_paths(fields: Object, front: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """The paths of the fields in a FieldsV1 or in a manifest."""
    for name, inner in fields.items():
        path = (*front, name.removeprefix("f:"))
        if isinstance(inner, dict) and inner:
            yield from field_paths(inner, path)
        else:
            yield path


def _owned_by_clients(obj: Object) -> Object:
    metadata = {key: obj["metadata"][key] for key in _METADATA if key in obj["metadata"]}
    return {**{key: value for key, value in obj.items() if key not in ("apiVersion", "kind", "metadata", "status")}, "metadata": metadata}


def _differences(old: Any, new: Any) -> Object | None:
    """The fields that differ, in the notation FieldsV1. A list is one field. None if both are equal."""
    if old == new:
        return None
    if not isinstance(new, dict) or not isinstance(old, dict):
        return {f"f:{key}": _differences({}, value) or {} for key, value in new.items()} if isinstance(new, dict) else {}
    found = {key: _differences(old.get(key), new.get(key)) for key in {*old, *new}}
    return {f"f:{key}": found[key] for key in sorted(found) if found[key] is not None}


def _present(fields: Object, obj: Object) -> Object:
    """Nobody manages a field that was removed."""
    out = {}
    for name, inner in fields.items():
        value = obj.get(name.removeprefix("f:"))
        if value is not None and not inner:
            out[name] = inner
        elif value is not None and (rest := _present(inner, value)):
            out[name] = rest
    return out


def _without(fields: Object, taken: Object) -> Object:
    out = {}
    for name, inner in fields.items():
        if name not in taken:
            out[name] = inner
        elif inner and taken[name] and (rest := _without(inner, taken[name])):
            out[name] = rest
    return out


# ---- scale ----
# /scale: the replicas of a workload. For 0, `spec` is empty: a missing value means 0 (measured).


def scale_of(obj: Object) -> Object:
    spec, metadata = obj["spec"], obj["metadata"]
    scale_spec: dict[str, Any] = {"replicas": spec["replicas"]} if spec.get("replicas") else {}
    terms = [f"{key}={value}" for key, value in ((spec.get("selector") or {}).get("matchLabels") or {}).items()]
    status: dict[str, Any] = {"replicas": (obj.get("status") or {}).get("replicas", 0)}
    if terms:
        status["selector"] = ",".join(terms)
    kept = {key: metadata[key] for key in ("name", "namespace", "uid", "resourceVersion", "creationTimestamp") if key in metadata}
    return {"kind": "Scale", "apiVersion": "autoscaling/v1", "metadata": kept, "spec": scale_spec, "status": status}


def with_replicas(obj: Object, scale: Object) -> Object:
    """The workload with the replicas of a Scale. Raises a 422."""
    replicas = (scale.get("spec") or {}).get("replicas") or 0
    if not isinstance(replicas, int) or replicas < 0:
        raise invalid(
            "Scale", "autoscaling", obj["metadata"]["name"], [invalid_value("spec.replicas", replicas, "must be greater than or equal to 0")]
        )
    return {**obj, "spec": {**obj["spec"], "replicas": replicas}}
