"""The folders of K3s' nodes in which an app keeps data without a claim (`hostPath`). Each becomes a claim on Talos: a copy, or a part of its disk.

Talos has few writable folders, which is why a claim takes their place. On K3s the folder gets a claim too, through which it is copied like any other
volume. The app itself keeps its `hostPath` there. A folder inside another one of the app is copied with that one.
"""

import re
from collections.abc import Collection, Sequence
from typing import NamedTuple

from portkey_migrate.apps.pods.folder_mounts import mounts_of_claims
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.apps.workloads.scaling import TargetWorkloadStep
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class
from portkey_migrate.core.cluster.workloads import claims_of_pods
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import App, Change, Fields, Observation, Plan, Ref, Volume, flatten, value_at
from portkey_migrate.core.model.ways import COPY, DISK, VolumeSettings, way_of_folder
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.data.volumes.claims import ReservedVolume
from portkey_migrate.data.volumes.separate_copies import FOR_SEVERAL_NAMESPACES, Separation, folder_access, way_to_one_copy
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.reading import refuse
from portkey_migrate.inspection.nodes.machine_data import data_folders, folders_left_behind, single_files
from portkey_migrate.inspection.storage.ways import Ways

_SIZE = "10Gi"  # the objects do not say how much a folder holds
_LONGEST_NAME = 63
_SELECT_THE_NODE = "give each workload that mounts it a node selector that only the node with the files matches"


class _Use(NamedTuple):
    """A folder, as one workload mounts it."""

    folder: str
    workload: Workload
    nodes: frozenset[str]


def read_node_folders(
    app: App, workloads: Sequence[Workload], plan: Plan | None, ways: Ways, *, copies: bool, assignment: Assignment | None = None
) -> list[Volume]:
    """A volume for each folder that the plan does not leave behind. Raises `Blocked` if one of them cannot move."""
    left_behind = folders_left_behind(app, plan)
    uses: list[_Use] = []
    for workload in workloads:
        uses += (_Use(folder, workload, _nodes(folder, workload, ways)) for folder in data_folders(workload.pods) if folder not in left_behind)
    by_claim = grouped((_place_of_claim(app, use, uses), use) for use in uses)
    members = set(map(_name, workloads))
    volumes = [_volume(app, sorted(its_uses, key=lambda use: use.folder), copies=copies) for its_uses in by_claim.values()]
    for volume in volumes:
        if volume.way == COPY:
            own = folder_access(volume.folder, [volume.node], volume.namespace, members)
            Separation(app, members, own, ways.accesses.beside(own), plan, assignment).refuse()
    return volumes


def _name(workload: Workload) -> str:
    return f"{workload.kind} {workload.namespace}/{workload.name}"


def _nodes(folder: str, workload: Workload, ways: Ways) -> frozenset[str]:
    return frozenset().union(*(data.machines for data in ways.node_folders if data.name == folder and data.user == _name(workload)))


def _place_of_claim(app: App, use: _Use, uses: Sequence[_Use]) -> tuple[str, str]:
    """The folder that the claim for a use has. Also its namespace, if claims in several namespaces can lead to that folder."""
    around = (other.folder for other in uses if use.folder.startswith(f"{other.folder}/") and not use.nodes.isdisjoint(other.nodes))
    outermost = min(around, default=use.folder)
    return (use.folder, use.workload.namespace) if way_of_folder(outermost, app.volumes) == DISK else (outermost, "")


def _volume(app: App, all_uses: Sequence[_Use], *, copies: bool) -> Volume:
    """`all_uses`: of one folder, and then of those inside it."""
    folder, *inner_folders = dict.fromkeys(use.folder for use in all_uses)
    users = [use.workload for use in all_uses]
    uses = f"{users[0].name} uses the directory {folder} of its K3s node"
    way = way_of_folder(folder, app.volumes)
    if way == COPY and not copies:
        refuse(app, f"{uses}, which its method does not copy", FileEdit(to_copy="phases/apps.yaml: method: copy"))
    nodes = set[str]().union(*(use.nodes for use in all_uses))
    settings = app.volumes.get(folder, VolumeSettings())
    if settings.way not in ("", way):
        entry = f"phases/apps.yaml: volumes: {{{yaml_writer.value(folder)}: {way}}}"
        refuse(app, f"{uses}, so its way cannot be {settings.way}", FileEdit(to_copy=entry))
    for inner in inner_folders:
        if way_of_folder(inner, app.volumes) == DISK or app.volumes.get(inner) not in (None, VolumeSettings(COPY)):
            refuse(app, f"{inner} moves as a part of {folder}", FileEdit(f"under `volumes` in phases/apps.yaml, name only {folder}"))
    if obstacle := _obstacle(app, folder, users, nodes):
        advice = FOR_SEVERAL_NAMESPACES if len({user.namespace for user in users}) > 1 else "put the files into a PVC or on a share"
        needs_selector = len(nodes) > 1 and not _obstacle(app, folder, users, {min(nodes)})
        fix = Fix(_SELECT_THE_NODE if needs_selector else advice)
        refuse(app, f"{uses}, which cannot be {'copied' if way == COPY else 'mounted again'}: {obstacle}", fix)
    namespace, claim = users[0].namespace, re.sub(r"[^a-z0-9]+", "-", f"{app.name}{folder}".lower())[-_LONGEST_NAME:].strip("-")
    return Volume(
        namespace=namespace,
        claim=claim,
        volume=f"pm-folder-{namespace}-{claim}",
        size=settings.size or _SIZE,
        storage_class="",
        way=way,
        folder=folder,
        node=min(nodes),
        target_class=settings.storage_class,
        inner_folders=tuple(inner_folders),
    )


