"""The methods that give a machine Talos: `convert`, `convert-stopped` and `create`.

`convert` turns a machine of K3s into a Talos machine, and keeps its K3s disk so that it can return. `convert-stopped` does so after everything on
K3s was stopped and exported. `create` makes a new VM.
"""

from portkey_migrate.core.items import Check, Confirm, Item, Question, Recipe, Undo, undo
from portkey_migrate.core.model import NEW_NODE, STOPPED_NODE, Node, NodeInventory
from portkey_migrate.core.model.hardware import Disk
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.text import shell_line
from portkey_migrate.data.exports.steps import ExportObjectsToFile
from portkey_migrate.machines.drain import Drain, RestartPod
from portkey_migrate.machines.k3s.hosts import DisableK3s, JoinThrough, KeepK3sStopped, StartAllOfK3s, StartK3s, StopK3s
from portkey_migrate.machines.nodes import Cordon, DeleteNode, ForgetEarlierRemoval, KeepLabelsAndTaints, RemoveEtcdMember, RestoreLabelsAndTaints
from portkey_migrate.machines.proxmox.efi_disks import replace_efi_disk
from portkey_migrate.machines.proxmox.steps import CreateVm, DetachDisk, EjectIso, PowerOff, PowerOn, prepare_for_talos
from portkey_migrate.machines.talos import boards
from portkey_migrate.machines.talos.corrections import CorrectConfig
from portkey_migrate.machines.talos.running_system import Running
from portkey_migrate.machines.talos.steps import ApplyConfig, LeaveEtcd, MakeSecrets, ReplaceK3s
from portkey_migrate.machines.talos.token_signing import MakeSecretsWithKeyOfK3s
from portkey_migrate.systems.talos.network import main_card

# ---- the disks, for `convert` and `convert-stopped` ----

_KEEP_K3S = "The machine then cannot return to K3s. To keep K3s, set `install-disk` in the plan to another disk."


def _erased(machine: NodeInventory) -> list[Disk]:
    """The disks that Talos may erase. There are none if the machine was not read, as for a recipe that is only shown."""
    return machine.hardware.erased_disks if machine.hardware is not None else []


def _destroys_k3s(node: Node, machine: NodeInventory) -> bool:
    disks = _erased(machine)
    return not (node.vm or node.board) and (any(disk.has_k3s for disk in disks) if disks else not node.install_disk)


def keep_k3s_disk(node: Node, machine: NodeInventory) -> list[Item]:
    if node.vm:
        return [DetachDisk(node.vm)]
    if node.board:  # the owner takes it out when the new card goes in
        return []
    disks = _erased(machine)
    named = " or ".join(map(str, disks)) or "the disk"
    if _destroys_k3s(node, machine):
        return [Confirm(f"Talos will replace K3s on {named} of {node.name}, and erase everything on it. {_KEEP_K3S}", typed=True)]
    if not disks:
        return [Question(f"Talos will be installed on {node.install_disk} of {node.name}. Is K3s on another disk?")]
    if any(disk.content for disk in disks):
        mounted = " K3s starts again only if its system does not need these mounts." if any(disk.mounts for disk in disks) else ""
        return [Confirm(f"Talos will erase everything on {named} of {node.name}. The K3s disk is kept.{mounted}", typed=True)]
    return [Confirm(f"Talos will be installed on {named} of {node.name}. The K3s disk is kept. Continue?")]


def start_in_maintenance(node: Node, machine: NodeInventory) -> list[Item]:
    """Talos runs in memory, so the stick can go at once. If it stayed, a later start could end at the ISO, which halts (facts/talos#the-iso)."""
    if node.vm:
        return [*replace_efi_disk(node.vm, machine), *prepare_for_talos(node.vm), PowerOn(node.vm)]
    card = main_card(machine.hardware, machine.address) if machine.hardware is not None else None
    mac = node.mac or (card.mac if card is not None else "")
    address = f"It must have the IP address {machine.address}: reserve it{f' for {mac}' if mac else ''} in your DHCP server."
    if node.board:  # it usually has no screen
        swap = f"Take the card or disk with K3s out of {node.name}, and keep it for a rollback. Put in the {boards.medium_of(node)} with Talos"
        other_mac = f" {boards.LOOK_FOR_ANOTHER_MAC}." if boards.may_change_its_mac(node) else ""
        return [Question(f"{swap}, and switch the board on. {address}{other_mac} Is it on?")]
    order = "" if _destroys_k3s(node, machine) else " Put the Talos disk before the K3s disk in the boot order."
    iso = "ISO for arm64" if machine.labels.get("kubernetes.io/arch") == "arm64" else "ISO"
    question = (
        f"Boot {node.name} from the Talos {iso}, on a USB stick or over the network.{order} When Talos shows the stage Maintenance, remove the "
        f"stick. {address} Does it show that stage and that IP address?"
    )
    return [Question(question)]


