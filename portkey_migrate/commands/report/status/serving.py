"""Which cluster serves an app, and how it can be rolled back, from the effects that the journal has recorded. Nothing here queries a cluster."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.core.model.shown_details import UsedNodes
from portkey_migrate.core.model.tasks import NOWHERE
from portkey_migrate.core.text import listed
from portkey_migrate.journal import outages
from portkey_migrate.journal.stored_texts import is_inferred
from portkey_migrate.journal.way_back import K3s, Way, WayBack, way_back
lazy from portkey_migrate.journal.guard_file import GuardRecord

# ---- since when a rollback would lose data ----


class RollbackEnd(NamedTuple):
    at: datetime
    why: str
    needs: str = ""  # the machine that the app lacks; "": a rollback is possible, but can lose data

    def sentence(self, now: datetime, tz: tzinfo | None) -> str:
        what = "No rollback is possible" if self.needs else "A rollback can lose data"
        return f"{what} since {words.clock(self.at, now, tz)}: {self.why}"


class RollbackOutlook(NamedTuple):
    """How an app on Talos can go back, and since when it cannot without loss."""

    way: Way = Way.ALONE
    end: RollbackEnd | None = None


def k3s_of(snapshot: Any) -> K3s:
    """A machine can join Talos long after it has left K3s."""
    subjects = [replace(one, since=_left_at(snapshot, one)) if one.kind == "node" else one for one in snapshot.subjects]
    return K3s.of(subjects, snapshot.erased)


def rollbacks(snapshot: Any, guard: GuardRecord | None) -> dict[str, RollbackOutlook]:
    """By subject. `guard`: what `migrate guard` has found."""
    k3s = k3s_of(snapshot)
    out = {}
    for subject in snapshot.subjects:
        past = snapshot.past.get(subject.id)  # an app without data has none, but it needs K3s too
        is_closed = bool(snapshot.finish) or snapshot.means(subject, "one_way")
        answer = way_back(subject, past.check_records if past is not None else (), k3s, is_closed=is_closed)
        has_end = subject.kind == "app" and subject.serves == "target" and not is_closed
        out[subject.id] = RollbackOutlook(answer.way, _end(snapshot, subject.id, answer, guard) if has_end else None)
    return out


def _end(snapshot: Any, app: str, answer: WayBack, guard: GuardRecord | None) -> RollbackEnd | None:
    if answer.machine is not None:
        return RollbackEnd(_left_at(snapshot, answer.machine), answer.why, answer.machine.name)
    if guard is None or snapshot.untrusted or app not in snapshot.past:
        return None
    at, why = guard.why_ended(app, snapshot.past[app].moves)
    return RollbackEnd(datetime.fromisoformat(at), why) if at else None


def source_node(rows: Sequence[Any]) -> str:
    """The nodes on K3s that last had the app's images open, as text; "" if no check recorded them."""
    checked = [row for row in rows if row.item.get("effect") == "one-writer:source" and row.done_at is not None and row.result is not None]
    used = UsedNodes.of(checked[-1].result) if checked else None
    return listed(used.nodes) if used else ""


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


#: Scripts read these as `back` in JSON.
_NOTES = {
    Way.CLOSED: "not possible",
    Way.DESTROYED: "not possible",
    Way.WITH_ALL: "with migrate rollback all",
    Way.AFTER_MACHINE: "after {machine} is rolled back",
    Way.BY_HAND: "by hand",
    Way.IF_VOLUMES_EXIST: "if K3s has its volumes",
    Way.ALONE: "with migrate rollback",
}


def rollback_note(snapshot: Any, subject: Any, serves: str, moving: OpenTransition | None, rollback: RollbackOutlook) -> str:
    """How the app can be rolled back. It says nothing about data, because that needs a recorded check."""
    if moving is not None and moving.transition.direction == "back":
        return "a rollback has begun"
    if serves == "Talos" or rollback.way is Way.CLOSED:
        return _NOTES[rollback.way].format(machine=rollback.end.needs if rollback.end else "")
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
_WITHIN_A_CLUSTER = (
    ("sent", "starts:machine", "the app is starting"),
    ("sent", "copies:machine", "the app has stopped, and its volumes are moving to another node"),
    ("sent", "stops:machine", "the app is stopping"),
)
_FORWARD = (
    *_WITHIN_A_CLUSTER,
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
    *_WITHIN_A_CLUSTER,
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
