"""Scenarios, one file each: something that is wrong in the lab, and that exactly one check must detect.

A scenario is applied between two commands. `after`: the state of the app at that time ("" before the first command). `then`: the command that
must detect it, if that is not `advance`.
"""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Any, Literal

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.argocd import NAMESPACE as ARGOCD
from portkey_migrate.lab.environment import environment_of

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: Seconds until the effects of a scenario before the first command are complete: Argo CD has synced, and Pods have been replaced.
SETTLE_SECONDS = 120.0


@dataclass(frozen=True)
class Scenario:
    name: str
    summary: str  # what is wrong, in one sentence
    apply: Callable[[Simulation, str], None]  # (world, app or node)
    after: str = ""
    then: Literal["advance", "rollback"] = "advance"
    subject: Literal["app", "node"] = "app"
    methods: tuple[str, ...] = ()  # of the apps or machines that can meet it; (): all
    strategy: str = ""  # with which they can meet it; "": any
    needs: tuple[app_facts.Feature, ...] = ()  # what an app must have, or the scenario changes nothing for it
    passes: bool = False  # no check has to refuse: the move succeeds, or is rolled back automatically

    @property
    def when(self) -> str:
        """`before` the app is prepared, or `between` that and the move."""
        return "between" if self.after else "before"


@cache
def registry() -> dict[str, Scenario]:
    """Every scenario by name. A new file in this folder with a `SCENARIO` is found automatically."""
    out: dict[str, Scenario] = {}
    for module in pkgutil.iter_modules(__path__):
        scenario = getattr(importlib.import_module(f"{__name__}.{module.name}"), "SCENARIO", None)
        if isinstance(scenario, Scenario):
            out[scenario.name] = scenario
    return dict(sorted(out.items()))


def names() -> list[str]:
    return list(registry())


def apply(world: Simulation, name: str, app: str = "") -> Scenario:
    """Applies a scenario to one app or node. Raises `KeyError` for an unknown name.

    The default is the first app of the world, or, for a scenario of a task, the first with a backup; and the last node of the source.
    """
    environment = environment_of(world)
    scenario = registry()[name]
    if scenario.subject == "node":
        names_ = list(environment.facts["clusters"]["source"]["nodes"])
        _apply(world, scenario, app if app in names_ else names_[-1])
        return scenario
    apps = environment.facts["apps"]
    together = app_facts.folders(environment.facts, app)
    if len(together) > 1:  # of apps that work only together, the first one that has what the scenario changes
        app = next((one for one in together if app_facts.features(environment.facts, one).issuperset(scenario.needs)), together[0])
    # A task concerns all apps, so the scenario uses one with data.
    apps_with_backup = [name for name, one in apps.items() if one.get("backup")] if app and app not in apps else []
    _apply(world, scenario, app if app in apps else next(iter(apps_with_backup or apps)))
    return scenario


def _apply(world: Simulation, scenario: Scenario, subject: str) -> None:
    environment = environment_of(world)
    world.cause = f"scenario {scenario.name}"
    scenario.apply(world, subject)
    world.cause = ""
    if not scenario.after:
        # An outage while the scenario was applied does not count.
        world.run_until(world.now + SETTLE_SECONDS)
        world.started = world.now
        environment.users.restart(world)
    environment.users.update(world)


# ---- helpers for several scenarios ----


def request_refresh(world: Simulation, cluster: str, app: str) -> None:
    """Requests a refresh of an Application."""
    patch = {"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}}
    from portkey_migrate.lab.worlds.builder import INITIAL_WRITER

    world.store.patch(cluster, "Application", ARGOCD, app, patch, INITIAL_WRITER)


def commit_change(world: Simulation, cluster: str, app: str, edit: Callable[[dict[str, Any]], dict[str, Any]]) -> None:
    """Changes an app's manifests in Git, as a commit does. `edit` gets each manifest and returns the new one."""
    revision = environment_of(world).facts["clusters"][cluster]["argocd"]["revision"]
    paths = environment_of(world).git.revisions[revision]
    folder = next(path for path in paths if path.rpartition("/")[2] == app)
    environment_of(world).git.revisions[revision] = {**paths, folder: [edit(one) for one in paths[folder]]}
    request_refresh(world, cluster, app)
