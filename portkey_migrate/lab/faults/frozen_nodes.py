"""Freezes a node: nothing on it runs and it reports nothing. When it is thawed, it continues where it stopped.

Reproduces facts/kubernetes#silent-nodes and facts/simplifications#workloads.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from portkey_migrate.lab.app_facts import is_relay
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.storage.ceph import ceph
from portkey_migrate.lab.storage.nfs import nfs

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


_NODE_CONTROLLERS = ("node-lifecycle-controller", "attachdetach-controller", "volume-reports", "relay-watcher")


class Nodes:
    """The part `nodes` of the simulation: an event calls it when a node thaws."""

    def __init__(self, world: Simulation) -> None:
        self.world = world

    def thaw(self, cluster: str, node: str) -> None:
        thaw(self.world, cluster, node)


def freeze(world: Simulation, cluster: str, node: str, seconds: float | None = None) -> None:
    """Freezes a node for `seconds`, or forever without them."""
    if (cluster, node) in environment_of(world).silent_nodes:
        return
    environment_of(world).silent_nodes[cluster, node] = world.now
    ceph(world).freeze_client(world, (cluster, node))
    nfs(world).freeze(world, (cluster, node))
    notify_controllers(world, cluster, node)
    environment_of(world).users.update(world)
    if seconds is not None:
        world.schedule(world.now + seconds, "nodes.thaw", cluster, node)


def thaw(world: Simulation, cluster: str, node: str) -> None:
    if (cluster, node) in environment_of(world).stopped_nodes or environment_of(world).silent_nodes.pop((cluster, node), None) is None:
        return  # a machine that was switched off meanwhile does not continue
    ceph(world).thaw_client(world, (cluster, node))
    nfs(world).thaw(world, (cluster, node))
    notify_controllers(world, cluster, node)
    environment_of(world).users.update(world)


def freeze_nodes_of(world: Simulation, cluster: str, app: str, seconds: float | None = None) -> None:
    """Freezes the node of the app's Pods, Terminating ones included. If the app has no Pods, freezes the nodes that ran them."""
    nodes = {pod["spec"].get("nodeName", "") for pod in world.store.list(cluster, "Pod", app) if not is_relay(pod)} - {""}
    if not nodes:
        templates = [one["spec"]["template"]["spec"] for one in world.store.list(cluster, "Deployment", app)]
        images = {container["image"] for one in templates for container in one["containers"]}
        pulled = world.controllers[f"{cluster}/kubelet"].pulled  # type: ignore[attr-defined] # the controller of that name
        nodes = {node for node, node_images in pulled.items() if images & node_images}
    for node in sorted(nodes):
        freeze(world, cluster, node, seconds)


def notify_controllers(world: Simulation, cluster: str, node: str) -> None:
    """Wakes the controllers that depend on what a node reports."""
    node_object = world.store.get(cluster, "Node", "", node)
    if node_object is None:
        return
    for name in _NODE_CONTROLLERS:
        controller = world.controllers.get(f"{cluster}/{name}")
        if controller is not None:
            due = controller.enqueue_change(world, "Node", "", node, None, node_object)  # type: ignore[attr-defined] # ours all have it
            if due is not None:
                world.wake(controller.name, due)
