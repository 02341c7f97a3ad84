"""The first sentences about a failed move: where the app runs, whether it answers, and for how long it was down.

They are based on the rows of the move, which are part of the error. They claim only what a recorded check has confirmed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.status import app_facts, report_active_writer, serving
from portkey_migrate.commands.report.status.serving import OpenTransition, effect
from portkey_migrate.journal import outages
from portkey_migrate.journal.journal_leftovers import leftovers

_ROLLED_BACK = "PKM-0611"


class FailureSummary(NamedTuple):
    """Replaces the texts of the error that have the same names."""

    what: str  # what has happened
    why: str
    safe: str  # the state that everything is in now


def summarize(code: str, why: str, data: Mapping[str, Any], tz: tzinfo | None, *, others_down: bool = False) -> FailureSummary | None:
    """Returns None if the error is not about a transition. Then its own texts are shown."""
    failed = data.get("failed_transition")
    if not failed or failed["transition"] is None:
        return None
    if code == _ROLLED_BACK:
        return _after_rollback(failed, why, tz, others_down=others_down)
    # The summary replaces the sentence that names the step and the object at which a rollback has stopped.
    cause = getattr(data.get("failed"), "what", "") if failed["transition"].direction == "back" else ""
    return _while_down(failed, "; ".join(filter(None, (cause, why))), tz)


def _after_rollback(failed: Mapping[str, Any], why: str, tz: tzinfo | None, *, others_down: bool) -> FailureSummary:
    subject, rows, now = failed["subject"], failed["rows"], failed["now"]
    downtime = ended_downtime(failed["transitions"], failed["transition"], subject.outage)
    state = f"{subject.id} is {subject.state}.{'' if others_down else ' No action is needed now.'}"
    return FailureSummary(
        f"{rolled_back(subject.id, rows, failed['transition'], now, tz)}{downtime}", why, " ".join([state, *(f"{one}." for one in leftovers(rows))])
    )


def ended_downtime(transitions: Sequence[Any], rollback: Any, limit: float) -> str:
    """` Was down 31s (limit 3m). Up again.`; "" if the move has failed before its downtime. That of an earlier move does not count."""
    seconds = sum(outage.seconds() for outage in outages.outages(transitions) if outage.until is not None and outage.until >= rollback.begun)
    return f" Was down {words.outage(seconds, limit)}. Up again." if seconds else ""


def _while_down(failed: Mapping[str, Any], why: str, tz: tzinfo | None) -> FailureSummary | None:
    """None: the users of the app are served."""
    subject, now = failed["subject"], failed["now"]
    since, seconds = serving.outage(failed["transitions"], now)
    if since is None:
        return None
    active = report_active_writer.describe(OpenTransition(failed["transition"], failed["rows"]), node=app_facts.source_node_in(failed["rows"]))
    runbook = f"To roll back without `migrate`, follow state/undo/{subject.id.replace('/', '-')}.md."
    return FailureSummary(f"{subject.id} {words.down_since(since, now, tz, seconds, subject.outage)}: {active}.", why, runbook)


def rolled_back(subject: str, rows: Sequence[Any], rollback: Any, now: datetime, tz: tzinfo | None) -> str:
    """`app/vaultwarden was rolled back to K3s and answers (200 at 23:41:52).`, from the checks at the end of the rollback."""
    done = [row for row in rows if row.transition == rollback.id and row.done_at is not None]
    answers = [row for row in done if effect(row) in ("answers:source", "serves:source")]
    if not answers:
        return f"{subject} was rolled back."
    last = answers[-1]
    status = (last.result.values if last.result is not None else {}).get("value", "")
    at = " at ".join(part for part in (str(status), words.clock(last.done_at, now, tz)) if part)
    writer = " Only K3s has the volume open." if any(effect(row) == "one-writer:source" for row in done) else ""
    return f"{subject} was rolled back to K3s and answers ({at}).{writer}"
