"""Finds copies whose files the kubelet would give to a Pod's `fsGroup`. It ignores that field for a `hostPath`, and applies it to a CSI volume."""

from collections.abc import Iterator
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.cluster.workloads import claims_of_pods, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Ref, Volume, value_at
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.volumes.claims import CLASS, spec_of_copy
from portkey_migrate.inspection.storage.provisioners import creates_directories


def changes_of_group(context: Context, volume: Volume) -> Iterator[CheckResult]:
    """The finding for a copied volume, if it has one."""
    if not context.has_target or not (groups := dict(_groups_of_users(context, volume))):
        return
    if not volume.folder and not value_at(context.get(Ref("source", "PersistentVolume", "", volume.volume)).object, "spec.hostPath"):
        return
    chosen = spec_of_copy({"spec": {CLASS: volume.storage_class}}, volume, context).get(CLASS)
    for found in context.list("target", "StorageClass"):
        name = found["metadata"]["name"]
        if (name == chosen if chosen else is_default_class(found)) and not creates_directories(found["provisioner"]):
            member, group = next(iter(groups.items()))
            what = f"with StorageClass {name}, the `fsGroup` of {member} would let group {group} own and write all files of PVC {volume.label}"
            fix = "remove `fsGroup` on K3s, where this volume ignores it, or give the volume a local-path `storage-class` in phases/apps.yaml"
            yield report(context, "fs-group", [f"{volume.namespace}/{volume.claim}"], what, fix, cluster="both")


def _groups_of_users(context: Context, volume: Volume) -> Iterator[tuple[str, Any]]:
    """Each workload that mounts the volume and has an `fsGroup`, with that group."""
    for member in (member for member in inventory_of(context).members if member.namespace == volume.namespace):
        workload = context.get(member.ref("source")).object
        spec = pod_spec(member.kind, workload)
        if (group := value_at(spec, "securityContext.fsGroup")) is None:
            continue
        paths = (f"{value_at(mounted, 'hostPath.path')}/" for mounted in spec.get("volumes") or ())
        has_folder = volume.folder and any(path.startswith(f"{volume.folder.rstrip('/')}/") for path in paths)
        if has_folder or any(volume.claim in claims for claims in claims_of_pods(member.kind, workload, member.replicas)):
            yield f"{member.kind} {member.name}", group
