"""Loads the plan with the names that this version knows."""

from __future__ import annotations

from pathlib import Path

from portkey_migrate.apps.platform import platforms
from portkey_migrate.core.model import NEW_NODE, Plan
from portkey_migrate.core.plan import loader
from portkey_migrate.core.plan.home import find_home
from portkey_migrate.core.plan.names import Names
from portkey_migrate.moves import kinds_init, registry
from portkey_migrate.moves.kinds_phase import PHASES
from portkey_migrate.moves.methods import METHODS

#: Kinds with a section or a syntax of their own in the plan.
_OWN_SYNTAX = ("app", "node", "task", PHASES.name)


def home(start: Path, chosen: str = "") -> Path:
    """The folder that contains `phases/`: `chosen`, or the nearest one from `start` upwards."""
    return find_home(Path(chosen)) if chosen else find_home(start)


def names() -> Names:
    """The names that a plan may use: of methods, tasks, checks, kinds and states."""
    methods = METHODS
    products = {role: tuple(found) for role, found in platforms.PRODUCTS.items()}
    states = {name: kind.lifecycle("") for name, kind in kinds_init.KINDS.items()}
    return Names(
        methods=frozenset(name for name, method in methods.items() if method.kind == "app"),
        checks=frozenset(registry.CHECKS),
        tasks=frozenset(name for name, method in methods.items() if method.kind == "task" and name not in ("ask", "check", "run")),
        states={**{name: life.states for name, life in states.items()}, "new-node": kinds_init.lifecycle("node", NEW_NODE).states},
        goals={name: life.gates[-1] for name, life in states.items()},
        products=products,
        app_gates=states["app"].gates,
        others={name: tuple(method.name for method in methods.values() if method.kind == name) for name in states if name not in _OWN_SYNTAX},
    )


def load_plan(folder: Path) -> Plan:
    return loader.load(folder, names())
