"""Proposes the list `copy-kinds` of a plan."""

from __future__ import annotations

from collections.abc import Iterable

from portkey_migrate.apps.objects.object_rules import is_unknown
from portkey_migrate.core.model.model_object_key import ObjectKey


def proposed_kinds(keys: Iterable[ObjectKey]) -> tuple[str, ...]:
    """The kinds among the own and shared objects of apps that a move copies only if the plan lists them."""
    return tuple(sorted({key.kind for key in keys if is_unknown(key.kind)}))
