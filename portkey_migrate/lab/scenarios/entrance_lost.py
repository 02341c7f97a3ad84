"""The entrance of Talos loses its Pods, and no new one becomes ready. Users are down until a rollback, which must not need it."""

from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.network.relays import ENTRANCE
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, _app: str) -> None:
    environment_of(world).broken_apps["target", ENTRANCE] = "never-ready"
    for pod in world.store.list("target", "Pod", ENTRANCE):
        world.store.delete("target", "Pod", ENTRANCE, pod["metadata"]["name"], INITIAL_WRITER, grace=0)


SCENARIO = Scenario(
    "entrance-lost",
    "No Pod of the target's entrance is ready.",
    apply,
    after="protected",
    then="rollback",
    strategy="rolling",
    needs=("service",),
    passes=True,
)
