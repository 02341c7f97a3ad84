"""The check that refuses a folder of a node that Flux mounts, with the objects that make a claim of it."""

from portkey_migrate.apps.pods.folder_mounts import change_of_definition
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FLUX
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import Volume
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.steps import inventory_of


@check(
    product=FLUX,
    real_case="../homes/test_whole_plan.py::test_folder_that_flux_mounts_needs_one_remedy",
    reads=("target",),
    needs_target=False,
    sources="facts/flux#drift",
)
def flux_mounts_no_copied_folder(context: Context) -> CheckResult:
    """Flux deploys no `hostPath` that becomes a PVC on Talos. It does not show what it would apply, so Git needs that PVC before the move."""
    inventory = inventory_of(context)
    app = context.app
    if not inventory.deployed_by or not inventory.folders:
        return ok("Flux mounts no directory from a node", cluster="source")
    fix = []
    for volume in inventory.folders:
        fix += claim_in_its_place(volume)
        if app is not None and volume.folder in app.volumes:
            fix.append(FileEdit(f"under `volumes` in phases/apps.yaml, rename {volume.folder} to {volume.namespace}/{volume.claim}"))
    folders = ", ".join(volume.folder for volume in inventory.folders)
    return block(f"Flux would mount the hostPath {folders} again on Talos, where it is empty", fix, cluster="source")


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
