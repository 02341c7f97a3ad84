"""The kubeconfig of K3s leads to the server that is converted next: the name of the API server is one of the addresses of its Node."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, node: str) -> None:
    found = world.store.get("source", "Node", "", node) or {}
    addresses = [*found["status"]["addresses"], {"type": "InternalDNS", "address": "source.lab"}]
    world.store.patch("source", "Node", "", node, {"status": {"addresses": addresses}}, INITIAL_WRITER)


SCENARIO = Scenario("kubeconfig-names-the-machine", "K3s is reached through the server that is switched off.", apply, subject="node")
