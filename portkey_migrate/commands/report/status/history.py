"""`migrate history`: every move with its time, operator and result; with the steps that have failed or have no result."""

from collections.abc import Sequence
from datetime import datetime, tzinfo
from itertools import chain
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, Block, Column, Command, Line, Table
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.shown_details import ConnectionCount
from portkey_migrate.core.text import count, duration
from portkey_migrate.journal import outages, waits
from portkey_migrate.journal.rows import CheckRecord

_SYMBOLS = {"done": "✔", "rolled-back": "✖", "blocked": "✖", "parked": "✖", None: "◐"}
_OUTCOMES = {"done": "done", "rolled-back": "rolled back", "blocked": "blocked", "parked": "stopped", None: "not finished"}
_COLUMNS = (
    MARK_COLUMN,
    Column("ROW"),
    Column("TIME"),
    Column("TOOK"),
    Column("MOVE OR STEP, AND RESULT", folds=True, below=True),
)


class History(NamedTuple):
    """Entries of the journal, oldest first: moves, and checks that ran without one."""

    subject: str
    entries: Sequence[Any]
    world: str = ""
    tz: tzinfo | None = None
    untrusted: str = ""  # why no command acts on this journal
    since: datetime | None = None  # older entries are not shown

    def names(self) -> list[str]:
        return [str(one.move.transition.id) for one in self.entries if one.move is not None]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "History",
            "subject": self.subject,
            "world": self.world,
            "untrusted": self.untrusted,
            "entries": [_entry(one) for one in self.entries],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        if not self.entries:
            when = f" since {words.moment(self.since, self.tz)}" if self.since is not None else " yet"
            return [Line(f"The journal has no entries{' for ' + self.subject if self.subject else ''}{when}.")]
        latest = max((one.move.transition.ended or one.at) if one.move is not None else one.at for one in self.entries)
        rows: list[tuple[str, ...]] = []
        for one in self.entries:
            if one.move is None:
                rows.append(self._refusal(one, latest))
                continue
            rows.append(self._transition(one.move.transition, latest))
            rows += [("", "", "", "", text) for text in self._waits(one)]
            if self.subject and wide:
                rows += [self._check(record, latest) for record in one.check_records]
            steps = (row for row in one.move.rows if (row.attempt or row.done_at) and (wide or _went_wrong(row)))
            rows += [self._row(row, latest, has_ended=one.move.transition.ended is not None) for row in steps]
        head: list[Block] = [Line(sentence) for sentence in (words.world(self.world), words.untrusted(self.untrusted)) if sentence]
        command = " ".join(filter(None, ("migrate history", self.subject and arguments(self.subject), "-o wide")))
        return [*head, Table(_COLUMNS, tuple(rows)), *([] if wide else [Command(command, label="All steps:")])]

    def _waits(self, entry: Any) -> list[str]:
        """What new connections felt of the downtime that a move has ended. Only a move that let them wait has recorded a limit."""
        if not (limit := outages.connection_wait(entry.move.transition, entry.move.rows)):
            return []
        move, moves = entry.move.transition, [one.move.transition for one in self.entries if one.move is not None and one.subject == entry.subject]
        ended = (one.seconds() for one in outages.outages(moves) if one.until and move.begun < one.until <= (move.ended or one.until))
        counted = waits.counted(move, moves, chain.from_iterable(one.move.rows for one in self.entries if one.move is not None))
        if ConnectionCount.required(counted).given_up is not None:
            return [f"Was down {duration(seconds)}; {counted.message}." for seconds in ended]
        return [f"{'. '.join([f'Was down {duration(seconds)}', *words.over_the_wait(seconds, limit)])}; {counted.message}." for seconds in ended]

    def _refusal(self, one: Any, latest: datetime) -> tuple[str, ...]:
        """Checks that ran without a move: they blocked it, or a preflight ran them."""
        failed = [record for record in one.check_records if not record.result.passes]
        warnings = sum(record.result.verdict == "warn" for record in one.check_records)
        passed = f"{count(len(one.check_records) - warnings, 'check')} passed" + (f", {count(warnings, 'warning')}" if warnings else "")
        result = "; ".join(f"{record.check}: {record.result.message}" for record in failed) or passed
        text = f"checks before a move: {result}"
        return ("✖" if failed else "✔", "", words.clock(one.at, latest, self.tz), "-", text if self.subject else f"{one.subject} {text}")

    def _check(self, record: CheckRecord, latest: datetime) -> tuple[str, ...]:
        """An entry check of a move."""
        text = ": ".join(filter(None, (f"{record.check} ({record.result.verdict})", record.result.message)))
        return ("", "", words.clock(record.at, latest, self.tz), "-", text)

    def _transition(self, one: Any, latest: datetime) -> tuple[str, ...]:
        way = words.transition(one)
        why = one.error or one.why
        text = f"{way}{f' by {one.who}' if one.who else ''}, {_OUTCOMES.get(one.outcome, str(one.outcome))}" + (f": {why}" if why else "")
        took = duration((one.ended - one.begun).total_seconds()) if one.ended else "-"
        symbol = _SYMBOLS.get(one.outcome, "◐")
        return (symbol, str(one.id), words.clock(one.begun, latest, self.tz), took, text if self.subject else f"{one.subject} {text}")

    def _row(self, row: Any, latest: datetime, *, has_ended: bool) -> tuple[str, ...]:
        """A step of a move. A crash leaves a step that was sent and has no reply."""
        at = row.done_at or row.sent_at
        answer = _result(row)
        if row.done_at:
            result = answer.get("why") or str(answer.get("verdict") or "").replace("ok", "")
        elif has_ended and row.reply:
            result = "accepted, but not completed" if row.reply == "ok" else f"sent, but not completed, reply: {row.reply}"
        else:
            result = f"sent, result not confirmed yet, reply: {row.reply}" if row.reply else "sent, no reply"
        took = duration((row.done_at - row.sent_at).total_seconds()) if row.done_at and row.sent_at else "-"
        again = f", {row.attempt} calls" if row.attempt > 1 else ""
        when = words.clock(at, latest, self.tz) if at else ""
        return ("", f"{row.transition}.{row.n}", when, took, f"{row.name}{again}{f': {result}' if result else ''}")


