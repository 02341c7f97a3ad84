"""Two clusters with an app whose one claim is copied."""

from dataclasses import replace

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Volume
from tests.support.fake_cluster import FakeCluster
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN


def manifest(kind, name, namespace="notes", metadata=None, **parts):
    return {"kind": kind, "metadata": {"name": name, "namespace": namespace, **(metadata or {})}, **parts}


def storage_class(name, provisioner="rancher.io/local-path", *, is_default=False):
    annotations = {"storageclass.kubernetes.io/is-default-class": str(is_default).lower()}
    return manifest("StorageClass", name, "", {"annotations": annotations}, provisioner=provisioner)


def claim_on_k3s(metadata=None, **stated):
    """A bound claim whose definition states these fields."""
    stated = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **stated}
    managed = {"deployer": stated, "k3s": ["volumeName"]}
    managers = [{"manager": name, "fieldsV1": {"f:spec": {f"f:{field}": {} for field in fields}}} for name, fields in managed.items()]
    annotations = {"pv.kubernetes.io/bound-by-controller": "yes", **(metadata or {}).get("annotations", {})}
    metadata = {"managedFields": managers, **(metadata or {}), "annotations": annotations}
    return manifest("PersistentVolumeClaim", "data", metadata=metadata, spec={"storageClassName": "longhorn", "volumeName": "old", **stated})


def copy_on_talos(**metadata):
    """The claim and its volume."""
    spec = {**claim_on_k3s()["spec"], "storageClassName": "local-path", "volumeName": "new"}
    volume = {"persistentVolumeReclaimPolicy": "Delete", "claimRef": {"namespace": "notes", "name": "data", "uid": "1"}}
    return [
        manifest("PersistentVolumeClaim", "data", metadata={"uid": "1", **metadata}, spec=spec),
        manifest("PersistentVolume", "new", "", spec=volume),
    ]


def context_of(on_k3s, on_talos=(), gitops="flux", **settings):
    """The default class is longhorn on K3s, and local-path on Talos. `settings`: those of the volume in the plan."""
    systems = {
        "source": FakeCluster([storage_class("longhorn", "driver.longhorn.io", is_default=True), *on_k3s]),
        "target": FakeCluster([storage_class("local-path", is_default=True), *on_talos]),
    }
    inventory = make_inventory("notes", Volume("notes", "data", "old", "1Gi", "longhorn", way="copy", **settings), backup=True)
    inventory = replace(inventory, deployed_by=("Kustomization/flux-system/notes",))
    return Context(
        "app/notes",
        "pm",
        None,
        systems,
        None,
        None,
        inventory=inventory,
        plan=EMPTY_PLAN,
        migration=NothingBegun(),
        products=dict.fromkeys(systems, (gitops,)),
    )


def change_of(step, context):
    return step.first_change(context.refresh().get(step.ref(context)), context)
