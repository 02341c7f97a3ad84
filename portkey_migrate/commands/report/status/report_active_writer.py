"""Which cluster may write the data of an app that is down, as far as the journal has evidence.

"No writer is active" needs a check that saw it. Without one, the writer is unknown.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from portkey_migrate.commands.report.status.serving import OpenTransition, effect
from portkey_migrate.journal import outages

UNKNOWN = "the active writer is unknown"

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


def describe(moving: OpenTransition | None, *, node: str = "", past: Any = None) -> str:
    """A clause for the first line. `past`: the earlier moves of the app, whose checks count if they ran in the same outage."""
    rows = [*_in_this_outage(past), *(moving.rows if moving is not None else ())]
    back = moving is not None and moving.transition.direction == "back"
    for condition, what, text in _BACK if back else _FORWARD:
        if any(effect(row) == what and _meets(row, condition) for row in rows):
            return text.format(node=node or "its node")
    return UNKNOWN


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
