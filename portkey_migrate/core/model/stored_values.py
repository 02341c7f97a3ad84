"""Turns the JSON of the journal back into dataclasses, with pydantic. A new field with a default needs no code here.

The annotations decide which lists become tuples and which objects become dataclasses. Texts and numbers stay exactly as they were stored: an
annotation cannot promise what a cluster returned, and a rollback must not be refused because a port has a name instead of a number.
"""

from collections.abc import Mapping
from functools import cache
from typing import Any, cast

from pydantic import TypeAdapter, ValidationError
from pydantic_core import SchemaValidator

_SCALARS = ("str", "int", "float", "bool")


class OtherFieldsError(ValueError):
    """A stored object has an unknown field or choice, or lacks a field. The message names the fields and contains no values."""


def decode[T](class_: type[T], stored: Mapping[str, Any]) -> T:
    """The dataclass of which `dataclasses.asdict` and JSON have made `stored`. Raises `OtherFieldsError`."""
    try:
        return cast("T", decoder(cast("type", class_)).validate_python(dict(stored), extra="forbid"))
    except ValidationError as error:
        problems = (f"{'.'.join(map(str, problem['loc']))}: {problem['msg'].lower()}" for problem in error.errors())
        raise OtherFieldsError("; ".join(problems)) from None


@cache
def decoder(class_: type) -> SchemaValidator:
    """The decoder of a dataclass. Building one takes about a millisecond."""
    return SchemaValidator(_with_any_scalars(TypeAdapter(class_).core_schema))


def _with_any_scalars(schema: Any) -> Any:
    """A copy of a schema of pydantic that neither checks nor converts texts and numbers. A union keeps its types, which tell its choices apart."""
    if isinstance(schema, list):
        return [_with_any_scalars(part) for part in schema]
    if not isinstance(schema, dict) or schema.get("type") == "union":
        return schema
    if schema.get("type") in _SCALARS:
        return {"type": "any"}
    return {key: part if key == "default" else _with_any_scalars(part) for key, part in schema.items()}
