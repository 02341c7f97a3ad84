"""Finds the Talos machines of the plan, their members of etcd, and the data on their disks.

After the bootstrap, the new cluster knows the machines. Before it, only the plan and the journal do.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable, Usage
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import AppInventory, Fields, Node, NodeInventory, Plan, Ref, value_at
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.core.text import shell_line
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes import k3s_servers
from portkey_migrate.inspection.nodes.machine_data import HOST_PATHS, MachineData
from portkey_migrate.machines.talos import boards
from portkey_migrate.systems.k3s import hardware
from portkey_migrate.systems.proxmox import proxmox_of
from portkey_migrate.systems.talos import install_disk, network
from portkey_migrate.systems.talos.api import talos_of

# ---- the etcd member of a machine that does not answer (facts/talos#removing-a-member) ----

CONTROL_PLANE_LABEL = k3s_servers.CONTROL_PLANE


def member_at(context: Context, name: str, address: str, control_planes: Sequence[str]) -> dict[str, str] | None:
    """{member, through}: its id, and the control plane that has listed it. None: it is no member, or there is no other control plane.

    Raises `Unreachable` if there are others and none of them answers.
    """
    failed: Unreachable | None = None
    for other in (other for other in control_planes if other != address):
        try:
            members = talos_of(context).members(other)
        except Unreachable as error:
            failed = error
            continue
        # A member that was added and has not started yet has no name.
        found = next((member for member in members if member["name"] == name or address in member["addresses"]), None)
        return {"member": found["id"], "through": other} if found is not None else None
    if failed is not None:
        raise Unreachable(f"neither {name} nor another control plane lists the members of Talos' etcd", why=failed.why) from failed
    return None


def control_plane_nodes(context: Context) -> list[Mapping[str, Any]]:
    return [node for node in context.list("target", "Node") if CONTROL_PLANE_LABEL in ObjectMeta(node).labels]


# ---- machines ----

CONTROL_PLANE = "controlplane"


def survey(context: Context, node: Node, address: str) -> Hardware:
    """Reads a machine of K3s, and chooses the disk for Talos. What prevents either is reported by the entry checks, and not raised."""
    machine = f"{node.name}@{address}"
    try:
        try:
            found = hardware.read(context, machine)
        except Unreachable:  # a single lost reply
            found = hardware.read(context, machine)
    except (Unreachable, Usage, Blocked) as error:
        return Hardware(unread=": ".join(filter(None, (error.what, error.why))))
    if not node.vm:
        kept = [*_kept_folders(context, node)]
        found = replace(found, disks=tuple(replace(disk, is_kept=any(mount in kept for mount in disk.mounts)) for disk in found.disks))
        with suppress(Blocked):
            disks = [] if node.board else install_disk.chosen(found, node, install_disk.own_install(node, context.plan.home))
            return replace(found, erased=tuple(disk.name for disk in disks))
    return found


def _kept_folders(context: Context, node: Node) -> Iterator[str]:
    """The mount points of the data disks of a machine."""
    for app in (app for app in context.plan.apps.values() if app.keeps_disks):
        with suppress(Blocked):  # a refused app does not move, so `node-disk-has-no-data` keeps its machine
            if isinstance(inventory := context.migration.expected(f"app/{app.name}"), AppInventory):
                yield from (disk.mount for disk in inventory.disks if disk.node == node.name)


def _inventory(context: Context, node: Node) -> NodeInventory | None:
    own = context.machine if context.node is not None and context.node.name == node.name else None
    found = own or context.migration.recorded(f"node/{node.name}")
    return found if isinstance(found, NodeInventory) else None


def address_of(context: Context, node: Node) -> str:
    """The IP address of a node, which it keeps. "": it was not read from K3s yet."""
    if node.new is not None:
        return str(node.new["ip"])
    found = _inventory(context, node)
    return found.address if found is not None else ""


def hardware_of(context: Context, node: Node) -> Hardware:
    """What was read from a machine before it left K3s. It is empty if nothing was read, as for a new machine."""
    found = _inventory(context, node)
    return found.hardware if found is not None and found.hardware is not None else Hardware()


def prefixed_address(context: Context, node: Node) -> str:
    """The address of a node with its prefix, as this machine or another one in its network had it on K3s; "" if none was read."""
    address, others = address_of(context, node), context.plan.nodes.values()
    prefixed = (network.with_prefix(hardware_of(context, other), address) for other in (node, *others))
    return next(filter(None, prefixed), "") if address else ""


def mac_of(context: Context, node: Node) -> str:
    """The MAC address by which a machine is recognized: the plan's, or that of the card with its address. "": it is not known."""
    if node.mac and not node.vm:
        return node.mac.lower()
    card = network.main_card(hardware_of(context, node), address_of(context, node))
    vm = proxmox_of(context).vm(node.vm) if node.vm else {}
    if card is not None and card.mac in vm.get("macs", [card.mac]):  # a VM whose card was replaced since has its address on its first one
        return card.mac
    return str(vm.get("mac") or node.mac).lower()


def other_owner_of_mac(plan: Plan, node: Node, address: str, old: Hardware) -> str:
    """The other node, or the card in another network, that has the node's `mac`; "" if none has."""
    nodes = [other.name for other in plan.nodes.values() if other.name != node.name and other.mac == node.mac]
    cards = ["one of its other network interfaces" for card in network.cards(old, address, plan)[1:] if card["mac"] == node.mac]
    return next(iter([*nodes, *cards]), "")


