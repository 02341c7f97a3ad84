"""Somebody who changes the home `attic` directly."""

from typing import Any

import pytest

from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.network.traffic import Answer, request
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation
from tests.support.lab_time import LabTime
from tests.support.lab_worlds import new_world

OWNER = Writer("owner", session="1")
ATTIC, CELLAR = "192.168.1.10", "192.168.1.60"  # the addresses of the two ingresses


class Home(LabTime):
    """A home with its owner, who has all permissions."""

    def __init__(self, world: Simulation) -> None:
        self.world = world

    def get(self, cluster: str, kind: str, namespace: str, name: str) -> Any:
        return self.world.store.get(cluster, kind, namespace, name)

    def create(self, cluster: str, kind: str, namespace: str, name: str, spec: dict[str, Any], **more: Any) -> Any:
        metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **more.pop("metadata", {})}
        obj = with_server_defaults(self.world, cluster, {"kind": kind, "metadata": metadata, "spec": spec, **more})
        return self.world.store.create(cluster, kind, obj, OWNER)

    def patch(self, cluster: str, kind: str, namespace: str, name: str, patch: dict[str, Any]) -> Any:
        return self.world.store.patch(cluster, kind, namespace, name, patch, OWNER)

    def delete(self, cluster: str, kind: str, namespace: str, name: str) -> Any:
        return self.world.store.delete(cluster, kind, namespace, name, OWNER)

    def scale(self, cluster: str, app: str, replicas: int) -> None:
        self.patch(cluster, "Deployment", app, app, {"spec": {"replicas": replicas}})

    def copy(self, app: str, *kinds: str) -> None:
        """Create an app's objects on the target as they are on the source."""
        if self.get("target", "Namespace", "", app) is None:
            self.create("target", "Namespace", "", app, {})
        for kind in kinds:
            for obj in self.world.store.list("source", kind, app):
                spec = {key: value for key, value in obj["spec"].items() if key not in ("clusterIP", "clusterIPs", "volumeName")}
                self.create("target", kind, app, obj["metadata"]["name"], spec)

    def forward(self, app: str, address: str, port: int = 80, **more: Any) -> None:
        """Create a Service without a selector that leads to an address."""
        self.create("source", "Service", app, "away", {"ports": [{"name": "http", "port": 80}]}, **more)
        labels = {"kubernetes.io/service-name": "away"}
        endpoints = [{"addresses": [address], "conditions": {"ready": True}}] if address else []
        metadata = {"name": "away", "namespace": app, "labels": labels}
        obj = {"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints, "ports": [{"name": "http", "port": port}]}
        self.world.store.create("source", "EndpointSlice", obj, OWNER)

    def ask(self, host: str, path: str = "/", address: str = ATTIC, port: int = 443) -> Answer:
        return request(self.world, address, f"{host}.home.arpa", path, port=port)

    def serving(self, app: str) -> str:
        return self.world.environment.users.serving_cluster(self.world, app)

    def pods(self, cluster: str, app: str) -> list[Any]:
        return self.world.store.list(cluster, "Pod", app)

    def judge(self, app: str, state: str = "", budget: float = 0.0) -> dict[str, Any]:
        request_ = {"apps": [{"name": app, "method": "copy", "state": state, "outage_budget_seconds": budget}]}
        result = verdict(self.world, request_)
        return {**result["apps"][0], "reasons": result["reasons"]}


@pytest.fixture
def home() -> Home:
    return Home(new_world("attic", 7))