def _secrets_from_k3s(machine: NodeInventory) -> list[Item]:
    """By the time of the installation, the server with the key can be off."""
    return [MakeSecretsWithKeyOfK3s()] if machine.needs_signing_key else []


def install(node: Node, machine: NodeInventory) -> list[Item]:
    return [MakeSecrets(), *start_in_maintenance(node, machine), *_configure(node, machine)]


def _configure(node: Node, machine: NodeInventory) -> list[Item]:
    step = ReplaceK3s(node.name) if _destroys_k3s(node, machine) else ApplyConfig(node.name)
    return [step, Check("talos-runs-from-its-disk")]


def install_again(node: Node, machine: NodeInventory, running: Running) -> list[Item]:
    """After an installation that has failed, or a change of the plan. It asks again: days can have passed, and the disk can be another one."""
    values = f"the DNS server {node.machine.nameserver}" if node.machine.nameserver and not node.config else "the plan's values"
    question = f"{node.name} gets a new configuration, with {values}. {_fate_of_the_disk(node, machine)}"
    has_content = _destroys_k3s(node, machine) or any(disk.content for disk in _erased(machine))
    return [
        Check("talos-configuration-is-valid"),
        Confirm(question, typed=True) if has_content else Confirm(f"{question} Continue?"),
        MakeSecrets(),
        *([switch_off(node)] if running is Running.OLD_SYSTEM else []),
        *(start_in_maintenance(node, machine) if running is not Running.MAINTENANCE else []),
        *_configure(node, machine),
    ]


def _fate_of_the_disk(node: Node, machine: NodeInventory) -> str:
    if node.board:
        return f"It needs a new {boards.medium_of(node)} to which you have just written Talos."
    erased = f"Talos will erase {' or '.join(map(str, _erased(machine))) or 'its disk'}."
    if node.vm:
        return erased
    return f"{erased} {_KEEP_K3S if _destroys_k3s(node, machine) else 'That disk has to come first in the boot order.'}"


def correct_configuration(node: Node) -> list[Item]:
    question = f"{node.name} gets its configuration again, and may restart. That replaces any change that you have made with talosctl. Continue?"
    return [Check("talos-configuration-is-valid"), Confirm(question), CorrectConfig(node.name), Check("talos-runs-from-its-disk")]


def start_k3s_disk(node: Node, machine: NodeInventory, *after_talos_stops: Item) -> list[Item]:
    """K3s does not start with the machine: `DisableK3s` is undone later."""
    if vm := node.vm:
        configuration = [DetachDisk(vm), *replace_efi_disk(vm, machine), *prepare_for_talos(vm)]
        return [Undo(PowerOn(vm)), *after_talos_stops, Undo(EjectIso(vm)), *undo(configuration), Undo(PowerOff(vm))]
    if node.board:
        swap = f"Switch {node.name} off, take out the card or disk with Talos, put the one with K3s back, and switch the board on."
        question = f"{swap} Never boot the used Talos card again: save what you need from it, and rewrite it for the next try. Is it running?"
    else:
        order = "" if _destroys_k3s(node, machine) else _against_a_start_of_talos(machine)
        question = f"Switch {node.name} off and boot it from its K3s disk again.{order} Is it running?"
    return [Question(question, StopK3s(node.name).name), *after_talos_stops]


