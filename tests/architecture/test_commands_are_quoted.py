"""Operators paste commands from messages into a shell. All values in them are quoted."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

COMMANDS = ("kubectl ", "argocd ", "git ", "rbd ", "ceph ", "qm ", "ssh ", "ls ", "chmod ", "$EDITOR ")
QUOTING_FUNCTIONS = frozenset({"shell_word", "shell_line"})


def unquoted_values(source: str) -> Iterator[tuple[int, str]]:
    """Line and expression of each unquoted value in a text that begins with a command."""
    if not any(f'"{command}' in source or f"'{command}" in source for command in COMMANDS):
        return
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.JoinedStr) and isinstance(node.values[0], ast.Constant) and str(node.values[0].value).startswith(COMMANDS):
            for part in node.values:
                if isinstance(part, ast.FormattedValue) and not _is_quoted(part.value):
                    yield node.lineno, ast.unparse(part.value)


def _is_quoted(value: ast.expr) -> bool:
    called = value.func if isinstance(value, ast.Call) else None
    return (called.attr if isinstance(called, ast.Attribute) else getattr(called, "id", "")) in QUOTING_FUNCTIONS


def test_all_values_in_commands_are_quoted(repo: Path) -> None:
    """Many names in a cluster can contain any text, for example Git revisions and images."""
    package = repo / "portkey_migrate"
    files = [file for file in sorted(package.rglob("*.py")) if package / "lab" not in file.parents]  # the lab imitates the output of these programs
    assert [f"{file.relative_to(repo)}:{line}: {{{value}}}" for file in files for line, value in unquoted_values(file.read_text())] == []


@pytest.mark.parametrize(
    ("source", "expected"), [('f"kubectl get pod/{name}"', ["name"]), ('f"kubectl get pod/{shell_word(name)}"', []), ('f"see {name}"', [])]
)
def test_unquoted_value_is_found(source: str, expected: list[str]) -> None:
    """A text that does not begin with a command is ignored."""
    assert [value for _, value in unquoted_values(source)] == expected
