"""The part of a Kubernetes node that its machine decides: whether the kubelet reports, and whether containers run.

K3s and Talos use it. A node that is off differs from a frozen one: its processes are dead, and they start again from their volumes.

Reproduces facts/kubernetes#silent-nodes, facts/ceph#watchers, facts/k3s#containers-outlive-the-service, facts/simplifications#machines and
facts/simplifications#workloads.
"""

import hashlib
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.app_facts import is_relay
from portkey_migrate.lab.controllers.controller import is_active, updated_conditions
from portkey_migrate.lab.controllers.nodes import NAMESPACE as LEASES
from portkey_migrate.lab.objects.store import Object, Writer, timestamp

if TYPE_CHECKING:
    from portkey_migrate.lab.controllers.kubelet import Kubelets
    from portkey_migrate.lab.world import Simulation


def stop_kubelet(world: Simulation, cluster: str, node: str) -> None:
    """The node reports nothing any more. Its containers continue."""
    environment = world.environment
    environment.silent_nodes.setdefault((cluster, node), world.now)
    environment.stopped_nodes.setdefault((cluster, node), "kubelet")
    notify_controllers(world, cluster, node)


def stop_containers(world: Simulation, cluster: str, node: str) -> None:
    """All processes of the node end at once, as when its power is cut. Ceph lists their volumes' watchers for another 30 s."""
    environment = world.environment
    environment.silent_nodes.setdefault((cluster, node), world.now)
    environment.stopped_nodes[cluster, node] = "all"
    world.ceph.end_client(world, (cluster, node))
    world.nfs.end_node(world, (cluster, node))
    notify_controllers(world, cluster, node)
    environment.users.update(world)


def start_kubelet(world: Simulation, cluster: str, node: str) -> None:
    """The node reports again. Pods whose processes had ended start again; those that were deleted meanwhile disappear."""
    environment = world.environment
    if environment.silent_nodes.pop((cluster, node), None) is None:
        return
    restarts = environment.stopped_nodes.pop((cluster, node), "") == "all"
    kubelets: Kubelets = world.controllers[f"{cluster}/kubelet"]  # type: ignore[assignment] # the controller of that name
    for pod in world.store.list(cluster, "Pod"):
        if pod["spec"].get("nodeName") != node:
            continue
        if restarts:
            kubelets.stages.pop(pod["metadata"]["uid"], None)
            if is_active(pod) and pod.get("status", {}).get("phase") == "Running":
                conditions = [{"type": name, "status": "False"} for name in ("ContainersReady", "Ready")]
                status = {**pod["status"], "conditions": updated_conditions(pod, *conditions, time=timestamp(world.now))}
                world.store.replace(cluster, "Pod", {**pod, "status": status}, Writer("kubelet"))
        kubelets.enqueue((pod["metadata"]["namespace"], pod["metadata"]["name"]), world.now)
    world.wake(kubelets.name, world.now)
    notify_controllers(world, cluster, node)
    environment.users.update(world)


def register(world: Simulation, cluster: str, name: str, facts: Mapping[str, Any], metadata: Mapping[str, Any], by: Writer) -> Object:
    """Creates the Node and its Lease, unless they exist. `facts`: ip, cpu, memory, and `resources` such as a GPU. `metadata`: labels and more."""
    node = world.store.get(cluster, "Node", "", name)
    if node is None:
        node = world.store.create(cluster, "Node", new_node(world, cluster, name, facts, metadata), by)
    if world.store.get(cluster, "Lease", LEASES, name) is None:
        owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": node["metadata"]["uid"]}
        lease_metadata = {"name": name, "namespace": LEASES, "ownerReferences": [owner]}
        spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": ""}
        lease = world.store.create(cluster, "Lease", {"kind": "Lease", "metadata": lease_metadata, "spec": spec}, by)
        world.leases.nodes[lease["metadata"]["uid"]] = (cluster, name)
    return node


def new_node(world: Simulation, cluster: str, name: str, facts: Mapping[str, Any], metadata: Mapping[str, Any], system: str = "") -> Object:
    """A Node that is ready and has all images. `system`: its operating system, if the world's file does not name it."""
    system = system or world.environment.facts["clusters"][cluster]["system"]
    identity = {"systemUUID": facts["uuid"]} if "uuid" in facts else {}
    capacity = {"cpu": facts["cpu"], "memory": facts["memory"], "pods": "110", **facts.get("resources", {})}
    status = {
        "addresses": [{"type": "InternalIP", "address": facts["ip"]}, {"type": "Hostname", "address": name}],
        "conditions": [{"type": "Ready", "status": "True", "reason": "KubeletReady", "lastTransitionTime": "2026-01-01T00:00:00Z"}],
        "nodeInfo": {"kubeletVersion": world.releases[cluster], "osImage": system, "architecture": "amd64", **identity},
        "images": _pulled_images(world),
        "capacity": capacity,
        "allocatable": capacity,
    }
    labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", **facts.get("labels", {}), **metadata.get("labels", {})}
    return {"kind": "Node", "metadata": {**metadata, "name": name, "labels": labels}, "spec": {}, "status": status}


def _pulled_images(world: Simulation) -> list[Object]:
    """The images that a node reports: all images of the world's file have been pulled before."""
    out = []
    for tag, digest in sorted(world.environment.images.items()):
        repository = tag.rpartition(":")[0]
        size = 40_000_000 + int(hashlib.sha256(tag.encode()).hexdigest()[:7], 16)
        out.append({"names": [f"{repository}@{digest}", tag], "sizeBytes": size})
    return out


# ---- frozen nodes ----
# Freezes a node: nothing on it runs and it reports nothing. When it is thawed, it continues where it stopped.

_NODE_CONTROLLERS = ("node-lifecycle-controller", "attachdetach-controller", "volume-reports", "relay-watcher")


def freeze(world: Simulation, cluster: str, node: str, seconds: float | None = None) -> None:
    """Freezes a node for `seconds`, or forever without them."""
    if (cluster, node) in world.environment.silent_nodes:
        return
    world.environment.silent_nodes[cluster, node] = world.now
    world.ceph.freeze_client(world, (cluster, node))
    world.nfs.freeze(world, (cluster, node))
    notify_controllers(world, cluster, node)
    world.environment.users.update(world)
    if seconds is not None:
        world.schedule(world.now + seconds, thaw, world, cluster, node)


def thaw(world: Simulation, cluster: str, node: str) -> None:
    if (cluster, node) in world.environment.stopped_nodes or world.environment.silent_nodes.pop((cluster, node), None) is None:
        return  # a machine that was switched off meanwhile does not continue
    world.ceph.thaw_client(world, (cluster, node))
    world.nfs.thaw(world, (cluster, node))
    notify_controllers(world, cluster, node)
    world.environment.users.update(world)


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
            controller.notice(world, "Node", None, node_object)
