"""A node of K3s that runs a Pod of the app's relay stops for good. The other Pod has to serve the users."""

from portkey_migrate.lab.app_facts import is_relay
from portkey_migrate.lab.machines.nodes import stop_containers
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, app: str) -> None:
    stop_containers(world, "source", next(pod["spec"]["nodeName"] for pod in world.store.list("source", "Pod", app) if is_relay(pod)))


SCENARIO = Scenario(
    "relay-node-lost",
    "A node of K3s with a Pod of the app's relay is lost.",
    apply,
    after="protected",
    strategy="rolling",
    needs=("service",),
    passes=True,
)
