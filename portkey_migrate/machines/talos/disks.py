"""The disk with Talos: whether it has room for the data, and whether a rollback may destroy it."""

import math
import shlex
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import chain
from pathlib import PurePosixPath
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import LOCAL_PATH
from portkey_migrate.core.errors import Blocked, MigrateError
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import AppInventory, Plan, Ref, Volume, value_at
from portkey_migrate.core.model.hardware import Disk
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, unknown, warn, worst_of
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import listed
from portkey_migrate.data.exports.repository import exports_of
from portkey_migrate.inspection.nodes.k3s_servers import machine_of
from portkey_migrate.inspection.nodes.machine_data import MachineData, only_node
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.storage.longhorn_scheduling import Replicas
from portkey_migrate.inspection.storage.longhorn_settings import KEPT_FREE, share
from portkey_migrate.machines.talos import boards, longhorn_room
from portkey_migrate.machines.talos.discovery import data_on, hardware_of
from portkey_migrate.machines.talos.installation import k3s_machines
from portkey_migrate.machines.talos.longhorn_room import Storage
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.talos.documents import documents_of

# ---- room for volumes and images (facts/talos#room-on-the-disk) ----

_SYSTEM = 6 * GIB  # the partitions before EPHEMERAL, the images of Kubernetes, etcd and logs
_USABLE = 0.85  # above this share, the kubelet evicts Pods
_UNPACKED = 2  # a Node lists the compressed size of an image


def room_on(disk: float) -> float:
    return disk * _USABLE - _SYSTEM


def disk_for(content: float, *, with_longhorn: bool = False) -> int:
    """The GiB of a disk with room for this many bytes, in steps of 10."""
    size = (content + _SYSTEM + longhorn_room.TRIAL_COPY) / longhorn_room.SHARE if with_longhorn else (content + _SYSTEM) / _USABLE
    return math.ceil(size / GIB / 10) * 10


def image_bytes(nodes: Iterable[Mapping[str, Any]], pods: Iterable[Mapping[str, Any]]) -> int:
    """An estimate for one copy of each image that these Pods run."""
    used = {status.get("imageID") for pod in pods for status in value_at(pod, "status.containerStatuses") or ()}
    images = (image for node in nodes for image in value_at(node, "status.images") or ())
    return _UNPACKED * sum({name: int(image.get("sizeBytes") or 0) for image in images for name in image.get("names") or () if name in used}.values())


# ---- checks ----


@check(
    real_case="../long/moves/test_fit_of_talos.py::test_small_disk_blocks",
    reads=("source", "hosts"),
    sources="facts/talos#room-on-the-disk",
    settled_by=("drain",),
)
def talos_disks_have_room(context: Context) -> CheckResult:
    """The Talos disks can hold the images, and the volumes that are copied from the K3s nodes. Longhorn needs the full size of its PVCs."""
    plan = context.plan
    if context.node is not None and context.node.new is not None:
        return skip("a new node takes nothing from K3s")
    images, disks = image_bytes(context.list("source", "Node"), context.list("source", "Pod")), disk_sizes(context, plan)
    longhorn = longhorn_room.read_storage(context, disks)
    elsewhere = longhorn.apart_from_talos
    sizes = {one: size for one, size in volume_sizes(context, plan).items() if (one.folder or f"{one.namespace}/{one.claim}") not in elsewhere}
    measured = [size for size in sizes.values() if size is not None]
    data = sum(quantity(volume.size) if size is None else size for volume, size in sizes.items())
    rooms = [room_on(size) for size in disks.values() if size] or [0]
    room = ", ".join(f"{max(room_on(size), 0) // GIB:.0f} GiB on {name}" for name, size in disks.items() if size)
    found = f"the volumes take {math.ceil(data / GIB)} GiB and the images {math.ceil(images / GIB)} GiB. Talos has disk space for {room}"
    replicas = 0 if elsewhere else sum(claim.size for claim in chain(longhorn.existing, *longhorn.claims.values()))
    enough = disk_for(max(data, replicas) + images, with_longhorn=bool(replicas))
    fix = f"a disk of {enough} GiB holds everything: set `disk` of a VM, or `install-disk`, in phases/migration.yaml"
    if any(node.board for node in plan.nodes.values()):
        fix += f". For a board, set `disk: {boards.disk_with_at_least(enough)}` or more, and get such a card"
    lacks = [*lacks_of_longhorn(context, longhorn, fix)] if disks else []
    if refusal := next((lack for lack in lacks if not lack.passes), None):
        return refusal
    if min(rooms) <= 0 or sum(measured) + images > sum(rooms) or max(measured, default=0) > max(rooms):
        if unread := [name for name, size in disks.items() if not size]:
            return unknown(f"it is not known which disk Talos gets on {', '.join(unread)}", Fix(to_copy=f"migrate preflight node {unread[0]}"))
        return warn(f"{found}, without the volumes that your patches configure", fix) if _has_further_volumes(plan) else block(found, fix)
    if data and data + images > min(rooms) and not lacks:
        doubt = "Kubernetes places volumes regardless of disk space" if len(measured) == len(sizes) else "Unmeasured volumes count as full"
        small = [name for name, size in disks.items() if size and room_on(size) < data + images]
        return warn(f"{found}. {doubt}", f"only if a lot of data goes to {listed(small)}: {fix}" if small else fix)
    return worst_of(lacks, ok(found))


