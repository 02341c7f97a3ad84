"""`migrate preflight`: the checks of the next move that do not pass, each with the line that fixes it. Changes nothing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report import API_VERSION, report_causes
from portkey_migrate.commands.report.drawing import fixes, words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, Block, Column, Command, Line, Table
from portkey_migrate.core import text_plurals
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model.results import RECORDED_ANSWERS
from portkey_migrate.core.text import listed

SYMBOLS = {"ok": "✔", "warn": "!", "skip": "·", "block": "✖", "unknown": "✖", "not-yet": "◐"}
_REFUSES = ("block", "unknown", "not-yet")
_ORDER = {"block": 0, "unknown": 0, "not-yet": 0, "warn": 1, "ok": 2, "skip": 3}


class Preflight(NamedTuple):
    """The results of one run."""

    subject: str
    results: Sequence[Any]
    world: str = ""
    later: Sequence[str] = ()  # checks that can only run during the move
    down: Sequence[str] = ()  # a sentence for each app that is down now
    without_target: bool = False  # the checks that read Talos were left out
    rules: Mapping[str, MigrateError | None] = {}  # by name: the refusal. A window can be closed on the day before a move, so they block nothing here

    @property
    def blocked_by(self) -> list[str]:
        return [record.check for record in self.results if record.result.verdict in _REFUSES]

    @property
    def warned_by(self) -> list[str]:
        return [record.check for record in self.results if record.result.verdict == "warn"]

    @property
    def _refusals(self) -> dict[str, MigrateError]:
        return {name: refusal for name, refusal in self.rules.items() if refusal is not None}

    def names(self) -> list[str]:
        return [record.check for record in self.results]

    def document(self) -> dict[str, Any]:
        return {
            "apiVersion": API_VERSION,
            "kind": "Preflight",
            "subject": self.subject,
            "world": self.world,
            "blocked_by": self.blocked_by,
            "warned_by": self.warned_by,
            "asked_while_moving": list(self.later),
            "rules": [{"rule": name, "passes": refusal is None, "why": refusal.what if refusal else ""} for name, refusal in self.rules.items()],
            "down": list(self.down),
            "causes": [
                {"cause": cause.why, "fix": cause.fix, "by": cause.by, "checks": list(cause.checks)} for cause in report_causes.group(self.results)
            ],
            "checks": [
                {
                    "subject": record.subject,
                    "check": record.check,
                    "verdict": record.result.verdict,
                    "why": record.result.message,
                    "fix": record.result.fix,
                    "values": dict(record.result.values),
                    "cluster": record.cluster_uid,
                    "at": words.utc(record.at),
                }
                for record in self.results
            ],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        unchanged = "" if self.down else ", nothing was changed"
        out: list[Block] = [Line(f"Preflight {self.subject}: {text_plurals.count(len(self.results), 'check')}{unchanged}")]
        out += [Line(sentence, strong=True) for sentence in self.down]
        if words.world(self.world):
            out.append(Line(words.world(self.world)))
        out += [Line(sentence, strong=n == 0) for n, sentence in enumerate(report_causes.summary(self.results, down=bool(self.down)))]
        ordered = sorted(self.results, key=lambda record: _ORDER[record.result.verdict])
        out += [*self._table(ordered, wide=wide), *self._fixes(ordered)]
        if self.without_target:
            out.append(Line("Only K3s was checked, because the target does not exist yet."))
        if self.later and wide:
            out.append(Line(f"Checked during the move: {', '.join(self.later)}"))
        if wide and (passed := [name for name in self.rules if name not in self._refusals]):
            out.append(Line(f"Rules that pass: {', '.join(passed)}"))
        out.append(Line())
        out += [Line(f"{name} refuses the move at present: {refusal.what}", indent=2, prefix="‖ ") for name, refusal in self._refusals.items()]
        typed = words.arguments(self.subject) if "/" in self.subject else ""
        with_command = [cause for cause in report_causes.group(self.results) if cause.by == "tool" and "\n" not in cause.fix]
        if self.blocked_by:
            return [
                *out,
                Line(
                    f"{text_plurals.count(len(self.blocked_by), 'check blocks', 'checks block')}: {', '.join(dict.fromkeys(self.blocked_by))}",
                    prefix="✖ ",
                ),
                *(Command(cause.fix, "fixes it", "Next:" if n == 0 else "or:  ") for n, cause in enumerate(with_command)),
                Command(f"migrate preflight {typed}".strip(), "runs the checks again", "then:" if with_command else "Next:"),
            ]
        hints = [command for refusal in self._refusals.values() for command in words.commands(refusal.hint)]
        return [
            *out,
            Line("no check blocks the move" + (f", {text_plurals.count(len(self.warned_by), 'warning')}" if self.warned_by else ""), prefix="✔ "),
            Command(hints[0] if hints else f"migrate advance {typed}".strip()),
        ]

    def _table(self, ordered: Sequence[Any], *, wide: bool) -> list[Block]:
        """Passed checks are only counted, because they would hide the others. What a check measures for the operator is shown."""
        subjects = list(dict.fromkeys(record.subject for record in self.results))
        many = len(subjects) > 1
        shown = [record for record in ordered if wide or record.result.verdict not in ("ok", "skip") or (_measures(record) and not many)]
        hidden = len(ordered) - len(shown)
        passed = [Line(f"{text_plurals.count(hidden, 'check')} passed", prefix="✔ ")] if hidden else []
        if not shown:
            return [Line(), *passed] if passed else []
        columns = (MARK_COLUMN, Column("RESULT"), *([Column("SUBJECT")] if many else []), Column("CHECK"), Column("DETAILS", folds=True, below=True))
        rows = []
        for record, *same in [[record] for record in shown] if wide else _same_warnings_together(shown):
            others = f" (also {listed([other.subject for other in same])})" if same else ""
            details = record.result.message + (_values(record.result) if wide else others)
            rows.append((SYMBOLS[record.result.verdict], record.result.verdict, *([record.subject] if many else []), record.check, details))
        return [Line(), Table(columns, tuple(rows)), *passed]

    def _fixes(self, ordered: Sequence[Any]) -> list[Block]:
        """The lines that fix something, each once."""
        out: list[Block] = []
        for record in ordered:
            if record.result.fix and record.result.verdict != "ok":
                first, *more = record.result.fix.split("\n")
                lines = [*fixes.blocks(first, "fix ", f"{record.check}: "), *(block for line in more for block in fixes.blocks(line, " " * 5))]
                out += [] if lines[0] in out else lines
        return [Line(), *out] if out else []


def _measures(record: Any) -> bool:
    return str(record.data.get("effect", "")).startswith("written")


def _same_warnings_together(records: Sequence[Any]) -> list[list[Any]]:
    groups: dict[object, list[Any]] = {}
    for n, record in enumerate(records):
        groups.setdefault((record.check, record.result.message) if record.result.verdict == "warn" else n, []).append(record)
    return list(groups.values())


def _values(answer: Any) -> str:
    text = ", ".join(f"{key}={value}" for key, value in answer.values.items() if key != RECORDED_ANSWERS)
    return f" ({text})" if text else ""
