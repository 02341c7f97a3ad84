"""The target has a Service of its own with the name of one that another app has on the source, so calls of that name cannot be led to the source.

See facts/kubernetes#endpoints.
"""

from portkey_migrate.lab.environment import environment_of, with_server_defaults
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    others = (name for name in environment_of(world).facts["apps"] if name != app and world.store.get("target", "Namespace", "", name) is None)
    service = next((service for name in others for service in world.store.list("source", "Service", name)), None)
    if service is None:
        return
    metadata = {key: service["metadata"][key] for key in ("namespace", "name")}
    for manifest in (
        {"kind": "Namespace", "metadata": {"name": metadata["namespace"]}},
        {"kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 80}]}},
    ):
        world.store.create("target", str(manifest["kind"]), with_server_defaults(world, "target", manifest), INITIAL_WRITER)


SCENARIO = Scenario("called-by-service-name", "The name by which another app is called belongs to a Service of the target.", apply)
