"""Computes the field managers that an object gets when `migrate` gives its fields back (facts/kubernetes#field-managers). It reads no cluster."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.core.model import value_at

Object = Mapping[str, Any]
#: One item of `metadata.managedFields`.
Entry = Mapping[str, Any]
#: One field in the notation FieldsV1, such as `("f:spec", "f:ports", 'k:{"port":80,"protocol":"TCP"}', "f:name")`.
Path = tuple[str, ...]

MANAGERS = "metadata.managedFields"
OUR_MANAGER = "portkey-migrate"
_OUR_KEYS = "f:portkey-migrate.io/"
#: The API server ignores an empty list, and takes this one for it.
_NO_MANAGERS: Sequence[Entry] = ({},)


def entries_of(manifest: Object | None) -> Sequence[Entry]:
    return value_at(manifest, MANAGERS) or ()


def entries_of_others(manifest: Object | None) -> list[Entry]:
    """The entries that `returned_managers` can use later. A status belongs to the controllers of its own cluster."""
    return [entry for entry in entries_of(manifest) if entry.get("manager") != OUR_MANAGER and entry.get("subresource") != "status"]


def our_fields(manifest: Object | None) -> set[Path]:
    return _fields_in(entry for entry in entries_of(manifest) if entry.get("manager") == OUR_MANAGER)


def has_fields_to_return(manifest: Object) -> bool:
    """Whether `migrate` manages more than its own labels and annotations."""
    return not all(map(_is_our_key, our_fields(manifest)))


def returned_managers(live: Object, earlier: Iterable[Entry], withheld: Collection[Path] = ()) -> Sequence[Entry] | None:
    """The value of `metadata.managedFields` for a patch that changes nothing else. None: the object needs no such patch.

    Each field that `migrate` or nobody manages goes to those who have it in `earlier`. What another client has written since stays with that
    client. `migrate` keeps only its own labels and annotations, so its other fields, and those below `withheld`, have no manager afterwards.
    """
    ours = our_fields(live)
    others = [entry for entry in entries_of(live) if entry.get("manager") != OUR_MANAGER]
    taken = _fields_in(others) - ours
    entries = {_identity(entry): entry for entry in others}
    has_changed = has_fields_to_return(live)
    for entry in earlier:
        present = entries.get(_identity(entry))
        had = _fields_in([present] if present else [])
        free = {path for path in _fields_in([entry]) - taken - had if not any(path[: len(front)] == front for front in withheld)}
        if given := {path for path in free if _exists(path, live)}:
            entries[_identity(entry)] = {**(present or entry), "fieldsV1": as_fields(had | given)}
            has_changed = True
    if not has_changed:
        return None
    own = {"manager": OUR_MANAGER, "operation": "Update", "apiVersion": live["apiVersion"], "fieldsType": "FieldsV1"}
    keys = set(filter(_is_our_key, ours))
    return [*entries.values(), *([{**own, "fieldsV1": as_fields(keys)}] if keys else [])] or _NO_MANAGERS


def _identity(entry: Entry) -> tuple[str, ...]:
    """The API server keeps one entry for each of these. A manager that applies has one for all versions of the API."""
    version = entry.get("apiVersion", "") if entry.get("operation") == "Update" else ""
    return entry.get("manager", ""), entry.get("operation", ""), entry.get("subresource", ""), version


def _is_our_key(path: Path) -> bool:
    return path[0] == "f:metadata" and path[-1].startswith(_OUR_KEYS)


def _fields_in(entries: Iterable[Entry]) -> set[Path]:
    fields: set[Path] = set()
    for entry in entries:
        fields.update(paths_in(entry.get("fieldsV1") or {}))
    return fields


def paths_in(fields: Object, front: Path = ()) -> Iterator[Path]:
    """The paths of a `fieldsV1`. The key `.` says that a map or an item is managed itself, besides the fields in it."""
    for key, inner in fields.items():
        if key == ".":
            yield front
        elif inner:
            yield from paths_in(inner, (*front, key))
        else:
            yield (*front, key)


def as_fields(paths: Iterable[Path]) -> dict[str, Any]:
    """The `fieldsV1` with these paths."""
    fields: dict[str, Any] = {}
    for path in sorted(paths, reverse=True):  # a field comes before its parent
        inner = fields
        for key in path:
            inner = inner.setdefault(key, {})
        if inner:
            inner["."] = {}
    return fields


def _exists(path: Path, value: Any) -> bool:
    """Whether an object has a field. The manager of a missing one would be in conflict with whoever adds it."""
    if not path or path[0] == "f:stringData":  # a Secret is applied with it, and stored without it
        return True
    form, _, name = path[0].partition(":")
    if form == "f":
        return isinstance(value, Mapping) and name in value and _exists(path[1:], value[name])
    key = json.loads(name)
    items = value if isinstance(value, list) else []
    if form == "k":
        return any(_exists(path[1:], item) for item in items if isinstance(item, Mapping) and {**key, **item} == {**item, **key})
    return key in items
