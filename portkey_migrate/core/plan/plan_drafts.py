"""Reads from a plan that cannot be loaded yet, because it has undecided values, only what selects objects. `migrate lint` reports its faults."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from pydantic import ValidationError

from portkey_migrate.core.model import App, Selector, value_at
from portkey_migrate.core.plan.entries import SelectorEntry


def draft_app(name: str, entry: Any) -> App:
    """An app with only `select`, `members` and the objects of `leave-behind`."""
    listed, selectors = value_at(entry, "select"), []
    for selector in listed if isinstance(listed, list) else ():
        with suppress(ValidationError):
            valid = SelectorEntry.model_validate(selector)
            selectors.append(Selector(valid.namespace, valid.labels, tuple(valid.names)))
    objects = tuple(text for text in texts_at(entry, "leave-behind") if not text.startswith("/"))
    return App(name, "", texts_at(entry, "members"), 0, 0, select=tuple(selectors), objects_left_behind=objects)


def texts_at(values: Any, path: str) -> tuple[str, ...]:
    """The items of a list; none if the value is no list."""
    found = value_at(values, path)
    return tuple(map(str, found)) if isinstance(found, list) else ()
