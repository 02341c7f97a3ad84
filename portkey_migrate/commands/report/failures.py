"""An error on the screen and as a document: code, what happened, why, the current state, the next command."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report import API_VERSION
from portkey_migrate.commands.report.drawing import fixes, formats, words
from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.report_failure_summary import summarize
from portkey_migrate.core.errors import SAFE_UNCHANGED, MigrateError

MOST_FAULTS = 10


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
        what, why, safe = summarize(error.code, error.why, error.data, self.tz, others_down=bool(error.down)) or (error.what, error.why, error.safe)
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
        for one in _down(error, what + safe):
            out += _labelled("down", one)
        return [*out, *_commands("next", "or", words.commands(error.hint))]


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
    return [line for line in fix.split("\n") if line.strip()]


def document(error: MigrateError) -> dict[str, Any]:
    """`kind: Error`, for `-o json`. Its times are UTC."""
    what, why, safe = summarize(error.code, error.why, error.data, UTC, others_down=bool(error.down)) or (error.what, error.why, error.safe)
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
    check = check_of(error)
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


def check_of(error: MigrateError) -> str:
    """The check that failed, also if it caused a rollback or stopped a move. "": no check failed."""
    failed = error.data.get("failed")
    return str(error.data.get("check") or (check_of(failed) if isinstance(failed, MigrateError) else ""))


def _logs(error: MigrateError) -> list[Block]:
    """The ends of logs, if they were read for this error or for the one that caused it."""
    out: list[Block] = []
    for title, lines, command in _find_log_excerpts(error):
        out += _labelled("log", title)
        out += [Line(line, indent=14, prefix=" " * 12) for line in lines]
        out += [Command(command, label=" " * 11)] if command else []
    return out


def _find_log_excerpts(error: MigrateError) -> Sequence[tuple[str, Sequence[str], str]]:
    failed = error.data.get("failed")
    return error.data.get("log_excerpts") or (_find_log_excerpts(failed) if isinstance(failed, MigrateError) else ())


def _labelled(label: str, text: str) -> list[Block]:
    return [Line(text, indent=12, prefix=f"    {label:<8}")] if text else []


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
