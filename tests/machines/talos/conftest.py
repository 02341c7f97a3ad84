"""Two control planes and a worker of a plan, before Talos is installed on them."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Conflict, NoReply
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Cluster, MachineSettings, Node, NodeInventory, Observation, Plan
from portkey_migrate.core.steps import Step
from portkey_migrate.machines.talos.steps import ApplyConfig, MakeSecrets
from portkey_migrate.systems.talos.api import Talos
from tests.machines.talos.fake_talosctl import Machine, Talosctl
from tests.support.fake_clock import FakeClock

FACTS = {"vip": "192.168.0.99", "pods": "10.44.0.0/16", "services": "10.43.0.0/16", "talos": "v1.12.3", "kubernetes": "v1.35.0"}
SETTINGS = MachineSettings(installer="factory.talos.dev/nocloud-installer/abc:v1.12.3", gateway="192.168.0.1", nameserver="192.168.0.1")


@dataclass
class Proxmox:
    """The MAC addresses of the VMs."""

    macs: Mapping[int, str]

    def read(self, ref):
        """Each VM has a disk with data, and the one that `migrate` has added."""
        return Observation({"drives": {"scsi0": {"serial": None}, "scsi1": {"serial": "pm-1a2b-3"}}})

    def vm(self, vm: int) -> Mapping[str, Any]:
        return {"mac": self.macs[vm]} if vm in self.macs else {}


@dataclass
class Home:
    """The operator's computer, and the machines of the plan."""

    folder: Path
    talosctl: Talosctl = field(default_factory=Talosctl)
    clock: FakeClock = field(default_factory=FakeClock)
    states: dict[str, str] = field(default_factory=dict)  # of subjects, as in the journal
    backup: Path | None = None

    def __post_init__(self) -> None:
        nodes = {
            "metal1": Node("metal1", 107, "controlplane", machine=SETTINGS),
            "metal2": Node("metal2", 104, "controlplane", machine=SETTINGS),
            "metal3": Node("metal3", 114, "worker", new={"ip": "192.168.0.14", "host": "rivendell"}, machine=SETTINGS),
        }
        self.plan = Plan("portkey", "UTC", Cluster("k3s"), Cluster("talos", facts=FACTS), nodes, {}, {}, (), {}, "h", str(self.folder))
        self.macs = {107: "bc:24:11:00:00:01", 104: "bc:24:11:00:00:02", 114: "bc:24:11:00:00:03"}
        self.talosctl.machines = {address: Machine(mac) for address, mac in zip(self.addresses.values(), self.macs.values(), strict=True)}
        self.systems: dict[str, Any] = {"talos": self.new_talos(), "proxmox": Proxmox(self.macs)}

    addresses = {"metal1": "192.168.0.11", "metal2": "192.168.0.12", "metal3": "192.168.0.14"}  # noqa: RUF012 (a constant)

    @property
    def credentials(self) -> Path:
        return self.folder / "config" / "portkey"

    def machine(self, name: str) -> Machine:
        return self.talosctl.machines[self.addresses[name]]

    def new_talos(self) -> Talos:
        """As a new command connects to it."""
        return Talos(
            self.talosctl, self.clock, self.plan, talosctl=["talosctl"], credentials=self.credentials, backup=self.backup,
            snapshots=self.folder / "snapshots",
        )  # fmt: skip

    def context(self, node: str = "") -> Context:
        """The context of a node, or of a task."""
        migration = NothingBegun()
        migration.recorded = lambda id_: NodeInventory(id_[5:], self.addresses[id_[5:]])
        migration.reached = lambda id_, state: self.states.get(id_) == state
        return Context(
            f"node/{node}" if node else "task/bootstrap-etcd", "pm-1a2b-3", self.clock, self.systems, lambda *_: pytest.fail("nothing is fetched"),
            self.talosctl, migration=migration, plan=self.plan, node=self.plan.nodes[node] if node else None,
        )  # fmt: skip

    def run(self, step: Step, node: str = "", attempts: int = 5) -> bool:
        """Runs a step as the engine does. Returns whether it has changed something."""
        context = self.context(node)
        ref = step.ref(context)
        for n in range(attempts):
            seen = step.observe(ref, context, attempted=n > 0)
            after = step.desired(seen, context)
            change = Change(ref, None if seen.object is None else seen.fields(list(after or {})), after, step.sent_only(context))
            if change.is_noop:
                return n > 0
            try:
                context.systems[ref.system].send(change, seen, f"{n}")
            except Conflict, NoReply:
                continue
            return True
        raise AssertionError(f"{step.name} did not succeed")

    def install(self, *names: str) -> None:
        """Talos runs on these nodes, and etcd was not bootstrapped."""
        self.run(MakeSecrets())
        for name in names:
            self.run(ApplyConfig(name), name)
            self.machine(name).silent = 0
            self.states[f"node/{name}"] = "installed"


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return Home(tmp_path)
