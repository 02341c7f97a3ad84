"""Talos' own installer erases a disk of a virtual machine with two disks and two cards. `vm/README.md` says what is real."""

from copy import deepcopy

import pytest

from portkey_migrate.core.model import MachineSettings
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.systems.local.real import RealRun
from tests.e2e.conversion import Conversion
from tests.e2e.site import hardware, talos_root
from tests.e2e.site.network import COMPUTER
from tests.e2e.vm import initramfs, installer
from tests.e2e.vm.machine import PATIENCE, VirtualMachine
from tests.e2e.vm.router import Router

#: It has the size and the model of the K3s disk, and no WWID.
EMPTY_DISK = hardware.Disk("sdb", "S200")
STORAGE_ADDRESS = "10.10.0.30/24"
INSTALLER = f"registry.home.arpa/{installer.NAME}:{talos_root.VERSION}"
MIRROR = f'{{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: registry.home.arpa, endpoints: [{{url: "http://{COMPUTER}:5000"}}]}}\n'


class PatientRun(RealRun):
    """On a busy computer, the emulated machine needs longer for an answer than `migrate` gives a real one."""

    def __call__(self, argv, timeout, *arguments):
        return super().__call__(argv, timeout * 20, *arguments)


@pytest.fixture(scope="module")
def talos_initramfs(site):
    file = site.computer.folder / "initramfs"
    initramfs.write(file)
    installer.publish(file)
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
def test_talos_is_installed_on_the_chosen_disk_and_the_other_is_unchanged(vm, k3s_host, router, tmp_path):
    other, chosen = vm.disks
    checksums = {serial: drive.checksum() for serial, drive in vm.drives.items()}
    (tmp_path / "mirror.yaml").write_text(MIRROR)
    settings = MachineSettings(installer=INSTALLER, nameserver=COMPUTER, patches=("mirror.yaml",))
    move = Conversion(k3s_host, vm, tmp_path, install_disk="/dev/sdb", machine=settings)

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
    assert wait_for_check(move, "talos-runs-from-its-disk").values["disk"] == "sda"
    vm.stop()
    assert vm.drives[other.serial].checksum() == checksums[other.serial]
