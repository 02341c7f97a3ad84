"""`migrate plan`: every step that would run, each with its undo, and where the app is down."""

from __future__ import annotations

from typing import Any, NamedTuple

from portkey_migrate.commands.report import API_VERSION
from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Block, Column, Command, Line, Rule, Table
from portkey_migrate.core.text_durations import duration

_WORDS = {"moves": "How", "back": "Rollback", "products": "Products"}
_COLUMNS = (
    Column("#"),
    Column("TRANSITION"),
    Column("STEP"),
    Column("DOWN", marks=True),
    Column("CHANGES", folds=True, below=True),
    Column("UNDO", folds=True, below=True),
)


class PlanPreview(NamedTuple):
    """The recipe as it would run now; `view` comes from the session."""

    view: Any
    world: str = ""

    def names(self) -> list[str]:
        return [row.name for row in self.view.lines]

    def document(self) -> dict[str, Any]:
        view = self.view
        return {
            "apiVersion": API_VERSION,
            "kind": "MigrationPlan",
            "subject": view.subject,
            "method": view.method,
            "from": view.state,
            "world": self.world,
            "planHash": view.plan_hash,
            "outageBudgetSeconds": view.outage,
            "words": dict(view.words),
            "steps": [
                {
                    "n": row.n,
                    "transition": row.transition,
                    "step": row.name,
                    "sign": row.sign,
                    "object": row.object,
                    "change": row.change,
                    "undo": row.undo,
                    "down": row.down,
                    "switchover": row.switchover,
                }
                for row in view.lines
            ],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        view = self.view
        title = [f"Plan for {view.subject}"]
        if view.method:
            title.append(f"method {view.method}")
        if view.state:
            title.append(f"from {view.state}")
        out: list[Block] = [Line(", ".join(title))]
        if words.world(self.world):
            out.append(Line(words.world(self.world)))
        if not view.lines:
            return [*out, Line("Nothing to do.")]
        return [*out, Line(), Table(_COLUMNS, tuple(self._rows())), Line(), *self._summary()]

    def _rows(self) -> list[tuple[str, ...] | Rule]:
        out: list[tuple[str, ...] | Rule] = []
        last, switchover = "", next((row for row in self.view.lines if row.switchover), None)
        for row in self.view.lines:
            if row is switchover:
                out.append(
                    Rule(f"---- switchover: from here new writes go to Talos. To roll back: migrate rollback {words.arguments(self.view.subject)}")
                )
            changes = " ".join(part for part in (row.sign, "asks the operator:" if row.object == "you" else row.object, row.change) if part)
            out.append((str(row.n), "" if row.transition == last else row.transition, row.name, "▌" if row.down else "-", changes, row.undo or "-"))
            last = row.transition
        return out

    def _summary(self) -> list[Block]:
        view = self.view
        signs = [row.sign for row in view.lines]
        counts = [
            f"{signs.count(sign)} {word}"
            for sign, word in (("+", "to add"), ("~", "to change"), ("-", "to remove"), ("?", "to check or confirm"))
            if signs.count(sign)
        ]
        down = f" The app is down during some steps (limit {duration(view.outage)})." if view.outage else " No downtime expected."
        typed = words.arguments(view.subject)
        return [
            Line((", ".join(counts) or "Nothing to change") + f".{down}"),
            *(Line(f"{label}: {view.words[key]}") for key, label in _WORDS.items() if view.words.get(key)),
            Command(f"migrate advance {typed}", "runs these steps, up to the next gate"),
            Command(f"migrate preflight {typed}", "runs the checks, changes nothing", "or:  "),
        ]
