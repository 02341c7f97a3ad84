"""Repeats `migrate advance` as an operator does, until phases are closed. Waits for soaks and windows."""

import itertools
from datetime import datetime
from typing import TYPE_CHECKING, Any, Protocol

from portkey_migrate.commands.rehearsal import subjects
from portkey_migrate.core.model import EXPORTED, Plan
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.state_machines.phase import CLOSED

if TYPE_CHECKING:
    from pathlib import Path

    from portkey_migrate.commands.rehearsal.processes import CommandResult, Lab

_MAX_FAILURES = 3  # commands in a row that failed without progress


class Rehearsal(Protocol):
    """What this module needs of `run.RunningRehearsal`."""

    plan: Plan
    state: Path
    lab: Lab

    def run_command(self, *argv: str) -> CommandResult: ...
    def state_of(self, subject: str) -> str: ...
    def advance(self, subject: str, to: str) -> bool: ...
    def record_refusal(self, result: CommandResult) -> None: ...


def advance_phases(rehearsal: Rehearsal, until: str = "") -> bool:
    """Until the phase `until`, or all of them, are closed. False: it got stuck."""
    failures = 0
    while True:
        states = states_of(rehearsal)
        phases = [f"phase/{phase.name}" for phase in rehearsal.plan.phases]
        if all(states.get(phase) == CLOSED for phase in phases[: phases.index(f"phase/{until}") + 1 if until else None]):
            return True
        result = rehearsal.run_command("advance")
        if states_of(rehearsal) != states:
            failures = 0
            continue
        when = _next_event(rehearsal, result.error)
        if when is not None:
            rehearsal.lab.ask("advance", until=when)
            continue
        failures += 1
        if failures >= _MAX_FAILURES or result.code == 0:
            rehearsal.record_refusal(result)
            return False


def advance_to(rehearsal: Rehearsal, subject: str) -> bool:
    """Everything that comes before a subject in the plan. Snapshots are taken again, as `migrate advance` does it before a conversion."""
    phases = rehearsal.plan.phases
    position = next(n for n, phase in enumerate(phases) if any(item.subject == subject for row in phase.items for item in row))
    if position and not advance_phases(rehearsal, until=phases[position - 1].name):
        return False
    items = [item for row in phases[position].items for item in row]
    before = itertools.takewhile(lambda item: item.subject != subject, items)
    if not all(rehearsal.advance(item.subject, item.to) for item in before):
        return False
    for task in rehearsal.plan.tasks.values():
        method = methods.METHODS.get(task.method)
        if method is not None and method.ages and rehearsal.state_of(f"task/{task.name}") == "done":
            rehearsal.run_command("advance", "task", task.name)
    return True


def advance_subject(rehearsal: Rehearsal, subject: str, to: str) -> bool:
    """Takes a subject to a state. A machine also needs the items that the plan has between two parts of its conversion, such as the bootstrap."""
    items = [item for phase in rehearsal.plan.phases for row in phase.items for item in row]
    parts = [n for n, item in enumerate(items) if item.subject == subject]
    lifecycle = kinds.lifecycle(subject.partition("/")[0], rehearsal.plan.method_of(subject), rehearsal.plan.strategy_of(subject))
    # If everything moves at once, an app stops without the others, but starts only after them.
    moves_alone = subject.startswith("app/") and (not rehearsal.plan.moves_at_once or lifecycle.reached(EXPORTED, to))
    for item in items[parts[0] : parts[-1]] if len(parts) > 1 else ():
        if lifecycle.reached(rehearsal.state_of(subject), to) or (item.subject == subject and lifecycle.reached(item.to, to)):
            break
        if moves_alone and item.subject.startswith("app/") and item.subject != subject:
            continue
        if not rehearsal.advance(item.subject, item.to):
            return False
    return rehearsal.advance(subject, to)


def states_of(rehearsal: Rehearsal) -> dict[str, str]:
    return {name: entry.state for name, entry in subjects.read_subjects(rehearsal.state).items()}


def _next_event(rehearsal: Rehearsal, error: dict[str, Any]) -> float | None:
    """When the next window opens or soak ends. None: time alone changes nothing."""
    if error.get("opens"):
        return datetime.fromisoformat(error["opens"]).timestamp()
    now = rehearsal.lab.ask("stats")["now"]
    soaks = [entry.soak_until.timestamp() for entry in subjects.read_subjects(rehearsal.state).values() if entry.soak_until is not None]
    return min((end + 1 for end in soaks if end > now), default=None)
