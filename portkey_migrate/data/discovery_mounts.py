"""Lists where the Pods of K3s keep data, each place with its way: claims, and folders that Pods mount without a claim."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from portkey_migrate.apps.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.apps.assignment.discovery_object_index import CLAIM, Object
from portkey_migrate.apps.nodes.machine_data import HOST_PATHS, data_folders, folders_left_behind, only_node
from portkey_migrate.apps.storage.nfs import is_smb, share_of
from portkey_migrate.apps.storage.ways import HOST_PATH, NFS, SMB, Ways, storage_of
from portkey_migrate.apps.workloads.discovery_operators import replicated_claims
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.core.model.ways import COPY, EXPORT, LEFT_BEHIND, OPERATOR, REMOUNT, REPLICATE, VolumeSettings


class Mount(NamedTuple):
    """One place with data."""

    key: str  # claim | hostPath | nfs | smb: what `name` is
    name: str  # namespace/claim, /folder or server:/folder
    way: str
    apps: tuple[str, ...]  # (): it moves only if an app of the plan gets it
    storage: str  # see `ways.storage_of`; "": a claim without a volume
    size: str = ""
    node: str = ""  # the only node that has the data

    def data(self) -> dict[str, Any]:
        return {self.key: self.name, "apps": list(self.apps), "way": self.way, "storage": self.storage}


def volume_of(assignment: Assignment, claim: ObjectKey) -> Object:
    """The PersistentVolume of a claim; empty if it has none."""
    name = str(value_at(assignment.objects.get(claim), "spec.volumeName") or "")
    return assignment.objects.get(ObjectKey("PersistentVolume", "", name)) or {}


def pod_specs(assignment: Assignment, app: AssignedApp) -> list[Mapping[str, Any]]:
    return [pods.spec for workload in app.workloads for pods in assignment.pods_of(workload)]


def list_mounts(assignment: Assignment, plan: Plan | None) -> list[Mount]:
    """Every claim of K3s, then the folders that its workloads mount without one. Without a plan, the ways are those that `migrate init` proposes."""
    mounts = [*_claims(assignment, plan), *_folders(assignment, plan)]
    exports = plan is not None and plan.all_at_once is not None
    return [mount._replace(way=EXPORT) if exports and mount.way == COPY else mount for mount in mounts]


def _claims(assignment: Assignment, plan: Plan | None) -> Iterator[Mount]:
    ways = Ways(assignment.index)
    of_operators = {
        claim
        for name, app in assignment.apps.items()
        for workload in app.workloads
        if workload.kind not in (*WORKLOADS, *(plan.apps[name].stop if plan is not None else ())) and "." in workload.kind
        for claim in (*assignment.companions_of(workload), *assignment.index.children.get(workload, ()))
    }
    replicated = replicated_claims([workload for app in assignment.apps.values() for workload in app.workloads], assignment)
    for claim in assignment.index.of_kind(CLAIM):
        place, volume, name = assignment.places[claim], volume_of(assignment, claim), f"{claim.namespace}/{claim.name}"
        app = plan.apps.get(place.apps[0]) if plan is not None and place.apps else None
        if place.assignment == "left-behind":
            way = LEFT_BEHIND
        elif claim in of_operators:
            way = REPLICATE if claim in replicated else OPERATOR
        elif app is None:
            way = ways.best(volume)
        else:
            way = ways.planned(volume, copies=app.copies, stated=app.volumes.get(name, VolumeSettings()).way)
        size = str(value_at(volume, "spec.capacity.storage") or "")
        yield Mount("claim", name, way, place.apps, storage_of(volume) if volume else "", size, only_node(volume))


def _folders(assignment: Assignment, plan: Plan | None) -> list[Mount]:
    """A folder that an app mounts has the way of that app, whatever else mounts it."""
    users: dict[Mount, dict[str, None]] = {}
    for name, app in assignment.apps.items():
        left_behind = folders_left_behind(plan.apps[name], plan) if plan is not None else set()
        for mount in _mounted_directly(pod_specs(assignment, app), left_behind):
            users.setdefault(mount, {})[name] = None
    of_apps = {mount.name for mount in users}
    others = (pods.spec for key, templates in assignment.index.workloads.items() if not assignment.places[key].apps for pods in templates)
    given_up = {folder.rstrip("/") for folder in plan.leave_behind.get(HOST_PATHS, ())} if plan is not None else set()
    users |= {mount: {} for mount in _mounted_directly(others, given_up) if mount.name not in of_apps}
    return [mount._replace(apps=tuple(apps)) for mount, apps in sorted(users.items())]


def _mounted_directly(specs: Iterable[Mapping[str, Any]], left_behind: Collection[str]) -> Iterator[Mount]:
    for spec in specs:
        yield from (Mount("hostPath", folder, LEFT_BEHIND if folder in left_behind else COPY, (), HOST_PATH) for folder in data_folders(spec))
        for volume in filter(share_of, spec.get("volumes") or ()):
            storage = SMB if is_smb(volume) else NFS
            yield Mount(storage, share_of(volume), REMOUNT, (), storage)
