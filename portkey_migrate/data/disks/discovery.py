"""Asks the machines of K3s on which disks the volumes with the way `disk` are, and refuses a disk that cannot move safely."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import dropwhile
from pathlib import PurePosixPath
from stat import S_IWGRP, S_IWOTH

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.findings import judged
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import App, Volume, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.hardware import LINK_TO_TOP, DataDisk
from portkey_migrate.core.model.results import block
from portkey_migrate.core.model.ways import DISK
from portkey_migrate.core.text import listed
from portkey_migrate.data.disks import indirect_users
from portkey_migrate.data.volumes.node_folders import way_to_copy
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import CONTROLLERS, ObjectMeta, read_cluster
from portkey_migrate.inspection.assignment.reading import refuse
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.nodes.machine_data import NFS, MachineData
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.inspection.storage.nfs import overlap, share_of
from portkey_migrate.inspection.storage.ways import Ways
from portkey_migrate.systems.k3s.hardware import is_needed_by_system
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.mounts import Location, locate
from portkey_migrate.systems.kube.volume_place import path_of
from portkey_migrate.systems.talos.existing_volumes import FILE_SYSTEMS

_MINUTES_TO_CARRY = 15
_COPY_IT = "give it the way `copy` in phases/apps.yaml"


def with_disks(app: App, volumes: Sequence[Volume], assignment: Assignment, context: Context) -> list[Volume]:
    """The volumes, each with its disk if it has the way `disk`."""
    found = [_with_disk(app, volume, assignment, context) if volume.way == DISK else volume for volume in volumes]
    for disk in dict.fromkeys(volume.disk for volume in found if volume.disk and app.moves_alone):
        if others := sorted(set(_other_users(app, disk, found, assignment))):
            fix = "in phases/apps.yaml, combine all its users into one app with `select`, and give all volumes on it the way `disk`"
            refuse(app, f"{disk} would be taken from {listed(others)}", fix)
        if others := sorted(set(_indirect_users(app, disk, found, assignment, context))):
            fix = "take the disk out of Longhorn or mergerfs, and let workloads mount it by its own path. Or use the way `copy` in phases/apps.yaml"
            refuse(app, f"{disk} would be taken from {listed(others)}", fix)
    for disk in dict.fromkeys(volume.disk for volume in found if volume.disk and volume.path_on_disk == LINK_TO_TOP):
        _refuse_loss_of_owner(app, disk, context)
    return found


def loss_of_owner(disk: DataDisk) -> str:
    """What an app that mounts the top directory loses; "" if only root could write there on K3s."""
    owner, _, mode = disk.top.partition(" ")
    if owner.startswith("0:") and not int(mode, 8) & (S_IWGRP | S_IWOTH):
        return ""
    return f"Talos sets the top directory of {disk.mount} (now {disk.top}) to owner root and mode 755, so only root can create files directly in it"


def _refuse_loss_of_owner(app: App, disk: DataDisk, context: Context) -> None:
    if what := loss_of_owner(disk):
        fix = "let the app mount only directories below it"
        result = judged(context.plan, [Finding(f"app/{app.name}", "disk-owner", disk.mount)], block(what, fix))
        if not result.passes:
            refuse(app, result.message, result.fixes)


def _with_disk(app: App, volume: Volume, assignment: Assignment, context: Context) -> Volume:
    key, deployers = ObjectKey("PersistentVolume", "", volume.volume), assignment.deployers
    bound, on_machines = assignment.objects.get(key) or {}, MachineData(assignment.index).on_machines()
    nodes = {volume.node} if volume.folder else {machine for data in on_machines if data.volume == volume.volume for machine in data.machines}
    if not (folder := volume.folder or path_of(bound)) or len(nodes) != 1:
        refuse(app, f"PVC {volume.namespace}/{volume.claim} is not a directory on a single node, so its way cannot be {DISK}", _COPY_IT)
    is_tracked = bound and (
        "argocd.argoproj.io/tracking-id" in ObjectMeta(bound).annotations or "argocd.argoproj.io/instance" in ObjectMeta(bound).labels
    )
    # A Kustomization on Talos leaves such a volume out.
    if bound and (is_tracked or deployers.release_of(key) or any(deployer.kind == "Application" for deployer in deployers.of(key))):
        fix = "take it out of the chart or the Application without deleting it, and remove their labels and annotations from it"
        refuse(app, f"Helm or Argo CD would reset PersistentVolume {volume.volume} on Talos to the path that it has on K3s", fix)
    (node,) = nodes
    address = address_of(assignment.objects.get(ObjectKey("Node", "", node)))
    target = _target(app, node, context) if app.moves_alone else (node, address)
    members = [f"{member.kind} {member.namespace}/{member.name}" for member in assignment.apps[app.name].workloads]
    first = way_to_copy(folder, nodes, members, Ways(assignment.index)) if volume.folder else ""
    place = read_location(app, f"{node}@{address}", folder, context, f"{first}. Then remove the way `disk`" if first else _COPY_IT)
    inside = LINK_TO_TOP if place.path == place.mount else str(PurePosixPath(place.path).relative_to(place.mount))
    return replace(volume, disk=DataDisk(place.uuid, node, address, place.mount, place.top, *target), path_on_disk=inside)


def _target(app: App, node: str, context: Context) -> tuple[str, str]:
    """The name and the address of the machine to which the disks of a node are carried."""
    joined = {ObjectMeta(found).name: address_of(found) for found in context.list("target", "Node")} if context.has_target else {}
    subjects = (item.subject for phase in context.plan.phases for row in phase.items for item in row)
    later = {*dropwhile(lambda subject: subject != f"app/{app.name}", subjects)}
    names, possible = context.plan.node_names, sorted({*joined, *(name for name in context.plan.nodes if f"node/{name}" not in later)} - {node})
    if names.get(node) == node or (node not in names and len(possible) > 1):
        fix = FileEdit(to_copy=f"phases/migration.yaml: node-names: {{{node}: NODE}}, with one of {listed(possible)}")
        refuse(app, f"the plan does not say which Talos node gets the disk of {node}", fix)
    name = names.get(node) or "".join(possible)
    return name, joined.get(name, "")


def read_location(app: App, machine: str, folder: str, context: Context, instead: str = _COPY_IT) -> Location:
    """Raises `Blocked` unless the folder is on a disk that can move. `instead`: how the files move without their disk."""
    where = f"{folder} of {machine.partition('@')[0]}"
    try:
        place = Location.parse(hosts_of(context).output(machine, locate(folder)))
    except Unreachable as error:
        refuse(app, f"the disk with {where} is not known: {error.what}: {error.why}", [Fix(to_copy=str(hint)) for hint in error.hints])
    for obstacle, fix in _obstacles(app, place, instead):
        refuse(app, f"{where} cannot move with its disk: {obstacle}", fix)
    return place


def lasting_obstacles(place: Location, instead: str = _COPY_IT) -> Iterator[tuple[str, str]]:
    """Why Talos can never mount the disk of a folder again, each with its remedy."""
    if is_needed_by_system(place.mount):
        yield f"it is on {place.mount}, which the system needs", f"mount its disk, or {instead}"
    if place.file_system not in FILE_SYSTEMS or not place.uuid:
        yield f"it is on {place.file_system}, and Talos finds only {' and '.join(FILE_SYSTEMS)} by a UUID", instead
    if place.device_type not in ("disk", "part", "loop") or place.root != "/":
        yield f"{place.mount} is not a whole disk or partition ({place.device_type if place.root == '/' else 'bind mount'})", instead


def _obstacles(app: App, place: Location, instead: str) -> Iterator[tuple[str, str | Fix]]:
    yield from lasting_obstacles(place, instead)
    if place.other_mounts:
        yield f"the disk also has {place.other_mounts}", f"unmount that and remove it from /etc/fstab, or {instead}"
    if place.clones:
        yield f"{place.clones} has the same UUID, and Talos could mount either", "disconnect the other disk, or give it a new UUID"
    if app.moves_alone and ({"nofail", "noauto"}.isdisjoint(place.options.split(",")) or "x-systemd.automount" in place.options):
        fix = f"in /etc/fstab, give {place.mount} the option nofail, and not x-systemd.automount"
        yield f"the machine has to boot without it, and /etc/fstab has {place.options or 'no entry'} for it", fix
    if app.moves_alone and app.outage < _MINUTES_TO_CARRY * 60:
        yield "the downtime limit leaves no time to carry it", FileEdit(to_copy=f"phases/apps.yaml: outage: {_MINUTES_TO_CARRY}m, or more")


def _other_users(app: App, disk: DataDisk, volumes: Sequence[Volume], assignment: Assignment) -> Iterator[str]:
    """Also the app's own volumes that are copied: a rollback begins to copy them back while the disk is still away."""
    claims = {f"{volume.namespace}/{volume.claim}" for volume in volumes if volume.disk == disk}
    # `nothing-else-mounts-the-volume` judges single Pods, which can be those of a backup.
    others = (key for key in assignment.index.workloads if key.kind in CONTROLLERS and key not in assignment.apps[app.name].workloads)
    mounted = ((key, claim) for key in others for pods in assignment.pods_of(key) for claim in claims_of({"spec": pods.spec}))
    yield from (f"{key.kind} {key.namespace}/{key.name}" for key, claim in mounted if f"{key.namespace}/{claim}" in claims)
    yield from (what for folder, what in _other_folders(app, disk, volumes, assignment) if overlap(f":{folder}", f":{disk.mount}"))


