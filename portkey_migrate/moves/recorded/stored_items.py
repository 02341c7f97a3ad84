"""The items of a recipe as the rows of the journal store them."""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.earlier_releases.checks import CONDITIONS_OF_THE_ENGINE
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.items import Check, Confirm, Item, Question, Undo
from portkey_migrate.core.model.stored_values import OtherFieldsError, decode
from portkey_migrate.core.steps import Step, decode_step
from portkey_migrate.moves import registry
from portkey_migrate.moves.earlier_releases.steps import todays_step

_CLASSES: Mapping[str, type[Item]] = {"undo": Undo, "check": Check, "confirm": Confirm, "question": Question}
_FIELDS = {"id": "check", "within": "timeout"}  # those that are stored under another name


def effect_of(item: Item) -> str:
    """What the item changes, or confirms, for the users or the data of an app (`core/model/effects.py`); "": nothing."""
    match item:
        case Undo():
            return item.step.undo_effect
        case Check():
            return registry.check_by_id(item.check).confirms
        case Confirm() | Question():
            return ""
        case _:
            return item.effect


def to_data(item: Item) -> dict[str, Any]:
    """The item as it is stored in a row of the journal."""
    effect = effect_of(item)
    return {**_data(item), **({"effect": effect} if effect else {})}


def _data(item: Item) -> dict[str, Any]:
    match item:
        case Undo():
            over = item.over.data() if item.over else None
            return {
                "do": "undo",
                "step": item.step.data(),
                "required_checks": list(item.required_checks),
                "over": over,
                "only_if": list(item.only_if),
            }
        case Check():
            options = {"follows": item.follows, "for_each_node": item.for_each_node}
            return {"do": "check", "id": item.check, "within": item.timeout, **{name: value for name, value in options.items() if value}}
        case Confirm():
            return {"do": "confirm", "question": item.question, "typed": item.typed}
        case Question():
            return {"do": "question", "question": item.question, **({"follows": item.follows} if item.follows else {})}
        case _:
            return {"do": "step", "step": item.data()}


def from_data(data: Mapping[str, Any]) -> Item:
    """The item of a stored row. Raises `UnknownName` (exit 8) for a name that this version does not know."""
    kind = data["do"]
    if kind == "step":
        return step_from_data(data["step"])
    if kind not in _CLASSES:
        raise UnknownName(f"the journal contains an item {kind!r}, which this version does not know")
    values = {_FIELDS.get(key, key): value for key, value in data.items() if key not in ("do", "effect")}
    values |= {key: step_from_data(values[key]) for key in ("step", "over") if values.get(key)}
    if "only_if" in values:
        values["only_if"] = [check for check in values["only_if"] if check not in CONDITIONS_OF_THE_ENGINE]
    try:
        item = decode(_CLASSES[kind], values)
    except OtherFieldsError as error:
        what = f"the journal contains an item {kind!r} with other fields than this version knows"
        raise UnknownName(what, why=f"another version of portkey-migrate wrote it, and is needed to continue or roll back ({error})") from None
    if isinstance(item, Check):
        registry.check_by_id(item.check)
    return item


def step_from_data(data: Mapping[str, Any]) -> Step:
    return decode_step(todays_step(data), registry.STEPS)
