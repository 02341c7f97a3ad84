"""Loads the plan with the names that this version knows: from `phases/`, or from the copy with which a move was made.

With that copy, a rollback also works while `phases/` has a fault. It is used only if it has the hash that a transition has recorded, so it is as
trustworthy as the journal.
"""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.errors import NoPlan, PlanInvalid
from portkey_migrate.core.model import NEW_NODE, Plan
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.plan import loader
from portkey_migrate.core.plan.home import SHARED, phase_files, shared_file
from portkey_migrate.core.plan.names import Names
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import state_files
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.methods import METHODS
lazy from portkey_migrate.journal.queries import ReadOnlyJournal


def names() -> Names:
    """The names that a plan may use: of methods, tasks, checks, kinds and states."""
    products = {role: tuple(found) for role, found in platforms.PRODUCTS.items()}
    states = {name: kind.lifecycle for name, kind in kinds.KINDS.items()}
    return Names(
        methods=frozenset(name for name, method in METHODS.items() if method.kind == "app"),
        checks=frozenset(registry.CHECKS),
        tasks=frozenset(
            name for name, method in METHODS.items() if method.kind == "task" and name not in ("ask", "check", "run", "copy-settings", RELOCATE)
        ),
        states={**{name: life.states for name, life in states.items()}, "new-node": kinds.lifecycle("node", NEW_NODE).states},
        goals={name: life.gates[-1] for name, life in states.items()},
        products=products,
        app_gates=states["app"].gates,
    )


def load_plan(folder: Path) -> Plan:
    return loader.load(folder, names())


def load_draft(folder: Path) -> tuple[Plan, list[str]]:
    return loader.load_draft(folder, names())


# ---- recorded plans ----

_FOLDER = "plans"


def save_recorded_plan(plan: Plan, state: Path) -> None:
    """Copies the files of a plan to `state/plans/HASH/phases/`, unless they are there."""
    phases, copy = Path(plan.home, "phases"), state / _FOLDER / plan.hash / "phases"
    with suppress(OSError):  # a full disk is reported by the journal, and only if the command has to write
        files = [*(shared_file(phases, name) for name in SHARED), *phase_files(phases)]
        missing = [file for file in files if not (copy / file.name).exists()]
        for folder in (copy.parents[1], copy.parent, copy) if missing else ():
            state_files.make_folder(folder)
        for file in missing:
            replace_file(copy / file.name, file.read_bytes())


def load_for_rollback(folder: Path, state: Path) -> tuple[Plan, PlanInvalid | None]:
    """The plan in `folder`. If it has a fault: the plan of the latest transition, and that fault."""
    try:
        return load_plan(folder), None
    except PlanInvalid as fault:
        for hash_ in _recorded_hashes(state):
            with suppress(NoPlan, PlanInvalid):
                if (plan := load_plan(state / _FOLDER / hash_)).hash == hash_:
                    return replace(plan, home=str(folder.absolute())), fault
        raise


def _recorded_hashes(state: Path) -> list[str]:
    """The latest first."""
    journal = ReadOnlyJournal(state)
    transitions = sorted((move for subject in journal.subjects() for move in journal.transitions(subject.id)), key=lambda move: -move.id)
    return [*dict.fromkeys(move.plan_hash for move in transitions if move.plan_hash.isalnum())]
