"""A Service of the app has a node port, which clients outside the clusters use at the address of a node of the source.

See facts/kubernetes#connections-between-clusters.
"""

from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    found = world.store.list("source", "Service", app)[0]["spec"]
    spec = {"type": "NodePort", "selector": found["selector"], "ports": [{"name": "lan", "port": 7000, "protocol": "TCP"}]}
    service = {"kind": "Service", "metadata": {"name": "lan", "namespace": app}, "spec": spec}
    world.store.create("source", "Service", with_server_defaults(world, "source", service), INITIAL_WRITER)


SCENARIO = Scenario("service-with-address", "A Service of the app has a node port.", apply, needs=("service",))
