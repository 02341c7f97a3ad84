"""The folders of K3s' nodes in which an app keeps data without a claim (`hostPath`). Each becomes a claim on Talos: a copy, or a part of its disk.

Talos has few writable folders, which is why a claim takes their place. On K3s the folder gets a claim too, through which it is copied like any other
volume. The app itself keeps its `hostPath` there.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from portkey_migrate.apps.assignment.reading import refuse
from portkey_migrate.apps.nodes.machine_data import data_folders, folders_left_behind, single_files
from portkey_migrate.apps.storage.helper_pods import with_claims
from portkey_migrate.apps.storage.nfs import overlap
from portkey_migrate.apps.storage.ways import Ways
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.apps.workloads.scaling import TargetWorkloadStep
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class
from portkey_migrate.core.cluster.workloads import WORKLOADS, claims_of_pods
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import App, Change, Fields, Observation, Plan, Ref, Volume, flatten, value_at
from portkey_migrate.core.model.ways import COPY, DISK, VolumeSettings, way_of_folder
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.data.volumes.claims import ReservedVolume

_SIZE = "10Gi"  # the objects do not say how much a folder holds
_LONGEST_NAME = 63


def read_node_folders(app: App, workloads: Sequence[Workload], plan: Plan | None, ways: Ways, *, copies: bool) -> list[Volume]:
    """A volume for each folder that the plan does not leave behind. Raises `Blocked` if one of them cannot move."""
    left_behind, users = folders_left_behind(app, plan), dict[tuple[str, str], list[Workload]]()
    for workload in workloads:
        for folder in data_folders(workload.pods):
            if folder not in left_behind:
                # Claims in several namespaces can lead to one folder of a disk.
                users.setdefault((folder, workload.namespace if way_of_folder(folder, app.volumes) == DISK else ""), []).append(workload)
    return [_volume(app, folder, its_users, ways, copies=copies) for (folder, _), its_users in users.items()]


def _volume(app: App, folder: str, users: Sequence[Workload], ways: Ways, *, copies: bool) -> Volume:
    uses, give_up = f"{users[0].name} uses the folder {folder} of its K3s node", f"leave-behind: [{folder}]"
    way = way_of_folder(folder, app.volumes)
    if way == COPY and not copies:
        remedy = FileEdit(to_copy=f"phases/apps.yaml: method: copy, or if the app does not need the files: {give_up}")
        refuse(app, f"{uses}, which its method does not copy", remedy)
    names = {f"{workload.kind} {workload.namespace}/{workload.name}" for workload in users}
    nodes = {node for data in ways.node_folders if data.name == folder and data.user in names for node in data.machines}
    settings = app.volumes.get(folder, VolumeSettings())
    if settings.way not in ("", way):
        refuse(app, f"{uses}, so its way cannot be {settings.way}", FileEdit(to_copy=f"phases/apps.yaml: volumes: {{{folder}: {way}}}"))
    shared = _other_user(folder, names, nodes, ways) if way == COPY else ""
    if obstacle := _obstacle(app, folder, users, nodes) or shared:
        keep = f"if it is on a disk with only data: volumes: {{{folder}: disk}}. Otherwise " if obstacle == shared else ""
        fix = Fix(f"{keep}put the files into a claim or on a share, or if the app does not need them", f"phases/apps.yaml: {give_up}")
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


def _other_user(folder: str, names: set[str], nodes: set[str], ways: Ways) -> str:
    """Who sees the same files in another way. After a copy, they would no longer see each other's changes."""
    for data in ways.node_folders:
        is_own = data.name == folder and data.user in names
        if not is_own and not data.machines.isdisjoint(nodes) and overlap(f":{folder}", f":{data.name}"):
            return f"{data.user} mounts {'it too' if data.name == folder else data.name}"
    return ""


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
        raise Blocked(f"the app has no folder {self.folder}")

    def _refuse_foreign(self, observed: Observation, context: Context) -> None:
        if observed.object is not None and not value_at(observed.object, MADE_BY_FIELD):
            raise Blocked(f"{self.ref(context)} exists already, and the folder {self.folder} needs that name", why="`migrate` has not created it")


class MakeFolderClaim(MakeFolderVolume):
    """Creates the claim for that volume. It has the name of the claim on Talos, so a definition of the app that names it works on both."""

    kind = "folder-claim"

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
                what = f"{member.kind} {member.name} on K3s mounts claim {undo.ref.name}, which this rollback deletes"
                raise Blocked(what, why=f"let it mount the folder {self.folder} with hostPath again")
        return undo


class MountClaims(TargetWorkloadStep):
    """Lets a stopped workload on Talos mount the claims in place of the folders, if GitOps has created it as it is on K3s."""

    kind = "mount-claims"
    #: A rollback deletes the workload.
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields:
        path = f"{WORKLOADS[self.workload].template}.spec.volumes"
        volumes = value_at(observed.object, path) or []
        wanted = with_claims(volumes, self.namespace, context.inventory)
        return {} if wanted == volumes else {path: wanted}


def _storage_class(context: Context, volume: Volume) -> dict[str, str]:
    """An export is restored on trial to a new claim of the same class, so it has to be one that creates volumes."""
    if volume.disk:  # without a class, the claim would get the default one of Talos, and not bind
        return {"storageClassName": "data-disk"}
    classes = [found["metadata"]["name"] for found in context.list("source", "StorageClass") if is_default_class(found)]
    return {"storageClassName": min(classes)} if classes else {}
