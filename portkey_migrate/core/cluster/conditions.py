"""The conditions in the status of an object."""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import value_at

_HEALTHY = ("Ready", "Synced", "SecretSynced", "Available", "Healthy", "Reconciled", "Accepted", "Programmed")


def condition_of(manifest: object, type_: str) -> Mapping[str, Any]:
    """The condition of this type; empty if the object has none."""
    conditions = value_at(manifest, "status.conditions") or []
    return next((condition for condition in conditions if isinstance(condition, Mapping) and condition.get("type") == type_), {})


def condition_holds(manifest: object, type_: str) -> bool:
    """Whether the condition of this type has the status `True`."""
    return condition_of(manifest, type_).get("status") == "True"


def healthy_conditions(manifest: object) -> list[str]:
    """The types of the conditions that hold, among those by which controllers usually say that an object works."""
    return [type_ for type_ in _HEALTHY if condition_holds(manifest, type_)]