def _went_wrong(row: Any) -> bool:
    return row.done_at is None or (row.result is not None and not row.result.passes)


def _result(row: Any) -> dict[str, Any]:
    return {} if row.result is None else {"verdict": row.result.verdict, "why": row.result.message, "values": dict(row.result.values)}


def _entry(one: Any) -> dict[str, Any]:
    answers = [{"check": record.check, "verdict": record.result.verdict, "why": record.result.message} for record in one.check_records]
    move = _move(one.move.transition, one.move.rows) if one.move is not None else None
    return {"subject": one.subject, "at": words.utc(one.at), "transition": move, "answers": answers}


def _move(one: Any, rows: Sequence[Any]) -> dict[str, Any]:
    return {
        "id": one.id,
        "subject": one.subject,
        "leaves": one.leaves,
        "reaches": one.reaches,
        "direction": one.direction,
        "method": one.method,
        "strategy": one.strategy,
        "who": one.who,
        "byItself": bool(one.by_itself),
        "begun": words.utc(one.begun),
        "ended": words.utc(one.ended),
        "outcome": one.outcome,
        "error": one.error,
        "why": one.why,
        "downFrom": words.utc(one.down_from),
        "downTo": words.utc(one.down_to),
        "rows": [
            {
                "row": f"{row.transition}.{row.n}",
                "name": row.name,
                "attempt": row.attempt,
                "sentAt": words.utc(row.sent_at),
                "reply": row.reply,
                "doneAt": words.utc(row.done_at),
                "answer": _result(row),
                "undo": [{"object": str(change.ref), "values": change.after} for change in row.undo],
            }
            for row in rows
        ],
    }