def _has_further_volumes(plan: Plan) -> bool:
    documents = (document for node in plan.nodes.values() for document in documents_of(node, plan))
    others = (document for document in documents if not str(document.get("name")).startswith("longhorn-"))
    return any(value_at(document, key) for document in others for key in ("provisioning", "discovery", "machine.disks"))


def room_on_smaller_disk(context: Context, disk: Disk) -> CheckResult:
    """The room on a disk that was chosen after the conversion had begun. Once K3s has ended, only the exports tell the size of the data."""
    plan = context.plan
    if not plan.moves_at_once and context.machine is not None and not context.machine.is_last_server:
        return talos_disks_have_room(context)
    has_all_data = plan.moves_at_once and len(plan.nodes) == 1 and not _has_further_volumes(plan)
    data = sum(backup["bytes"] for backup in exports_of(context).sizes()) if has_all_data else 0
    if data < room_on(disk.size):
        return ok()
    return block(f"Talos and its data need a disk of {disk_for(data)} GiB", "name a larger disk in the plan")


def volume_sizes(context: Context, plan: Plan) -> Mapping[Volume, int | None]:
    """The bytes of each volume that still has to move. None: it was not measured."""
    exported = {backup["of"]: backup["bytes"] for backup in exports_of(context).sizes()} if context.subject.startswith("task/") else {}
    sizes = ((volume, exported.get(f"{volume.namespace}.{volume.claim}") or _used_bytes(context, volume)) for volume in _volumes(context, plan))
    return context.remembered(f"sizes of the volumes for {context.subject}", lambda: dict(sizes))


def _volumes(context: Context, plan: Plan) -> Iterator[Volume]:
    """Those that still have to move from the disks of K3s to those of Talos."""
    for app in (f"app/{name}" for name, entry in plan.apps.items() if entry.copies and not context.migration.reached(f"app/{name}", "routed")):
        on_machines = context.remembered("volumes on machines", lambda: {data.volume for data in MachineData(context).on_machines()})
        with suppress(Blocked):  # `plan-can-finish` names an app that is refused
            inventory = context.migration.expected(app)
            for volume in inventory.copied if isinstance(inventory, AppInventory) else ():
                if (volume.folder or volume.volume in on_machines) and volume.target_class in ("", LOCAL_PATH, "longhorn"):
                    yield volume


def _used_bytes(context: Context, volume: Volume) -> int | None:
    """Of a folder on one machine, which the size of its claim does not limit. None: it is no such folder, or it has too many files to wait for."""
    found = context.get(Ref("source", "PersistentVolume", "", volume.volume)).object or {}
    node, folder = volume.node or only_node(found), volume.folder or value_at(found, "spec.local.path") or value_at(found, "spec.hostPath.path")
    if not node or not folder or (machine := machine_of(context, node)).endswith("@"):
        return None
    words = hosts_of(context).output(machine, f"timeout 20 du -skH -- {shlex.quote(folder)} || true").split()
    return int(words[0]) * 1024 if words and words[0].isdecimal() else None


