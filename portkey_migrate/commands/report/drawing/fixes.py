"""Separates prose from commands in the lines that fix something. Prose is folded; a command or a line to commit must stay on one line."""

from __future__ import annotations

import re

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line

_CLUSTER_PROGRAMS = ("argocd", "ceph", "helm", "kubectl", "migrate", "pveum", "pvesh", "qm", "rbd", "talosctl")
_PROGRAMS = frozenset((*_CLUSTER_PROGRAMS, "$EDITOR", "chmod", "echo", "git", "kill", "mkdir", "pip", "pipx", "rm", "sh", "ssh", "sudo", "uv"))


def blocks(line: str, label: str, before: str = "") -> list[Block]:
    """One line of a fix. `before`: a text for the same line, such as the name of the check."""
    prose, rest = split(line)
    if not prose:
        return [Command(before + rest, label=label)]
    return [Line(before + prose, indent=len(label) + 1, prefix=f"{label} "), *([Command(rest, label=" " * len(label))] if rest else [])]


def split(line: str) -> tuple[str, str]:
    """The prose at the start of a line, and the part that can be copied: `commit to its values:`, `retain: {daily: 7}`. Either can be empty."""
    if _can_be_copied(line):
        return "", line
    end = line.find(": ")
    while end >= 0:
        if _can_be_copied(line[end + 2 :]) and line.count("`", 0, end) % 2 == 0:  # prose goes on after a quotation
            return line[: end + 1], line[end + 2 :]
        end = line.find(": ", end + 1)
    return line, ""


def _can_be_copied(text: str) -> bool:
    """Whether a text begins like a command, a comment or YAML."""
    first = text.partition(" ")[0]
    return first in _PROGRAMS or text[:1] in (" ", "#", "-", "{", "[") or (first.endswith(":") and first != "commit:")


def with_commands(line: Line) -> list[Block]:
    """A text about what a rollback or a trial has left, with each long command on a line of its own."""
    parts = re.split(r"(?:(?<=with all its contents:)|(?<=To look at it:)) `([^`]+)`\.? ?", line.text)
    return [Command(part, label=" " * (line.indent - 1)) if n % 2 else line._replace(text=part) for n, part in enumerate(parts) if part or not n]
