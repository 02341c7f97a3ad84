"""Reads and checks the plan in `phases/`. It connects to no cluster and writes nothing.

The caller passes the names of methods, tasks, checks and states that a plan may use, because this package must not import their registries.
pydantic is imported only when a plan is validated, because shell completion also uses this package.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.model import Plan
from portkey_migrate.plan.home import find_home
from portkey_migrate.plan.names import Names

if TYPE_CHECKING:
    from portkey_migrate.plan.rules import PlanWarning

__all__ = ["Names", "find_home", "lint", "load", "schema", "warnings"]


def load(folder: Path, names: Names) -> Plan:
    """Loads the plan from `folder`/phases. Raises `NoPlan`, or `PlanInvalid` with all faults in `data["faults"]`."""
    from portkey_migrate.plan.loader import load as read

    return read(folder, names)


def lint(plan: Plan) -> list[str]:
    """The warnings about a valid plan, as `file:line: rule: message`, without those that a phase accepts."""
    from portkey_migrate.plan.rules import lint as look

    return look(plan)


def warnings(plan: Plan) -> list[PlanWarning]:
    """All warnings, also those that a phase accepts, with its reason."""
    from portkey_migrate.plan.rules import warnings as look

    return look(plan)


def schema() -> dict[str, Any]:
    """The JSON Schema of the files in `phases/`, generated from the models that validate them."""
    from portkey_migrate.plan.jsonschema import schema as make

    return make()
