"""Since when, and why, an app that runs on Talos can no longer be rolled back without loss."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, tzinfo
from typing import TYPE_CHECKING, Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.core.model.tasks import ALL_AT_ONCE

if TYPE_CHECKING:
    from portkey_migrate.journal.guard_file import GuardRecord


class RollbackEnd(NamedTuple):
    at: datetime
    why: str
    needs: str = ""  # the machine that must be rolled back first; "": a rollback is possible, but can lose data
    is_final: bool = False  # that machine cannot return to K3s either

    def sentence(self, now: datetime, tz: tzinfo | None) -> str:
        what = "No rollback is possible" if self.needs else "A rollback can lose data"
        return f"{what} since {words.clock(self.at, now, tz)}: {self.why}"


def ends(snapshot: Any, guard: GuardRecord | None) -> dict[str, RollbackEnd]:
    """By app. `guard`: what `migrate guard` has found."""
    last, out = last_machine(snapshot), {}
    for subject in snapshot.subjects:
        past = snapshot.past.get(subject.id)
        if past is None or subject.serves != "target" or snapshot.means(subject, "one_way") or snapshot.finish:
            continue
        at, why = guard.why_ended(subject.id, past.moves) if guard is not None and not snapshot.untrusted else ("", "")
        if last is not None and (k3s_is_destroyed(snapshot) or subject.strategy != ALL_AT_ONCE):
            out[subject.id] = RollbackEnd(_left_at(snapshot, last), f"K3s has ended with {last.name}", last.name, k3s_is_destroyed(snapshot))
        elif at:
            out[subject.id] = RollbackEnd(datetime.fromisoformat(at), why)
    return out


def k3s_is_destroyed(snapshot: Any) -> bool:
    """Whether the disks of K3s are gone, with which it could start again."""
    from portkey_migrate.core.model.tasks import FREE_K3S_DISKS

    return snapshot.k3s_is_destroyed or any(one.method == FREE_K3S_DISKS and snapshot.means(one, "done") for one in snapshot.subjects)


def last_machine(snapshot: Any) -> Any | None:
    """The node with which K3s has ended. None: K3s still has a machine."""
    from portkey_migrate.core.model.tasks import STOPPED_NODE

    machines = [one for one in snapshot.subjects if one.kind == "node" and one.method in ("convert", STOPPED_NODE)]
    if any(snapshot.means(one, "first") or one.state == "drained" for one in machines):
        return None
    return max(machines, key=lambda one: _left_at(snapshot, one), default=None)


def source_nodes(rows: Sequence[Any]) -> list[str]:
    """The nodes on K3s that last had the app's images open; [] if no check recorded them."""
    checked = [row for row in rows if row.item.get("effect") == "one-writer:source" and row.done_at is not None and row.result is not None]
    return [str(node) for node in checked[-1].result.values.get("nodes") or ()] if checked else []


def _left_at(snapshot: Any, node: Any) -> datetime:
    past = snapshot.past.get(node.id)
    times = [move.ended for move in past.moves if move.reaches in ("removed", "detached") and move.ended is not None] if past is not None else []
    at: datetime = times[-1] if times else node.since
    return at
