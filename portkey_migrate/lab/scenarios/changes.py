"""What scenarios of several subjects look up or change: Git, volumes and machines."""

from collections.abc import Callable, Collection
from typing import Any

from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.machines.k3s import CLUSTER
from portkey_migrate.lab.machines.machine import Disk, Machine
from portkey_migrate.lab.machines.nodes import freeze_nodes_of
from portkey_migrate.lab.objects.store import Object, merge_patch
from portkey_migrate.lab.pve.vms import Storage, Vm
from portkey_migrate.lab.storage.volumes import image_of
from portkey_migrate.lab.world import Simulation


def request_refresh(world: Simulation, cluster: str, app: str) -> None:
    """Requests a refresh of an Application."""
    patch = {"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}}

    world.store.patch(cluster, "Application", ARGOCD, app, patch, INITIAL_WRITER)


def commit_change(world: Simulation, cluster: str, app: str, edit: Callable[[dict[str, Any]], dict[str, Any]]) -> None:
    """Changes an app's manifests in Git, as a commit does. `edit` gets each manifest and returns the new one."""
    revision = world.environment.facts["clusters"][cluster]["argocd"]["revision"]
    paths = world.environment.git.revisions[revision]
    folder = next(path for path in paths if path.rpartition("/")[2] == app)
    world.environment.git.revisions[revision] = {**paths, folder: [edit(one) for one in paths[folder]]}
    request_refresh(world, cluster, app)


def patched(kind: str, patch: Object) -> Callable[[Object], Object]:
    """An edit for `commit_change` that merges a patch into the manifests of one kind."""
    return lambda manifest: merge_patch(manifest, patch) if manifest["kind"] == kind else manifest


def with_containers(edit: Callable[[Object], Object], kinds: Collection[str] = ("Deployment",), **of_pod: Any) -> Callable[[Object], Object]:
    """An edit for `commit_change`. `edit` returns the changed fields of each container of these workloads."""

    def edited(manifest: Object) -> Object:
        if manifest["kind"] not in kinds:
            return manifest
        containers = [one | edit(one) for one in manifest["spec"]["template"]["spec"]["containers"]]
        return dict(merge_patch(manifest, {"spec": {"template": {"spec": {**of_pod, "containers": containers}}}}))

    return edited


def patch_all(world: Simulation, cluster: str, objects: Collection[Object], patch: Object) -> None:
    for one in objects:
        world.store.patch(cluster, one["kind"], one["metadata"].get("namespace", ""), one["metadata"]["name"], patch, INITIAL_WRITER)


#: A Proxmox host with the kernel client, in neither cluster.
OTHER_CLIENT, OTHER_CLIENT_ADDRESS = ("hypervisor", "shire"), "192.168.0.2"


def claims(world: Simulation, cluster: str, app: str) -> list[dict[str, Any]]:
    """The app's own claims, without VolSync's temporary ones."""
    return [one for one in world.store.list(cluster, "PersistentVolumeClaim", app) if not one["metadata"]["name"].startswith("volsync-")]


def volumes(world: Simulation, cluster: str, app: str) -> list[dict[str, Any]]:
    objects = (world.store.get(cluster, "PersistentVolume", "", one["spec"].get("volumeName", "")) for one in claims(world, cluster, app))
    return [one for one in objects if one is not None]


def open_image_elsewhere(world: Simulation, app: str) -> None:
    """A host maps the app's image without writing: it is listed as a watcher."""
    for volume in volumes(world, "source", app):
        image = image_of(world, volume)
        if image is not None and OTHER_CLIENT not in image.clients:
            world.ceph.map_image(world, OTHER_CLIENT, OTHER_CLIENT_ADDRESS, image, writes=False)


def freeze_and_delete(world: Simulation, cluster: str, app: str) -> None:
    """The app's node freezes. Somebody deletes its Pods and VolumeAttachments by force, so only the silence of the node remains."""
    mounted = {one["metadata"]["name"] for one in volumes(world, cluster, app)}
    freeze_nodes_of(world, cluster, app)
    for pod in world.store.list(cluster, "Pod", app):
        world.store.delete(cluster, "Pod", app, pod["metadata"]["name"], INITIAL_WRITER, grace=0)
    for one in world.store.list(cluster, "VolumeAttachment"):
        if one["spec"]["source"]["persistentVolumeName"] in mounted:
            world.store.delete(cluster, "VolumeAttachment", "", one["metadata"]["name"], INITIAL_WRITER)


def vm_of(world: Simulation, node: str) -> Vm:
    return next(one for one in world.pve.vms.values() if one.name == node)


def disk_storage(world: Simulation, node: str) -> Storage:
    """The storage with the disks of the node's VM."""
    return world.pve.hosts[vm_of(world, node).node].storages["local-lvm"]


def k3s_disk(world: Simulation, node: str) -> Disk:
    """The disk with K3s, whether or not it is attached."""
    vmid = vm_of(world, node).vmid
    return next(one.disk for one in disk_storage(world, node).volumes.values() if one.vmid == vmid and one.disk.system == "k3s")


def other_server(world: Simulation, node: str) -> Machine:
    """Another K3s server that runs."""
    name = min(world.control_planes.servers[CLUSTER] - {node})
    return world.machines.machines[name]
