"""Scenarios of claims, volumes, and the databases on them."""

import re
from collections.abc import Collection
from typing import Any

from portkey_migrate.lab.gitops.argocd_sync import OPTIONS
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, create_missing, make
from portkey_migrate.lab.scenarios.changes import claims, commit_change, patch_all, patched, volumes, with_containers
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.storage.volumes import image_of
from portkey_migrate.lab.world import Simulation


@scenario(after="prepared", then="rollback", needs=("image",))
def claim_deleted(world: Simulation, app: str) -> None:
    """The app's PVC on K3s is being deleted.

    Somebody deletes the app's claim on the source. It is removed when its last Pod has ended.
    """
    for volume in volumes(world, "source", app):
        claim = volume["spec"]["claimRef"]
        world.store.delete("source", "PersistentVolumeClaim", claim["namespace"], claim["name"], INITIAL_WRITER)


@scenario()
def claim_name_taken(world: Simulation, app: str) -> None:
    """A PVC with the app's name exists on Talos, bound to another PV.

    An earlier attempt, filled from some backup. See facts/volsync#restores-happen-once.
    """
    for claim in claims(world, "source", app):
        spec = {key: claim["spec"][key] for key in ("accessModes", "resources", "storageClassName")}
        new_claim = {"kind": "PersistentVolumeClaim", "metadata": {"name": claim["metadata"]["name"], "namespace": app}, "spec": spec}
        create_missing(world, "target", {"kind": "Namespace", "metadata": {"name": app}})
        make(world, "target", new_claim)


@scenario()
def claim_not_bound(world: Simulation, app: str) -> None:
    """The app's PVC on K3s is Lost.

    The source's claim has lost its volume. The running Pod still has it mounted, but a new Pod would not get it.
    """
    of_another_claim = {"persistentVolumeReclaimPolicy": "Retain", "claimRef": {"uid": "of-another-claim"}}  # else it is bound again at once
    patch_all(world, "source", volumes(world, "source", app), {"spec": of_another_claim})
    patch_all(world, "source", claims(world, "source", app), {"status": {"phase": "Lost"}})


@scenario()
def claim_prunable(world: Simulation, app: str) -> None:
    """The app's PVC on K3s may be pruned.

    The claim would be deleted with its Application: no annotation prevents that (facts/argo-cd#cascading-deletion).
    """
    commit_change(world, "source", app, patched("PersistentVolumeClaim", {"metadata": {"annotations": None}}))
    patch_all(world, "source", claims(world, "source", app), {"metadata": {"annotations": {OPTIONS: None}}})


@scenario(after="prepared", methods=("copy",), strategy="rolling")
def copy_too_slow(world: Simulation, _app: str) -> None:
    """Each pass of a copy takes half an hour.

    The disks are so slow that the last pass of a copy would take longer than the plan allows.
    """
    world.folders.scan_seconds = 1800.0


@scenario(needs=("image",))
def csi_secret_missing(world: Simulation, _app: str) -> None:
    """Talos has no Secret rook-csi-rbd-node.

    The Pod would stay in ContainerCreating (facts/ceph#driver-secrets).
    """
    if world.store.get("target", "Secret", "rook-ceph", "rook-csi-rbd-node") is not None:
        world.store.delete("target", "Secret", "rook-ceph", "rook-csi-rbd-node", INITIAL_WRITER)


HOSTILE_IMAGE_NAME = "x;id>/tmp/OWNED;#"


@scenario(needs=("image",))
def image_name_not_plain(world: Simulation, app: str) -> None:
    """The name of the app's RBD image is a shell command.

    Over ssh, a shell on the Ceph host would run it.
    """
    images = world.ceph.images
    for n, volume in enumerate(volumes(world, "source", app)):
        image = image_of(world, volume)
        if image is not None:
            del images[image.pool, image.name]
            image.name = f"{HOSTILE_IMAGE_NAME}{n or ''}"
            images[image.pool, image.name] = image
            attributes = {"spec": {"csi": {"volumeAttributes": {"imageName": image.name}}}}
            world.store.patch("source", "PersistentVolume", "", volume["metadata"]["name"], attributes, INITIAL_WRITER)


