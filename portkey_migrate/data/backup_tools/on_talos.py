"""Whether Velero could save the copies of an app's volumes, as it has saved the originals (facts/velero#data-of-a-claim)."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.volumes.claims import CLASS, spec_of_copy
from portkey_migrate.inspection.assignment.objects import CLAIM, annotations_of, labels_of, read_cluster


def skipped_by_velero(context: Context) -> Iterator[CheckResult]:
    cluster = read_cluster(context, "source")
    saved = {labels_of(upload).get("velero.io/pvc-uid") for upload in cluster.list("PodVolumeBackup.velero.io")}
    for volume in inventory_of(context).copied if saved and context.has_target else ():
        claim = cluster.get(ObjectKey(CLAIM, volume.namespace, volume.claim))
        if claim is None or claim["metadata"].get("uid") not in saved:
            continue
        chosen = spec_of_copy(claim, volume, context).get(CLASS)
        for found in context.list("target", "StorageClass"):
            name = found["metadata"]["name"]
            is_chosen = name == chosen if chosen else is_default_class(found)
            if is_chosen and "local-path" in found["provisioner"] and annotations_of(found).get("defaultVolumeType") != "local":
                command = kubectl_lines(context, "target", ["annotate", "storageclass", name], ["--overwrite", "defaultVolumeType=local"])
                yield warn(f"StorageClass {name} on Talos creates hostPath volumes, which Velero skips", ["while the app is `planned`:", *command])
