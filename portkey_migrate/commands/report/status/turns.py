"""Tells a refusal that stops the plan from one that only came too early, which must not decide what `migrate status` recommends."""

from __future__ import annotations

from collections.abc import Sequence

from portkey_migrate.commands.report.status.status import SubjectStatus


def without_early_refusals(statuses: Sequence[SubjectStatus], only: str) -> list[SubjectStatus]:
    """`statuses`: in the order of the plan. `only`: the subject of the page, which keeps its refusal."""
    phases = (one for one in statuses if one.subject.startswith("phase/"))
    ahead = [phase for phase in phases if phase.state in ("pending", "open")]
    current = {phase.name for phase in ahead if phase.state == "open"} or {phase.name for phase in ahead[:1]}
    waiting = {phase.name for phase in ahead} - current
    shown = []
    for one in statuses:
        is_early = one.phase in waiting and one.symbol == "✖" and one.state == one.first and one.subject != only
        shown.append(one._replace(symbol="○", note="", fixes=(), refused=False) if is_early and one.refused else one._replace(is_early=is_early))
        if one.symbol == "○" and one.phase in current and not one.subject.startswith("phase/"):
            waiting.add(one.phase)  # `migrate advance` takes this item before the later ones of its phase
    return shown