def _against_a_start_of_talos(machine: NodeInventory) -> str:
    """Only a disk with a lasting name gets a command, because /dev/sdb can be the K3s disk after a restart."""
    commands = [shell_line(["wipefs", "--all", disk.lasting_name]) for disk in _erased(machine) if disk.lasting_name != disk.name]
    erase = f" If Talos was installed, save what you need from its disk, and then erase it there: `{commands[0]}`." if commands else ""
    return f" Put that disk first in the boot order, or the next restart brings back Talos and its apps instead of K3s.{erase}"


# ---- method `convert` ----


def convert(node: Node, machine: NodeInventory) -> Recipe:
    """The order in which a server leaves K3s depends on the number of servers (facts/k3s#order-of-a-conversion)."""
    return {
        "drained": [*_secrets_from_k3s(machine), *_empty(node, machine)],
        "removed": _leave_k3s(node, machine),
        "detached": keep_k3s_disk(node, machine),
        "installed": [Check("k3s-disk-is-detached"), *install(node, machine)],
        "joined": join_talos(node, machine),
    }


def undo_conversion(node: Node, machine: NodeInventory) -> Recipe:
    """The machine leaves Talos, gets its K3s disk back, and joins K3s through another server. The last server continues with its own database."""
    name = node.name
    request = RemoveEtcdMember(name) if _is_one_of_two(machine) else DeleteNode("source", name)
    return {
        "k3s": [
            *leave_talos(node),
            *start_k3s_disk(node, machine, DeleteNode("target", name)),
            *([JoinThrough(name, request.name)] if machine.etcd else []),
            StartK3s(name),
            Check("k3s-server-is-back"),
            *([ForgetEarlierRemoval(name)] if _is_one_of_two(machine) else []),
            Undo(KeepK3sStopped(name)),
            Undo(DisableK3s(name)),
            *([RestoreLabelsAndTaints(name)] if machine.labels else []),
            Undo(Cordon("source", name)),
        ]
    }


def _empty(node: Node, machine: NodeInventory) -> list[Item]:
    """Moves the Pods to other nodes. On the last K3s server nothing is left to move."""
    name = node.name
    if machine.is_last_server:
        kept = f"is kept. Before an app can be rolled back, `migrate rollback node {name}` has to start K3s again"
        fate = "is erased after one more question. Then no app can be rolled back" if _destroys_k3s(node, machine) else kept
        ends = f"{name} is the last K3s server, so K3s is decommissioned now. All its objects are exported first."
        question = f"{ends} Its disk with the K3s database {fate}."
        return [Check("k3s-serves-nothing"), Check("everything-is-assigned"), Confirm(question, typed=True)]
    no_return = f" Its K3s disk is erased after one more question. {_KEEP_K3S}" if _destroys_k3s(node, machine) else ""
    return [
        Confirm(f"{name} leaves K3s and becomes a Talos node. Its Pods move to other K3s nodes.{no_return} Continue?"),
        Check("no-data-ends-with-a-pod"),  # again, because the operator may answer much later
        Cordon("source", name),
        RestartPod("source", name),
        Drain("source", name),
    ]


def switch_off(node: Node) -> Item:
    if node.vm:
        return PowerOff(node.vm)
    gently = " Shut its system down before you pull the plug, so that its card is not corrupted." if node.board else ""
    return Question(f"Switch {node.name} off.{gently} Is it off?")


def _is_one_of_two(machine: NodeInventory) -> bool:
    """With two members, etcd can remove one only while both run."""
    return machine.etcd and len(machine.other_servers) == 1


def _leave_k3s(node: Node, machine: NodeInventory) -> list[Item]:
    name = node.name
    off: list[Item] = [*([] if node.vm else [StopK3s(name)]), switch_off(node)]
    if machine.is_last_server:
        return [ExportObjectsToFile(), DisableK3s(name), StopK3s(name), *off[-1:]]
    again: list[Item] = [Check("node-disk-has-no-data"), Check("k3s-keeps-quorum")]  # a replica or a server can have failed during the drain
    removed = [Check("k3s-member-is-removed")] if machine.etcd else []
    if machine.etcd:
        again.append(ForgetEarlierRemoval(name))
    if _is_one_of_two(machine):
        leave_etcd: list[Item] = [KeepK3sStopped(name), RemoveEtcdMember(name), *removed]
        return [*again, DisableK3s(name), *leave_etcd, *off, DeleteNode("source", name)]
    return [*again, DisableK3s(name), *off, DeleteNode("source", name), *removed]


