"""The computers of the simulated home. What runs on a machine depends on the disk that it boots.

`worlds/hardware.py` lists the operating systems. A machine that is a VM gets its disks and its ISO from Proxmox (`lab/pve/`).

Reproduces facts/k3s#commands-on-a-machine.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.calls import Result

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

ISO = "iso"  # the name of the system that runs when a machine boots from the Talos ISO


@dataclass
class Disk:
    volume: str  # a volume id of Proxmox such as local-lvm:vm-104-disk-0, or a device such as /dev/sda
    gib: int
    system: str = ""  # the system that is installed on it; "": none
    content: dict[str, Any] = field(default_factory=dict)  # what that system keeps on it


@dataclass
class Machine:
    """One computer. `boots` lists its bootable devices in order: volumes of disks, and `iso` while the ISO is inserted."""

    name: str
    mac: str
    address: str = ""  # the IP address that its running system uses
    cpu: int = 4
    memory: int = 27000  # MiB
    devices: tuple[str, ...] = ()  # passed-through hardware: the address or the mapping, for example 10c4:ea60
    disks: dict[str, Disk] = field(default_factory=dict)  # attached disks by volume
    slots: dict[str, str] = field(default_factory=dict)  # of a VM: volume → its key in Proxmox, such as scsi0
    boots: list[str] = field(default_factory=list)
    boots_next: str = ""  # the device that somebody has chosen for the next boot alone
    on: bool = True
    running: str = ""  # the system that runs now; "": it is off, or found nothing to boot
    cloud_init: dict[str, str] = field(default_factory=dict)  # ipconfig0 and nameserver, if the VM has a cloud-init drive
    processes: dict[str, Any] = field(default_factory=dict)  # what its system keeps in memory: it is lost when the machine stops


class System:
    """An operating system, or the Talos ISO. It reads and writes `disk.content`; `disk` is None for the ISO."""

    name: str = ""
    has_agent = False  # whether the QEMU guest agent runs in it
    has_ssh = False

    def booted(self, world: Simulation, machine: Machine, disk: Disk | None) -> None:
        """The machine runs this system from now on."""

    def stopped(self, world: Simulation, machine: Machine, disk: Disk | None, *, clean: bool) -> None:
        """The machine is off. `clean`: the system was shut down; otherwise the power was cut."""

    def changes(self, line: str) -> bool:
        """Whether a command changes the machine."""
        return False

    def run(self, world: Simulation, machine: Machine, disk: Disk, line: str) -> Result:
        """Runs a line in a shell of root."""
        return {"code": 127, "stdout": "", "stderr": f"sh: line 1: {line.split(' ', maxsplit=1)[0]}: command not found\n", "takes": 0.01}


class Machines:
    """The part `machines` of the simulation."""

    def __init__(self, world: Simulation, systems: Iterable[System]) -> None:
        self.world = world
        self.systems = {system.name: system for system in systems}
        self.machines: dict[str, Machine] = {}

    def system_of(self, machine: Machine) -> System:
        """The running system. One that the lab does not simulate only keeps the machine busy."""
        return self.systems.get(machine.running) or System()

    def at(self, address: str) -> Machine | None:
        """The running machine with that IP address."""
        return next((one for one in self.machines.values() if one.running and one.address == address), None)

    def power_on(self, name: str) -> None:
        machine = self.machines[name]
        if machine.on:
            return
        machine.on = True
        self.world.schedule(self.world.now + self.world.latency("machine-boot", name), self.boot, name)

    def boot(self, name: str) -> None:
        """Runs the first system that it finds. The machine may have been switched off since."""
        machine = self.machines.get(name)
        if machine is None or not machine.on or machine.running:
            return
        chosen, machine.boots_next = machine.boots_next, ""
        for device in (*([chosen] if chosen else []), *machine.boots):
            disk = machine.disks.get(device)
            system = ISO if device == ISO else disk.system if disk is not None else ""
            if system:
                machine.running = system
                self.system_of(machine).booted(self.world, machine, disk)
                return

    def power_off(self, name: str, *, clean: bool) -> None:
        machine = self.machines[name]
        if not machine.on:
            return
        disk, system = self.system_disk(machine), self.system_of(machine)
        machine.on = False
        if machine.running:
            machine.running = ""
            system.stopped(self.world, machine, disk, clean=clean)
        machine.processes.clear()

    def has_agent(self, name: str) -> bool:
        return self.system_of(self.machines[name]).has_agent

    def run(self, name: str, line: str) -> Result:
        """Runs a line in a shell of root on a machine."""
        machine = self.machines[name]
        disk = self.system_disk(machine)
        if disk is None:
            return System().run(self.world, machine, Disk("", 0), line)
        return self.system_of(machine).run(self.world, machine, disk, line)

    @staticmethod
    def system_disk(machine: Machine) -> Disk | None:
        """The disk from which the running system was booted. None: it was the ISO, or nothing runs."""
        return next((disk for device in machine.boots if (disk := machine.disks.get(device)) and disk.system == machine.running), None)


# ---- ssh ----
# The command `ssh`: runs a command of root on a machine, if that is reachable.

SSH_FAILED = 255  # the exit status of ssh itself; any other one comes from the machine
_OPTIONS_WITH_VALUE = frozenset("BbcDEeFIiJLlmOoPpRSWw")
_CONNECT_TIMEOUT = 3.1  # seconds until the kernel reports that a host in the same network is missing


def ssh_target(argv: Sequence[str]) -> tuple[str, str]:
    """The destination, and the line for the remote shell."""
    rest = list(argv[1:])
    while rest and rest[0].startswith("-"):
        option = rest.pop(0)
        if option == "--":
            break
        if option[1:2] in _OPTIONS_WITH_VALUE and len(option) == len("-o"):
            rest = rest[1:]
    return (rest[0] if rest else ""), " ".join(rest[1:])


def _machine(world: Simulation, destination: str) -> Machine | None:
    return world.machines.at(destination.rpartition("@")[2])


def ssh(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    destination, line = ssh_target(argv)
    machine, host = _machine(world, destination), destination.rpartition("@")[2]
    if machine is None:
        return {"code": SSH_FAILED, "stdout": "", "stderr": f"ssh: connect to host {host} port 22: No route to host\r\n", "takes": _CONNECT_TIMEOUT}
    if not world.machines.system_of(machine).has_ssh:
        return {"code": SSH_FAILED, "stdout": "", "stderr": f"ssh: connect to host {host} port 22: Connection refused\r\n", "takes": 0.01}
    result = world.machines.run(machine.name, line)
    return {**result, "takes": result["takes"] + world.latency("ssh")}


def ssh_changes(world: Simulation, argv: Sequence[str]) -> bool:
    """Whether the command changes the machine."""
    destination, line = ssh_target(argv)
    machine = _machine(world, destination)
    return machine is not None and world.machines.system_of(machine).changes(line)
