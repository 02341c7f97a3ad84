"""Method `convert`: a machine of K3s becomes a Talos machine. Its K3s disk is kept, so that it can return to K3s.

The order in which a server leaves K3s depends on the number of servers (facts/k3s#order-of-a-conversion).
"""

from __future__ import annotations

from portkey_migrate.core.items import Check, Confirm, Item, Question, Recipe, Undo
from portkey_migrate.core.model import Node, NodeInventory
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.drain import Drain, RestartPod
from portkey_migrate.machines.k3s.hosts import DisableK3s, JoinThrough, KeepK3sStopped, StartK3s, StopK3s
from portkey_migrate.machines.nodes import Cordon, DeleteNode, RemoveEtcdMember, RestoreLabelsAndTaints
from portkey_migrate.machines.nodes_talos_disk import install, keep_k3s_disk, start_k3s_disk, start_talos_iso
from portkey_migrate.machines.proxmox.steps import EjectIso, PowerOff
from portkey_migrate.machines.talos.steps import ApplyConfig, LeaveEtcd, MakeSecrets


def forward(node: Node, machine: NodeInventory) -> Recipe:
    return {
        "drained": _empty(node.name, machine),
        "removed": _leave_k3s(node, machine),
        "detached": keep_k3s_disk(node, machine),
        "installed": [
            Check("k3s-disk-is-detached"),
            MakeSecrets(),
            *start_talos_iso(node, machine),
            install(node, machine),
            Check("talos-runs-from-its-disk"),
        ],
        "joined": join_talos(node),
    }


def back(node: Node, machine: NodeInventory) -> Recipe:
    """The machine leaves Talos, gets its K3s disk back, and joins K3s through another server. The last server continues with its own database."""
    name = node.name
    return {
        "k3s": [
            *leave_talos(node),
            *start_k3s_disk(node, machine, DeleteNode("target", name)),
            *([JoinThrough(name)] if machine.etcd else []),
            StartK3s(name),
            Check("k3s-server-is-back"),
            Undo(KeepK3sStopped(name)),
            Undo(DisableK3s(name)),
            *([RestoreLabelsAndTaints(name)] if machine.labels else []),
            Undo(Cordon("source", name)),
        ]
    }


def _empty(name: str, machine: NodeInventory) -> list[Item]:
    """Moves the Pods to other nodes. On the last K3s server nothing is left to move."""
    if machine.is_last_server:
        question = (
            f"{name} is the last K3s server, so K3s ends now. Its disk with K3s' database is kept. Before an app can be rolled back, "
            f"`migrate rollback node {name}` has to start K3s again."
        )
        return [Check("k3s-serves-nothing"), Check("everything-is-assigned"), Confirm(question, typed=True)]
    return [
        Confirm(f"{name} leaves K3s and becomes a Talos machine. Its Pods move to other nodes of K3s. Continue?"),
        Cordon("source", name),
        RestartPod("source", name),
        Drain("source", name),
    ]


def switch_off(node: Node) -> Item:
    return PowerOff(node.vm) if node.vm else Question(f"Switch {node.name} off. Is it off?")


def _leave_k3s(node: Node, machine: NodeInventory) -> list[Item]:
    name = node.name
    off: list[Item] = [*([] if node.vm else [StopK3s(name)]), switch_off(node)]
    if machine.is_last_server:
        return [DisableK3s(name), StopK3s(name), *off[-1:]]
    quorum = Check("k3s-keeps-quorum")  # again: the drain can have taken long
    if machine.etcd and len(machine.other_servers) == 1:
        # With two members, etcd can remove one only while both run.
        return [
            quorum,
            DisableK3s(name),
            KeepK3sStopped(name),
            RemoveEtcdMember(name),
            Check("k3s-member-is-removed"),
            *off,
            DeleteNode("source", name),
        ]
    removed = [Check("k3s-member-is-removed")] if machine.etcd else []
    return [quorum, DisableK3s(name), *off, DeleteNode("source", name), *removed]


# ---- shared with method `create` ----


def join_talos(node: Node) -> list[Item]:
    return [Check("talos-is-bootstrapped"), Check("node-has-joined"), *([EjectIso(node.vm)] if node.vm else [])]


def look_for_data(node: Node) -> list[Item]:
    """The undo of `AttachNewDisk` needs the result. It is read while the machine runs, because the new cluster can end with it."""
    return [Check("talos-disk-has-no-data", follows=ApplyConfig(node.name).name)]


def leave_talos(node: Node) -> list[Item]:
    """Only a machine that got a Talos configuration can be in the new cluster. The last member of its etcd stays: the cluster ends with it."""
    return [Cordon("target", node.name), *look_for_data(node), RestartPod("target", node.name), Drain("target", node.name), LeaveEtcd(node.name)]


CONVERT = Method(
    name="convert",
    forward=forward,
    back=back,
    rollback_seconds=0.0,
    outage_states=(),
    kind="node",
    rollback_checks=("k3s-removes-no-member", "talos-keeps-quorum", "k3s-disk-is-kept", "k3s-disk-is-detached", "vm-can-be-changed"),
    words={
        "moves": "the machine leaves K3s, gets Talos on a new disk, and joins the new cluster",
        "back": "what runs on it moves to other nodes, the K3s disk is attached again, and the machine joins K3s",
        "data": "the K3s disk is kept",
    },
)
