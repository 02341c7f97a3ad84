"""Another workload with the app's name runs in its namespace on the target."""

from typing import Any

from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    labels = {"app": "somebody"}
    image = next(iter(world.parts["environment"].images))
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": image}]}}
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
    objects: tuple[dict[str, Any], ...] = (
        {"kind": "Namespace", "metadata": {"name": app}},
        {"kind": "Deployment", "metadata": {"name": app, "namespace": app}, "spec": spec},
    )
    for obj in objects:
        world.store.create("target", obj["kind"], with_server_defaults(world, "target", obj), INITIAL_WRITER)


SCENARIO = Scenario("namespace-taken", "Another Deployment with the app's name runs on the target.", apply)
