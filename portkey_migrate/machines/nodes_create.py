"""Method `create`: a new VM with Talos."""

from __future__ import annotations

from portkey_migrate.core.items import Check, Recipe, Undo
from portkey_migrate.core.model import NEW_NODE, Node, NodeInventory
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.nodes import DeleteNode
from portkey_migrate.machines.proxmox.steps import CreateVm, PowerOn
from portkey_migrate.machines.recipes import join_talos, leave_talos
from portkey_migrate.machines.talos.steps import ApplyConfig, MakeSecrets


def forward(node: Node, machine: NodeInventory) -> Recipe:
    return {
        "provisioned": [CreateVm(node.vm)],
        "installed": [MakeSecrets(), PowerOn(node.vm), ApplyConfig(node.name), Check("talos-runs-from-its-disk")],
        "joined": join_talos(node),
    }


def back(node: Node, machine: NodeInventory) -> Recipe:
    return {"absent": [*leave_talos(node), Undo(PowerOn(node.vm)), DeleteNode("target", node.name), Undo(CreateVm(node.vm))]}


CREATE = Method(
    name=NEW_NODE,
    forward=forward,
    back=back,
    rollback_seconds=0.0,
    outage_states=(),
    kind="node",
    rollback_checks=("talos-keeps-quorum",),
    words={
        "moves": "a new VM gets Talos and joins the new cluster",
        "back": "what runs on it moves to other nodes, and the VM is deleted with its disk",
        "data": "none",
    },
)
