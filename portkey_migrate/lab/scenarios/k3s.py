"""Scenarios in which a machine cannot safely leave K3s, or return to it."""

import json

from portkey_migrate.lab.api.fields import amount
from portkey_migrate.lab.controllers.nodes import requests
from portkey_migrate.lab.faults import CallHook, add_hook
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, make, workload_spec
from portkey_migrate.lab.machines.k3s import EtcdMembers
from portkey_migrate.lab.objects.store import Writer, timestamp
from portkey_migrate.lab.scenarios.changes import k3s_disk, other_server
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.world import Simulation

_LOCAL_APP, _LOCAL_CLASS = "music", "local-path"


@scenario(subject="node")
def data_on_node_disk(world: Simulation, node: str) -> None:
    """An app's data is only on the disk of the node.

    An app keeps its files on the node's own disk, in a volume of the class local-path. They are not on any other machine.
    """

    def create(kind: str, spec: dict[str, object], namespace: str = "", **more: object) -> None:
        metadata = {"name": _LOCAL_APP, **({"namespace": namespace} if namespace else {})}
        make(world, "source", {"kind": kind, "metadata": metadata, "spec": spec, **more})

    path = f"/var/lib/rancher/k3s/storage/{_LOCAL_APP}"
    k3s_disk(world, node).content.setdefault("data", []).append(path)
    create("Namespace", {})
    modes = {"accessModes": ["ReadWriteOnce"], "storageClassName": _LOCAL_CLASS}
    only_here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [only_here]}]}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": _LOCAL_APP, "name": _LOCAL_APP}
    volume = {**modes, "capacity": {"storage": "5Gi"}, "hostPath": {"path": path}, "nodeAffinity": affinity, "claimRef": claim}
    create("PersistentVolume", {**volume, "persistentVolumeReclaimPolicy": "Delete"})
    create("PersistentVolumeClaim", {**modes, "volumeName": _LOCAL_APP, "resources": {"requests": {"storage": "5Gi"}}}, _LOCAL_APP)
    image = next(iter(world.environment.images))
    pod = {
        "containers": [{"name": "main", "image": image, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": _LOCAL_APP}}],
    }
    create("Deployment", workload_spec({"app.kubernetes.io/name": _LOCAL_APP}, pod, replicas=1), _LOCAL_APP)


@scenario(subject="node")
def etcd_snapshot_too_old(world: Simulation, _app: str) -> None:
    """The newest K3s etcd snapshot is more than 24 hours old."""
    world.run_until(world.now + 25 * 3600.0)


@scenario(subject="node")
def host_without_root(world: Simulation, _app: str) -> None:
    """Commands on the K3s nodes do not run as root.

    ssh logs in to the machines of K3s as a user who is not root, and the settings do not ask for sudo.
    """
    for machine in world.machines.machines.values():
        for disk in machine.disks.values():
            disk.content["uid"] = 1000


@scenario(subject="node")
def kubeconfig_names_the_machine(world: Simulation, node: str) -> None:
    """K3s is reached through the server that is switched off.

    The kubeconfig of K3s leads to the server that is converted next: the name of the API server is one of the addresses of its Node.
    """
    found = world.store.get("source", "Node", "", node) or {}
    addresses = [*found["status"]["addresses"], {"type": "InternalDNS", "address": "source.lab"}]
    world.store.patch("source", "Node", "", node, {"status": {"addresses": addresses}}, INITIAL_WRITER)


@scenario(subject="node", after="removed", then="rollback")
def member_not_back(world: Simulation, node: str) -> None:
    """K3s does not start any more on the node.

    After the rollback of its machine, K3s does not start: it ends with an error each time.
    """
    world.k3s.broken.add(node)


@scenario(subject="node", after="drained")
def member_not_removed(world: Simulation, _node: str) -> None:
    """K3s does not remove the etcd member of the node.

    K3s' controller for etcd members hangs: neither the annotation nor the deletion of the Node removes the member.
    """
    controller = world.controllers["source/managed-etcd-controller"]
    assert isinstance(controller, EtcdMembers)  # noqa: S101 (the controller of that name)
    controller.stuck = True


_PODS_MOVE_WITHIN = 120.0  # seconds


@scenario(subject="node")
def member_unhealthy(world: Simulation, node: str) -> None:
    """The etcd member of another server does not run.

    K3s has stopped on another server, from which the Pods were moved away: without this node as well, etcd would lose its quorum.
    """
    name = other_server(world, node).name
    world.store.patch("source", "Node", "", name, {"spec": {"unschedulable": True}}, INITIAL_WRITER)
    for pod in world.store.list("source", "Pod"):
        if pod["spec"].get("nodeName") == name:
            world.store.delete("source", "Pod", pod["metadata"]["namespace"], pod["metadata"]["name"], INITIAL_WRITER)
    world.run_until(world.now + _PODS_MOVE_WITHIN)
    world.k3s.stop(name)


@scenario(subject="node", passes=True)
def removal_lands_late(world: Simulation, node: str) -> None:
    """The removal of the member times out and succeeds 90 s later.

    When the Node is deleted, another server's K3s stops for 90 s. The member is removed only when that is back.
    """
    add_hook(world, CallHook("after", "source", "DELETE", f"/nodes/{node}", stop_another, (node,)))


def stop_another(world: Simulation, node: str) -> None:
    name = other_server(world, node).name
    world.k3s.stop(name, clean=False)
    world.schedule(world.now + 90.0, world.k3s.start, name)


LOCK = "weave.works/kured-node-lock"
_BY = Writer("kured")
_DRAINS_FOR = 30.0  # seconds


@scenario(subject="node", after="drained", passes=True)
def node_reboots_itself(world: Simulation, node: str) -> None:
    """kured reboots another server in the middle of the conversion.

    Somebody has released kured's lock, and kured reboots another server: it takes the lock, cordons, reboots, and uncordons the node.

    Reproduces facts/k3s#unattended-reboots.
    """  # noqa: D403 (the name of the program)
    name = other_server(world, node).name
    daemonset = world.store.get("source", "DaemonSet", "kube-system", "kured")
    if daemonset is None:
        return
    lock = {"nodeID": name, "metadata": {"unschedulable": False}, "created": timestamp(world.now), "TTL": 0}
    world.store.patch("source", "DaemonSet", "kube-system", "kured", {"metadata": {"annotations": {LOCK: json.dumps(lock)}}}, _BY)
    world.store.patch("source", "Node", "", name, {"spec": {"unschedulable": True}}, _BY)
    world.schedule(world.now + _DRAINS_FOR, _reboot, world, name)


def _reboot(world: Simulation, name: str) -> None:
    world.cause = "scenario node-reboots-itself"
    world.machines.power_off(name, clean=True)
    world.cause = ""
    world.machines.power_on(name)
    world.schedule(world.now + 5.0, _release_lock, world, name)


def _release_lock(world: Simulation, name: str) -> None:
    """Runs on the node itself, so only when that reports again."""
    silent = ("source", name) in world.environment.silent_nodes
    if silent or "source" in world.silent_clusters:
        world.schedule(world.now + 5.0, _release_lock, world, name)
        return
    world.store.patch("source", "Node", "", name, {"spec": {"unschedulable": None}}, _BY)
    world.store.patch("source", "DaemonSet", "kube-system", "kured", {"metadata": {"annotations": {LOCK: None}}}, _BY)


@scenario(subject="node")
def reboots_not_paused(world: Simulation, _app: str) -> None:
    """Kured on K3s is not locked.

    Kured may reboot a K3s node at any time, because nobody holds its lock.
    """
    containers = [{"name": "kured", "image": "kubereboot/kured:1"}]
    spec = workload_spec({"app.kubernetes.io/name": "kured"}, {"containers": containers})
    metadata = {"name": "kured-unlocked", "namespace": "kube-system"}
    world.store.create("source", "DaemonSet", {"kind": "DaemonSet", "metadata": metadata, "spec": spec}, INITIAL_WRITER)


@scenario(subject="node")
def pod_without_controller(world: Simulation, _app: str) -> None:
    """A Pod on each K3s node has no controller.

    Somebody has started a Pod on each K3s node by hand. After a drain nobody would start it again.
    """
    image = next(iter(world.environment.images))
    for node in world.store.list("source", "Node"):
        name = node["metadata"]["name"]
        spec = {"nodeName": name, "containers": [{"name": "debug", "image": image}]}
        metadata = {"name": f"debug-{name}", "namespace": "default"}
        world.store.create("source", "Pod", {"kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Running"}}, INITIAL_WRITER)


_IMAGE = "registry.k8s.io/metrics-server/metrics-server:v0.8.0"  # of the platform; `plan-can-finish` would refuse a workload of no app first
_FREE = 64  # MiB that stay free on each node


@scenario(subject="node")
def pods_do_not_fit(world: Simulation, node: str) -> None:
    """The Pods of the node fit on no other node.

    The other nodes are full: the Pods of a drained node would stay Pending.
    """
    world.environment.images.setdefault(_IMAGE, "sha256:" + "0" * 64)
    make(world, "source", {"kind": "Namespace", "metadata": {"name": "batch"}})
    for other in world.store.list("source", "Node"):
        name = other["metadata"]["name"]
        if name == node:
            continue
        used = sum(requests(pod).get("memory", 0) for pod in world.store.list("source", "Pod") if pod["spec"].get("nodeName") == name)
        memory = int((amount(other["status"]["allocatable"]["memory"]) - used) / 2**20) - _FREE
        container = {"name": "main", "image": _IMAGE, "resources": {"requests": {"memory": f"{memory}Mi"}}}
        pod = {"nodeSelector": {"kubernetes.io/hostname": name}, "containers": [container]}
        spec = workload_spec({"app.kubernetes.io/name": f"batch-{name}"}, pod, replicas=1)
        deployment = {"kind": "Deployment", "metadata": {"name": f"batch-{name}", "namespace": "batch"}, "spec": spec}
        make(world, "source", deployment)