def sent_configuration(context: Context, node: Node) -> Fields:
    """What the latest configuration of the subject's machine was made from. It is empty if none was sent."""
    change = context.changes.get(f"apply-config:{node.name}")
    return change.sent_only if change is not None else {}


def disks_to_erase(context: Context, node: Node) -> tuple[list[Disk], str]:
    """The disks of a machine in maintenance that its installation may erase, and the name for its configuration.

    Raises `Blocked` unless each one is empty, is a disk that the operator was asked about, or is the new card of a board.
    """
    now = talos_of(context).disks(address_of(context, node))
    if node.board:
        card = boards.new_card(node, hardware_of(context, node), now, talos_of(context).started_from(address_of(context, node)))
        return [card], install_disk.name_in_configuration(card, now)
    own = install_disk.own_install(node, context.plan.home)
    begun = value_at(sent_configuration(context, node), "setup.disk")
    now = [replace(disk, content=()) if begun in disk.links else disk for disk in now]  # a failed installation can have left partitions
    agreed = _agreed_disks(context, node, now)
    disks = agreed if own is None and agreed else install_disk.named(now, node, own)
    if other := next((disk for disk in disks if disk.content and disk not in agreed), None):
        by_link = Fix(f"in {node.config}, name the disk by its link in /dev/disk/by-id")
        advice = by_link if node.config else Fix(to_copy=f"migrate rollback node {node.name}")
        raise Blocked(f"Talos would erase {other} of {node.name}, which is not empty and was not named in a question", fix=advice)
    if sent_configuration(context, node) and (used := next((disk for disk in now if disk.has_talos and disk not in disks), None)):
        fix = Fix(f"restart {node.name}, choose the entry that resets Talos in the boot menu of the ISO, and then boot the ISO again")
        raise Blocked(f"an earlier installation has left {used} of {node.name}, which Talos would use instead of {disks[0]}", fix=fix)
    install_disk.refuse_other_disk_in_patches(now, disks, node, context.plan.home)
    return disks, install_disk.name_in_configuration(disks[0], now)


def _agreed_disks(context: Context, node: Node, now: Sequence[Disk]) -> list[Disk]:
    if node.vm:
        drives = (context.get(Ref("proxmox", "VMConfig", "", str(node.vm))).object or {}).get("drives", {}) if len(now) > 1 else {}
        ours = {key: drive["serial"] for key, drive in drives.items() if (drive["serial"] or "").startswith("pm-")}
        return [install_disk.new_disk_of_vm(ours, now, node)]
    old = hardware_of(context, node)
    if old.erased:
        return [install_disk.found_again(disk, old.disks, now, node) for disk in old.erased_disks]
    # An earlier release began this move. Without `install-disk`, it has asked whether Talos may replace K3s on the only disk.
    return [*now] if len(now) == 1 and not node.install_disk else []


def talosctl_line(context: Context, address: str, *words: str) -> str:
    """A command for the operator, with the credentials of the new cluster and a configured machine to talk to."""
    return shell_line(talos_of(context).command(address, words))


def control_planes(context: Context) -> list[Ref]:
    """The etcd of each control plane on which Talos is installed, in the order of the plan."""
    return [
        Ref("talos", "Etcd", address_of(context, node), node.name)
        for node in context.plan.nodes.values()
        if node.becomes == CONTROL_PLANE and context.migration.reached(f"node/{node.name}", "installed")
    ]


def awaited_machines(context: Context) -> list[Node]:
    """The subject's machine. A task waits for the control planes."""
    return [context.node] if context.node is not None else [context.plan.nodes[etcd.name] for etcd in control_planes(context)]


def first_control_plane(context: Context) -> Ref:
    """The control plane whose etcd was or will be bootstrapped. All others join it."""
    installed = control_planes(context)
    if not installed:
        raise Blocked("Talos is not installed on any control plane yet", why="the plan installs one before this task", hint="migrate advance")
    return next((one for one in installed if len(installed) > 1 and context.get(one).object is not None), installed[0])


def waits_for_bootstrap(context: Context, node: Node) -> bool:
    """Whether a machine may be unable to answer although Talos is installed (facts/talos#a-worker-before-the-bootstrap)."""
    return node.becomes != CONTROL_PLANE and not context.has_target


def control_plane_addresses(context: Context) -> dict[str, str]:
    """Where Talos answers on each control plane of the cluster, by name. A Node can report another card (facts/talos#the-address-of-a-node)."""
    planned = {etcd.name: etcd.namespace for etcd in control_planes(context)}
    reported = {ObjectMeta(node).name: k3s_servers.address_of(node) for node in control_plane_nodes(context)}
    return {name: planned.get(name) or address for name, address in reported.items()}


def running_control_planes(context: Context) -> list[str]:
    """The addresses of the cluster's control planes, also of those that the plan does not name."""
    return sorted(filter(None, control_plane_addresses(context).values()))


# ---- data on their disks ----

#: Talos writes the certificates and settings of its control plane there, in memory (facts/talos#folders-on-the-disk).
_OF_TALOS = "/system/"


def data_on(context: Context, machine: str) -> list[str]:
    """What the objects of the new cluster say, in words for the operator. Raises `Unreachable` if they cannot be read.

    A folder that Pods mount directly counts on every machine, because they can have run there earlier.
    """
    found = MachineData(context, side="target", also=machine).on_machines()
    here = (data for data in found if (not data.name.startswith(_OF_TALOS) if data.key == HOST_PATHS else machine in data.machines))
    return sorted({data.what for data in here})
