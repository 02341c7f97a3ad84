"""Stand-ins for the values that are not decided yet, so that a command which only describes K3s can load the plan."""

from typing import Any

from portkey_migrate.core.plan.document import Undecided

#: For the keys that a plan must have. Nothing that describes K3s reads them.
_STAND_INS = {"mac": "02:00:00:00:00:00", "exports": "/undecided", "mapping": "undecided"}


def with_stand_ins(values: Any) -> Any:
    """A copy of a file's content, in which a decision has its first choice. One without choices is left out, if the plan allows that."""
    if isinstance(values, list):
        return [with_stand_ins(item) for item in values]
    if not isinstance(values, dict):
        return values
    copy = {}
    for key, value in values.items():
        if not isinstance(value, Undecided):
            copy[key] = with_stand_ins(value)
        elif isinstance(value.choices, list) and value.choices:
            copy[key] = value.choices[0]
        elif key in _STAND_INS:
            copy[key] = _STAND_INS[key]
    return copy
