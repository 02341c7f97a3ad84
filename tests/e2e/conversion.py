"""The checks and steps that convert one machine, called one by one and without a cluster."""

from contextlib import suppress
from dataclasses import asdict
from json import dumps, loads

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Cluster, Node, Observation, Plan
from portkey_migrate.machines.talos.steps import ApplyConfig, MakeSecrets
from portkey_migrate.moves import methods, registry
from portkey_migrate.moves.kinds import NODES
from portkey_migrate.systems.local.real import RealClock, RealRun
from portkey_migrate.systems.talos.api import Talos
from tests.e2e.areas.machines.test_k3s_host import connect
from tests.e2e.site.talos_root import VERSION
from tests.e2e.site.waiting import wait_for

FACTS = {"vip": "192.168.1.99", "pods": "10.44.0.0/16", "services": "10.45.0.0/16", "talos": VERSION, "kubernetes": "v1.34.3"}
PI_HOLE = "192.168.1.53"


def connect_talos(talos, plan, folder, **more):
    talosctl = [str(talos.talosctl)]
    return Talos(RealRun(), RealClock(), plan, talosctl=talosctl, credentials=folder / "private", backup=None, snapshots=folder, **more)


class K3s:
    """The API of a cluster with one node, and a Service for DNS."""

    def __init__(self, machine):
        addresses = [{"type": "InternalIP", "address": machine.address}]
        labels = {"node-role.kubernetes.io/control-plane": "true"}
        self.node = {"metadata": {"name": machine.name, "labels": labels}, "status": {"addresses": addresses}}

    def read(self, _ref):
        return Observation(self.node)

    def list(self, kind, _namespace=""):
        if kind == "Pod":
            return [], ""
        return [self.node if kind == "Node" else {"status": {"loadBalancer": {"ingress": [{"ip": PI_HOLE}]}}}], ""


class Conversion:
    """The checks and steps of one machine, with the inventory as the journal returns it."""

    def __init__(self, host, talos, folder, facts=None, **settings):
        self.host, self.talos, machine = host, talos, host.machine
        node = Node(machine.name, 0, "controlplane", **{"mac": machine.mac, **settings})
        target = Cluster("talos", facts={**FACTS, **(facts or {})})
        plan = Plan("home", "UTC", Cluster("k3s"), target, {node.name: node}, {}, {}, (), {}, "", str(folder))
        hosts = connect(host, folder, "admin", "sudo")
        systems = {"source": K3s(machine), "hosts": hosts, "talos": connect_talos(talos, plan, folder, read_on_k3s=hosts.output)}
        self.context = Context(
            f"node/{node.name}", "pm-1a2b-3", RealClock(), systems, None, RealRun(), migration=NothingBegun(), plan=plan, node=node
        )
        self.context.machine = NODES.restore(loads(dumps(asdict(NODES.discover(node, self.context, "")))))
        self.recipe = methods.METHODS["convert"].forward(node, self.context.machine)
        (self.step,) = (item for item in self.recipe["installed"] if isinstance(item, ApplyConfig))

    def check(self, id_):
        return registry.check_by_id(id_).run(self.context.refresh())

    def start_iso(self, **names):
        """`names`: the name that Talos gives to a disk, by its name on K3s."""
        self.host.stop()
        for disk in self.talos.disks:
            disk.rename(names.get(disk.name, disk.name))
        self.talos.start_from_iso()

    def stage(self):
        return self.context.systems["talos"].machine(self.host.machine.address)["stage"]

    def disks(self):
        return self.context.systems["talos"].disks(self.host.machine.address)

    def send(self, step):
        change = Change(step.ref(self.context), None if step is not self.step else {}, {}, loads(dumps(step.sent_only(self.context))))
        self.context.systems["talos"].send(change, Observation(None), "1.1#1")

    def runs_from_its_disk(self):
        """A machine that is starting can answer one question and miss the next. The engine then asks again too."""
        with suppress(Unreachable):
            return self.check("talos-runs-from-its-disk").passes

    def install(self):
        for step in (MakeSecrets(), self.step):
            assert [result.message for result in map(self.check, step.required_checks) if not result.passes] == []
            if step is self.step or not self.context.exists(step.ref(self.context)):
                self.send(step)
        wait_for("Talos on its disk", self.runs_from_its_disk)
