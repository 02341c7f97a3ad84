"""The nodes of the target run as many Pods as their kubelets allow (facts/kubernetes#room-on-other-nodes)."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, _app: str) -> None:
    for name in [node["metadata"]["name"] for node in world.store.list("target", "Node")]:
        pods = sum(pod["spec"].get("nodeName") == name for pod in world.store.list("target", "Pod"))
        world.store.patch("target", "Node", "", name, {"status": {"allocatable": {"pods": str(pods)}}}, INITIAL_WRITER)


SCENARIO = Scenario("no-room-for-relays", "No node of the target allows another Pod.", apply, strategy="rolling")
