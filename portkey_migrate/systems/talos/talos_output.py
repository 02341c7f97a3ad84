"""Reads what `talosctl` prints (facts/talos#output-of-talosctl)."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.core.ports import CommandResult

_TAG = re.compile(r"^\s*Tag:\s+(\S+)$", re.MULTILINE)
_COLUMN = re.compile(r"\S+(?: \S+)*")
_PROGRESS = ("WARNING", "generating PKI and tokens")
_UNKNOWN_KEYS = "unknown keys found during decoding:"
_COUNT = re.compile(r"\d+ errors? occurred:$")
_REASON = re.compile(r"\s+(?:\* |(?=line \d+: ))(.+)")
_KEY = re.compile(r"[\s-]*([\w./-]+):(?=\s|$)")
_QUOTED_VALUE = re.compile(r"(!!\w+) `[^`]*`")
_LONGEST = 600  # characters


def version(text: str) -> str:
    """The version of `talosctl version --client`; "" if it is not there."""
    found = _TAG.search(text)
    return found[1] if found else ""


def resources(text: str) -> Iterator[Mapping[str, Any]]:
    """The objects of `talosctl get -o json`: one after the other, not a list."""
    decoder, at = json.JSONDecoder(), 0
    while at < len(text):
        if text[at].isspace():
            at += 1
            continue
        found, at = decoder.raw_decode(text, at)
        yield found


def table(text: str) -> list[dict[str, str]]:
    """The rows of a table by column. A cell can be empty, so the cells begin where the names of the columns do."""
    head, *rows = text.splitlines() or [""]
    columns = [(found[0], found.start()) for found in _COLUMN.finditer(head)]
    ends = [*(start for _, start in columns[1:]), None]
    return [{name: row[start:end].strip() for (name, start), end in zip(columns, ends, strict=True)} for row in rows if row.strip()]


def error_line(ran: CommandResult) -> str:
    """The reason of a failed command, on one line and without values of the machine configuration, which can be secrets."""
    lines = [line for line in ran.stderr.splitlines() if line.strip() and not line.startswith(_PROGRESS)]
    if not lines:
        return f"exit {ran.code}"
    first, details = lines[0].strip(), lines[1:]
    listed = [found[1] for line in details if (found := _REASON.match(line))]  # other lines are the usage of the command
    reasons = [", ".join(_key_paths(details))] if first.endswith(_UNKNOWN_KEYS) else listed
    reason = f"{_COUNT.sub('', first)} {'; '.join(reasons)}".strip() if reasons else first
    return _QUOTED_VALUE.sub(r"\1 …", reason)[:_LONGEST]


def _key_paths(lines: Sequence[str]) -> list[str]:
    """The keys of a piece of YAML, such as `machine.install.disc`. What an unknown key contains is left out where it is on the same line."""
    paths: list[str] = []
    parents: list[tuple[int, str]] = []
    value_below: int | None = None  # lines that are indented more than this continue a value
    for line in lines:
        indent = len(line) - len(line.lstrip())
        found = _KEY.match(line)
        if found is None or (value_below is not None and indent > value_below):
            continue
        parents = [*(parent for parent in parents if parent[0] < found.start(1)), (found.start(1), found[1])]
        value_below = found.start(1) if line[found.end() :].strip() else None
        path = ".".join(key for _, key in parents)
        paths = [*(other for other in paths if not path.startswith(f"{other}.")), path]
    return paths