# ---- shared with method `create` ----


def join_talos(node: Node, machine: NodeInventory | None) -> list[Item]:
    keep = [step] if machine and any((step := KeepLabelsAndTaints(node.name)).wanted(machine)) else []
    return [Check("talos-is-bootstrapped"), Check("node-has-joined"), *keep, *([EjectIso(node.vm)] if node.vm else [])]


def look_for_data(node: Node) -> list[Item]:
    """The undo of `AttachNewDisk` needs the result. It is read while the machine runs, because the new cluster can end with it."""
    return [Check("talos-disk-has-no-data", follows=ApplyConfig(node.name).name)]


def leave_talos(node: Node) -> list[Item]:
    """Only a machine that got a Talos configuration can be in the new cluster. The last member of its etcd stays: the cluster ends with it."""
    return [Cordon("target", node.name), *look_for_data(node), RestartPod("target", node.name), Drain("target", node.name), LeaveEtcd(node.name)]


CONVERT = Method(
    name="convert",
    forward=convert,
    back=undo_conversion,
    kind="node",
    rollback_checks=("k3s-removes-no-member", "talos-keeps-quorum", "k3s-disk-is-kept", "k3s-disk-is-detached", "vm-can-be-changed"),
    words={
        "moves": "the node leaves K3s, gets Talos on a new disk, and joins the new cluster",
        "back": "what runs on it moves to other nodes, and the machine starts K3s again from its old disk",
        "data": "the K3s disk is kept",
    },
)


# ---- method `convert-stopped` ----


def convert_stopped(node: Node, machine: NodeInventory) -> Recipe:
    """Nothing is drained, and no etcd member is removed: K3s keeps the database of all its servers, and continues with it after a rollback."""
    disk, stop = keep_k3s_disk(node, machine), [DisableK3s(node.name), StopK3s(node.name), switch_off(node)]
    return {
        # A disk of Proxmox can be detached only from a machine that is off. For any other disk, the operator decides before K3s stops.
        "detached": [Check("everything-is-exported"), *_secrets_from_k3s(machine), *([*stop, *disk] if node.vm else [*disk, *stop])],
        "installed": install(node, machine),
        "joined": join_talos(node, machine),
    }


def undo_stopped_conversion(node: Node, machine: NodeInventory) -> Recipe:
    """Nothing is undone on Talos, because all its machines return to K3s. The servers of K3s then find each other again."""
    name = node.name
    return {"k3s": [*look_for_data(node), *start_k3s_disk(node, machine), StartAllOfK3s(name), Undo(DisableK3s(name))]}


CONVERT_STOPPED = Method(
    name=STOPPED_NODE,
    forward=convert_stopped,
    back=undo_stopped_conversion,
    kind="node",
    rollback_checks=("k3s-disk-is-kept", "vm-can-be-changed"),
    words={
        "moves": "K3s stops, the machine gets Talos, and joins the new cluster",
        "back": "the machine gets its K3s disk again, and K3s starts as it was stopped",
        "data": "the K3s disk is kept",
    },
)


# ---- method `create` ----


def create(node: Node, machine: NodeInventory) -> Recipe:
    return {
        "provisioned": [*_secrets_from_k3s(machine), CreateVm(node.vm)],
        "installed": [MakeSecrets(), PowerOn(node.vm), ApplyConfig(node.name), Check("talos-runs-from-its-disk")],
        "joined": join_talos(node, machine),
    }


def undo_creation(node: Node, machine: NodeInventory) -> Recipe:
    return {"absent": [*leave_talos(node), Undo(PowerOn(node.vm)), DeleteNode("target", node.name), Undo(CreateVm(node.vm))]}


CREATE = Method(
    name=NEW_NODE,
    forward=create,
    back=undo_creation,
    kind="node",
    rollback_checks=("talos-keeps-quorum",),
    words={
        "moves": "a new VM gets Talos and joins the new cluster",
        "back": "what runs on it moves to other nodes, and the VM is deleted with its disk",
        "data": "none",
    },
)
