"""Recipes: the order in which a method moves an app or completes a task. `moves/methods.py` lists all methods.

A method has two functions. `forward(app, inventory)` returns the items that lead to each state, `back(app, inventory)` the items of a rollback to
each state.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from portkey_migrate.core import steps
from portkey_migrate.core.items import ALWAYS, Check, Item, Question, Recipe, Undo
from portkey_migrate.core.model import Change
from portkey_migrate.core.model.tasks import ROLLING


@dataclass(frozen=True)
class Guarantee:
    """What a method guarantees about the data of an app. Each transition records it, and the screens show only what was recorded."""

    #: The app has none, or both clusters use the same volumes or NFS folders, one after the other, or the files are copied.
    data: Literal["unknown", "none", "same-volume", "same-files", "copied"] = "unknown"
    writes: Literal["unknown", "none", "kept", "lost"] = "unknown"  # what a rollback does with data that was written after the switchover


@dataclass(frozen=True)
class Method:
    """How one kind of app is moved, or how a task is done."""

    name: str
    forward: Callable[[Any, Any], Recipe]
    back: Callable[[Any, Any], Recipe]
    rollback_seconds: float = 0.0  # the part of the limit for the downtime that is kept for an automatic rollback
    outage_states: tuple[str, ...] = ()  # the states in which users are down; (): none
    words: Mapping[str, str] = field(default_factory=dict)  # texts for the screens: `moves`, `back`, …
    kind: str = "app"
    guarantee: Guarantee = Guarantee()
    rollback_checks: tuple[str, ...] = ()  # checks that must pass before a rollback begins
    #: Of a task: checks whether its result is still valid. If one fails, the task can be done again.
    expiry_checks: tuple[str, ...] = ()
    follows_k3s: bool = False  # of a task: it copies what K3s has now, and runs again before an app moves if K3s has more
    needs_k3s: bool = False  # of a task: its result cannot be renewed after K3s has ended
    expires_after: float = 0.0  # of a task: seconds after which its result is too old, and the task can be done again. 0: never
    next: Mapping[str, str] = field(default_factory=dict)  # gate → what the next `migrate advance` does, for the operator
    outage_task: str = ""  # the task that asks before all apps stop together, and asks again after all of them were rolled back
    expires_with_rollback: bool = False  # of a task: its result is too old after an app was rolled back
    before_target: tuple[str, ...] = ()  # states that are reached before Talos exists, so checks that read it are left out
    renews_results: bool = False  # results that are too old, such as snapshots, are renewed before it
    connects: bool = True  # False: it needs no connection to the clusters
    rolls_back: bool = True  # False: if it fails, it is not rolled back automatically but waits for the operator
    strategy: str = ROLLING

    @property
    def ages(self) -> bool:
        """Of a task: whether time alone can spoil its result."""
        return bool(self.expires_after or self.expiry_checks) and not self.follows_k3s


def nothing_to_undo(task: object, inventory: object) -> Recipe:
    return {"todo": []}


#: What `migrate advance` does after each gate of an app.
APP_NEXT = {"prepared": "switch users over to Talos", "protected": "complete the move"}


def applicable(back: Iterable[Item], recorded_changes: Mapping[str, Change], *, switchover_attempted: bool) -> Iterator[Item]:
    """The items of a rollback that are needed: undos of steps that were begun, other steps after the switchover, and checks that follow one of them.

    `recorded_changes` holds the changes since the subject was last in the state that it is rolled back to, without those already rolled back.
    """
    back = list(back)
    checks_needed = switchover_attempted or not any(isinstance(item, (Undo, steps.Step)) for item in back)  # a rollback can only ask something
    # Only an undo that is needed takes back the step that it goes over. Without it, a route that was never switched would stay closed.
    would_stay = {item.over.name for item in back if isinstance(item, Undo) and item.over and item.step.name not in recorded_changes}
    for item in back:
        if isinstance(item, Undo):
            needed = item.step.name in recorded_changes
        elif isinstance(item, steps.Step):
            needed = (switchover_attempted or item.rolls_back(recorded_changes)) and item.name not in would_stay
        elif isinstance(item, (Check, Question)) and item.follows:
            needed = item.follows in (ALWAYS, *recorded_changes)
        else:
            needed = checks_needed
        checks_needed = checks_needed or needed
        if needed:
            yield item
