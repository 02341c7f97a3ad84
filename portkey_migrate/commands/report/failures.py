"""An error on the screen and as a document: code, what happened, why, the current state, the next command.

The first sentences about a failed move say where the app runs, whether it answers, and for how long it was down. They are based on the rows of the
move, which are part of the error, and claim only what a recorded check has confirmed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import fixes, formats, words
from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status import serving
from portkey_migrate.commands.report.status.serving import OpenTransition, effect
from portkey_migrate.core.errors import SAFE_UNCHANGED, MigrateError
from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.model.results import NEEDS_ACTION
from portkey_migrate.journal import outages
from portkey_migrate.journal.to_undo import leftovers

# ---- the summary of a failed move ----

_ROLLED_BACK = "PKM-0611"


class FailureSummary(NamedTuple):
    """Replaces the texts of the error that have the same names."""

    what: str  # what has happened
    why: str
    safe: str  # the state that everything is in now


def _texts(error: MigrateError, tz: tzinfo | None) -> FailureSummary:
    """An error that is not about a transition keeps its own texts."""
    own, failed = FailureSummary(error.what, error.why, error.safe), error.data.get("failed_transition")
    if not failed or failed["transition"] is None:
        return own
    if error.code == _ROLLED_BACK:
        return _after_rollback(failed, error.why, tz, others_down=bool(error.down or error.others))
    # The summary replaces the sentence that names the step and the object at which a rollback has stopped.
    cause = getattr(error.data.get("failed"), "what", "") if failed["transition"].direction == "back" else ""
    return _while_down(failed, "; ".join(filter(None, (cause, error.why))), tz) or own


def _after_rollback(failed: Mapping[str, Any], why: str, tz: tzinfo | None, *, others_down: bool) -> FailureSummary:
    subject, rows, now = failed["subject"], failed["rows"], failed["now"]
    downtime = ended_downtime(failed["transitions"], failed["transition"], subject.outage)
    results = (row.result for row in rows if row.transition == failed["transition"].id and row.result is not None)
    actions = "".join(f" {result.values[NEEDS_ACTION]}" for result in results if NEEDS_ACTION in result.values)
    state = f"{subject.id} is {subject.state}.{actions if actions or others_down else ' No action is needed now.'}"
    return FailureSummary(
        f"{rolled_back(subject.id, rows, failed['transition'], now, tz)}{downtime}", why, " ".join([state, *(f"{one}." for one in leftovers(rows))])
    )


def ended_downtime(transitions: Sequence[Any], rollback: Any, limit: float, wait: float = 0.0) -> str:
    """` Was down 31s (limit 3m). Up again.`; "" if the move has failed before its downtime. That of an earlier move does not count."""
    seconds = sum(outage.seconds() for outage in outages.outages(transitions) if outage.until is not None and outage.until >= rollback.begun)
    return f" Was down {words.outage(seconds, limit)}.{f' {words.waited(seconds, wait)}.' if wait else ''} Up again." if seconds else ""


def _while_down(failed: Mapping[str, Any], why: str, tz: tzinfo | None) -> FailureSummary | None:
    """None: the users of the app are served."""
    subject, now = failed["subject"], failed["now"]
    since, seconds = serving.outage(failed["transitions"], now)
    if since is None:
        return None
    active = serving.describe_writer(OpenTransition(failed["transition"], failed["rows"]))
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


# ---- the screen and the document ----

MOST_FAULTS = 10
#: The lines of a fix that need a Pod of the app.
_ABOUT_A_POD = re.compile(r"^kubectl .* logs \S+ --all-containers --tail=.*|^look at the Pods of the app.*", re.MULTILINE)


def screen(error: MigrateError, terminal: Terminal, *, tz: tzinfo | None = None) -> str:
    """The error on stderr. Each fault of a plan has its own line, so that an editor can jump to it."""
    return formats.render(Failure(error, tz=tz), "table", terminal)


class Failure(NamedTuple):
    """An error as a page."""

    error: MigrateError
    every_fault: bool = False
    tz: tzinfo | None = None
    with_logs: bool = False  # only for a terminal: logs can contain secrets that were not recognized, so they must not get into a file

    def names(self) -> list[str]:
        return [self.error.code]

    def document(self) -> dict[str, Any]:
        return document(self.error)

    def blocks(self, *, wide: bool) -> list[Block]:
        error = self.error
        what, why, safe = _texts(error, self.tz)
        out: list[Block] = [Line(what, indent=4, prefix=f"✖ {error.code} ")]
        faults = error.data.get("faults") or []
        shown = faults if self.every_fault else faults[:MOST_FAULTS]
        out += [Line(str(fault), indent=4) for fault in shown]
        out += [Line(f"and {len(faults) - len(shown)} more")] if len(faults) > len(shown) else []
        fix_lines = _fixes(error)
        redundant = (
            bool(faults) or bool(_lock_holder(error)) or why in fix_lines or why == "\n".join(fix_lines)
        )  # other lines contain the reason already
        out += _labelled("why", "" if redundant else why)
        out += [Verbatim(tuple(f"    {line}" for line in error.data["trace"].splitlines()))] if error.data.get("trace") else []
        out += _logs(error) if self.with_logs else []
        out += [block for n, line in enumerate(fix_lines) for block in fixes.blocks(line, f"    {'' if n else 'fix':<7}")]
        for label, value in _lock_holder(error):
            out += _labelled(label, str(value or ""))
        out += _labelled("state", _safe(error, safe))
        out += [block for failure in _other_failures(error, self.tz) for block in _labelled("also", failure)]
        out += [block for outage in _down(error, what + safe) for block in _labelled("down", outage)]
        return [*out, *_commands("next", "or", words.commands(error.hint))]


def _other_failures(error: MigrateError, tz: tzinfo | None) -> Iterator[str]:
    """A sentence for each further subject that has failed in the same command. It says for how long that one was down."""
    for subject, other in error.others.items():
        what, why, _ = _texts(other, tz)
        text = what if what == other.what or not why else f"{what} Reason: {why}"
        yield text if text.startswith(subject) else f"{subject}: {text}"


def _safe(error: MigrateError, safe: str) -> str:
    """During an outage "Nothing was changed" could be read as "no app is down"."""
    return "" if error.down and safe == SAFE_UNCHANGED else safe


def _down(error: MigrateError, shown: str) -> list[str]:
    """The apps that are down, except those that the message already names."""
    return [one for one in error.down if one.partition(" since ")[0] not in shown]


def _fixes(error: MigrateError) -> list[str]:
    """The lines that say how to fix it, to commit or to type."""
    failed = error.data.get("failed")  # the error that caused a rollback or stopped a move
    result = error.data.get("result") or (failed.data.get("result") if isinstance(failed, MigrateError) else None)
    fix = str(getattr(result, "fix", "") or "")
    if error.code == _ROLLED_BACK:  # the rollback has deleted the Pods on Talos, and only their events stay
        fix = _ABOUT_A_POD.sub("", fix).replace(" describe pod/", " events --for pod/")
    return [line for line in fix.split("\n") if line.strip()]


def document(error: MigrateError) -> dict[str, Any]:
    """`kind: Error`, for `-o json`. Its times are UTC."""
    what, why, safe = _texts(error, UTC)
    out = {
        "apiVersion": API_VERSION,
        "kind": "Error",
        "code": error.code,
        "exit": error.exit,
        "what": what,
        "why": why,
        "safe": _safe(error, safe),
        "next": words.commands(error.hint),
    }
    if error.down:
        out["down"] = list(error.down)
    if error.others:
        out["also"] = list(_other_failures(error, UTC))
    check = _detail(error, "check")
    if check:
        out["check"] = check
    if isinstance(error.data.get("opens"), datetime):
        out["opens"] = error.data["opens"].isoformat()
    if _fixes(error):
        out["fix"] = _fixes(error)
    if error.data.get("faults"):
        out["faults"] = [str(fault) for fault in error.data["faults"]]
    if not _lock_holder(error):
        return out
    since = error.data.get("since")
    at = since.isoformat() if isinstance(since, datetime) else since
    return {**out, "holder": {**{name: error.data.get(name) for name in ("who", "host", "pid", "doing")}, "since": at}}


def _detail(error: MigrateError, key: str) -> Any:
    """From the data of the error, or else of the one that has caused its rollback or stopped its move."""
    failed = error.data.get("failed")
    return error.data.get(key) or (_detail(failed, key) if isinstance(failed, MigrateError) else None)


def _logs(error: MigrateError) -> list[Block]:
    """The ends of logs, if they were read for this error or for the one that caused it."""
    out: list[Block] = []
    for title, lines, command in _detail(error, "log_excerpts") or ():
        out += _labelled("log", title)
        out += [Line(line, indent=14, prefix=" " * 12) for line in lines]
        out += [Command(command, label=" " * 11)] if command and error.code != _ROLLED_BACK else []
    return out


def _labelled(label: str, text: str) -> list[Block]:
    return fixes.with_commands(Line(text, indent=12, prefix=f"    {label:<8}")) if text else []


def _commands(first: str, others: str, lines: Sequence[str]) -> list[Block]:
    """Commands and other lines to copy."""
    return [Command(line, label=f"    {first if n == 0 else others:<7}") for n, line in enumerate(lines)]


def _lock_holder(error: MigrateError) -> list[tuple[str, Any]]:
    """The other operator who holds the lock: who, where, since when and which command."""
    if error.code != "PKM-0501" or not error.data.get("pid"):
        return []
    data = error.data
    since = data["since"].strftime("%Y-%m-%d %H:%M:%S UTC") if isinstance(data.get("since"), datetime) else data.get("since")
    advice = f"If that process hangs, run kill -9 {data['pid']} on {data.get('host')}. This releases the lock, and the next command continues."
    return [("who", f"{data.get('who')}@{data.get('host')} (pid {data['pid']})"), ("since", since), ("running", data.get("doing")), ("stuck", advice)]
