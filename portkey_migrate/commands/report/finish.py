"""`migrate finish`: what it removes, what stays and which rollbacks end. Afterwards the same page is the closing report."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.fixes import with_commands
from portkey_migrate.commands.report.drawing.pages import Block, Column, Line, Table
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.text import duration

#: JSON keeps the values of `what` that scripts compare. A screen shows these.
_ON_SCREENS = {
    "claim with replaced files": "PVC with replaced files",
    "disk of K3s": "K3s disk",
    "retained volume": "retained PV",
    "the policy Retain of a volume": "the Retain policy of a PV",
}


class Listed(NamedTuple):
    """One thing that is removed or that stays."""

    place: str
    what: str
    name: str


class AppAtTheEnd(NamedTuple):
    name: str
    state: str
    method: str
    down_seconds: float  # of all its moves and rollbacks


class Ending(NamedTuple):
    plan: str
    apps: Sequence[AppAtTheEnd]
    machines: Sequence[str]
    removed: Sequence[Listed]
    stays: Sequence[Listed]
    address: str  # the virtual address of K3s that Talos takes over; "": none
    warnings: Sequence[str]
    losses: Sequence[str] = ()  # what the removals mean to the owner
    rollbacks: Sequence[str] = ()  # the apps and machines that could go back until then
    ended: datetime | None = None  # None: it has not happened yet
    who: str = ""

    def names(self) -> list[str]:
        return [listed.name for listed in self.removed]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Ending",
            "plan": self.plan,
            "ended": words.utc(self.ended),
            "apps": [{"name": app.name, "state": app.state, "method": app.method, "downSeconds": round(app.down_seconds, 3)} for app in self.apps],
            "machines": list(self.machines),
            "removed": [listed._asdict() for listed in self.removed],
            "stays": [listed._asdict() for listed in self.stays],
            "losses": list(self.losses),
            "takesOver": self.address,
            "warnings": list(self.warnings),
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        is_over = self.ended is not None
        out: list[Block] = self._summary(self.ended) if self.ended is not None else []
        losses = [*self.losses]
        if self.rollbacks:
            losses.insert(0, f"the rollback of {', '.join(self.rollbacks)}")
        if losses:
            out.append(Line("You have given up:" if is_over else "With `migrate finish` you give up:", strong=True))
            out += [*(Line(loss, indent=2, prefix="- ") for loss in losses), Line()]
        if wide:
            out += [Line("Removed:" if is_over else "`migrate finish` removes:", strong=True), *_grouped(self.removed), Line()]
            out += [Line("This stays:", strong=True), *_grouped(self.stays), Line()]
        else:
            out.append(Line(f"It {'has removed' if is_over else 'removes'} the helpers of `migrate`. Your apps keep their data on Talos."))
            out.append(Line("To list what is removed and what stays: migrate finish --dry-run -o wide"))
        if self.address:
            out.append(Line(f"Talos {'has taken' if is_over else 'takes'} over {self.address}, the VIP of the K3s API. It keeps its own IP too."))
        for warning in self.warnings:
            out += with_commands(Line(f"Warning: {warning}."))
        return out

    def _summary(self, ended: datetime) -> list[Block]:
        rows = tuple((app.name, app.state, app.method, duration(app.down_seconds) if app.down_seconds else "none") for app in self.apps)
        head = Line(f"The migration {self.plan} from K3s to Talos was finished on {words.moment(ended, UTC)} UTC by {self.who}.", strong=True)
        return [head, Line(), Table((Column("APP"), Column("STATE"), Column("METHOD"), Column("TOTAL DOWNTIME")), rows), Line()]


def _grouped(several: Sequence[Listed]) -> list[Block]:
    """One line for all that have the same place and kind."""
    names = grouped(((listed.place, _ON_SCREENS.get(listed.what, listed.what)), listed.name) for listed in several)
    return [Line(f"{place}, {what}: {', '.join(of_group)}", indent=4, prefix="- ") for (place, what), of_group in names.items()]
