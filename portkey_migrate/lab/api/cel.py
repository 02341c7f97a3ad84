"""Evaluates the part of CEL that admission policies in the lab can use. Anything else is an error, as is a missing field.

It has strings, lists, fields, indexes, `!`, `&&`, `||`, `==`, `in`, `has`, `exists` and `matches`. With other spellings of three operators this is
also Python's syntax, so `ast` parses it. Reproduces facts/kubernetes#admission-policies.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Any

_TOKEN = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|&&|\|\||!(?!=)|\n""")
_IN_PYTHON = {"&&": " and ", "||": " or ", "!": "~", "\n": " "}  # `~` binds as tightly as `!` does
_CONSTANTS = {"true": True, "false": False}


class CelError(Exception):
    """An expression has no value."""


def evaluate(expression: str, variables: Mapping[str, Any]) -> Any:
    try:
        return _value(_parsed(expression), {**_CONSTANTS, **variables})
    except (SyntaxError, TypeError, re.error) as error:
        raise CelError(str(error)) from None


@lru_cache(maxsize=256)
def _parsed(expression: str) -> ast.expr:
    return ast.parse(_TOKEN.sub(lambda token: _IN_PYTHON.get(token[0], token[0]), expression).strip(), mode="eval").body


def _value(node: ast.expr, variables: Mapping[str, Any]) -> Any:
    match node:
        case ast.Constant(value=str() as text):
            return text
        case ast.List(elts=elements):
            return [_value(element, variables) for element in elements]
        case ast.Name(id=name):
            return _entry(variables, name)
        case ast.Attribute(value=parent, attr=name):
            return _entry(_value(parent, variables), name)
        case ast.Subscript(value=parent, slice=key):
            return _entry(_value(parent, variables), _value(key, variables))
        case _:
            return _condition(node, variables)


def _condition(node: ast.expr, variables: Mapping[str, Any]) -> bool:
    match node:
        case ast.UnaryOp(op=ast.Invert(), operand=operand):
            return not _value(operand, variables)
        case ast.BoolOp(op=operator, values=operands):
            return _decided(((operand, variables) for operand in operands), by=isinstance(operator, ast.Or))
        case ast.Compare(left=left, ops=[ast.Eq() | ast.In() as operator], comparators=[right]):
            first, second = _value(left, variables), _value(right, variables)
            return bool(first == second) if isinstance(operator, ast.Eq) else bool(first in second)
        case ast.Call(func=ast.Name(id="has"), args=[ast.Attribute(value=parent, attr=name)]):
            return bool(_value(parent, variables).get(name) not in (None, {}, []))  # the server drops empty maps and lists
        case ast.Call(func=ast.Attribute(value=elements, attr="exists"), args=[ast.Name(id=name), condition]):
            return _decided(((condition, {**variables, name: element}) for element in _value(elements, variables)), by=True)
        case ast.Call(func=ast.Attribute(value=text, attr="matches"), args=[pattern]):
            return re.search(_value(pattern, variables), _value(text, variables)) is not None
    message = f"the lab does not know {ast.unparse(node)}"
    raise CelError(message)


def _decided(conditions: Iterable[tuple[ast.expr, Mapping[str, Any]]], *, by: bool) -> bool:
    """One condition with the value `by` decides, also if another one is an error."""
    errors = []
    for condition, variables in conditions:
        try:
            if _value(condition, variables) == by:
                return by
        except CelError as error:
            errors.append(error)
    if errors:
        raise errors[0]
    return not by


def _entry(parent: Any, key: str) -> Any:
    if not isinstance(parent, Mapping) or parent.get(key) in (None, {}, []):
        message = f"no such key: {key}"
        raise CelError(message)
    return parent[key]
