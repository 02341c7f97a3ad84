"""Loads the plan with the names that this version knows."""

from __future__ import annotations

from pathlib import Path

from portkey_migrate import checks, kinds, platforms, recipes
from portkey_migrate import plan as plans
from portkey_migrate.kinds.phase import KIND as PHASE
from portkey_migrate.model import NEW_NODE, Plan

#: Kinds with a section or a syntax of their own in the plan.
_OWN_SYNTAX = ("app", "node", "task", PHASE.name)


def home(start: Path, chosen: str = "") -> Path:
    """The folder that contains `phases/`: `chosen`, or the nearest one from `start` upwards."""
    return plans.find_home(Path(chosen)) if chosen else plans.find_home(start)


def names() -> plans.Names:
    """The names that a plan may use: of methods, tasks, checks, kinds and states."""
    methods = recipes.methods()
    products = {role: tuple(found) for role, found in platforms.registry().items()}
    states = {name: kind.lifecycle("") for name, kind in kinds.registry().items()}
    return plans.Names(
        methods=frozenset(name for name, method in methods.items() if method.kind == "app"),
        checks=frozenset(checks.registry()),
        tasks=frozenset(name for name, method in methods.items() if method.kind == "task" and name not in ("ask", "check", "run")),
        states={**{name: life.states for name, life in states.items()}, "new-node": kinds.lifecycle("node", NEW_NODE).states},
        goals={name: life.gates[-1] for name, life in states.items()},
        products=products,
        app_gates=states["app"].gates,
        others={name: tuple(method.name for method in methods.values() if method.kind == name) for name in states if name not in _OWN_SYNTAX},
    )


def load_plan(folder: Path) -> Plan:
    return plans.load(folder, names())
