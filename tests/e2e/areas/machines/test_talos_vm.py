"""Talos' own installer erases a disk of a virtual machine, and Talos mounts disks with data. `vm/README.md` says what is real."""

import json
import secrets
from copy import deepcopy

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Cluster, MachineSettings, Node, Observation, Plan, Ref
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.systems.local.real import RealRun
from portkey_migrate.systems.talos import existing_volumes
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.talosctl import parse_resources, parse_table
from tests.e2e.conversion import FACTS, Conversion, connect_talos
from tests.e2e.programs import EARLIER_TALOS
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.vm import initramfs, installer
from tests.e2e.vm.drives import OWNER, Drive
from tests.e2e.vm.machine import PATIENCE, VirtualMachine
from tests.e2e.vm.router import Router

pytestmark = pytest.mark.for_releases

#: It has the size and the model of the K3s disk, and no WWID.
EMPTY_DISK = hardware.Disk("sdb", "S200")
STORAGE_ADDRESS = "10.10.0.30/24"
INSTALLER = f"registry.home.arpa/{installer.NAME}:{EARLIER_TALOS}"
MIRROR = f'{{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: registry.home.arpa, endpoints: [{{url: "http://{COMPUTER}:5000"}}]}}\n'


class PatientRun(RealRun):
    """On a busy computer, the emulated machine needs longer for an answer than `migrate` gives a real one."""

    def __call__(self, argv, timeout, *arguments):
        return super().__call__(argv, timeout * 20, *arguments)


@pytest.fixture(scope="module")
def talos_initramfs(site):
    file = site.computer.folder / "initramfs"
    initramfs.write(file)
    return file


@pytest.fixture
def router(site):
    router = Router(site.computer)
    yield router
    router.stop()


@pytest.fixture
def vm(site, machine, disks, talos_initramfs, router, monkeypatch):
    monkeypatch.setattr("tests.e2e.conversion.RealRun", PatientRun)
    machine.add_card(STORAGE_ADDRESS)
    router.reserve_address(machine)
    vm = VirtualMachine(site.computer, machine, deepcopy(disks), talos_initramfs)
    yield vm
    vm.stop()


def wait_for_check(move, id_):
    def passed():
        result = move.check(id_)
        assert result.verdict != "block", result.message
        return result if result.passes else None

    return move.talos.wait_for(id_, passed)


@pytest.mark.timeout(3 * PATIENCE)
@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), EMPTY_DISK]])
def test_talos_is_installed_on_the_chosen_disk_and_the_other_is_unchanged(vm, k3s_host, router, talos_initramfs, tmp_path):
    installer.publish(talos_initramfs)
    other, chosen = vm.disks
    checksums = {serial: drive.checksum() for serial, drive in vm.drives.items()}
    (tmp_path / "mirror.yaml").write_text(MIRROR)
    settings = MachineSettings(installer=INSTALLER, nameserver=COMPUTER, patches=("mirror.yaml",))
    move = Conversion(k3s_host, vm, tmp_path, {"talos": EARLIER_TALOS}, install_disk="/dev/sdb", machine=settings)

    move.start_iso(sda="sdb", sdb="sda")
    without_time = move.check("talos-gets-the-time")
    assert (without_time.passes, "gets no time" in without_time.message) == (False, True)
    router.serve_time()
    move.send(MakeSecrets())
    results = {id_: wait_for_check(move, id_) for id_ in move.step.required_checks}
    assert results["talos-gets-the-time"].verdict == "ok"
    assert results["install-disk-is-known"].values["value"] == f"/dev/disk/by-id/ata-Test_SSD_{chosen.serial}"
    # Neither is the serial that lsblk prints, so only the links have that.
    assert [disk.serial for disk in move.disks()] == ["", "Test_SSD_S100"]

    move.send(move.step)
    vm.wait_for("the end of the installation", lambda: "task reboot (1/1): starting" in vm.console())
    vm.stop()
    for link, alias, address in (("ens5", "net0", f"{vm.machine.address}/24"), ("ens4", "net1", STORAGE_ADDRESS)):
        assert f'"link": "{link}", "alias": "{alias}"' in vm.console()
        assert f'"address": "{address}", "link": "{alias}"' in vm.console()
    assert [serial for serial, drive in vm.drives.items() if drive.checksum() == checksums[serial]] == [other.serial]
    assert vm.drives[chosen.serial].partition_names()[:5] == ["EFI", "BIOS", "BOOT", "META", "STATE"]

    vm.start_from_disk(chosen.serial)
    assert wait_for_check(move, "talos-runs-from-its-disk").message.endswith("which Talos calls sda")
    vm.stop()
    assert vm.drives[other.serial].checksum() == checksums[other.serial]


# ---- disks with data ----

STAYS, CARRIED, OTHER = (f"7d1f3c52-9a0e-4b6d-8c27-5e4a1b90f3d{digit}" for digit in "abc")
WITHOUT_INTERNET = {"machine": {"time": {"servers": [COMPUTER]}}, "cluster": {"discovery": {"enabled": False}}}


