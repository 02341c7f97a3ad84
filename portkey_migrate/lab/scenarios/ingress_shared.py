"""The app's Ingress has a second host without a certificate. It moves as it is, and both hosts answer as before."""

from typing import Any

from portkey_migrate.lab.scenarios import Scenario, commit_change
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, app: str) -> None:
    def with_second_host(manifest: dict[str, Any]) -> dict[str, Any]:
        if manifest["kind"] != "Ingress":
            return manifest
        rules = manifest["spec"]["rules"]
        return {**manifest, "spec": {**manifest["spec"], "rules": [*rules, {**rules[0], "host": f"also-{rules[0]['host']}"}]}}

    commit_change(world, "source", app, with_second_host)


SCENARIO = Scenario(
    "ingress-shared", "Only one of two hosts of the app's Ingress on the source has a certificate.", apply, needs=("host",), passes=True
)