def disk_sizes(context: Context, plan: Plan) -> dict[str, float]:
    """The size of the disk of each machine that Talos has or gets; 0: it is not known."""
    joined = context.list("target", "Node") if context.has_target else ()
    disks = {node["metadata"]["name"]: quantity(value_at(node, "status.capacity.ephemeral-storage")) for node in joined}
    read = {} if all(node.vm for node in plan.nodes.values()) else {node.name: hardware for node, _, hardware in k3s_machines(context)}
    for name, node in plan.nodes.items():
        hardware = read.get(name) or hardware_of(context, node)
        if node.vm:
            disks[name] = node.machine.disk * GIB
        elif node.board and not hardware.unread:
            disks[name] = disks.get(name) or boards.least_size(node, hardware)
        else:
            disks[name] = min((disk.size for disk in hardware.erased_disks), default=disks.get(name, 0))
    return disks


_SHOWN = 8


@check(blocks=False, scenario="data-on-talos-disk", reads=("target",), sources="facts/kubernetes#data-on-a-nodes-disk", needs_target=False)
def talos_disk_has_no_data(context: Context) -> CheckResult:
    """No volume of the new cluster, and no directory that its Pods mount, is on the node's disk. Only then does a rollback destroy that disk."""
    if context.node is None:
        return unknown("only a node has a machine", cluster="target")
    name = context.node.name
    if not context.has_target or f"apply-config:{name}" not in context.changes:
        return ok(f"no Pod of the new cluster has run on {name}", cluster="target")
    try:
        found = data_on(context, name)
    except MigrateError:  # a rollback has to end without the new cluster
        return warn(f"the new cluster cannot be read, so the Talos disk of {name} may have the only copy of some volumes", cluster="target")
    if found:
        return warn(f"the Talos disk of {name} may have the only copy of {listed(found, _SHOWN)}", value=len(found), threshold=0, cluster="target")
    return ok(f"the Talos disk of {name} has no volume", value=0, threshold=0, cluster="target")


# ---- Longhorn on the last day. `plan-can-finish` judges the days before ----


_GUIDE = "docs/guides/longhorn.md"


def lacks_of_longhorn(context: Context, storage: Storage, larger_disk: str) -> Iterator[CheckResult]:
    """`larger_disk`: the advice for a disk that holds all."""
    yield from _erased_disks(context, storage)
    for place in storage.unmounted:
        yield warn(f"no volume of {place.node} has {place.path}, which Longhorn is to use", f"add one to its patches: {_GUIDE}#disks")
    claims = [*chain.from_iterable(storage.claims.values())]
    replicas = storage.empty.with_disks(chain.from_iterable(storage.places.values())).with_claims([*storage.existing, *claims])
    if lack := storage.lack(replicas, claims):
        ways = ", or ".join(lack.ways_out)
        yield block(lack.what, [larger_disk, f"otherwise, {ways}"] if lack.is_about_size and not storage.apart_from_talos else ways)
    possible = {claim: min(claim.replicas, len({place.node for place in replicas.free if claim.may_use(place)})) for claim in claims}
    if degraded := [claim.name for claim, count in possible.items() if len(replicas.placed[claim]) < count]:
        fix = "use a larger disk for Longhorn" if storage.apart_from_talos else larger_disk
        yield warn(f"Longhorn does not have enough disk space for all replicas of {listed(degraded)}", fix)
    yield from _full_disks(storage, replicas)


def _erased_disks(context: Context, storage: Storage) -> Iterator[CheckResult]:
    for node, _, hardware in k3s_machines(context) if storage.kept else ():
        for old in (old for place, old in storage.kept.items() if place.node == node.name):
            above = [(len(mount), disk.name) for disk in hardware.disks for mount in disk.mounts if PurePosixPath(old.path).is_relative_to(mount)]
            if above and max(above)[1] in hardware.erased:
                what = f"Talos would erase the disk with {old.path} of {node.name}, which a patch gives to Longhorn"
                yield block(what, f"name another `install-disk`, or take the disk out of that patch: {_GUIDE}#disks")


def _full_disks(storage: Storage, replicas: Replicas) -> Iterator[CheckResult]:
    """Longhorn counts the files of K3s only as used space, and places nothing on a disk with too little left."""
    for place, old in storage.kept.items():
        copies = sum(claim.used * places.count(place) for claim, places in replicas.placed.items())
        if old.used + copies > old.size * (1 - share(storage.settings, KEPT_FREE)):
            what = f"the K3s files take {old.used // GIB} GiB in {old.path} of {place.node}, which leaves too little space for the copies"
            yield warn(what, f"once Longhorn runs on that node with Talos, delete the old replicas: {_GUIDE}#the-replicas-of-k3s")
