"""`migrate doctor`: what works on the operator's machine, the command that corrects what does not, and what `--repair` would change."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import fixes, words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, Block, Column, Command, Line, Table
from portkey_migrate.core.text import count

#: The symbol and the word for each verdict.
_SHOWN = {"ok": ("✔", "ok"), "skip": ("·", "not used"), "warn": ("!", "warning"), "block": ("✖", "problem"), "unknown": ("✖", "unknown")}


class Doctor(NamedTuple):
    """`findings`: each has a `topic` and a `result`, as checks return it."""

    findings: Sequence[Any]
    world: str = ""
    is_finished: bool = False  # the migration

    @property
    def problems(self) -> list[str]:
        return [one.topic for one in self.findings if not one.result.passes]

    def names(self) -> list[str]:
        return self.problems

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Doctor",
            "world": self.world,
            "problems": self.problems,
            "findings": [
                {"topic": one.topic, "verdict": one.result.verdict, "why": one.result.message, "fix": one.result.fix} for one in self.findings
            ],
        }

    def short_blocks(self) -> list[Block]:
        """A line and the remedy for each finding, without the table."""
        out: list[Block] = []
        for finding in self.findings:
            out.append(Line(f"{finding.topic}: {finding.result.message}", prefix=f"{_SHOWN[finding.result.verdict][0]} "))
            for n, line in enumerate(finding.result.fixes):
                out += fixes.blocks(line, "fix " if n == 0 else "    ")
        return out

    def blocks(self, *, wide: bool) -> list[Block]:
        rows = tuple((*_SHOWN[one.result.verdict], one.topic, one.result.message) for one in self.findings)
        columns = (MARK_COLUMN, Column("RESULT"), Column("TOPIC"), Column("DETAILS", folds=True, below=True))
        out: list[Block] = [Line(words.world(self.world))] if words.world(self.world) else []
        out += [Table(columns, rows), Line()]
        for one in self.findings:
            for n, line in enumerate(one.result.fixes):
                out += fixes.blocks(line, "fix " if n == 0 else "    ", f"{one.topic}: " if n == 0 else "")
        if self.problems:
            return [*out, Line(count(len(self.problems), "problem"), prefix="✖ "), Command("migrate doctor", "checks again", "then:")]
        warnings = sum(one.result.verdict == "warn" for one in self.findings)
        summary = Line(f"{count(warnings, 'warning')}, no problem", prefix="! ") if warnings else Line("everything works", prefix="✔ ")
        if self.is_finished:
            return [*out, summary, Command("migrate guard", "checks that the apps answer")]
        return [*out, summary, Command("migrate preflight", "runs the checks; changes nothing")]
