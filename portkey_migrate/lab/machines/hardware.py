"""The disks and the network card of a machine, and how `lsblk`, `findmnt`, `ip` and `find` show them on K3s.

Reproduces facts/talos#the-old-system and facts/talos#the-right-disk.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.machines import Disk, Machine, Result
from portkey_migrate.lab.machines.k3s_commands import Fields, command, done

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

CARD = "ens18"


def devices(machine: Machine) -> dict[str, Disk]:
    """Disks by device. Those of a VM are sda, sdb … in their order."""
    virtual = iter("abcdefgh")
    return {disk.volume if _is_physical(disk) else f"/dev/sd{next(virtual)}": disk for disk in machine.disks.values()}


def model(disk: Disk) -> str:
    return "Lab SSD" if _is_physical(disk) else "QEMU HARDDISK"


def serial(machine: Machine, disk: Disk) -> str:
    """The disk of a VM shows none."""
    return f"{machine.name}-{Path(disk.volume).name}".upper() if _is_physical(disk) else ""


def link(machine: Machine, disk: Disk) -> str:
    name = f"ata-Lab_SSD_{serial(machine, disk)}" if _is_physical(disk) else f"scsi-0QEMU_QEMU_HARDDISK_drive-{machine.slots.get(disk.volume)}"
    return f"/dev/disk/by-id/{name}"


def _is_physical(disk: Disk) -> bool:
    return disk.volume.startswith("/dev/")


@command(r"lsblk --json [^&]+&& findmnt --json [^&]+&& ip -json -details address show && ip -json -4 route show && find /dev [^&]+")
def _describe(_: Simulation, machine: Machine, system: Disk, __: Fields) -> Result:
    """The lab's networks have 256 addresses and DHCP, and their router has the first one."""
    disks = devices(machine)
    root = next(f"{name}1" for name, disk in disks.items() if disk is system)
    address = {"family": "inet", "local": machine.address, "prefixlen": 24, "scope": "global", "dynamic": True}
    printed = (
        {"blockdevices": [_block_device(machine, name, disk) for name, disk in disks.items()]},
        {"filesystems": [{"target": "/", "source": root}]},
        [{"ifname": CARD, "link_type": "ether", "address": machine.mac, "mtu": 1500, "addr_info": [address]}],
        [{"dst": "default", "gateway": f"{machine.address.rpartition('.')[0]}.1", "dev": CARD}],
    )
    links = "".join(f"{link(machine, disk)} ../../{Path(name).name}\n" for name, disk in disks.items())
    return done("".join(f"{json.dumps(part)}\n" for part in printed) + links)


def _block_device(machine: Machine, name: str, disk: Disk) -> dict[str, Any]:
    partition = {"name": f"{name}1", "type": "part", "fstype": "xfs", "label": "EPHEMERAL" if disk.system == "talos" else None}
    identity = {"model": model(disk), "serial": serial(machine, disk) or None}
    return {"name": name, "type": "disk", "size": disk.gib * 1024**3, "ro": False, **identity, "children": [partition] if disk.system else []}