def _obstacle(app: App, folder: str, users: Sequence[Workload], nodes: set[str]) -> str:
    """Why one claim cannot take the place of a folder; "" if it can."""
    if any(folder in single_files(workload.pods) for workload in users):
        return "it is a single file"
    if any(workload.kind == "DaemonSet" for workload in users):
        return "a DaemonSet has one on each node"
    if len(nodes) != 1:
        return f"it can be on any of {', '.join(sorted(nodes))}" if nodes else "its node is not known"
    if len({workload.namespace for workload in users}) > 1:
        return "Pods in several namespaces mount it"
    return "the app is installed on Talos already" if app.installed else ""


def way_to_copy(folder: str, nodes: Collection[str], members: Collection[str], ways: Ways) -> str:
    """What the owner has to do before one claim can serve all users of a folder; "" if nothing. `members`: those of the app, as in `Data.user`."""
    others = [other for other in ways.accesses.beside(folder_access(folder, nodes, "", members)) if other.users]
    namespace = next((other.namespace for other in others if other.users[0] in members), "")
    return way_to_one_copy(folder_access(folder, nodes, namespace, members), others, members)


# ---- steps ----


class MakeFolderVolume(ReservedVolume):
    """Creates a PersistentVolume on K3s for the folder. Deleting it deletes no file."""

    kind = "folder-volume"
    name_format = "{kind}:source{folder}{suffix}"
    namespace: str
    folder: str
    suffix: str = ""  # of its name, if the app has the folder in several namespaces

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolume", "", self._volume(context).volume)

    def desired(self, observed: Observation, context: Context) -> Fields:
        self._refuse_foreign(observed, context)
        volume = self._volume(context)
        labels = value_at(context.get(Ref("source", "Node", "", volume.node)).object, "metadata.labels") or {}
        on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [labels.get("kubernetes.io/hostname", volume.node)]}
        spec = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": volume.size},
            "hostPath": {"path": self.folder, "type": "Directory"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
            **_storage_class(context, volume),
        }
        return {**flatten(spec, "spec"), **self.reserved_for(volume, context)}

    def _volume(self, context: Context) -> Volume:
        for volume in context.inventory.folders if context.inventory is not None else ():
            if (volume.namespace, volume.folder) == (self.namespace, self.folder):
                return volume
        raise Blocked(f"the app has no directory {self.folder}")

    def _refuse_foreign(self, observed: Observation, context: Context) -> None:
        if observed.object is not None and not value_at(observed.object, MADE_BY_FIELD):
            raise Blocked(f"{self.ref(context)} exists already, and the directory {self.folder} needs that name", why="`migrate` has not created it")


class MakeFolderClaim(MakeFolderVolume):
    """Creates the claim for that volume. It has the name of the claim on Talos, so a definition of the app that names it works on both."""

    kind = "folder-claim"
    batch = kind

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolumeClaim", self.namespace, self._volume(context).claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        self._refuse_foreign(observed, context)
        volume = self._volume(context)
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": volume.size}}, "volumeName": volume.volume}
        return {MADE_BY_FIELD: context.key, **flatten({**spec, **_storage_class(context, volume)}, "spec")}

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        """Git can name the claim by now, and K3s' GitOps can have applied that."""
        for member in context.inventory.members if context.inventory is not None else ():
            workload = context.get(member.ref("source")).object if member.namespace == self.namespace else None
            if any(undo.ref.name in claims for claims in claims_of_pods(member.kind, workload, member.replicas)):
                what = f"{member.kind} {member.name} on K3s mounts PVC {undo.ref.name}, which this rollback deletes"
                raise Blocked(what, why=f"let it mount the directory {self.folder} with hostPath again")
        return undo


class MountClaims(TargetWorkloadStep):
    """Lets a stopped workload on Talos mount the claims in place of the folders, if GitOps has created it as it is on K3s."""

    kind = "mount-claims"
    #: A rollback deletes the workload.
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields:
        return mounts_of_claims(self.workload, observed.object, self.namespace, context.inventory)


def _storage_class(context: Context, volume: Volume) -> dict[str, str]:
    """An export is restored on trial to a new claim of the same class, so it has to be one that creates volumes."""
    if volume.disk:  # without a class, the claim would get the default one of Talos, and not bind
        return {"storageClassName": "data-disk"}
    classes = [found["metadata"]["name"] for found in context.list("source", "StorageClass") if is_default_class(found)]
    return {"storageClassName": min(classes)} if classes else {}
