"""The plan calls the app stateless, but it keeps data: on the target it would start without them."""

from typing import Any

from portkey_migrate.lab.scenarios import Scenario, commit_change
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, app: str) -> None:
    def with_volume(manifest: dict[str, Any]) -> dict[str, Any]:
        if manifest["kind"] != "Deployment":
            return manifest
        template = manifest["spec"]["template"]
        volumes = [{"name": "data", "nfs": {"server": "192.168.0.41", "path": f"/nfs/{app}"}}]
        containers = [{**container, "volumeMounts": [{"name": "data", "mountPath": "/data"}]} for container in template["spec"]["containers"]]
        pod = {**template["spec"], "volumes": volumes, "containers": containers}
        return {**manifest, "spec": {**manifest["spec"], "template": {**template, "spec": pod}}}

    commit_change(world, "source", app, with_volume)


SCENARIO = Scenario("stateless-with-volume", "The app's Deployment has a volume that outlives its Pod.", apply)
