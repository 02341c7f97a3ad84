"""An error on the screen and as a document: code, what happened, why, the current state, the next command.

The first sentences about a failed move say where the app runs, whether it answers, and for how long it was down. They are based on the rows of the
move, which are part of the error, and claim only what a recorded check has confirmed.
"""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import fixes, words
from portkey_migrate.commands.report.drawing.first_screen import Detail, fitted, rest_line
from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim
from portkey_migrate.commands.report.status import serving
from portkey_migrate.commands.report.status.serving import OpenTransition, effect
from portkey_migrate.core.errors import FailedMove, Locked, MigrateError, NotVerified, OutsideWindow, PlanInvalid, RolledBack
from portkey_migrate.core.hints import Fix, LookAtPod
from portkey_migrate.core.model import API_VERSION
from portkey_migrate.journal import outages
from portkey_migrate.journal.to_undo import leftovers

# ---- the summary of a failed move ----

_FAILURES = {"stops:source": "did not stop on K3s", "starts:target": "did not start on Talos", "answers:target": "did not work on Talos"}


class FailureSummary(NamedTuple):
    """Replaces the texts of the error that have the same names."""

    what: str  # what has happened
    why: str
    safe: str  # the state that everything is in now


def _texts(error: MigrateError, tz: tzinfo | None) -> FailureSummary:
    """An error that is not about a transition keeps its own texts."""
    own, failed = FailureSummary(error.what, error.why, error.safe), error.move
    if not failed or failed.transition is None:
        return own
    if isinstance(error, RolledBack):
        return _after_rollback(error, failed, tz)
    # The summary replaces the sentence that names the step and the object at which the transition has stopped.
    cause = error.failed.what if error.failed is not None else ""
    return _while_down(failed, "; ".join(filter(None, (cause, error.why))), tz) or own


def _what_failed(error: MigrateError) -> str:
    """What the app did not do, if the effect of the failed row says that."""
    return _FAILURES.get(error.failed.effect, "") if isinstance(error, RolledBack) and isinstance(error.failed, NotVerified) else ""


def _after_rollback(error: RolledBack, failed: FailedMove, tz: tzinfo | None) -> FailureSummary:
    subject, rows, now = failed.subject, failed.rows, failed.now
    downtime = ended_downtime(failed.transitions, failed.transition, subject.outage)
    results = [row.result for row in rows if row.transition == failed.transition.id and row.result is not None]
    if isinstance(error.failed, NotVerified) and error.failed.result is not None:
        results.append(error.failed.result)
    actions = "".join(f" {result.needs_action}" for result in results if result.needs_action)
    state = f"{subject.id} is {subject.state}.{actions if actions or error.down or error.others else ' No action is needed now.'}"
    beginning = f"{subject.name} {_what_failed(error) or 'could not move'}. It" if subject.kind == "app" else subject.id
    what = f"{rolled_back(beginning, rows, failed.transition, now, tz)}{downtime}"
    return FailureSummary(what, error.why, " ".join([state, *(f"{leftover}." for leftover in leftovers(rows))]))


def ended_downtime(transitions: Sequence[Any], rollback: Any, limit: float, wait: float = 0.0) -> str:
    """` It was down for 31s (limit 3m).`; "" if the move has failed before its downtime. That of an earlier move does not count."""
    seconds = sum(outage.seconds() for outage in outages.outages(transitions) if outage.until is not None and outage.until >= rollback.begun)
    sentences = [f"It was down for {words.outage(seconds, limit)}", *words.over_the_wait(seconds, wait)] if seconds else []
    return "".join(f" {sentence}." for sentence in sentences)


def _while_down(failed: FailedMove, why: str, tz: tzinfo | None) -> FailureSummary | None:
    """None: the users of the app are served."""
    subject, now = failed.subject, failed.now
    since, seconds = serving.outage(failed.transitions, now)
    if since is None:
        return None
    active = serving.describe_writer(OpenTransition(failed.transition, failed.rows))
    runbook = f"To roll back without `migrate`, follow state/undo/{subject.id.replace('/', '-')}.md." if subject.kind == "app" else ""
    return FailureSummary(f"{subject.id} {words.down_since(since, now, tz, seconds, subject.outage)}: {active}.", why, runbook)


def rolled_back(subject: str, rows: Sequence[Any], rollback: Any, now: datetime, tz: tzinfo | None) -> str:
    """`app/vaultwarden was rolled back to K3s and answers (200 at 23:41:52).`, from the checks at the end of the rollback."""
    done = [row for row in rows if row.transition == rollback.id and row.done_at is not None]
    answers = [row for row in done if effect(row) in ("answers:source", "serves:source")]
    if not answers:
        return f"{subject} was rolled back."
    last = answers[-1]
    status = (last.result and last.result.value) or ""
    at = " at ".join(part for part in (str(status), words.clock(last.done_at, now, tz)) if part)
    writer = " Only K3s has the volume open." if any(effect(row) == "one-writer:source" for row in done) else ""
    return f"{subject} was rolled back to K3s and answers ({at}).{writer}"


# ---- the screen and the document ----

MOST_FAULTS = 10


