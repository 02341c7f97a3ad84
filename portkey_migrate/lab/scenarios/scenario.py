"""A scenario is something that is wrong in the lab, and that exactly one check must detect.

A scenario is applied between two commands. `after`: the state of the app at that time ("" before the first command). `then`: the command that
must detect it, if that is not `advance`.
"""

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.world import Simulation

Change = Callable[["Simulation", str], None]  # (world, app or node)


@dataclass(frozen=True)
class Scenario:
    name: str
    summary: str  # what is wrong, in one sentence
    apply: Change
    after: str = ""
    then: Literal["advance", "rollback"] = "advance"
    subject: Literal["app", "node"] = "app"
    methods: tuple[str, ...] = ()  # of the apps or machines that can meet it; (): all
    strategy: str = ""  # with which they can meet it; "": any
    needs: tuple[app_facts.Feature, ...] = ()  # what an app must have, or the scenario changes nothing for it
    passes: bool = False  # no check has to refuse: the move succeeds, or is rolled back automatically
    can_be_mended: bool = False  # a command stops, and its advice and its next commands have to lead to an end


def scenario(
    *,
    after: str = "",
    then: Literal["advance", "rollback"] = "advance",
    subject: Literal["app", "node"] = "app",
    methods: tuple[str, ...] = (),
    strategy: str = "",
    needs: tuple[app_facts.Feature, ...] = (),
    passes: bool = False,
    can_be_mended: bool = False,
) -> Callable[[Change], Scenario]:
    """Turns a function into a scenario. Its name with hyphens is the scenario's name, and the first line of its docstring is the summary."""

    def declare(change: Change) -> Scenario:
        summary = (inspect.getdoc(change) or "").partition("\n")[0]
        return Scenario(
            change.__name__.replace("_", "-"), summary, change, after, then, subject, methods, strategy, needs, passes or can_be_mended, can_be_mended
        )

    return declare
