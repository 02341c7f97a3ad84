"""Decides whether an app that runs on Talos can go back to K3s, for all screens. It has no effects.

The first row that fits decides:

    facts                                                                 way
    `migrate finish` has begun, or the state of the app is final          CLOSED
    the disks are destroyed with which K3s could start again              DESTROYED
    all apps have moved at once                                           WITH_ALL
    a machine with an old volume has left K3s, and its disk is erased     DESTROYED
    K3s has ended, or a machine with an old volume has left it            AFTER_MACHINE
    the app was moved by hand                                             BY_HAND
    a machine that may have an old volume has left K3s since the commit   IF_VOLUMES_EXIST
    none of these                                                         ALONE

This is what the journal knows. Before a rollback begins, the check `rollback-is-possible` asks K3s itself. That check also records where the old
volumes are.
"""

from collections.abc import Sequence
from collections.abc import Set as AbstractSet
from enum import Enum, auto
from typing import NamedTuple

from portkey_migrate.core.model.shown_details import OldVolumes
from portkey_migrate.core.model.tasks import ADOPTED, ALL_AT_ONCE, FREE_K3S_DISKS, STOPPED_NODE
from portkey_migrate.journal.rows import CheckRecord, Subject


class Way(Enum):
    CLOSED = auto()
    DESTROYED = auto()
    WITH_ALL = auto()
    AFTER_MACHINE = auto()
    BY_HAND = auto()
    IF_VOLUMES_EXIST = auto()
    ALONE = auto()


class WayBack(NamedTuple):
    """A row of the table above."""

    way: Way
    machine: Subject | None = None  # the one that the app lacks
    why: str = ""


class K3s(NamedTuple):
    """What remains of K3s."""

    left: Sequence[Subject]  # the machines that have left it
    last: Subject | None  # the one with which it has ended; None: it still has a machine
    erased: AbstractSet[str]  # the ids of those whose disk was overwritten
    is_destroyed: bool  # it cannot start again

    @classmethod
    def of(cls, subjects: Sequence[Subject], erased: AbstractSet[str]) -> K3s:
        """The disk of its last machine is enough to start K3s, unless all have stopped together."""
        machines = [node for node in subjects if node.kind == "node" and node.method in ("convert", STOPPED_NODE)]
        left = [node for node in machines if node.state not in ("k3s", "drained")]
        last = max(left, key=_since) if left and len(left) == len(machines) else None
        needed = {node.id for node in machines if node is last or node.method == STOPPED_NODE}
        is_freed = any(task.method == FREE_K3S_DISKS and task.state == "done" for task in subjects)
        return cls(left, last, erased, is_freed or not needed.isdisjoint(erased))

    @property
    def end(self) -> str:
        return f"K3s was decommissioned with {self.last.name}" if self.last else ""


def way_back(app: Subject, records: Sequence[CheckRecord], k3s: K3s, *, is_closed: bool) -> WayBack:
    """`app` has the method and the strategy of its move. `records`: its entry checks, the oldest first."""
    places = _machines_of_volumes(app, records)
    holders = [node for node in k3s.left if node.name in places]
    erased = [node for node in holders if node.id in k3s.erased]
    holder = next(iter(erased or holders), None)
    volume_has_left = f"{holder.name} has left K3s with an old volume of {app.name}" if holder else ""
    may_lack_volume = "" in places and app.state == "committed" and any(_since(node) >= _since(app) for node in k3s.left)
    table = (
        (is_closed, WayBack(Way.CLOSED)),
        (k3s.is_destroyed, WayBack(Way.DESTROYED, k3s.last, k3s.end)),
        (app.strategy == ALL_AT_ONCE, WayBack(Way.WITH_ALL)),
        (bool(erased), WayBack(Way.DESTROYED, holder, volume_has_left)),
        (k3s.last is not None, WayBack(Way.AFTER_MACHINE, k3s.last, k3s.end)),
        (holder is not None, WayBack(Way.AFTER_MACHINE, holder, volume_has_left)),
        (app.method == ADOPTED, WayBack(Way.BY_HAND)),
        (may_lack_volume, WayBack(Way.IF_VOLUMES_EXIST)),
    )
    return next((answer for fits, answer in table if fits), WayBack(Way.ALONE))


def _machines_of_volumes(app: Subject, records: Sequence[CheckRecord]) -> Sequence[str]:
    """The name "" stands for an unknown machine. A move that a restore has inferred from the clusters has no entry checks."""
    for record in reversed(records):
        if found := OldVolumes.of(record.result):
            return found.volume_machines
    return [""] if app.method == "copy" else []


def _since(subject: Subject) -> float:
    return subject.since.timestamp() if subject.since else 0.0
