"""Kinds of subjects: apps, nodes, tasks and phases. One file for each kind says how its subjects are read.

`lifecycles/` declares the state machine of each kind, with the guards on its arrows.

The engine moves a subject of any kind. It contains no names of kinds or states.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core import checks
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.items import Recipe
from portkey_migrate.core.model import Entry, Inventory
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.moves import registry
from portkey_migrate.moves.kinds import Kind
from portkey_migrate.moves.kinds_app import APPS
from portkey_migrate.moves.kinds_node import NODES
from portkey_migrate.moves.kinds_phase import PHASES
from portkey_migrate.moves.kinds_task import TASKS
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle

KINDS: Mapping[str, Kind[Any]] = {kind.name: kind for kind in (APPS, NODES, PHASES, TASKS)}


def by_name(name: str) -> Kind[Inventory]:
    if name not in KINDS:
        raise UnknownName(f"no kind is named {name}")
    return KINDS[name]


def lifecycle(kind: str, method: str, strategy: str = ROLLING) -> Lifecycle:
    """The states of subjects of a kind that are moved by this method."""
    return by_name(kind).by_method.get(method) or by_name(kind).by_strategy.get(strategy) or by_name(kind).lifecycle(method)


def typical_recipe(method: Any, entry: Entry) -> Recipe:
    """The items with which a method (`recipes.Method`) moves a subject that has everything, without asking a cluster."""
    recipe: Recipe = method.forward(entry, by_name(method.kind).typical(entry.name, method.guarantee.data))
    return recipe


def lifecycle_of(method: Any, entry: Entry) -> Lifecycle:
    """The state machine with which a method (`recipes.Method`) moves a subject: only the states that its recipe has."""
    return lifecycle(method.kind, method.name, method.strategy).of([*typical_recipe(method, entry)], method.outage_states)


def entry_checks(method: Any, life: Lifecycle, state: str, context: Context | None = None) -> list[checks.CheckDefinition]:
    """The checks on the arrow to a state that apply to a method, and to the products of the clusters. Without a context: to any products.

    An app is checked without Talos as long as that does not exist.
    """
    reuses = context is not None and context.inventory is not None and context.inventory.reused  # also beside a volume that is copied
    data = checks.SAME_VOLUME[0] if reuses else method.guarantee.data
    found = registry.applicable_checks(life.checks_before(state), data, context.products if context is not None else None)
    lacks_target = state in method.before_target or (context is not None and context.app is not None and not context.has_target)
    return [check for check in found if not (lacks_target and "target" in check.reads and check.needs_target)]