class RunningTalos:
    """A machine that has its configuration. It gets no time, so it starts neither etcd nor the kubelet."""

    def __init__(self, vm, folder, documents):
        (folder / "patch.yaml").write_text("\n---\n".join(map(json.dumps, [WITHOUT_INTERNET, *documents])))
        node = Node(vm.machine.name, 0, "controlplane", machine=MachineSettings(installer=INSTALLER, nameserver=COMPUTER, patches=("patch.yaml",)))
        plan = Plan(
            "home",
            "UTC",
            Cluster("k3s"),
            Cluster("talos", facts={**FACTS, "talos": EARLIER_TALOS}),
            {node.name: node},
            {},
            {},
            (),
            {},
            "",
            str(folder),
        )
        self._vm, self._talos, address = vm, connect_talos(vm, plan, folder), vm.machine.address
        self._talos.send(Change(Ref("talos", "Secrets", "", plan.name), None, {}), Observation(None), "1.1#1")
        setup = Setup.of(node, plan, address=f"{address}/24", mac=vm.machine.mac, disk="/dev/sda")
        vm.start_without_installer(vm.disks[0].serial)
        ran = self._talos.run(["apply-config", "--insecure", "--nodes", address, "--file", "/dev/stdin"], stdin=self._talos.configuration(setup))
        assert ran.code == 0, ran.stderr
        vm.wait_for("the start of the services", lambda: "task startAllServices (1/1): starting" in vm.console())
        vm.wait_for("the API with credentials", lambda: self._talos.machine(address)["configured"])

    def run(self, *arguments):
        ran = self._talos.run([*arguments, *self._talos.access(self._vm.machine.address)])
        assert ran.code == 0, ran.stderr
        return ran.stdout

    def configure(self, uuid, *, mounted):
        ref, exists = Ref("talos", existing_volumes.EXISTING_VOLUME, self._vm.machine.address, uuid), {"exists": True}
        change, seen = Change(ref, None, exists) if mounted else Change(ref, exists, None), self._talos.read(ref)
        assert change.compare(seen) == "before"
        self._talos.send(change, seen, "1.1#1")
        assert change.compare(self._talos.read(ref)) == "after"

    def sees(self, uuid):
        return any(found["spec"].get("uuid") == uuid for found in parse_resources(self.run("get", "discoveredvolumes", "--output", "json")))

    def mounts(self, uuid):
        return self._talos.is_mounted(self._vm.machine.address, uuid)

    def owners(self, uuid):
        return {row["NAME"]: (int(row["UID"]), row["MODE"]) for row in parse_table(self.run("list", "--long", existing_volumes.mount_point(uuid)))}


def usb_drive(serial, uuid, file):
    drive = Drive(hardware.Disk("sdc", serial, hardware.GIB, partitions=[hardware.Partition("sdc1", hardware.GIB // 2, "ext4")]), file.parent)
    drive.fill_with_ext4(uuid, file)
    return drive


@pytest.mark.timeout(PATIENCE)
@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), hardware.Disk("sdb", "S200", hardware.GIB)]])
def test_talos_mounts_a_data_disk_by_its_uuid_and_leaves_another_alone(vm, tmp_path):
    film = tmp_path / "film"
    film.write_text(secrets.token_hex(50_000))
    film.chmod(0o644)
    vm.drives["S200"].fill_with_xfs(STAYS, film)
    carried, other = usb_drive("U1", CARRIED, film), usb_drive("U2", OTHER, film)
    checksum = other.checksum()
    talos = RunningTalos(vm, tmp_path, [existing_volumes.document(uuid, EARLIER_TALOS) for uuid in (STAYS, CARRIED)])

    def assert_same_film(uuid):
        vm.wait_for(f"the mount of {uuid}", lambda: talos.mounts(uuid))
        assert talos.run("read", f"{existing_volumes.mount_point(uuid)}/film") == film.read_text()
        assert talos.owners(uuid).items() >= {".": (0, "drwxr-xr-x"), "film": (OWNER, "-rw-r--r--")}.items()

    assert_same_film(STAYS)

    vm.plug_in(other)
    vm.wait_for("the other disk", lambda: talos.sees(OTHER))
    assert not talos.mounts(CARRIED)
    vm.unplug()
    vm.wait_for("the empty port", lambda: not talos.sees(OTHER))
    assert other.checksum() == checksum

    vm.plug_in(carried)
    assert_same_film(CARRIED)
    assert "needs_recovery" in carried.read_ext4("features")

    talos.configure(CARRIED, mounted=False)
    vm.wait_for("the end of the mount", lambda: not talos.mounts(CARRIED))
    vm.wait_for("a clean file system", lambda: "needs_recovery" not in carried.read_ext4("features"))
    assert carried.read_ext4("cat film") == film.read_text()
    assert list(talos.owners(CARRIED)) == ["."]

    talos.configure(CARRIED, mounted=True)
    assert_same_film(CARRIED)

    vm.unplug()
    vm.wait_for("the loss of the mounted disk", lambda: not talos.sees(CARRIED))
    with pytest.raises(Unreachable, match="has lost the disk"):
        talos.mounts(CARRIED)
    talos.configure(CARRIED, mounted=False)
    vm.wait_for("the end of its mount", lambda: CARRIED not in talos.run("read", "/proc/mounts"))