@scenario(needs=("image",))
def other_ceph(world: Simulation, _app: str) -> None:
    """Talos uses the monitors of another Ceph cluster.

    The target's Rook uses another Ceph cluster: same StorageClass and pool name, other monitors.
    """
    name = "rook-ceph-mon-endpoints"
    if world.store.get("target", "ConfigMap", "rook-ceph", name) is not None:
        world.store.patch(
            "target", "ConfigMap", "rook-ceph", name, {"data": {"data": "a=10.9.0.1:6789,b=10.9.0.2:6789,c=10.9.0.3:6789"}}, INITIAL_WRITER
        )


@scenario(after="prepared", needs=("image",))
def reclaim_delete(world: Simulation, app: str) -> None:
    """The reclaim policy of the PV on K3s is Delete again.

    Deleting the claim would delete the image (facts/kubernetes#reclaim-policy).
    """
    patch_all(world, "source", volumes(world, "source", app), {"spec": {"persistentVolumeReclaimPolicy": "Delete"}})


@scenario(after="prepared", then="rollback")
def target_reclaim_delete(world: Simulation, app: str) -> None:
    """The reclaim policy of the PV on Talos is Delete.

    The original manifest was applied.
    """
    patch_all(world, "target", volumes(world, "target", app), {"spec": {"persistentVolumeReclaimPolicy": "Delete"}})


@scenario()
def stateless_with_volume(world: Simulation, app: str) -> None:
    """The app's Deployment has a volume that outlives its Pod.

    The plan calls the app stateless, but it keeps data: on the target it would start without them.
    """
    share = {"name": "data", "nfs": {"server": "192.168.0.41", "path": f"/nfs/{app}"}}
    commit_change(world, "source", app, with_containers(lambda _: {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}, volumes=[share]))


#: Where the servers keep their databases.
_FOLDERS = ("/var/lib/postgresql/data", "/var/lib/mysql")


def mount_elsewhere(world: Simulation, app: str, folders: Collection[str]) -> None:
    """On the target, volumes that belong at one of these folders are mounted at another one."""

    def moved(container: dict[str, Any]) -> dict[str, Any]:
        return {"volumeMounts": [{**one, "mountPath": "/data"} if one["mountPath"] in folders else one for one in container.get("volumeMounts", ())]}

    commit_change(world, "target", app, with_containers(moved, ("Deployment", "StatefulSet")))


@scenario(methods=("database",))
def database_empty(world: Simulation, app: str) -> None:
    """The database server on Talos does not use its volume.

    On the target, the volume is mounted at another folder than the database's, so the server creates an empty one. See facts/databases#empty-volume.
    """
    mount_elsewhere(world, app, _FOLDERS)


@scenario(after="prepared", methods=("database",))
def database_not_answering(world: Simulation, _app: str) -> None:
    """The database server refuses new connections.

    All connections of the app's database server are in use, so it refuses new ones (facts/databases#counting-rows).
    """
    world.environment.databases_refuse_connections = True


_SERVERS = ("postgres", "mariadb")


@scenario(passes=True)
def database_version_differs(world: Simulation, app: str) -> None:
    """Talos would start a newer major version of the database server.

    The target would start another major version of the database server, which cannot read the files of this one.
    """

    def newer(image: str) -> str:
        if not any(server in image for server in _SERVERS):
            return image
        return re.sub(r":(\d+)", lambda found: f":{int(found[1]) + 1}", image.partition("@")[0], count=1)

    def with_newer_server(manifest: dict[str, Any]) -> dict[str, Any]:
        if manifest["kind"] == "MariaDB":
            return {**manifest, "spec": {**manifest["spec"], "image": newer(manifest["spec"]["image"])}}
        return with_containers(lambda one: {"image": newer(one["image"])}, ("Deployment", "StatefulSet"))(manifest)

    commit_change(world, "target", app, with_newer_server)


@scenario(passes=True)
def dump_cut_off(world: Simulation, _app: str) -> None:
    """Database dumps are cut off in the middle, with exit status 0.

    The connection broke, or the disk was full (facts/databases#complete-dumps).
    """
    world.environment.dumps_are_cut_off = True
