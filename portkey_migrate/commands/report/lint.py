"""`migrate lint`: faults and warnings of the plan, each with file, line and column."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line
from portkey_migrate.core.text import count


class Faults(NamedTuple):
    """The warnings of a plan. Faults are raised when it is loaded."""

    plan: str
    subjects: int
    warnings: Sequence[str]
    products: str
    untried_versions: Sequence[str] = ()  # no warnings: an operator cannot mend them
    notes: Sequence[str] = ()

    def names(self) -> list[str]:
        return list(self.warnings)

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Lint",
            "plan": self.plan,
            "subjects": self.subjects,
            "faults": [],
            "warnings": list(self.warnings),
            "products": self.products,
            "untried_versions": list(self.untried_versions),
            "notes": list(self.notes),
        }

    def findings(self) -> list[Block]:
        out: list[Block] = [Line(warning, prefix="! ") for warning in self.warnings]
        if self.untried_versions:
            names = ", ".join(self.untried_versions)
            out.append(Line(f"newer than any version that `migrate` was tested with: {names}", prefix="· "))
        return [*out, *(Line(note, prefix="· ") for note in self.notes)]

    def blocks(self, *, wide: bool) -> list[Block]:
        out = self.findings()
        warnings = f", {count(len(self.warnings), 'warning')}" if self.warnings else ""
        out.append(Line(f"plan {self.plan}: {count(self.subjects, 'subject')}, {self.products}, no faults{warnings}", prefix="✔ "))
        return [*out, Command("migrate plan", "shows the order of the work")]