def _indirect_users(app: App, disk: DataDisk, volumes: Sequence[Volume], assignment: Assignment, context: Context) -> list[str]:
    """Longhorn, mergerfs, and volumes whose path has a symbolic link to the disk."""
    users = {folder: f"{what} (through a symbolic link)" for folder, what in _other_folders(app, disk, volumes, assignment)}
    for node in read_cluster(context, "source").list(longhorn_settings.NODE):
        of_longhorn = longhorn_settings.layout_in(node).disks if ObjectMeta(node).name == disk.node else ()
        users |= {one.path: f"Longhorn's disk {one.path}" for one in of_longhorn}
    try:
        output = hosts_of(context).output(disk.machine, indirect_users.command([*users]))
        return [users.get(user, user) for user in indirect_users.users(output, [*users], disk.mount)]
    except Unreachable as error:
        refuse(app, f"the users of {disk} are not known: {error.what}: {error.why}", [Fix(to_copy=str(hint)) for hint in error.hints])


def _other_folders(app: App, disk: DataDisk, volumes: Sequence[Volume], assignment: Assignment) -> Iterator[tuple[str, str]]:
    """Each folder of the disk's node that does not move with the disk, and who uses it."""
    claims = {f"{volume.namespace}/{volume.claim}" for volume in volumes if volume.disk == disk}
    workloads = [f"{key.kind} {key.namespace}/{key.name}" for key in assignment.apps[app.name].workloads]
    own = {(volume.folder, workload) for volume in volumes if volume.disk for workload in workloads} | {(claim, "") for claim in claims}
    for data in MachineData(assignment.index).on_machines():
        bound = assignment.objects.get(ObjectKey("PersistentVolume", "", data.volume)) or {}
        exported = (data.name if data.key == NFS else share_of(bound)).rpartition(":")[2]
        folder = data.name if data.user else "" if value_at(bound, MADE_BY_FIELD) else path_of(bound) or exported
        if folder and disk.node in data.machines and (data.name, data.user) not in own:
            yield folder, data.what
