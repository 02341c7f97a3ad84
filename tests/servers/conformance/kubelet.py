"""Replaces the kubelets of a cluster without nodes: it binds Pods, reports them as ready, and removes deleted Pods.

The only Node is an object whose Lease is renewed, because the controller-manager evicts the Pods of a silent node. No container runs, no
volume is mapped, and no grace period is observed.
"""

import threading
from datetime import UTC, datetime
from types import TracebackType
from typing import Any, Self

from portkey_migrate.lab.controllers.container_statuses import container_statuses
from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.runners import Real
from tests.servers.conformance.script import JSON, MERGE, Memory, Step

NODE = "stand-in"
_LEASE = f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{NODE}"
_POLL_INTERVAL, _RENEW_INTERVAL = 0.1, 5.0  # seconds between two reads of the Pods, and between two renewals
_EXPECTED = (200, 201, 404, 409)  # 404, 409: the Pod was deleted or changed meanwhile, and is read again


class AdminClient:
    """Sends requests as administrator, separate from those of `migrate`. Each thread needs its own client."""

    def __init__(self, cluster: Cluster) -> None:
        self.real = Real(cluster)

    def send(self, method: str, path: str, body: Any = None, content: str = JSON) -> tuple[int, Any]:
        return self.real.send(Step(method, path, body, content), "", Memory())

    def call(self, method: str, path: str, body: Any = None, content: str = JSON) -> Any:
        """Send a request that must succeed, and return the body of the response."""
        status, response = self.send(method, path, body, content)
        assert status in (200, 201, 202), f"{method} {path}: {status} {response}"
        return response

    def close(self) -> None:
        self.real.close()


class Kubelet:
    """Runs in a thread until the context is left. An error that stopped the thread is raised then."""

    def __init__(self, cluster: Cluster) -> None:
        self._api, self._stopped = AdminClient(cluster), threading.Event()
        self._thread = threading.Thread(target=self._run, name=f"kubelet of {cluster.name}")
        self._error: Exception | None = None

    def __enter__(self) -> Self:
        ready = [{"type": "Ready", "status": "True", "reason": "StandIn", "message": "no container runs here"}]
        status = {"conditions": ready, "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}]}
        self._api.call("POST", "/api/v1/nodes", {"metadata": {"name": NODE}, "status": status})
        lease = {"metadata": {"name": NODE}, "spec": {"holderIdentity": NODE, "leaseDurationSeconds": 40, "renewTime": _now()}}
        self._api.call("POST", _LEASE.rpartition("/")[0], lease)
        self._thread.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self._stopped.set()
        self._thread.join()
        self._api.close()
        if self._error is not None:
            raise self._error

    def _run(self) -> None:
        reads = 0
        try:
            while not self._stopped.wait(_POLL_INTERVAL):
                if reads % round(_RENEW_INTERVAL / _POLL_INTERVAL) == 0:
                    self._api.call("PATCH", _LEASE, {"spec": {"renewTime": _now()}}, MERGE)
                reads += 1
                for pod in self._api.call("GET", "/api/v1/pods")["items"]:
                    self._update(pod)
        except Exception as error:  # noqa: BLE001 - raised by __exit__
            self._error = error

    def _update(self, pod: dict[str, Any]) -> None:
        meta = pod["metadata"]
        path = f"/api/v1/namespaces/{meta['namespace']}/pods/{meta['name']}"
        if "deletionTimestamp" in meta:
            response = self._api.send("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": meta["uid"]}})
        elif not pod["spec"].get("nodeName"):
            binding = {"metadata": {"name": meta["name"]}, "target": {"apiVersion": "v1", "kind": "Node", "name": NODE}}
            response = self._api.send("POST", f"{path}/binding", binding)
        elif pod["status"].get("phase") != "Running":
            response = self._api.send("PATCH", f"{path}/status", {"status": _running(pod)}, MERGE)
        else:
            return
        assert response[0] in _EXPECTED, response


def _running(pod: dict[str, Any]) -> dict[str, Any]:
    kinds = ("PodScheduled", "Initialized", "ContainersReady", "Ready")
    containers = container_statuses(pod["spec"], lambda image: image, f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}")
    address = "10.42.0.9"
    return {
        "phase": "Running", "podIP": address, "podIPs": [{"ip": address}], **containers,
        "conditions": [{"type": kind, "status": "True"} for kind in kinds],
    }  # fmt: skip


def _now() -> str:
    return f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
