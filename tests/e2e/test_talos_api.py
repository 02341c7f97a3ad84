"""The calls for a Talos machine, with the real talosctl against Talos' own library."""

from dataclasses import asdict, replace

import pytest

from portkey_migrate.errors import Conflict, SendRefused
from portkey_migrate.model import Change, Cluster, Observation, Plan, Ref
from portkey_migrate.systems.local.real import RealClock, RealRun
from portkey_migrate.systems.talos import Talos
from portkey_migrate.systems.talos.configuration import Setup
from tests.e2e import programs
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for

VIP = "192.168.1.99"
VERSION = "v1.12.3"


class Installer:
    """`migrate`'s connection to Talos, with new secrets, and the configuration that it gives to the machine."""

    def __init__(self, talos, folder):
        machine, talosctl = talos.machine, str(programs.find("talosctl"))
        plan = Plan("home", "UTC", Cluster("k3s"), Cluster("talos", facts={"vip": VIP, "talos": VERSION}), {}, {}, {}, (), {}, "", str(folder))
        self.system = Talos(RealRun(), RealClock(), plan, talosctl=[talosctl], credentials=folder / "private", backup=None, snapshots=folder)
        self.address = machine.address
        self.setup = Setup(machine.name, "controlplane", f"{machine.address}/24", machine.mac, "/dev/sda", "home", VIP, VERSION, "v1.34.3", COMPUTER)
        self.create("Secrets")

    def ask(self, question):
        return self.system.ask(question, address=self.address)

    def create(self, kind):
        self.system.send(Change(Ref("talos", kind, self.address, "machine"), None, {}, {"address": self.address}), Observation(None), "1.1#1")

    def apply(self, **changes):
        setup = asdict(replace(self.setup, **changes))
        self.system.send(Change(Ref("talos", "Machine", self.address, "machine"), {}, {}, {"setup": setup}), Observation(None), "1.1#1")

    def wait_for_stage(self, stage):
        wait_for(f"the stage {stage}", lambda: self.ask("machine")["stage"] == stage)


@pytest.fixture
def installer(talos, tmp_path):
    talos.start_from_iso()
    return Installer(talos, tmp_path)


def test_a_control_plane_is_installed_waits_for_its_bootstrap_and_then_runs(installer, talos):
    (talos.machine.var / "file-of-k3s").touch()
    assert (installer.ask("machine")["stage"], installer.ask("machine")["configured"]) == ("maintenance", False)
    assert installer.ask("platform") == {"platform": "metal"}
    installer.apply()
    installer.wait_for_stage("booting")
    assert installer.ask("system-disk") == {"disk": "sda"}
    assert not (talos.machine.var / "file-of-k3s").exists()

    installer.create("Etcd")
    installer.wait_for_stage("running")
    assert [member["name"] for member in installer.ask("members")["members"]] == [talos.machine.name]
    with pytest.raises(Conflict, match="AlreadyExists"):
        installer.create("Etcd")


def test_a_kubernetes_that_talos_does_not_support_is_refused_and_nothing_is_erased(installer, talos):
    with pytest.raises(SendRefused, match="runtime configuration validation failed"):
        installer.apply(kubernetes="v1.36.0")
    assert installer.ask("machine")["stage"] == "maintenance"
    assert talos.system_disk is None


@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), hardware.empty_disk()]])
def test_an_installation_on_a_second_disk_keeps_the_files_of_k3s(installer, talos):
    (talos.machine.var / "file-of-k3s").touch()
    installer.apply(disk=talos.disks[1].symlinks[0])
    installer.wait_for_stage("booting")
    assert installer.ask("system-disk") == {"disk": "sdb"}
    assert not (talos.machine.var / "file-of-k3s").exists()
    talos.stop()
    assert (talos.machine.var / "file-of-k3s").exists()