class Failure(NamedTuple):
    """An error as a page. Each fault of a plan has its own line, so that an editor can jump to it."""

    error: MigrateError
    every_fault: bool = False
    tz: tzinfo | None = None
    with_logs: bool = False  # only for a terminal: logs can contain secrets that were not recognized, so they must not get into a file

    def names(self) -> list[str]:
        return [self.error.code]

    def document(self) -> dict[str, Any]:
        return document(self.error)

    def blocks(self, *, wide: bool) -> list[Block]:
        """With `every_fault`, those that fit on one screen, or all if the page is wide."""
        faults = self.error.faults if isinstance(self.error, PlanInvalid) else ()
        if wide or not self.every_fault:
            shown = faults if wide else faults[:MOST_FAULTS]
            return self._page(shown, [Line(f"and {len(faults) - len(shown)} more")] if len(faults) > len(shown) else [])

        def draw(details: Sequence[Detail]) -> list[Block]:
            shown = [fault for fault, detail in zip(faults, details, strict=True) if detail is not Detail.HIDDEN]
            return self._page(shown, rest_line(details, "migrate preflight -o wide"))

        return fitted(draw, len(faults), 0)

    def _page(self, faults: Sequence[str], rest: Sequence[Block]) -> list[Block]:
        error = self.error
        what, why, safe = _texts(error, self.tz)
        if _what_failed(error) and (result := _cause(error).result) is not None:
            why = result.message  # without the id of the row, which the first sentence has put into words
        out: list[Block] = [Line(what, indent=4, prefix=f"✖ {error.code} ")]
        out += [*(Line(str(fault), indent=4) for fault in faults), *rest]
        fix_lines = _fixes(error)
        texts = list(map(str, fix_lines))
        redundant = faults or _lock_holder(error) or why in (*texts, "\n".join(texts))  # other lines contain the reason already
        out += _labelled("why", "" if redundant else why)
        out += [Verbatim(tuple(f"    {line}" for line in error.trace.splitlines()))] if error.trace else []
        out += _logs(error) if self.with_logs else []
        out += [block for n, line in enumerate(fix_lines) for block in fixes.blocks(line, f"    {'' if n else 'fix':<7}")]
        for label, value in _lock_holder(error):
            out += _labelled(label, str(value or ""))
        out += _labelled("state", _safe(error, safe))
        out += [block for failure in _other_failures(error, self.tz) for block in _labelled("also", failure)]
        out += [block for outage in _down(error, self.tz) for block in _labelled("down", outage)]
        return [*out, *(Command(str(hint), label=f"    {'or' if n else 'next':<7}") for n, hint in enumerate(error.hints))]


def _other_failures(error: MigrateError, tz: tzinfo | None) -> Iterator[str]:
    """A sentence for each further subject that has failed in the same command. It says for how long that one was down."""
    for subject, other in error.others.items():
        what, why, _ = _texts(other, tz)
        text = what if what == other.what or not why else f"{what} Reason: {why}"
        yield text if text.startswith((subject, f"{subject.partition('/')[2]} ")) else f"{subject}: {text}"


def _safe(error: MigrateError, safe: str) -> str:
    """During an outage "Nothing was changed" could be read as "no app is down"."""
    return "" if error.down and error.has_default_state and error.move is None else safe


def _down(error: MigrateError, tz: tzinfo | None) -> list[str]:
    """The apps that are down, except the one that the message is about."""
    has_summary = error.move and error.move.transition and not isinstance(error, RolledBack) and _while_down(error.move, "", tz)
    named = error.move.subject.id if error.move and has_summary else error.names_as_down
    return [sentence for subject, sentence in error.down.items() if subject != named]


def _fixes(error: MigrateError) -> list[Fix]:
    """The lines that say how to fix it, to commit or to type."""
    result = error.result or (error.failed.result if error.failed is not None else None)
    lines = list(result.fixes) if result is not None else []
    if isinstance(error, RolledBack):  # the rollback has deleted the Pods on Talos, and only their events stay
        lines = [Fix(to_copy=line.without_pod) if isinstance(line, LookAtPod) else line for line in lines]
    return [line for line in lines if str(line).strip()]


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
        "next": list(map(str, error.hints)),
    }
    if error.down:
        out["down"] = list(error.down.values())
    if error.others:
        out["also"] = list(_other_failures(error, UTC))
    if check := _cause(error).check:
        out["check"] = check
    if isinstance(error, OutsideWindow) and error.until is not None:
        out["opens"] = error.until.isoformat()
    if lines := _fixes(error):
        out["fix"] = list(map(str, lines))
    if isinstance(error, PlanInvalid) and error.faults:
        out["faults"] = list(error.faults)
    if isinstance(error, Locked) and (holder := error.holder) is not None:
        out["holder"] = {"who": holder.who, "host": holder.host, "pid": holder.pid, "doing": holder.doing, "since": holder.since.isoformat()}
    return out


def _cause(error: MigrateError) -> MigrateError:
    """The error that has caused a rollback or stopped a move, or else this one."""
    return error if error.failed is None else _cause(error.failed)


def _logs(error: MigrateError) -> list[Block]:
    """The ends of logs, if they were read for this error or for the one that caused it."""
    out: list[Block] = []
    for title, lines, command in _cause(error).log_excerpts:
        out += _labelled("log", title)
        out += [Line(line, indent=14, prefix=" " * 12) for line in lines]
        out += [Command(command, label=" " * 11)] if command and not isinstance(error, RolledBack) else []
    return out


def _labelled(label: str, text: str) -> list[Block]:
    return fixes.with_commands(Line(text, indent=12, prefix=f"    {label:<8}")) if text else []


def _lock_holder(error: MigrateError) -> list[tuple[str, Any]]:
    """The other operator who holds the lock: who, where, since when and which command."""
    if not isinstance(error, Locked) or (holder := error.holder) is None:
        return []
    who, since = f"{holder.who}@{holder.host} (pid {holder.pid})", f"{holder.since:%Y-%m-%d %H:%M:%S} UTC"
    advice = f"If that process hangs, run kill -9 {holder.pid} on {holder.host}. This releases the lock, and the next command continues."
    return [("who", who), ("since", since), ("running", holder.doing), ("stuck", advice)]
