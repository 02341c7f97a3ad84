"""A Pod that belongs to no workload of the plan begins to use the volume when its app has ended."""

from portkey_migrate.lab.environment import environment_of, with_server_defaults
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    claim = world.store.list("source", "PersistentVolumeClaim", app)[0]["metadata"]["name"]
    container = {
        "name": "editor",
        "image": next(iter(environment_of(world).images)),
        "volumeMounts": [{"name": "data", "mountPath": "/data", "readOnly": True}],
    }
    spec = {"containers": [container], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim, "readOnly": True}}]}
    pod = {"kind": "Pod", "metadata": {"name": "editor", "namespace": app}, "spec": spec}
    world.store.create("source", "Pod", with_server_defaults(world, "source", pod), INITIAL_WRITER)


SCENARIO = Scenario(
    "claim-still-used",
    "Another Pod begins to use the volume when the app has ended.",
    apply,
    after="quiesced",
    methods=("copy",),
    strategy="all-at-once",
    passes=True,
)
