"""The reader's own clusters, as `migrate init` has described them for the lab (`commands/inspection/simulation.py`)."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from portkey_migrate.commands.session.inspect import SIMULATION
from portkey_migrate.core.errors import Usage
from portkey_migrate.journal import state_files


def world(state: Path | None) -> str:
    """The file with the description; "" if `migrate init` has not written one."""
    file = state / SIMULATION if state is not None else None
    return str(file.absolute()) if file is not None and state_files.is_there(file) else ""


def left_out(facts: Mapping[str, Any], apps: Collection[str] = ()) -> dict[str, str]:
    """The subjects of the plan that this world does not have, each with the reason. `apps`: those of the plan, for a rehearsal of all."""
    absent = [name for name in apps if name not in {*facts["apps"], *facts.get("together", ())}]
    if apps and len(absent) == len(apps):
        why = "`migrate init` says what it cannot simulate of your clusters"
        raise Usage(f"the simulated clusters ({facts['name']}) have no app of this plan", why=why, hint="migrate init")
    return {f"app/{name}": "the simulated clusters have no app of this name" for name in absent} | dict(facts.get("not-simulated") or {})


def differences(facts: Mapping[str, Any], left_out: Mapping[str, str]) -> dict[str, Any]:
    """What the document of a rehearsal says about a world that differs from the plan, or stands for a real home."""
    is_own = {"simplified": list(facts["simplified"])} if "simplified" in facts else {}
    return is_own | ({"not_simulated": dict(left_out)} if left_out or is_own else {})
