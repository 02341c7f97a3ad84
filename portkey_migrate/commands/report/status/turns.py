"""Tells what is due in the plan from what only came too early, which must not decide what `migrate status` recommends."""

from collections.abc import Sequence
from itertools import takewhile

from portkey_migrate.commands.report.status.status import SubjectStatus


def with_early_ones_set_aside(statuses: Sequence[SubjectStatus], only: str) -> list[SubjectStatus]:
    """`statuses`: in the order of the plan. `only`: the subject of the page, which keeps its refusal."""
    phases = [one for one in statuses if one.subject.startswith("phase/")]
    ahead = [phase for phase in phases if phase.state in ("pending", "open")]
    current = {phase.name for phase in ahead if phase.state == "open"} or {phase.name for phase in ahead[:1]}
    waiting = {phase.name for phase in ahead} - current
    later = _after(current, phases)
    shown = []
    for one in statuses:
        has_failed_early = one.phase in waiting and one.symbol == "✖" and one.state == one.first
        has_begun_early = one.phase in later and one.symbol == "‖"
        is_early = (has_failed_early or has_begun_early) and one.subject != only
        shown.append(one._replace(symbol="○", note="", fixes=(), refused=False) if is_early and one.refused else one._replace(is_early=is_early))
        if one.symbol == "○" and one.phase in current and not one.subject.startswith("phase/"):
            waiting.add(one.phase)  # `migrate advance` takes this item before the later ones of its phase
    return shown


def _after(current: set[str], phases: Sequence[SubjectStatus]) -> set[str]:
    """The pending phases that follow the current ones. The set is empty if the owner has begun no phase and moves apps only by name."""
    if all(phase.state == "pending" for phase in phases):
        return set()
    following = takewhile(lambda phase: phase.name not in current, reversed(phases))
    return {phase.name for phase in following if phase.state == "pending"}
