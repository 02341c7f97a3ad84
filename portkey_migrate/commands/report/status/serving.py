"""Which cluster serves an app, and how it can be rolled back, from the effects that the journal has recorded. Nothing here queries a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, tzinfo
from typing import TYPE_CHECKING, Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.core.model.tasks import ADOPTED, ALL_AT_ONCE, FREE_K3S_DISKS, NOWHERE, STOPPED_NODE
from portkey_migrate.core.text import listed
from portkey_migrate.journal import outages
from portkey_migrate.journal.stored_texts import is_inferred

if TYPE_CHECKING:
    from portkey_migrate.journal.guard_file import GuardRecord

# ---- since when a rollback would lose data ----


class RollbackEnd(NamedTuple):
    at: datetime
    why: str
    needs: str = ""  # the machine that must be rolled back first; "": a rollback is possible, but can lose data
    is_final: bool = False  # that machine cannot return to K3s either

    def sentence(self, now: datetime, tz: tzinfo | None) -> str:
        what = "No rollback is possible" if self.needs else "A rollback can lose data"
        return f"{what} since {words.clock(self.at, now, tz)}: {self.why}"


def rollback_ends(snapshot: Any, guard: GuardRecord | None) -> dict[str, RollbackEnd]:
    """By app. `guard`: what `migrate guard` has found."""
    last, out = last_machine(snapshot), {}
    for subject in snapshot.subjects:
        if subject.kind != "app" or subject.serves != "target" or snapshot.means(subject, "one_way") or snapshot.finish:
            continue
        past = snapshot.past.get(subject.id)  # an app without data has none, but it needs K3s too
        at, why = guard.why_ended(subject.id, past.moves) if past is not None and guard is not None and not snapshot.untrusted else ("", "")
        if last is not None and (k3s_is_destroyed(snapshot) or subject.strategy != ALL_AT_ONCE):
            out[subject.id] = RollbackEnd(_left_at(snapshot, last), f"K3s has ended with {last.name}", last.name, k3s_is_destroyed(snapshot))
        elif at:
            out[subject.id] = RollbackEnd(datetime.fromisoformat(at), why)
    return out


def k3s_is_destroyed(snapshot: Any) -> bool:
    """Whether the disks of K3s are gone, with which it could start again. That of its last machine is enough, unless all have stopped together."""
    last = last_machine(snapshot)
    needed = {node.id for node in snapshot.subjects if last is None or node is last or node.method == STOPPED_NODE}
    return bool(needed & snapshot.erased) or any(task.method == FREE_K3S_DISKS and snapshot.means(task, "done") for task in snapshot.subjects)


def last_machine(snapshot: Any) -> Any | None:
    """The node with which K3s has ended. None: K3s still has a machine."""
    machines = [one for one in snapshot.subjects if one.kind == "node" and one.method in ("convert", STOPPED_NODE)]
    if any(snapshot.means(one, "first") or one.state == "drained" for one in machines):
        return None
    return max(machines, key=lambda one: _left_at(snapshot, one), default=None)


def source_node(rows: Sequence[Any]) -> str:
    """The nodes on K3s that last had the app's images open, as text; "" if no check recorded them."""
    checked = [row for row in rows if row.item.get("effect") == "one-writer:source" and row.done_at is not None and row.result is not None]
    return listed([str(node) for node in checked[-1].result.values.get("nodes") or ()]) if checked else ""


def _left_at(snapshot: Any, node: Any) -> datetime:
    past = snapshot.past.get(node.id)
    times = [move.ended for move in past.moves if move.reaches in ("removed", "detached") and move.ended is not None] if past is not None else []
    at: datetime = times[-1] if times else node.since
    return at


# ---- which cluster serves ----

#: `Subject.serves` as a screen shows it. An app that was never routed elsewhere is served as before the migration.
CLUSTERS = {"": "K3s", "source": "K3s", "target": "Talos", "nobody": "nobody", NOWHERE: ""}


class OpenTransition(NamedTuple):
    """An unfinished transition with its rows."""

    transition: Any
    rows: Sequence[Any]

    @property
    def position(self) -> tuple[int, str]:
        """The number and name of the first row that is not done."""
        for number, row in enumerate(self.rows, 1):
            if row.done_at is None:
                return number, row.name
        return len(self.rows), "all steps done"

    @property
    def unconfirmed_row(self) -> Any | None:
        """The newest row that was sent and has no result, for example after a crash."""
        return next((row for row in reversed(self.rows) if row.attempt and row.done_at is None), None)


def effect(row: Any) -> str:
    """The recorded effect of a row or of an entry check's result (`core/model/effects.py`)."""
    return str((row.item if hasattr(row, "item") else row.data).get("effect", ""))


def is_restored(row: Any) -> bool:
    """Whether a restore has recorded the result of a row, so that its true time is earlier and unknown."""
    return row.result is not None and is_inferred(row.result.message)


