"""A K3s cluster of three servers on Proxmox, in which each check passes until a test changes something."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import MachineSettings, Node, NodeInventory
from portkey_migrate.core.ports import CommandResult, HttpReply
from portkey_migrate.machines.proxmox.checks import privileges_for
from portkey_migrate.moves.checks.permissions import calls_of
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.systems.k3s.k3s_service import K3sService
from tests.support.fake_clock import clock_of_checks
from tests.support.journals import EMPTY_PLAN
from tests.support.speedtest import Cluster, make_object

UUID = "0f6c7a52-35f7-4ad2-9d23-000000000104"
NOW = datetime(2026, 1, 10, 8, tzinfo=UTC)
SERVERS = ("metal0", "metal1", "metal2")
VM = {"host": "gondor", "uuid": UUID, "protected": False, "under_ha": False, "volume": "local-lvm:vm-104-disk-0", "firmware": "bios"}
SETTINGS = MachineSettings(iso="local:iso/talos.iso", storage="local-lvm", disk=50, gateway="192.168.0.1")
NODE = Node("metal2", 104, "controlplane", machine=SETTINGS)
MACHINE = NodeInventory("metal2", "192.168.0.13", host="gondor", server=True, etcd=True, other_servers=("192.168.0.11", "192.168.0.12"))


def server(name: str, *, ready: bool = True, voter: bool = True, reason: str = "", allocatable: Mapping[str, str] | None = None) -> dict[str, Any]:
    status = {
        "conditions": [{"type": "Ready", "status": str(ready)}, {"type": "EtcdIsVoter", "status": str(voter), "reason": reason}],
        "addresses": [{"type": "InternalIP", "address": f"192.168.0.1{SERVERS.index(name) + 1}"}],
        "allocatable": allocatable or {"cpu": "4", "memory": "16Gi", "pods": "110"},
        "nodeInfo": {"systemUUID": UUID.upper()},
    }
    node = make_object("Node", name, "", spec={}, status=status)
    node["metadata"]["labels"] = {
        "node-role.kubernetes.io/control-plane": "true",
        "node-role.kubernetes.io/etcd": "true",
        "kubernetes.io/hostname": name,
    }
    return node


def pod(name: str, node: str = "metal2", memory: str = "1Gi", owner: str = "ReplicaSet", **spec: Any) -> dict[str, Any]:
    resources = {"requests": {"memory": memory, **spec.pop("requests", {})}}
    one = make_object(
        "Pod", name, name, owner=(owner, name) if owner else None, spec={"nodeName": node, "containers": [{"resources": resources}], **spec}
    )
    for reference in one["metadata"].get("ownerReferences", ()):
        reference["controller"] = True
    one["metadata"]["labels"] = {"app": name}
    return {**one, "status": {"phase": "Running"}}


@dataclass
class Home:
    """A K3s cluster of three servers on Proxmox. `metal2` is converted next."""

    source: Cluster = field(default_factory=lambda: Cluster("v1.33.4+k3s1"))
    target: Cluster = field(default_factory=lambda: Cluster("v1.35.0"))
    node: Node = NODE
    machine: NodeInventory = MACHINE
    answers: dict[str, Any] = field(
        default_factory=lambda: {
            "vm": dict(VM),
            "output": "bios\nx86_64\nsse4_2\n\n",
            "free_storage": 200 * 2**30,
            "free_memory": 16 * 2**30,
            "has_iso": True,
            "privileges": {"/vms/104": privileges_for([("patch", "VM"), ("patch", "VMConfig")]), "/storage/local-lvm": ["Datastore.AllocateSpace"]},
            "vms": {"104": {"name": "metal2", "node": "gondor"}},
            "obstacle": ("", ""),
            "service": K3sService(),
            "command": ["ssh"],
        }
    )
    copies: list[dict[str, Any]] = field(
        default_factory=lambda: [{"file": "pm-1a2b-3-metal0-1", "created": int(NOW.timestamp()) - 3600, "intact": True}]
    )
    timers: list[dict[str, Any]] = field(default_factory=lambda: [{"metadata": {"name": "dnf-automatic.timer"}, "active": False}])

    def __getattr__(self, method: str) -> Any:
        """The methods of Proxmox and of the hosts return what `answers` has under their names."""
        if method not in vars(self).get("answers", ()):
            raise AttributeError(method)
        return lambda *_, **__: self.answers[method]

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return (self.copies if kind == "SnapshotCopy" else self.timers), ""

    def context(self) -> Context:
        systems: Any = {"source": self.source, "target": self.target, "proxmox": self, "hosts": self}
        context = Context(
            "node/metal2",
            "pm-1a2b-7",
            clock_of_checks(NOW),
            systems,
            lambda *_: HttpReply(0, {}, b""),
            lambda *_: CommandResult(0, "", ""),
            plan=EMPTY_PLAN,
            migration=NothingBegun(),
        )
        context.node, context.machine = self.node, self.machine
        context.migration.planned_calls = lambda: calls_of(METHODS["convert"], self.node, context) if context.machine else ()
        return context


@pytest.fixture
def home() -> Home:
    new = Home()
    new.source.put(*(server(name) for name in SERVERS), pod("web"), pod("dns", owner="DaemonSet"), pod("db", "metal0", "12Gi"))
    kured = make_object("DaemonSet", "kured", "kube-system", annotations={"weave.works/kured-node-lock": '{"nodeID":"manual"}'}, spec={})
    new.source.put(kured)
    reach_api_at(new, "192.168.0.100")
    return new


def reach_api_at(home: Home, host: str, *addresses: str) -> None:
    """The kubeconfig of K3s names this host, which resolves to these addresses."""
    home.source.addresses = lambda: {"context": "k3s", "server": f"https://{host}:6443", "host": host, "addresses": addresses}
