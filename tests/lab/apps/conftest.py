"""An operator of the two clusters with all apps."""

import pytest

from portkey_migrate.lab.world import Simulation
from tests.lab.world.conftest import Operator
from tests.support.lab_worlds import new_world


class AppOperator(Operator):
    def deploy(self, app: str) -> None:
        """Argo CD deploys an app on the target, once."""
        operation = {"initiatedBy": {"username": "admin"}, "sync": {"syncStrategy": {"apply": {}}, "syncOptions": ["CreateNamespace=true"]}}
        self.patch("target", "Application", "argocd", app, {"operation": operation, "status": {"operationState": None}})

    def stop(self, cluster: str, app: str) -> None:
        """Scales all workloads of an app down."""
        self.pause_sync(cluster, app)
        for kind in ("Deployment", "StatefulSet"):
            for one in self.world.store.list(cluster, kind, app):
                self.patch(cluster, kind, app, one["metadata"]["name"], {"spec": {"replicas": 0}})


@pytest.fixture
def operator() -> AppOperator:
    return AppOperator(new_world("portkey-apps", 7))


@pytest.fixture
def world(operator: AppOperator) -> Simulation:
    return operator.world
