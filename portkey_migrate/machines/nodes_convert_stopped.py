"""Method `convert-stopped`: a machine of K3s becomes a Talos machine after everything on K3s was stopped and exported.

Nothing is drained, and no etcd member is removed: K3s keeps the database of all its servers, and continues with it after a rollback.
"""

from __future__ import annotations

from portkey_migrate.core.items import Check, Recipe, Undo
from portkey_migrate.core.model import STOPPED_NODE, Node, NodeInventory
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.k3s.hosts import DisableK3s, StartAllOfK3s, StopK3s
from portkey_migrate.machines.nodes_talos_disk import install, keep_k3s_disk, start_k3s_disk, start_talos_iso
from portkey_migrate.machines.recipes import join_talos, look_for_data, switch_off
from portkey_migrate.machines.talos.steps import MakeSecrets


def forward(node: Node, machine: NodeInventory) -> Recipe:
    disk, stop = keep_k3s_disk(node, machine), [DisableK3s(node.name), StopK3s(node.name), switch_off(node)]
    return {
        # A disk of Proxmox can be detached only from a machine that is off. For any other disk, the operator decides before K3s stops.
        "detached": [Check("everything-is-exported"), *([*stop, *disk] if node.vm else [*disk, *stop])],
        "installed": [MakeSecrets(), *start_talos_iso(node, machine), install(node, machine), Check("talos-runs-from-its-disk")],
        "joined": join_talos(node),
    }


def back(node: Node, machine: NodeInventory) -> Recipe:
    """Nothing is undone on Talos, because all its machines return to K3s. The servers of K3s then find each other again."""
    name = node.name
    return {"k3s": [*look_for_data(node), *start_k3s_disk(node, machine), StartAllOfK3s(name), Undo(DisableK3s(name))]}


CONVERT_STOPPED = Method(
    name=STOPPED_NODE,
    forward=forward,
    back=back,
    rollback_seconds=0.0,
    outage_states=(),
    kind="node",
    rollback_checks=("k3s-disk-is-kept", "vm-can-be-changed"),
    words={
        "moves": "K3s stops, the machine gets Talos, and joins the new cluster",
        "back": "the machine gets its K3s disk again, and K3s starts as it was stopped",
        "data": "the K3s disk is kept",
    },
)
