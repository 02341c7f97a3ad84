"""Validates a document with a pydantic model, and turns pydantic's errors into faults with line and column."""

import typing
from typing import Annotated, Any, Union

from pydantic import ValidationError

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.plan.document import KEY, Document, Loc, Undecided
from portkey_migrate.core.plan.entries.values import Entry, RemovedItem
from portkey_migrate.core.plan.faults import Fault, describe, did_you_mean

_MAX_ROUNDS = 6
#: Our message for each type of pydantic error.
_MESSAGES = {
    "string_type": "should be text (quote it)",
    "int_type": "should be a whole number",
    "dict_type": "should be a mapping",
    "model_type": "should be a mapping",
    "model_attributes_type": "should be a mapping",
    "list_type": "should be a list",
    "recursion_loop": "refers to itself",
}


def validate[M: Entry](model: type[M], document: Document, faults: list[Fault]) -> M | None:
    """The model of a document. None: no valid part is left.

    Invalid parts are removed and the rest is validated again, so that one run reports all faults.
    """
    value: Any = document.value
    if not isinstance(value, dict):
        if document.root is not None:
            faults.append(document.fault((), "should be a mapping of keys", describe(value)))
        return None
    removed: set[tuple[str | int, ...]] = set()
    for _ in range(_MAX_ROUNDS):
        try:
            return model.model_validate(value)
        except ValidationError as error:
            errors = error.errors(include_url=False)
        # A required key or an item of a list that was removed here has been reported already.
        unreported = (one for one in errors if not isinstance(one["input"], Undecided) and one["loc"] not in removed)
        faults += [_fault(model, document, one) for one in unreported]
        invalid = [_part_to_remove(one["loc"], one["type"]) for one in errors]
        if () in invalid:
            return None
        removed.update(invalid)
        value = _without(value, invalid)
    return None


def _fault(model: type[Entry], document: Document, error: Any) -> Fault:
    loc, kind = error["loc"], error["type"]
    if kind == "missing":
        return document.fault((*loc, KEY), "required key is missing")
    if kind == "extra_forbidden":
        return document.fault((*loc, KEY), f"unknown key{did_you_mean(str(loc[-1]), _allowed_keys(model, loc[:-1]))}", repr(loc[-1]))
    if kind == "literal_error":
        expected = error["ctx"]["expected"].replace("'", "")
        return document.fault(loc, f"should be {expected}{did_you_mean(str(error['input']), expected.split(' or '))}", describe(error["input"]))
    ours = str(error["ctx"]["error"]) if kind == "value_error" else _MESSAGES.get(kind)
    what = ours or error["msg"].replace("Input should", "should")
    got = loc[-2] if loc and loc[-1] == KEY else error["input"]
    return document.fault(loc, what, describe(got))


def _part_to_remove(loc: Loc, kind: str) -> tuple[str | int, ...]:
    """The part without which the rest can be validated: the key, the entry that lacks a required key, or a whole row of `do`."""
    place = tuple(part for part in loc if part != KEY)
    if place[:1] == ("do",):
        return place[:2] if len(place) > 1 else ()
    return place[:-1] if kind == "missing" else place


def _without(value: Any, places: list[tuple[str | int, ...]]) -> Any:
    """A copy without the parts at `places`. The other items of a list keep their index."""
    inner = grouped((place[0], place[1:]) for place in places)
    if isinstance(value, list):
        return [one if n not in inner else RemovedItem() if () in inner[n] else _without(one, inner[n]) for n, one in enumerate(value)]
    # The place of an error in a union continues with the type that was tried, so it can go deeper than the value.
    return {
        key: one if key not in inner else _without(one, inner[key])
        for key, one in value.items()
        if key not in inner or (() not in inner[key] and isinstance(one, (dict, list)))
    }


def _allowed_keys(kind: Any, loc: Loc) -> list[str]:
    """The keys that the mapping at a place can have."""
    for part in loc:
        kind = _unwrapped(kind)
        if isinstance(kind, type) and issubclass(kind, Entry):
            kind = kind.keys().get(str(part))
        else:
            inner = typing.get_args(kind)
            kind = inner[-1] if inner else None
    kind = _unwrapped(kind)
    return list(kind.keys()) if isinstance(kind, type) and issubclass(kind, Entry) else []


def _unwrapped(kind: Any) -> Any:
    """A type without Annotated and without `| None`."""
    while typing.get_origin(kind) in (Annotated, Union):
        kind = typing.get_args(kind)[0]
    return kind
