"""Nodes: K3s servers and agents that become Talos machines, and new machines."""

from __future__ import annotations

from typing import Any, ClassVar, Final

from portkey_migrate.apps.nodes.k3s_servers import CONTROL_PLANE, ETCD, address_of, labels_of, own_taints
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import NEW_NODE, STOPPED_NODE, Entry, Node, NodeInventory, Ref
from portkey_migrate.machines.talos.discovery import survey
from portkey_migrate.moves.kinds import Kind
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.state_machines.node import CONVERTED, NEW, STOPPED

NODE: Final = "node"


class Nodes(Kind[NodeInventory]):
    name = NODE
    changes_machines = True
    inventory = NodeInventory
    meanings: ClassVar = {
        "k3s": "The machine is a node of K3s",
        "drained": "Its Pods run on other nodes of K3s",
        "removed": "It is no longer a node of K3s, nor a member of its etcd",
        "detached": "Its K3s disk is detached and kept",
        "absent": "The VM does not exist yet",
        "provisioned": "The VM exists, without Talos",
        "installed": "It runs Talos from its own disk",
        "joined": "It is a node of the Talos cluster",
    }

    def lifecycle(self, method: str) -> Lifecycle:
        return {NEW_NODE: NEW, STOPPED_NODE: STOPPED}.get(method, CONVERTED)

    def discover(self, entry: Entry, context: Context, data: str) -> NodeInventory | None:
        """The machine as it is now. A new one has only what the plan says."""
        if not isinstance(entry, Node):
            return None
        if entry.new is not None:
            return NodeInventory(entry.name, entry.new["ip"], host=entry.new["host"])
        node = context.get(Ref("source", "Node", "", entry.name)).object
        if node is None:
            raise Blocked(f"K3s has no node {entry.name}", hint="migrate lint")
        labels = labels_of(node)
        vm = context.ask("proxmox", "vm", vm=entry.vm) if entry.vm else {}
        return NodeInventory(
            entry.name,
            address_of(node),
            mac=vm.get("mac", entry.mac),
            host=vm.get("host", ""),
            server=CONTROL_PLANE in labels,
            etcd=ETCD in labels,
            other_servers=_other_servers(context, entry.name),
            disk=vm.get("disk", ""),
            volume=vm.get("volume", ""),
            efi_volume=vm.get("efi_volume", ""),
            labels=dict(labels),
            taints=own_taints(node),
            hardware=survey(context, entry, address_of(node)),
        )

    def typical(self, name: str, data: str) -> NodeInventory:
        return NodeInventory(
            name, "192.0.2.1", host="pve", server=True, etcd=True, other_servers=("192.0.2.2", "192.0.2.3"), disk="scsi0", volume=name
        )


def last_server(journal: Any) -> str:
    """The machine with which K3s ends, if its conversion was begun and not rolled back. From then on K3s can be gone. "": it was not begun.

    That is the last server, or the first machine if everything was stopped before.
    """
    for subject in journal.subjects():
        newest = next(reversed(journal.transitions(subject.id)), None) if subject.kind == NODE else None
        if newest is None or (subject.state == NODES.lifecycle("").first and newest.ended is not None):
            continue
        machine = NODES.restore(newest.found)
        if machine is not None and (machine.is_last_server or newest.method == STOPPED_NODE):
            return str(subject.name)
    return ""


def _other_servers(context: Context, without: str) -> tuple[str, ...]:
    """The addresses of the other K3s servers."""
    nodes = context.list("source", "Node")
    return tuple(sorted(address_of(node) for node in nodes if node["metadata"]["name"] != without and CONTROL_PLANE in labels_of(node)))


NODES = Nodes()
