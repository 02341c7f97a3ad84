"""Checks: conditions that must be true before a change.

A check is a function of a `Context`. Its name is the condition, and its id is the same name in kebab-case. It reads once, never waits, and
changes nothing. It runs before a transition if its id is on that arrow in `moves/state_machines/`. A recipe can also run a check at a fixed
place inside a transition. Each check names a case in which it must fail: a scenario of the lab, or a test on real programs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import CheckResult

CheckFunction = Callable[[Context], CheckResult]

#: Values for `data`. They select the methods for which an entry check runs, by their guarantee about the app's data (`Guarantee.data`).
NO_DATA = ("none",)
SAME_VOLUME = ("same-volume", "same-files")
WITH_DATA = (*SAME_VOLUME, "copied")


@dataclass(frozen=True)
class CheckDefinition:
    id: str
    run: CheckFunction
    blocks: bool  # False: a warning
    for_tasks: bool  # a task of the plan runs it
    data: tuple[str, ...]  # runs only for methods with one of these guarantees; () = all
    product: str  # runs only if one of the clusters that it reads has this product, or a variant of it; "" = always
    scenario: str  # the scenario of the lab in which it must fail (`rehearse --scenario`); "": it has a `real_case` instead
    real_case: str  # the test in tests/e2e in which it must fail on real programs, as `FILE::TEST`; "": none
    when: str  # when the scenario begins: "before" `prepared`, "between" `prepared` and the downtime, or "moving" (has an effect only then)
    reads: tuple[str, ...]  # systems it reads: "source", "target", "proxmox" …
    timeout: float  # seconds for which a recipe repeats it while the result is not-yet
    sources: str  # facts that it relies on, each as `facts/PAGE#heading`
    needs_target: bool  # False: without the target, it checks only the source
    confirms: str  # the effect that it confirms if it passes (`core/model/effects.py`); "": none

    def __call__(self, context: Context) -> CheckResult:
        return self.run(context)

    @property
    def summary(self) -> str:
        """The first line of its docstring."""
        return (self.run.__doc__ or "").strip().splitlines()[0]


def check(
    *,
    for_tasks: bool = False,
    data: Iterable[str] = (),
    product: str = "",
    blocks: bool = True,
    scenario: str = "",
    real_case: str = "",
    when: str = "before",
    reads: Iterable[str] = ("source", "target"),
    timeout: float = 60.0,
    sources: str = "",
    needs_target: bool = True,
    confirms: str = "",
) -> Callable[[CheckFunction], CheckDefinition]:
    """Makes a function a check, with its name as the id."""

    def define(function: CheckFunction) -> CheckDefinition:
        id_ = function.__name__.replace("_", "-")
        return CheckDefinition(
            id_, function, blocks, for_tasks, tuple(data), product, scenario, real_case, when, tuple(reads), timeout, sources, needs_target, confirms
        )

    return define
