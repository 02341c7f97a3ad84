"""Reads the plan and the journal for a rehearsal: what has to move first, the state of a subject, and when its window opens."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.commands.session import session
from portkey_migrate.core.plan.plan_windows import next_opening
from portkey_migrate.journal import read
from portkey_migrate.machines.proxmox import tasks_vm_snapshots
from portkey_migrate.moves import kinds_init, methods, registry

if TYPE_CHECKING:
    from portkey_migrate.core.model import Plan
    from portkey_migrate.moves.state_machines.lifecycle import Lifecycle


def load_plan(home: Path) -> Plan:
    return session.load_plan(home)


def read_subjects(state: Path) -> dict[str, Any]:
    """All subjects of the journal; {} if there is no journal yet."""
    snapshot = read.load(state, page=None)
    return {one.id: one for one in snapshot.subjects} if snapshot is not None else {}


def lifecycle(subject: str) -> Lifecycle:
    """All states of a subject's kind."""
    return kinds_init.lifecycle(subject.partition("/")[0], "")


def last_state(plan: Plan, subject: str) -> str:
    """Where a rehearsal ends. The first Talos node waits in `installed` for the bootstrap, so for a node the plan says it."""
    items = (item for phase in plan.phases for row in phase.items for item in row if item.subject == subject and subject.startswith("node/"))
    return next((item.to for item in items), lifecycle(subject).gates[-1])


def moving_subjects(state: Path) -> set[str]:
    """Subjects with an unfinished transition."""
    snapshot = read.load(state, page=None)
    return {move.transition.subject for move in snapshot.open} if snapshot is not None else set()


def prerequisites(plan: Plan, subject: str) -> list[tuple[str, str]]:
    """(subject, state) of everything that must move before the subject, in order.

    In the plan, earlier phases take the VM snapshots that every app with data requires.
    """
    method = methods.METHODS.get(plan.method_of(subject))
    has_data = method is not None and method.kind == "app" and method.guarantee.data != "none"
    snapshots = [f"task/{task.name}" for task in plan.tasks.values() if task.method == tasks_vm_snapshots.VM_SNAPSHOTS_TASK.name] if has_data else []
    out: dict[str, str] = dict.fromkeys(snapshots, "done")

    def add(id_: str) -> None:
        kind, _, name = id_.partition("/")
        entry: Any = plan.apps.get(name) if kind == "app" else plan.tasks.get(name) if kind == "task" else None
        for need in entry.needs if entry is not None else ():
            add(need.subject)
            out[need.subject] = need.state

    add(subject)
    return list(out.items())


def window_opens(plan: Plan, subject: str, now: float) -> float | None:
    """When the window of an app opens next; None if it is open or the app has none."""
    app = plan.apps.get(subject.partition("/")[2])
    if app is None or app.window is None:
        return None
    opening = next_opening(app.window, plan.timezone, datetime.fromtimestamp(now, UTC))
    return opening.timestamp() if opening is not None else None


def refusing_checks(error: dict[str, Any]) -> list[str]:
    """The check that an error names, at the beginning or after the name of a step."""
    if error.get("check"):
        return [str(error["check"])]
    checks_by_id = registry.CHECKS
    return [
        part for part in str(error.get("what", "")).replace("\n", " ").split(": ") if part.split(" ")[-1] in checks_by_id and part in checks_by_id
    ][:1]
