"""Adds the plan's subjects to the journal, and updates their phase, position and method. It never changes a state."""

from collections.abc import Callable
from typing import Any, Final

from sqlalchemy import Connection

from portkey_migrate.core import soaks
from portkey_migrate.core.model import Plan, products
from portkey_migrate.core.model.tasks import FINISH_TASK
from portkey_migrate.journal import statements
from portkey_migrate.journal.rows import text

NOT_IN_PLAN: Final = -1  # a subject that is no longer in the plan keeps its rows and can be rolled back
_MOST_TIMED: Final = 500  # apps; for the time that is left, `migrate status` has to read the state of each one

Lifecycles = Callable[[str, str], Any]  # kind, method → the states of such a subject (`kinds.lifecycle`)


def summary(plan: Plan, lifecycles: Lifecycles) -> str:
    """The plan's summary for screens that read only the journal. `kinds`: which states have a special meaning (`state_machines.Lifecycle`)."""
    known: dict[str, dict[str, set[str]]] = {}
    for kind, method in {(subject.partition("/")[0], plan.method_of(subject)) for subject in (*plan.subjects(), FINISH_TASK)}:
        states, life = known.setdefault(kind, {}), lifecycles(kind, method)
        for meaning, several in {"first": [life.first], "prepared": [life.prepared], "done": life.done, "one_way": life.one_way}.items():
            states.setdefault(meaning, set()).update(several)
    return text(
        {
            "name": plan.name,
            "hash": plan.hash,
            "strategy": plan.strategy,
            "timezone": plan.timezone,
            "source": plan.source.kind,
            "target": plan.target.kind,
            "products": products(plan.platforms),
            "apps": len(plan.apps),
            "nodes": len(plan.nodes),
            "tasks": len(plan.tasks),
            "phases": [{"name": phase.name, "goal": phase.goal} for phase in plan.phases],
            "kinds": known,
            "soaks": [*soaks.timeline(plan)] if len(plan.apps) <= _MOST_TIMED else [],
        }
    )


def planned_subjects(plan: Plan) -> dict[tuple[str, str], dict[str, Any]]:
    """Method, phase, position and outage budget of each subject in the plan, by kind and name.

    A subject that was begun keeps the method of its transitions (`rows.recorded_method`).
    """
    phases = {item.subject: phase.name for phase in reversed(plan.phases) for row in phase.items for item in row}
    out = {}
    for position, subject in enumerate(plan.subjects()):
        kind, name = subject.split("/", 1)
        entry = plan.entry(subject)
        outage = entry.outage if entry is not None else 0.0
        out[kind, name] = {"method": plan.method_of(subject), "phase": phases.get(subject, ""), "position": position, "outage": outage}
    return out


class Seeding:
    """The differences between the plan and the journal. `nothing`: there are none."""

    def __init__(self, db: Connection, plan: Plan, lifecycles: Lifecycles) -> None:
        """Compares the plan with the journal."""
        wanted = planned_subjects(plan)
        stored = [dict(cells) for cells in db.execute(statements.PLACES_IN_PLAN).mappings()]
        known = {(cells.pop("kind"), cells.pop("name")): cells for cells in stored}
        self.summary = summary(plan, lifecycles)
        self.new = [
            {"kind": kind, "name": name, "state": lifecycles(kind, place["method"]).first, **place}
            for (kind, name), place in wanted.items()
            if (kind, name) not in known
        ]
        self.moved = [
            {"its_kind": kind, "its_name": name, **place}
            for (kind, name), cells in known.items()
            if (place := wanted.get((kind, name), {**cells, "position": NOT_IN_PLAN})) != cells
        ]
        self.nothing = not (self.new or self.moved or db.scalar(statements.META_VALUE, {"its_name": "plan"}) != self.summary)

    def write(self, db: Connection) -> None:
        """Writes the differences, within an open database transaction."""
        if self.new:
            db.execute(statements.ADD_SUBJECT, self.new)
        if self.moved:
            db.execute(statements.UPDATE_SUBJECT, self.moved)
        db.execute(statements.SET_META, {"name": "plan", "value": self.summary})
