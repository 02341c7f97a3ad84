"""The app has a second host, whose Service leads to a port on which nothing listens. Its users are served, but that host answers 502."""

from copy import deepcopy
from typing import Any

from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.scenarios import Scenario, request_refresh
from portkey_migrate.lab.world import Simulation

_UNUSED_PORT = 9009


def _old(manifest: dict[str, Any]) -> dict[str, Any]:
    """A copy of a Service or an Ingress."""
    old = deepcopy(manifest)
    old["metadata"]["name"] += "-old"
    for port in old["spec"].get("ports", ()):
        port["targetPort"] = _UNUSED_PORT
    for rule in old["spec"].get("rules", ()):
        rule["host"] = f"old-{rule['host']}"
        for path in rule["http"]["paths"]:
            path["backend"]["service"]["name"] += "-old"
    return old


def apply(world: Simulation, app: str) -> None:
    environment = environment_of(world)
    for cluster in environment.facts["clusters"]:
        revision = environment.facts["clusters"][cluster]["argocd"]["revision"]
        folders = environment.git.revisions[revision]
        folder = next(path for path in folders if path.rpartition("/")[2] == app)
        old = [_old(manifest) for manifest in folders[folder] if manifest["kind"] in ("Service", "Ingress")]
        environment.git.revisions[revision] = {**folders, folder: [*folders[folder], *old]}
        request_refresh(world, cluster, app)


SCENARIO = Scenario("host-not-answering", "A second host of the app answers 502 before its move.", apply, needs=("host",))
