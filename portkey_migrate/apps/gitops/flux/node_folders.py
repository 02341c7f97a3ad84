"""The refusal of a folder of a node that Flux mounts, with the objects that make a claim of it."""

from __future__ import annotations

from portkey_migrate.apps.storage.folder_mounts import change_of_definition
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import App, AppInventory, Volume
from portkey_migrate.core.model.results import block


def refuse_node_folders(inventory: AppInventory, app: App | None) -> None:
    """Flux does not show what it would apply, so nothing could prove that Git mounts the claim of a copied folder before Flux is resumed."""
    if not inventory.deployed_by or not inventory.folders:
        return
    fix = []
    for volume in inventory.folders:
        fix += claim_in_its_place(volume)
        if app is not None and volume.folder in app.volumes:
            fix.append(FileEdit(f"under `volumes` in phases/apps.yaml, rename {volume.folder} to {volume.namespace}/{volume.claim}"))
    folders = ", ".join(volume.folder for volume in inventory.folders)
    result = block(f"Flux would mount the hostPath {folders} again on Talos, where it is empty", fix, cluster="source")
    raise Blocked(result.message, why=result.fix, result=result)


def claim_in_its_place(volume: Volume) -> list[Fix]:
    """Only the volume names the folder and the node, so Git fits both clusters. `claimRef` binds it whatever the class of the claim is."""
    names = {"name": volume.claim, "namespace": volume.namespace}
    node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [volume.node]}
    on_k3s = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": f"{volume.namespace}-{volume.claim}"},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": volume.size},
            "claimRef": names,
            "hostPath": {"path": volume.folder},  # with `local`, an `fsGroup` would change the group of each file
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}},
        },
    }
    in_git = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": names,
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": volume.size}}},
    }
    return [
        Fix("first create this on K3s, and keep it out of Git:"),
        *file_lines(*yaml_writer.document(on_k3s).splitlines()),
        FileEdit(f"then commit this, and mount {change_of_definition(volume)}:"),
        *file_lines(*yaml_writer.document(in_git).splitlines()),
    ]
