"""Chooses the fields of a `status` that Talos gets: all but those that tell how far the operator on K3s has come.

With `ready: true` or the hash of an applied `spec`, the operator on Talos could skip its work, and a check of health would pass for nothing.
A field that is left out is one that the operator has to write itself, as for a new object.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.core.model import Fields, flatten
from portkey_migrate.inspection.assignment.objects import Object

_WORD = re.compile(r"[A-Z]+s?(?![a-z])|[A-Za-z][a-z]*")
#: The first and the last words of the names for progress.
_FIRST_WORDS = frozenset({"last", "observed", "ready", "available"})
_LAST_WORDS = frozenset(
    {"generation", "hash", "checksum", "revision", "phase", "state", "status", "ready", "health", "replicas", "message", "reason", "error"}
)
_WORDS_FOR_IDS = frozenset({"id", "ids", "uuid", "guid", "arn"})
#: Without its phase, a resource that stands for one run, such as a restore, would run again.
_ENDED = ("Completed", "Succeeded", "Failed")
_TIME_OR_ADDRESS = re.compile(r"^\d{4}-\d\d-\d\dT\d\d:|\b\d{1,3}(\.\d{1,3}){3}\b")
#: Operators shorten a UID when they make a name of it.
_START_OF_A_UID = 8


def carried_status(resource: Object | None) -> Fields:
    """The paths and the values, each of which begins with `status.`."""
    status = (resource or {}).get("status")
    return flatten(_without_progress(status), "status") if isinstance(status, Mapping) else {}


def ids_of(resource: Object) -> Fields:
    """The carried values that are named as IDs, or are made of the object's UID. A path has the index of each item of a list."""
    uid = str(resource["metadata"].get("uid", ""))[:_START_OF_A_UID]
    return {path: value for path, value in values_of(resource).items() if _is_id(path) or (len(uid) == _START_OF_A_UID and uid in str(value))}


def replaced_ids(original: Object, copy: Object) -> list[str]:
    """The paths of the IDs that a copy lacks, or has with another value."""
    on_talos = values_of(copy)
    return sorted(path for path, value in ids_of(original).items() if on_talos.get(path) != value)


def values_of(resource: Object) -> Fields:
    """Like `carried_status`, with a path for each item of a list."""
    return dict(leaf for path, value in carried_status(resource).items() for leaf in _leaves(path, value))


def _without_progress(fields: Object) -> dict[str, Any]:
    kept = ((name, _carried(name, value)) for name, value in fields.items() if name != "conditions")
    return {name: value for name, value in kept if value not in (None, "", {}, [])}


def _carried(name: str, value: Any) -> Any:
    """None: the field is left out. A patch replaces a list as a whole, so its items lose fields only for the sake of an ID."""
    words = _words(name)
    if isinstance(value, bool) or not _FIRST_WORDS.isdisjoint(words[:1]):
        return None
    if isinstance(value, Mapping):
        return _without_progress(value)
    if isinstance(value, list):
        items = [kept for item in value if (kept := _carried(name, item)) not in (None, {})]
        return items if items == value or any(_is_id(path) for path, _ in _leaves(name, items)) else None
    is_progress = not _LAST_WORDS.isdisjoint(words[-1:]) and not (name == "phase" and value in _ENDED)
    return None if is_progress or _TIME_OR_ADDRESS.search(str(value)) else value


def _leaves(path: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping | list):
        for key, inner in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _leaves(f"{path}.{key}", inner)
    else:
        yield path, value


def _is_id(path: str) -> bool:
    return not _WORDS_FOR_IDS.isdisjoint(_words(path)[-1:])


def _words(name: str) -> list[str]:
    return [word.lower() for word in _WORD.findall(name)]
