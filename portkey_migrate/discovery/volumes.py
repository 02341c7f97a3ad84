"""The data of an app: its volumes, NFS folders, databases and backups."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate import platforms
from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.discovery.workloads import Workload, claims_of
from portkey_migrate.errors import Blocked
from portkey_migrate.model import App, Database, Ref, Volume, value_at
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.databases import engine_of
from portkey_migrate.systems.nfs import share_of, shares_of_pod
from portkey_migrate.systems.volsync import replication_sources
from portkey_migrate.systems.workloads import (
    node_folders,
)


def refuse_node_folders(app: App, workloads: Sequence[Workload]) -> None:
    """No method moves a folder that a Pod mounts from its node. Talos would start the app without it."""
    for workload in workloads:
        for folder in node_folders(workload.pods):
            if folder not in app.leave_behind:
                fix = f"move its files to a volume claim, or if the app does not need them: phases/apps.yaml: leave-behind: [{folder}]"
                refuse(app, f"{workload.name} uses the folder {folder} of its K3s node, and `migrate` does not copy such folders", fix)


def read_data(
    app: App, workloads: Sequence[Workload], context: Context, storage: tuple[platforms.Volumes, platforms.Volumes], *, copied: bool
) -> dict[str, Any]:
    """The volumes of an app, its NFS folders and its ReplicationSources."""
    source, target = storage
    if not source.storage and not copied:
        refuse(app, f"its volumes are on the disks of K3s' nodes ({source.name}), which Talos cannot use", "phases/apps.yaml: method: copy")
    if source.storage != target.storage:
        refuse(app, f"the target ({target.name}) cannot use the volumes of the source ({source.name})")
    claims = list(dict.fromkeys((one.namespace, claim) for one in workloads for claim in claims_of(one)))
    backups = [one for place in dict.fromkeys(one.namespace for one in workloads) for one in replication_sources(context, "source", place)]
    names = [claim for _, claim in claims]
    if twice := sorted({name for name in names if names.count(name) > 1}):
        refuse(app, f"it has several claims named {', '.join(twice)}, which is not supported")
    volumes = [_volume(app, Ref("source", "PersistentVolumeClaim", *claim), context, source) for claim in claims]
    return {
        "volumes": tuple(volume for volume, _ in volumes),
        "shares": tuple(sorted({share for one in workloads for share, writes in _shares(one, volumes) if writes})),
        "databases": tuple(one for workload in workloads for one in _databases(workload)),
        "backups": tuple(backup for claim in claims for backup in _backups(app, claim, names, backups)),
    }


def _databases(workload: Workload) -> Iterator[Database]:
    """The databases whose data is in a volume of the workload."""
    for container in workload.pods.get("containers") or []:
        engine = engine_of(str(container.get("image", "")))
        if engine and container.get("volumeMounts"):
            yield Database(workload.namespace, workload.name, str(container["name"]), engine)


def _shares(workload: Workload, volumes: Sequence[tuple[Volume, str]]) -> Iterator[tuple[str, bool]]:
    return shares_of_pod(workload.pods, {volume.claim: share for volume, share in volumes if volume.namespace == workload.namespace})


def _volume(app: App, claim: Ref, context: Context, storage: platforms.Volumes) -> tuple[Volume, str]:
    """The volume of a claim, and its NFS folder if it has one."""
    there = context.get(claim).object
    if there is None or value_at(there, "status.phase") != "Bound":
        problem = "does not exist" if there is None else f"is {value_at(there, 'status.phase')}, not Bound"
        refuse(app, f"claim {claim.namespace}/{claim.name} {problem}", check="claim-is-bound")
    volume = context.get(Ref("source", "PersistentVolume", "", str(value_at(there, "spec.volumeName")))).object or {}
    try:
        return storage.read(claim, volume), share_of(volume)
    except Blocked as error:
        refuse(app, error.what, error.why, error.data["check"])


def _backups(app: App, claim: tuple[str, str], names: Sequence[str], sources: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """The ReplicationSource of a claim."""
    namespace, name = claim
    found = [one["metadata"]["name"] for one in sources if (one["metadata"]["namespace"], value_at(one, "spec.sourcePVC")) == claim]
    # The check `restic-has-one-writer` reports other ones.
    found = [one for one in found if one in (app.name, *names)] or found
    if len(found) > 1:
        refuse(app, f"a claim can have only one ReplicationSource; {namespace}/{name} has {', '.join(found)}")
    yield from (f"{namespace}/{one}" for one in found)
