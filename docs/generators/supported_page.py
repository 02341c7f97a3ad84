"""Generates docs/supported.md: `python -m docs.generators.supported_page > docs/supported.md`."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping

from portkey_migrate.apps.platform import platforms
from portkey_migrate.moves import kinds
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.recipes import all_at_once

_HEAD = """# What `migrate` supports

Generated from the code by `make docs`. Do not edit this page.
"""
_STATES = "`migrate advance` stops at each gate."


def _table(title: str, about: str, columns: str, rows: Iterable[tuple[str, ...]]) -> str:
    names = columns.split(" | ")
    lines = [f"## {title}", "", about, "", f"| {columns} |", "|" + "---|" * len(names), *("| " + " | ".join(row) + " |" for row in rows)]
    return "\n".join(lines)


def _states(kind: str) -> Iterator[tuple[str, str, str]]:
    """One row, and one more for each method with other states."""
    usual = kinds.lifecycle(kind, "")
    yield f"`{kind}`", ", ".join(usual.states), ", ".join(usual.gates)
    for method in METHODS.values():
        own = kinds.lifecycle(kind, method.name)
        if method.kind == kind and own.states != usual.states:
            yield f"`{kind}`, method `{method.name}`", ", ".join(own.states), ", ".join(own.gates)


def _products(found: Mapping[str, type[object]]) -> list[tuple[str, str]]:
    return [(f"`{name}`", " ".join((product.__doc__ or "").split())) for name, product in found.items()]


def page() -> str:
    methods, products = METHODS, platforms.PRODUCTS
    moves = [
        (f"`{method.name}`", method.kind, method.words.get("moves", ""), method.words.get("back", ""))
        for method in methods.values()
        if method.kind != "task"
    ]
    apps = (all_at_once.at_once(method) for method in methods.values() if method.kind == "app")
    at_once = [(f"`{method.name}`", method.words["moves"], method.words["back"]) for method in apps]
    tasks = [
        (f"`{method.name}`", method.words["moves"], method.words["back"])
        for method in methods.values()
        if method.kind == "task" and "back" in method.words  # the others are the keys `ask`, `done` and `run` of a task
    ]
    states = [row for kind in kinds.KINDS for row in _states(kind)]
    meanings = [(f"`{name}`", f"`{state}`", meaning) for name, kind in kinds.KINDS.items() for state, meaning in kind.meanings.items()]
    clusters = "The key `{}:` of a cluster in `phases/migration.yaml`."
    parts = [
        _HEAD.strip(),
        _table("Kinds of subjects", _STATES, "kind | states in order | gates", states),
        _table("States", "A method can skip states.", "kind | state | meaning", meanings),
        _table("Methods", "The key `method:` of an app in `phases/apps.yaml`.", "method | kind | how it moves | a rollback", moves),
        _table("Methods for everything at once", "The same keys, in a plan with `all-at-once`.", "method | how it moves | a rollback", at_once),
        _table("Tasks", "The item `task: NAME` of a phase.", "task | what it does | a rollback", tasks),
        _table("GitOps engines", clusters.format("gitops"), "product | what happens", _products(products["gitops"])),
        _table("Ingress controllers", clusters.format("ingress"), "product | what happens", _products(products["ingress"])),
    ]
    return "\n\n".join(parts) + "\n"


if __name__ == "__main__":
    sys.stdout.write(page())
