"""Kinds of subjects and their states are defined in `kinds/`. The engine moves a subject of any kind."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path

from portkey_migrate import kinds
from portkey_migrate.model import NEW_NODE

#: Screens with a section for one kind.
SCREENS_WITH_SECTIONS = {
    "announcement.py",
    "app_facts.py",
    "inventory.py",
    "next_commands.py",
    "overview.py",
    "rollback_end.py",
    "status.py",
    "status_page.py",
    "team_page.py",
    "user_notices.py",
}
#: Words with another meaning: the product K3s, and the outcome `done` of a transition.
OTHER_MEANINGS = {"k3s", "done"}


def _names() -> set[str]:
    lifecycles = [kind.lifecycle("") for kind in kinds.registry().values()] + [kinds.lifecycle("node", NEW_NODE)]
    return {*kinds.registry(), *(state for life in lifecycles for state in life.states)} - OTHER_MEANINGS


def _texts(file: Path) -> Iterator[str]:
    """The strings of a file, also in f-strings, without its docstrings."""
    tree = ast.parse(file.read_text(encoding="utf-8"))
    with_docstring = (node for node in ast.walk(tree) if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef) and node.body)
    docstrings = {id(node.body[0].value) for node in with_docstring if isinstance(node.body[0], ast.Expr)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in docstrings:
            yield node.value


def _literals(package: Path) -> dict[str, set[str]]:
    """The names of kinds and states, and the subjects such as `app/`, by file."""
    names, subjects = _names(), tuple(f"{kind}/" for kind in kinds.registry())
    found = {
        str(file.relative_to(package)): {text for text in _texts(file) if text in names or text.startswith(subjects)}
        for file in package.rglob("*.py")
    }
    return {file: texts for file, texts in found.items() if texts}


def test_engine_contains_no_name_of_a_kind_or_state(repo: Path) -> None:
    assert _literals(repo / "portkey_migrate" / "engine") == {}


def test_only_screens_with_a_section_for_one_kind_name_it(repo: Path) -> None:
    assert set(_literals(repo / "portkey_migrate" / "report")) <= SCREENS_WITH_SECTIONS
    assert _literals(repo / "portkey_migrate" / "report")  # else the search finds nothing at all
