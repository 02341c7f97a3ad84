"""What a conversion asks about the disk for Talos, and how the machine returns to its K3s disk. Shared by `convert` and `convert-stopped`."""

from __future__ import annotations

from portkey_migrate.core.items import Confirm, Item, Question, Undo, undo
from portkey_migrate.core.model import Node, NodeInventory
from portkey_migrate.core.model.hardware import Disk
from portkey_migrate.core.text import shell_line
from portkey_migrate.machines.k3s.hosts import StopK3s
from portkey_migrate.machines.proxmox.devices import replace_efi_disk
from portkey_migrate.machines.proxmox.steps import DetachDisk, EjectIso, PowerOff, PowerOn, prepare_for_talos
from portkey_migrate.machines.talos.steps import ApplyConfig, ReplaceK3s
from portkey_migrate.systems.talos.network import main_card

_KEEP_K3S = "The machine can then not return to K3s. To keep K3s, set `install-disk` in the plan to another disk."


def _erased(machine: NodeInventory) -> list[Disk]:
    """It is empty if an earlier release began the move: then only the operator knows the disks."""
    return machine.hardware.erased_disks if machine.hardware is not None else []


def _destroys_k3s(node: Node, machine: NodeInventory) -> bool:
    disks = _erased(machine)
    return not node.vm and (any(disk.has_k3s for disk in disks) if disks else not node.install_disk)


def keep_k3s_disk(node: Node, machine: NodeInventory) -> list[Item]:
    if node.vm:
        return [DetachDisk(node.vm)]
    disks = _erased(machine)
    named = " or ".join(map(str, disks)) or "the disk"
    if _destroys_k3s(node, machine):
        return [Confirm(f"Talos will replace K3s on {named} of {node.name}, and erase all that is on it. {_KEEP_K3S}", typed=True)]
    if not disks:
        return [Question(f"Talos will be installed on {node.install_disk} of {node.name}. Is K3s on another disk?")]
    if any(disk.content for disk in disks):
        mounted = " K3s starts again only if its system does not need these mounts." if any(disk.mounts for disk in disks) else ""
        return [Confirm(f"Talos will erase all that is on {named} of {node.name}. The disk with K3s is kept.{mounted}", typed=True)]
    return [Confirm(f"Talos will be installed on {named} of {node.name}. The disk with K3s is kept. Continue?")]


def start_talos_iso(node: Node, machine: NodeInventory) -> list[Item]:
    """Talos runs in memory, so the stick can go at once. If it stayed, a later start could end at the ISO, which halts (facts/talos#the-iso)."""
    if node.vm:
        return [*replace_efi_disk(node.vm, machine), *prepare_for_talos(node.vm), PowerOn(node.vm)]
    card = main_card(machine.hardware, machine.address) if machine.hardware is not None else None
    mac = card.mac if card is not None else node.mac
    order = "" if _destroys_k3s(node, machine) else " Put the disk for Talos before that of K3s in the boot order."
    iso = "ISO for arm64" if machine.labels.get("kubernetes.io/arch") == "arm64" else "ISO"
    question = (
        f"Start {node.name} from the Talos {iso}, on a USB stick or over the network.{order} When Talos shows the stage Maintenance, remove the "
        f"stick. It must have the address {machine.address}: reserve that{f' for {mac}' if mac else ''} in your DHCP server. Does it show both?"
    )
    return [Question(question)]


def install(node: Node, machine: NodeInventory) -> Item:
    return ReplaceK3s(node.name) if _destroys_k3s(node, machine) else ApplyConfig(node.name)


def start_k3s_disk(node: Node, machine: NodeInventory, *after_talos_stops: Item) -> list[Item]:
    """K3s does not start with the machine: `DisableK3s` is undone later."""
    if vm := node.vm:
        configuration = [DetachDisk(vm), *replace_efi_disk(vm, machine), *prepare_for_talos(vm)]
        return [Undo(PowerOn(vm)), *after_talos_stops, Undo(EjectIso(vm)), *undo(configuration), Undo(PowerOff(vm))]
    order = "" if _destroys_k3s(node, machine) else _against_a_start_of_talos(machine)
    question = f"Switch {node.name} off and start it from its K3s disk again.{order} Does it run?"
    return [Question(question, StopK3s(node.name).name), *after_talos_stops]


def _against_a_start_of_talos(machine: NodeInventory) -> str:
    """Only a disk with a lasting name gets a command, because /dev/sdb can be the K3s disk after a restart."""
    commands = [shell_line(["wipefs", "--all", disk.lasting_name]) for disk in _erased(machine) if disk.lasting_name != disk.name]
    erase = f" If Talos was installed, save what you need from its disk, and then erase it there: `{commands[0]}`." if commands else ""
    return f" Put that disk first in the boot order, or the next restart brings back Talos and its apps instead of K3s.{erase}"
