"""Lists the scenarios, and applies one by its name."""

from functools import cache

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.scenarios import backups, clusters, gitops, k3s, storage, talos, traffic, vms, workloads, writers
from portkey_migrate.lab.scenarios.scenario import Scenario
from portkey_migrate.lab.world import Simulation

#: The files with scenarios.
MODULES = (backups, clusters, gitops, k3s, storage, talos, traffic, vms, workloads, writers)
#: Seconds until the effects of a scenario before the first command are complete: Argo CD has synced, and Pods have been replaced.
SETTLE_SECONDS = 120.0


@cache
def registry() -> dict[str, Scenario]:
    """Every scenario by name, in alphabetical order."""
    scenarios = {value.name: value for module in MODULES for value in vars(module).values() if isinstance(value, Scenario)}
    return dict(sorted(scenarios.items()))


def names() -> list[str]:
    return list(registry())


def apply(world: Simulation, name: str, app: str = "") -> Scenario:
    """Applies a scenario to one app or node. Raises `KeyError` for an unknown name.

    The default is the first app of the world, or, for a scenario of a task, the first with a backup; and the last node of the source.
    """
    environment = world.environment
    scenario = registry()[name]
    if scenario.subject == "node":
        nodes = list(environment.facts["clusters"]["source"]["nodes"])
        _apply(world, scenario, app if app in nodes else nodes[-1])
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
    environment = world.environment
    world.cause = f"scenario {scenario.name}"
    scenario.apply(world, subject)
    world.cause = ""
    if not scenario.after:
        # An outage while the scenario was applied does not count.
        world.run_until(world.now + SETTLE_SECONDS)
        world.started = world.now
        environment.users.restart(world)
    environment.users.update(world)
