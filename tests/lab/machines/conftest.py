"""The world with three K3s servers, and clients for Proxmox and for Kubernetes."""

import json
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.machines.etcd import Cluster
from portkey_migrate.lab.machines.machine import Disk, Machine
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.pve.server import Pve
from portkey_migrate.lab.pve.vms import Vm
from portkey_migrate.lab.world import Simulation
from tests.lab.machines.talos_lab import Shell
from tests.support.lab_time import LabTime
from tests.support.lab_worlds import new_world

OPERATOR = Writer("somebody", session="1")
METAL2 = "/nodes/gondor/qemu/104"


class Home(LabTime):
    """An operator who may do everything."""

    def __init__(self, world: Simulation) -> None:
        self.world = world
        self.pve: Pve = world.pve

    # ---- Proxmox ----

    def call(self, method: str, path: str, **parameters: Any) -> Response:
        headers = {"Authorization": f"PVEAPIToken={self.pve.secret}"}
        data = urlencode({key.replace("_", "-"): value for key, value in parameters.items()}, doseq=True)
        target, body = (f"{path}?{data}", "") if method in ("GET", "DELETE") else (path, data)
        return self.pve.handle(Request.of(method, f"/api2/json{target}", headers, body.encode()))

    def ask(self, method: str, path: str, **parameters: Any) -> Any:
        reply = self.call(method, path, **parameters)
        assert reply.status == 200, (reply.status, reply.reason, reply.body)
        return json.loads(reply.body)["data"]

    def run_task(self, method: str, path: str, **parameters: Any) -> str:
        """The exit status of the task that a call starts."""
        upid = self.ask(method, path, **parameters)
        self.wait_until(lambda: self.pve.tasks[upid].exitstatus)
        return self.pve.tasks[upid].exitstatus

    def vm(self, name: str) -> Vm:
        return next(one for one in self.pve.vms.values() if one.name == name)

    def power(self, name: str, verb: str) -> None:
        vm = self.vm(name)
        assert self.run_task("POST", f"/nodes/{vm.node}/qemu/{vm.vmid}/status/{verb}") == "OK"

    # ---- machines and clusters ----

    def machine(self, name: str) -> Machine:
        machine: Machine = self.world.machines.machines[name]
        return machine

    def disk(self, name: str) -> Disk:
        return next(iter(self.machine(name).disks.values()))

    @property
    def etcd(self) -> Cluster:
        return self.world.control_planes.etcd["source"]

    def members(self) -> list[str]:
        return sorted(one.name.partition("-")[0] for one in self.etcd.members.values())

    def accepts_writes(self) -> bool:
        return "source" not in self.world.silent_clusters

    def node(self, name: str) -> Any:
        return self.world.store.get("source", "Node", "", name)

    def is_ready(self, name: str) -> bool:
        node = self.node(name)
        return node is not None and any(one["type"] == "Ready" and one["status"] == "True" for one in node["status"]["conditions"])

    def patch_node(self, name: str, patch: dict[str, Any]) -> None:
        self.world.store.patch("source", "Node", "", name, patch, OPERATOR)

    def delete_node(self, name: str) -> None:
        self.world.store.delete("source", "Node", "", name, OPERATOR)

    def pods_on(self, node: str) -> list[Any]:
        return [pod for pod in self.world.store.list("source", "Pod") if pod["spec"].get("nodeName") == node]


@pytest.fixture
def home() -> Home:
    return Home(new_world("portkey-k3s", 7))


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """An operator with generated secrets."""
    out = Shell(tmp_path)
    out.generate_secrets()
    return out