def switch_unconfirmed(moving: OpenTransition | None) -> bool:
    """Whether this move has switched the traffic, and no check has confirmed yet that users reach the app."""
    rows = moving.rows if moving is not None else ()
    return any(row.attempt and effect(row).startswith("routes:") for row in rows) and not any(
        row.done_at and effect(row).startswith("serves:") for row in rows
    )


def rollback_note(snapshot: Any, subject: Any, serves: str, moving: OpenTransition | None, end: RollbackEnd | None) -> str:
    """How the app can be rolled back. It says nothing about data, because that needs a recorded check."""
    if moving is not None and moving.transition.direction == "back":
        return "a rollback has begun"
    if snapshot.means(subject, "one_way") or snapshot.finish:
        return "not possible"
    if serves == "Talos":
        how = "with migrate rollback all" if subject.strategy == ALL_AT_ONCE else "with migrate rollback"
        how = "by hand" if subject.method == ADOPTED else how
        how = f"after {end.needs} is rolled back" if end is not None and end.needs else how
        if k3s_is_destroyed(snapshot) and (subject.strategy == ALL_AT_ONCE or last_machine(snapshot) is not None):
            return "not possible"
        # A machine is erased only after the commit of each app that had data on it.
        return "if K3s has its volumes" if snapshot.erased and (subject.method, subject.state) == ("copy", "committed") else how
    if moving is None:
        return "" if snapshot.means(subject, "first") else "still on K3s"
    return "with migrate rollback" if moving.transition.outcome == "parked" else "automatic if a step fails"


def outage(transitions: Sequence[Any], now: datetime) -> tuple[datetime | None, float]:
    """Since when the app is down (None: it is not), and the length of its newest outage in seconds."""
    newest = next(reversed(outages.outages(transitions)), None)
    if newest is None:
        return None, 0.0
    return (newest.since if newest.until is None else None), newest.seconds(now)


# ---- which cluster may write ----

UNKNOWN_WRITER = "the active writer is unknown"

#: (condition, effect, text). The first entry that applies is used. Conditions: `sent`: its first attempt is on disk; `passed`: it ended without a
#: warning; `done`: it was sent and verified, or it ended with a warning.
_FORWARD = (
    ("sent", "routes:target", "traffic is being switched to Talos, result not confirmed yet"),
    ("passed", "one-writer:target", "only Talos has the RBD image open, users are not sent there yet"),
    ("sent", "starts:target", "Talos is starting the app"),
    ("done", "blocks-writer:source", "the old writer on K3s is blocked from Ceph"),
    ("passed", "stopped:source", "the app has stopped on K3s"),
    ("done", "stopped:source", "{node} does not respond, its access to Ceph has to be blocked first"),
    ("passed", "pods-ended:source", "the Pods on K3s have stopped, {node} has not responded since"),
    ("sent", "stops:source", "K3s is stopping the app"),
    ("sent", "blocks-starts:source", "K3s is stopping the app"),
)
_BACK = (
    ("sent", "starts:source", "K3s is starting the app"),
    ("sent", "allows-starts:source", "Pod starts on K3s are allowed again"),
    ("passed", "pods-ended:source", "the old Pods on K3s have ended"),
    ("passed", "stopped:target", "the app has stopped on Talos"),
    ("passed", "pods-ended:target", "the Pods on Talos have stopped"),
    ("sent", "stops:target", "Talos is stopping the app"),
    ("sent", "routes:nobody", "Talos is stopping the app"),
)


def describe_writer(moving: OpenTransition | None, *, past: Any = None) -> str:
    """Which cluster may write the data of an app that is down, as far as the journal has evidence.

    A clause for the first line. `past`: the earlier moves of the app, whose checks count if they ran in the same outage.

    "No writer is active" needs a check that saw it. Without one, the writer is unknown.
    """
    rows = [*_in_this_outage(past), *(moving.rows if moving is not None else ())]
    node = source_node(past.rows if past is not None else rows)
    back = moving is not None and moving.transition.direction == "back"
    for condition, what, text in _BACK if back else _FORWARD:
        if any(effect(row) == what and _meets(row, condition) for row in rows):
            return text.format(node=node or "its node")
    return UNKNOWN_WRITER


def _in_this_outage(past: Any) -> Sequence[Any]:
    newest = next(reversed(outages.outages(past.moves)), None) if past is not None else None
    return [row for row in past.rows if row.transition >= newest.began.id] if newest is not None and newest.until is None else []


def _meets(row: Any, condition: str) -> bool:
    verdict = row.result.verdict if row.result is not None else ""
    if condition == "sent":
        return bool(row.attempt)
    if condition == "passed":
        return row.done_at is not None and verdict != "warn"
    return row.done_at is not None and (bool(row.attempt) or verdict == "warn")
