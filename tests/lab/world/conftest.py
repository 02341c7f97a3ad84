"""An operator who changes the simulated clusters directly."""

from typing import Any

import pytest

from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.world import Simulation
from tests.support.lab_time import LabTime
from tests.support.lab_worlds import new_world

OPERATOR = Writer("somebody", session="1")


class Operator(LabTime):
    """An operator with all permissions."""

    def __init__(self, world: Simulation) -> None:
        self.world = world

    def get(self, cluster: str, kind: str, namespace: str, name: str) -> Any:
        return self.world.store.get(cluster, kind, namespace, name)

    def create(self, cluster: str, obj: dict[str, Any]) -> Any:
        return self.world.store.create(cluster, obj["kind"], with_server_defaults(self.world, cluster, obj), OPERATOR)

    def patch(self, cluster: str, kind: str, namespace: str, name: str, patch: dict[str, Any], token: str = "") -> Any:
        return self.world.store.patch(cluster, kind, namespace, name, patch, OPERATOR._replace(token=token))

    def delete(self, cluster: str, kind: str, namespace: str, name: str) -> Any:
        return self.world.store.delete(cluster, kind, namespace, name, OPERATOR)

    def scale(self, cluster: str, app: str, replicas: int) -> None:
        self.patch(cluster, "Deployment", app, app, {"spec": {"replicas": replicas}})

    def fence(self, cluster: str, app: str, pods: str) -> None:
        if self.get(cluster, "ResourceQuota", app, "pm-fence") is None:
            self.create(cluster, {"kind": "ResourceQuota", "metadata": {"name": "pm-fence", "namespace": app}, "spec": {"hard": {"pods": pods}}})
        else:
            self.patch(cluster, "ResourceQuota", app, "pm-fence", {"spec": {"hard": {"pods": pods}}})

    def pause_sync(self, cluster: str, app: str) -> None:
        self.patch(cluster, "Application", "argocd", app, {"spec": {"syncPolicy": {"automated": None}}})

    def pods(self, cluster: str, app: str, *, ready: bool = False) -> list[Any]:
        from portkey_migrate.lab.controllers.controller import is_active, is_ready

        return [pod for pod in self.world.store.list(cluster, "Pod", app) if not ready or (is_ready(pod) and is_active(pod))]


@pytest.fixture
def operator() -> Operator:
    return Operator(new_world("portkey", 7))


@pytest.fixture
def world(operator: Operator) -> Simulation:
    return operator.world
