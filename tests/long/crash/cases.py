"""Which rollbacks, scenarios and relocations the suite `crash` runs, as a whole or as a sample."""

from dataclasses import replace

from portkey_migrate.core.model import App
from portkey_migrate.moves import kinds
from portkey_migrate.moves.methods import METHODS
from tests.long.crash.scenarios import scenarios_of

#: The apps of the example plan that the suite moves, with their methods.
APPS = {"app/vaultwarden": "handover", "app/speedtest": "stateless"}
ON_K3S, ON_TALOS = "task/on-k3s", "task/on-talos"


def rollbacks(sample):
    """Each app with each state that its recipe reaches."""
    cases = [(app, state) for app, method in APPS.items() for state in kinds.typical_recipe(METHODS[method], App("n", method, (), 0.0, 0.0))]
    return sample.choose(cases, 2, "rollback_at", kind=lambda case: case[0])


def scenarios(sample):
    """Each app with each scenario that changes something for it."""
    cases = [(app, name) for app, method in APPS.items() for name in scenarios_of(app, method)]
    return sample.choose(cases, 8, "scenario", kind=lambda case: case[0])


def relocations(sample):
    """What disturbs a relocation. A sample has one of these."""
    return replace(sample, most=1).choose(["kill", "duplicate", "rollback"], 1, "relocations")
