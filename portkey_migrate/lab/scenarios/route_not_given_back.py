"""During a rollback the source's ingress loads no new configuration, so it keeps sending users to the relay."""

from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, _app: str) -> None:
    environment_of(world).ingresses["source"].ignores_changes = True


SCENARIO = Scenario(
    "route-not-given-back",
    "The source's ingress does not load the app's Pods in place of the relay.",
    apply,
    after="protected",
    then="rollback",
    needs=("host",),
)
