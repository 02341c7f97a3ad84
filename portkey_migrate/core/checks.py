"""Checks: conditions that must be true before a change.

A check is a function of a `Context`. Its name is the condition, and its id is the same name in kebab-case. It reads once, never waits, and
changes nothing. It runs before a transition if its id is on that arrow in `moves/state_machines/`. A recipe can also run a check at a fixed
place inside a transition. Each check names a case in which it must fail: a scenario of the lab, or a test on real programs.
"""

from collections.abc import Callable
from dataclasses import dataclass

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import CheckResult, Settler

CheckFunction = Callable[[Context], CheckResult]

#: Values for `data`. They select the methods for which an entry check runs, by their guarantee about the app's data (`Guarantee.data`).
NO_DATA = ("none",)
SAME_VOLUME = ("same-volume", "same-files")
WITH_DATA = (*SAME_VOLUME, "copied")


@dataclass(frozen=True, kw_only=True)
class _Options:
    blocks: bool = True  # False: a warning
    for_tasks: bool = False  # a task of the plan runs it
    data: tuple[str, ...] = ()  # runs only for methods with one of these guarantees; () = all
    product: str = ""  # runs only if one of the clusters that it reads has this product; "" = always
    scenario: str = ""  # the scenario of the lab in which it must fail (`rehearse --scenario`); "": it has a `real_case` instead
    real_case: str = ""  # the test in tests/e2e in which it must fail on real programs, as `FILE::TEST`; "": none
    #: When the scenario begins: "before" `prepared`, "between" `prepared` and the downtime, or "moving" (has an effect only then).
    when: str = "before"
    reads: tuple[str, ...] = ("source", "target")  # systems it reads: "source", "target", "proxmox" …
    timeout: float = 60.0  # seconds for which a recipe repeats it while the result is not-yet
    sources: str = ""  # facts that it relies on, each as `facts/PAGE#heading`
    needs_target: bool = True  # False: without the target, it checks only the source
    confirms: str = ""  # the effect that it confirms if it passes (`core/model/effects.py`); "": none
    #: (): nothing, so a refusal stops the plan before its first conversion or its downtime, unless its result has a settler (`CheckResult.until`).
    settled_by: tuple[Settler, ...] = ()
    settled_by_tasks: tuple[str, ...] = ()  # the methods of the tasks after which it passes, or the checks for which such tasks wait
    foresees: bool = False  # before its turn, it is asked about K3s without the nodes and the Pods that leave earlier
    probes: bool = False  # of an app: it needs more than objects, such as a command in a container, so `migrate inventory` leaves it out
    warns_ahead: bool = True  # False: the preflight of the whole plan leaves its warnings to the move
    causes: tuple[str, ...] = ()  # ids that it shares with other checks, topics of `doctor` and rules of `lint`, if these report the same


@dataclass(frozen=True)
class CheckDefinition(_Options):
    id: str
    run: CheckFunction

    def __call__(self, context: Context) -> CheckResult:
        return self.run(context)

    def weigh(self, result: CheckResult) -> CheckResult:
        """The result as it counts. A check that only warns refuses nothing but a known loss."""
        is_too_severe = not self.blocks and result.verdict in ("block", "unknown") and not result.loss
        return result.changed(verdict="warn", fix=result.remedies) if is_too_severe else result

    @property
    def is_lasting(self) -> bool:
        """Whether its refusal holds until the turn of a node, unless an earlier item of the plan settles it."""
        return {"time", "commit"}.isdisjoint(self.settled_by)

    @property
    def waits_for_target(self) -> bool:
        """Whether it cannot run before Talos exists."""
        return "target" in self.reads and self.needs_target

    @property
    def summary(self) -> str:
        """The first line of its docstring."""
        return (self.run.__doc__ or "").strip().splitlines()[0]


class check(_Options):  # noqa: N801 (a decorator, like `property`)
    """Makes a function a check, with its name as the id."""

    def __call__(self, function: CheckFunction) -> CheckDefinition:
        return CheckDefinition(function.__name__.replace("_", "-"), function, **vars(self))
