"""Checks: conditions that must be true before a change. One file for each subject.

A check is a function of a `Context`. Its name is the condition, and its id is the same name in kebab-case. It reads once, never waits, and
changes nothing. The decorator names the transitions before which the check runs. A recipe can also run a check at a fixed place inside a
transition. Each check names a case in which it must fail: a scenario of the lab, or a test on real programs.
"""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from functools import cache

from portkey_migrate.errors import UnknownName
from portkey_migrate.results import CheckResult
from portkey_migrate.systems.context import Context

CheckFunction = Callable[[Context], CheckResult]

#: Groups of entry checks. A method says before which of its states each group runs (`Method.entry_checks`). None runs during a downtime. The
#: checks that are needed then are in the recipe.
PREPARATION = "preparation"
CUTOVER = "cutover"
PROTECTION = "protection"
RELEASE = "release"
CONVERSION = "conversion"  # of a node, before it is drained
TASK = "task"  # not an entry check: the check is run by a task of the plan

#: Values for `data`. They select the methods for which an entry check runs, by their guarantee about the app's data (`Guarantee.data`).
NO_DATA = ("none",)
SAME_VOLUME = ("same-volume", "same-files")
WITH_DATA = (*SAME_VOLUME, "copied")


@dataclass(frozen=True)
class CheckDefinition:
    id: str
    run: CheckFunction
    blocks: bool  # False: a warning
    entry_checks: tuple[str, ...]  # groups such as CUTOVER; () = only in a recipe
    data: tuple[str, ...]  # runs only for methods with one of these guarantees; () = all
    product: str  # runs only if one of the clusters that it reads has this product, or a variant of it; "" = always
    scenario: str  # the scenario of the lab in which it must fail (`rehearse --scenario`); "": it has a `real_case` instead
    real_case: str  # the test in tests/e2e in which it must fail on real programs, as `FILE::TEST`; "": none
    when: str  # when the scenario begins: "before" `prepared`, "between" `prepared` and the downtime, or "moving" (has an effect only then)
    reads: tuple[str, ...]  # systems it reads: "source", "target", "proxmox" …
    timeout: float  # seconds for which a recipe repeats it while the result is not-yet
    sources: str  # facts that it relies on, each as `facts/PAGE#heading`
    needs_target: bool  # False: without the target, it checks only the source
    confirms: str  # the effect that it confirms if it passes (`effects.py`); "": none

    @property
    def summary(self) -> str:
        """The first line of its docstring."""
        return (self.run.__doc__ or "").strip().splitlines()[0]


_REGISTRY: dict[str, CheckDefinition] = {}


def check(
    *,
    entry_checks: Iterable[str] = (),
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
) -> Callable[[CheckFunction], CheckFunction]:
    """Registers a function as a check under its own name."""

    def register(function: CheckFunction) -> CheckFunction:
        id_ = function.__name__.replace("_", "-")
        _REGISTRY[id_] = CheckDefinition(
            id_,
            function,
            blocks,
            tuple(entry_checks),
            tuple(data),
            product,
            scenario,
            real_case,
            when,
            tuple(reads),
            timeout,
            sources,
            needs_target,
            confirms,
        )
        return function

    return register


@cache
def _load() -> None:
    for module in pkgutil.iter_modules(__path__):
        importlib.import_module(f"{__name__}.{module.name}")


def registry() -> dict[str, CheckDefinition]:
    """All checks by id, sorted. Checks in new files of this folder are found automatically."""
    _load()
    return dict(sorted(_REGISTRY.items()))


def by_id(id_: str) -> CheckDefinition:
    _load()
    try:
        return _REGISTRY[id_]
    except KeyError:
        raise UnknownName(f"no check is named {id_}") from None


def entry_checks_of(group: str, data: str, products: Mapping[str, Collection[str]] | None = None) -> list[CheckDefinition]:
    """The checks of a group for a method with this guarantee about data, which only apps have. `products`: as in `Context`; None: any."""
    found = [one for one in registry().values() if group in one.entry_checks and (not one.data or data in one.data or group == CONVERSION)]
    if products is None:
        return found
    return [one for one in found if not one.product or any(one.product in products.get(system, ()) for system in one.reads)]
