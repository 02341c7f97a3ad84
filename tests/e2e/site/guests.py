"""What a VM of the Proxmox double runs: the K3s host or real Talos, on the site's machine of its name. The boot order of the VM decides which."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from portkey_migrate.lab.machines.machine import ISO, SSH_FAILED, System
from portkey_migrate.lab.pve.endpoints import PveError
from tests.e2e.site import hardware
from tests.e2e.site.network import ip
from tests.e2e.site.proxmox import FIRST_SYSTEM
from tests.e2e.site.talos_machine import TalosMachine


def system_disk():
    disk = hardware.k3s_disk()
    return hardware.Disk(disk.name, "drive-scsi0", model="QEMU HARDDISK", transport="scsi", format="gpt", partitions=disk.partitions)


def _plug(machine, state):
    ip([], *(f"link set {card.port} {state}" for card in machine.cards))


class Guests:
    """`hosts` and `talos` have the two systems of each machine, by its name. `add_talos` gets that of a new VM."""

    def __init__(self, site, hosts, talos, add_talos):
        self._site = site
        self.hosts = hosts
        self.talos = talos
        self._add_talos = add_talos
        self._threads = ThreadPoolExecutor()
        self._boots = {}
        self.systems = (_K3sDisk(self), _TalosIso(self), _TalosDisk(self))

    def boot(self, name, start):
        """The task of a start ends before the system is up."""
        self._boots[name] = self._threads.submit(start)

    def switch_off(self, system):
        if boot := self._boots.pop(system.machine.name, None):
            boot.result()
        system.stop()
        _plug(system.machine, "down")

    def talos_of(self, vm):
        """The ISO has the address that it finds on the cloud-init drive."""
        [address] = re.findall(r"ip=([\d.]+)/24,gw=192\.168\.1\.1$", vm.cloud_init["ipconfig0"])
        if vm.name not in self.talos:
            self._add_talos(TalosMachine(self._site.add_machine(vm.name, address), []))
        machine = self.talos[vm.name].machine
        assert address == machine.address
        machine.cards[0] = machine.cards[0]._replace(mac=vm.mac)
        return self.talos[vm.name]

    def close(self):
        self._threads.shutdown()
        for boot in self._boots.values():
            boot.result()


class _Guest(System):
    has_agent = True

    def __init__(self, guests):
        self._guests = guests


class _K3sDisk(_Guest):
    name = FIRST_SYSTEM

    def booted(self, _world, vm, _disk):
        host = self._guests.hosts[vm.name]
        _plug(host.machine, "up")
        self._guests.boot(vm.name, host.start)

    def stopped(self, _world, vm, _disk, **_how):
        self._guests.switch_off(self._guests.hosts[vm.name])

    def run(self, _world, vm, _disk, line):
        """The guest agent."""
        host = self._guests.hosts[vm.name]
        login = [word.format(address=host.machine.address) for word in host.ssh()]
        result = subprocess.run([*login, line], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if result.returncode == SSH_FAILED:
            raise PveError(500, "QEMU guest agent is not running")
        return {"code": result.returncode, "stdout": result.stdout, "stderr": result.stderr, "takes": 0}


class _TalosDisk(_Guest):
    name = "talos"

    def booted(self, _world, vm, _disk):
        self._guests.boot(vm.name, self._guests.talos[vm.name].switch_on)

    def stopped(self, _world, vm, _disk, **_how):
        self._guests.switch_off(self._guests.talos[vm.name])


class _TalosIso(_Guest):
    name = ISO

    def booted(self, _world, vm, _disk):
        talos = self._guests.talos_of(vm)
        talos.platform = "nocloud"
        talos.disks = [
            hardware.Disk(f"sd{letter}", volume, disk.gib * hardware.GIB, "QEMU HARDDISK", "virtio")
            for letter, (volume, disk) in zip("abcd", vm.disks.items(), strict=False)
        ]
        self._guests.boot(vm.name, talos.start_from_iso)

    def stopped(self, _world, vm, _disk, **_how):
        talos = self._guests.talos[vm.name]
        self._guests.switch_off(talos)
        if talos.system_disk is not None:
            vm.disks[talos.system_disk.serial].system = _TalosDisk.name
