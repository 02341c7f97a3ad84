"""Writes all YAML that `migrate` prints or saves, with PyYAML.

Its readers disagree about text without quotes: YAML 1.1 takes `no` and `12:30` for a boolean and a number, YAML 1.2 does so with `1e3` and `0o7`,
and PyYAML quotes only the first kind. So text has quotes unless it has a shape that is text for all of them.
"""

import math
import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import yaml

from portkey_migrate.core.text import visible

#: A word or a path, a version or an IPv4 address, or a duration.
_TEXT_FOR_ALL = re.compile(r"-{0,2}[A-Za-z~/][\w./~@=+-]*|\d+(?:\.\d+){2,}(?:/\d+)?|\d+[smhd]")
_OTHER_TYPES = frozenset({"true", "false", "null", "yes", "no", "y", "n", "on", "off", "~"})


class _Dumper(yaml.SafeDumper):
    """Writes in the style of the shipped plan: indented lists, `{ key: value }`, and no anchors."""

    def ignore_aliases(self, data: Any) -> bool:
        return True

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:  # noqa: FBT001, FBT002 - the signature of PyYAML
        super().increase_indent(flow, indentless=False)

    def write_indicator(self, indicator: str, need_whitespace: bool, whitespace: bool = False, indention: bool = False) -> None:  # noqa: FBT001, FBT002 - as above
        if indicator == "{":
            whitespace = self.check_empty_mapping()
        super().write_indicator(indicator, need_whitespace or indicator == "}", whitespace, indention)


class _ScreenDumper(_Dumper):
    """Keeps each text on one line, so that a text from a cluster cannot imitate other lines."""


def _is_plain(text: str) -> bool:
    return bool(_TEXT_FOR_ALL.fullmatch(text)) and text.lower() not in _OTHER_TYPES


def _represent_text(dumper: yaml.SafeDumper, text: str) -> yaml.Node:
    is_block = "\n" in text and not isinstance(dumper, _ScreenDumper)
    return dumper.represent_scalar("tag:yaml.org,2002:str", str(text), None if _is_plain(text) else "|" if is_block else '"')


_Dumper.add_representer(str, _represent_text)
_Dumper.add_multi_representer(str, _represent_text)
_Dumper.add_multi_representer(tuple, yaml.SafeDumper.represent_list)
_Dumper.add_multi_representer(
    object, lambda dumper, data: dumper.represent_dict(data) if isinstance(data, Mapping) else dumper.represent_undefined(data)
)


def document(data: Mapping[str, Any], *, is_screen: bool = False) -> str:
    """A document in block style. It is ASCII without control characters, so a terminal can show it."""
    return yaml.dump(data, Dumper=_ScreenDumper if is_screen else _Dumper, sort_keys=False, width=math.inf)


def value(data: Any) -> str:
    """A value on one line. It is valid also inside brackets."""
    if type(data) is str and data.isascii() and _is_plain(data):  # most keys and values; PyYAML would write the same
        return data
    in_brackets = yaml.dump([data], Dumper=_Dumper, sort_keys=False, width=math.inf, default_flow_style=True, allow_unicode=True)
    return in_brackets.removeprefix("[").removesuffix("]\n")


def typed(text: str) -> bool | int | str:
    """The number or the truth value that a setting has as a text."""
    return int(text) if text.isdecimal() else {"true": True, "false": False}.get(text, text)


class Setting(NamedTuple):
    value: Any
    comment: str = ""


def entry(key: str, data: Any, comment: str = "") -> str:
    """`key: value # comment`. A comment is one line, whatever its text contains."""
    text = f"{value(key)}: {value(data)}" if data is not None else f"{value(key)}:"
    return f"{text} # {visible(' '.join(comment.split()))}" if comment else text


def decide(choices: Sequence[object] | str) -> dict[str, Any]:
    """A value that the operator has to choose. `choices`: the possible values, or a description."""
    return {"decide": choices if isinstance(choices, str) else list(choices)}


def one_of(choices: Sequence[object]) -> object:
    """The only possible value, or else a decision."""
    return choices[0] if len(choices) == 1 else decide(choices)
