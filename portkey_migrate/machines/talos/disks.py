"""The disk with Talos: which one it is, whether it has room for the data, and whether a rollback may destroy it."""

import math
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import LOCAL_PATH
from portkey_migrate.core.errors import Blocked, MigrateError
from portkey_migrate.core.findings import judged, report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import AppInventory, Node, Plan, Ref, Volume, value_at
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, Details, block, ok, skip, unknown, warn, worst_of
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import listed
from portkey_migrate.data.exports.repository import exports_of
from portkey_migrate.data.exports.restore_nodes import nodes_for_volumes
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import machine_of
from portkey_migrate.inspection.nodes.machine_data import MachineData, data_folders, only_node
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.nodes.on_talos import ARCHITECTURE, architecture_on_talos
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.storage.longhorn_scheduling import Replicas
from portkey_migrate.inspection.storage.longhorn_settings import KEPT_FREE, share
from portkey_migrate.machines.own_node import own_node
from portkey_migrate.machines.talos import boards, longhorn_room
from portkey_migrate.machines.talos.discovery import data_on, hardware_of
from portkey_migrate.machines.talos.installation import k3s_machines, of_each_machine
from portkey_migrate.machines.talos.longhorn_room import Storage
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.talos import install_disk
from portkey_migrate.systems.talos.configuration import installer_of
from portkey_migrate.systems.talos.documents import documents_of
from portkey_migrate.systems.talos.factory import Build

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

_PLACED_BLINDLY = "Kubernetes places volumes regardless of disk space"


@check(
    real_case="test_talos_installation.py::test_disk_with_content_is_never_proposed",
    reads=("hosts",),
    sources="facts/talos#the-right-disk",
)
@of_each_machine
def disk_for_talos_is_certain(context: Context, node: Node, _address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """The disk that Talos will erase is known, and can be told apart from the machine's other disks. It names the image for the stick or card."""
    size = _size_of(node, hardware)
    if context.node is not None and 0 < size < _at_begin_of_downtime(context).disk_sizes.get(node.name, 0):
        yield room_on_smaller_disk(context, size)
    if node.vm:
        yield ok(f"{node.name} gets a new disk")
        return
    try:
        if node.board:
            yield boards.card_to_prepare(node, context.plan, hardware)
            return
        disks = install_disk.chosen(hardware, node, install_disk.own_install(node, context.plan.home))
        install_disk.refuse_other_disk_in_patches(hardware.disks, disks, node, context.plan.home)
    except Blocked as error:
        yield block(error.what, error.advice)
    else:
        erased = f"Talos will erase {' or '.join(map(str, disks))} of {node.name}"
        if iso := _iso_of(context, node):
            yield ok(erased, for_the_question=f"Have a USB stick with {iso} ready.", about_the_drain=True)
        is_ahead = context.node is None or context.comes_later  # a conversion has a question of its own
        is_for_the_evening = is_ahead and any(disk.has_k3s for disk in disks)
        statement = f"{erased}, and then no rollback is possible. To keep K3s, set `install-disk` in the plan to another disk."
        yield ok(erased, for_the_question=statement if is_for_the_evening else "")


def _iso_of(context: Context, node: Node) -> str:
    """The address of the ISO that fits a machine and its installer; "" if it is not known."""
    build = Build.of(installer_of(node, context.plan))
    if context.machine is not None:
        labels = context.machine.labels
    else:
        labels = next((ObjectMeta(found).labels for found in context.list("source", "Node") if found["metadata"]["name"] == node.name), {})
    return build.iso_url(architecture_on_talos(labels[ARCHITECTURE])) if build is not None and ARCHITECTURE in labels else ""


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
    sizes = {one: size for one, size in volume_sizes(context, plan).items() if _name_of(one) not in elsewhere}
    measured = [size for size in sizes.values() if size is not None]
    known = sum(measured)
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
    if refusal := next((lack for lack in lacks if not lack.passes and lack.remedies == lack.fixes), None):  # no line accepts it
        return refusal
    on_longhorn = {claim.name for claim in chain(*longhorn.claims.values())}
    loads = Loads({one: size for one, size in sizes.items() if _name_of(one) not in on_longhorn}, _restore_nodes(context))
    least = {name: loads.measured_on(name) + _images_on(context, name) for name in disks if loads.measured_on(name)}
    most = {name: known - loads.measured_elsewhere(name) + images for name in disks}
    if min(rooms) <= 0 or known + images > sum(rooms) or max(measured, default=0) > max(rooms):
        lacks.append(_too_little_room(plan, disks, found, fix))
    elif small := _smaller_than(least, disks):
        lacks += [_too_small_for_its_volumes(context, name, loads, least, disks) for name in small]
    elif plan.moves_at_once and known > loads.measured_on(*disks) and (small := _smaller_than(most, disks)):
        # A rolling migration copies a volume while its app runs. This one restores it when K3s is gone.
        lacks.append(_may_not_fit(plan, small, block(f"{found}. {_PLACED_BLINDLY}", fix)))
    elif data and (small := _smaller_than({name: data - loads.full_elsewhere(name) + images for name in disks}, disks)) and not lacks:
        doubt = _PLACED_BLINDLY if len(measured) == len(sizes) else "Unmeasured volumes count as full"
        lacks.append(warn(f"{found}. {doubt}", f"only if a lot of data goes to {listed(small)}: {fix}"))
    result = worst_of(lacks, ok(found))
    at_most = {name: max(content, replicas + images) for name, content in most.items()}
    return result.having(details=_Load(disks, max(known, replicas) + images, least, at_most)) if plan.moves_at_once and context.key else result


def _smaller_than(contents: Mapping[str, float], disks: Mapping[str, float]) -> list[str]:
    return [name for name, content in contents.items() if disks[name] and room_on(disks[name]) < content]


def _name_of(volume: Volume) -> str:
    return volume.folder or f"{volume.namespace}/{volume.claim}"


class Loads(NamedTuple):
    """The volumes that an all-at-once migration restores on the disk of a certain node."""

    sizes: Mapping[Volume, int | None]  # None: it was not measured
    nodes: Mapping[Volume, str]

    def on(self, *nodes: str) -> list[Volume]:
        return [volume for volume in self.sizes if self.nodes.get(volume) in nodes]

    def measured_on(self, *nodes: str) -> int:
        return sum(self.sizes[volume] or 0 for volume in self.on(*nodes))

    def measured_elsewhere(self, node: str) -> int:
        return self.measured_on(*{*self.nodes.values()} - {node})

    def full_elsewhere(self, node: str) -> float:
        """The bytes on the other nodes, if each volume that was not measured is full."""
        unmeasured = (volume for volume in self.on(*{*self.nodes.values()} - {node}) if self.sizes[volume] is None)
        return self.measured_elsewhere(node) + sum(quantity(volume.size) for volume in unmeasured)


def _restore_nodes(context: Context) -> dict[Volume, str]:
    """Empty in a rolling migration, which leaves the choice to the scheduler."""
    nodes: dict[Volume, str] = {}
    for app, inventory in _apps_ahead(context, context.plan) if context.plan.moves_at_once else ():
        nodes |= {volume: names[0] for volume, names in nodes_for_volumes(context, app, inventory).items() if names}
    return nodes


def _images_on(context: Context, node: str) -> int:
    """Those of the Pods with a volume that run on a K3s node now. Any other Pod can start elsewhere."""
    pods = (pod for pod in context.list("source", "Pod") if value_at(pod, "spec.nodeName") == node and (claims_of(pod) or data_folders(pod["spec"])))
    return image_bytes(context.list("source", "Node"), pods)


def _too_small_for_its_volumes(context: Context, name: str, loads: Loads, least: Mapping[str, float], disks: Mapping[str, float]) -> CheckResult:
    plan = context.plan
    volumes = loads.on(name)
    room = max(room_on(disks[name]), 0) // GIB
    what = f"{listed([*map(_name_of, volumes)])} will be restored on {name}, which needs {math.ceil(least[name] / GIB)} GiB and has {room:.0f} GiB"
    larger = f"give {name} a disk of {disk_for(least[name])} GiB: set its `disk` or `install-disk` in phases/migration.yaml"
    fixes: list[Fix] = [FileEdit(larger)]
    spare = {other: room_on(size) - least.get(other, 0) for other, size in disks.items() if other != name and size}
    for other in sorted((other for other in spare if spare[other] >= least[name]), key=spare.__getitem__, reverse=True):
        names = {**plan.node_names, **dict.fromkeys((volume.node for volume in volumes if volume.node), other)}
        moved = _restore_nodes(replace(context, plan=replace(plan, node_names=names)))
        if all(moved.get(volume) == other for volume in volumes):
            fixes.append(FileEdit(f"or restore them on {other}, with this line in that file", yaml_writer.entry("node-names", names)))
            break
    refusal = block(what, fixes)
    return _may_not_fit(plan, [name], refusal) if name in _with_further_volumes(plan) else refusal


def _too_little_room(plan: Plan, disks: Mapping[str, float], found: str, fix: str) -> CheckResult:
    if unread := [name for name, size in disks.items() if not size]:
        return unknown(f"it is not known which disk Talos gets on {', '.join(unread)}", Fix(to_copy=f"migrate preflight node {unread[0]}"))
    if nodes := _with_further_volumes(plan):
        return _may_not_fit(plan, nodes, block(f"{found}, without the volumes that your patches configure", fix))
    return block(found, fix)


def _may_not_fit(plan: Plan, nodes: Iterable[str], refusal: CheckResult) -> CheckResult:
    return judged(plan, [Finding(f"node/{name}", "disk-space") for name in nodes], refusal)


def _with_further_volumes(plan: Plan) -> list[str]:
    """The nodes whose patches configure a volume of unknown size."""

    def has_one(node: Node) -> bool:
        others = (document for document in documents_of(node, plan) if not str(document.get("name")).startswith("longhorn-"))
        return any(value_at(document, key) for document in others for key in ("provisioning", "discovery", "machine.disks"))

    return [name for name, node in plan.nodes.items() if has_one(node)]


@dataclass(frozen=True)
class _Load(Details):
    """What goes to the disks of Talos in an all-at-once migration, in bytes."""

    disk_sizes: Mapping[str, float] = field(default_factory=dict)  # by node
    content: float | None = None  # of all nodes
    least_content: Mapping[str, float] = field(default_factory=dict)  # by node: what certainly goes to it
    most_content: Mapping[str, float] = field(default_factory=dict)  # and all that can


def _at_begin_of_downtime(context: Context) -> _Load:
    """What `talos-disks-have-room` found then. It is empty in a rolling migration, and if the check ran on a lost computer."""
    result = context.migration.result_of_row("task/begin-downtime", talos_disks_have_room.id) if context.plan.moves_at_once else None
    return _Load.of(result) or _Load()


def room_on_smaller_disk(context: Context, size: float) -> CheckResult:
    """The room on a disk that was chosen after a conversion or the downtime had begun. No data moves after the last server of a rolling migration."""
    plan = context.plan
    if not plan.moves_at_once and context.machine is not None and not context.machine.is_last_server:
        return talos_disks_have_room(context)
    found = _at_begin_of_downtime(context)
    name = context.node.name if context.node is not None else ""
    content = found.most_content.get(name, found.content)
    if content is None:
        content = sum(backup["bytes"] for backup in exports_of(context).sizes()) if plan.moves_at_once else 0
    if content < room_on(size):
        return skip("the smaller disk holds the data")
    refusal = block(f"Talos and its data need a disk of {disk_for(content)} GiB", "name a larger disk in the plan")
    holds_its_own = found.least_content.get(name, 0) <= room_on(size)
    has_other_disks = (len(plan.nodes) > 1 and holds_its_own) or _with_further_volumes(plan)
    return _may_not_fit(plan, [context.node.name], refusal) if context.node is not None and has_other_disks and room_on(size) > 0 else refusal


def volume_sizes(context: Context, plan: Plan) -> Mapping[Volume, int | None]:
    """The bytes of each volume that still has to move. None: it was not measured."""
    exported = {backup["of"]: backup["bytes"] for backup in exports_of(context).sizes()} if context.subject.startswith("task/") else {}
    sizes = ((volume, exported.get(f"{volume.namespace}.{volume.claim}") or _used_bytes(context, volume)) for volume in _volumes(context, plan))
    return context.remembered(f"sizes of the volumes for {context.subject}", lambda: dict(sizes))


def _volumes(context: Context, plan: Plan) -> Iterator[Volume]:
    """Those that still have to move from the disks of K3s to those of Talos."""
    for _, inventory in _apps_ahead(context, plan):
        on_machines = context.remembered("volumes on machines", lambda: {data.volume for data in MachineData(context).on_machines()})
        for volume in inventory.copied:
            if (volume.folder or volume.volume in on_machines) and volume.target_class in ("", LOCAL_PATH, "longhorn"):
                yield volume


def _apps_ahead(context: Context, plan: Plan) -> Sequence[tuple[str, AppInventory]]:
    """The apps whose volumes still have to be copied, each with its inventory."""
    return context.remembered("apps with volumes to copy", lambda: [*_read_apps_ahead(context, plan)])


def _read_apps_ahead(context: Context, plan: Plan) -> Iterator[tuple[str, AppInventory]]:
    for app in (name for name, entry in plan.apps.items() if entry.copies and not context.migration.reached(f"app/{name}", "routed")):
        with suppress(Blocked):  # `plan-can-finish` names an app that is refused
            if isinstance(inventory := context.migration.expected(f"app/{app}"), AppInventory):
                yield app, inventory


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
        present = disks.get(name, 0)
        planned = _size_of(node, hardware)
        disks[name] = (present or planned) if node.board else (planned or present)
    return disks


def _size_of(node: Node, hardware: Hardware) -> float:
    """Of the disk that the plan gives to Talos; 0: it is not known."""
    if node.vm:
        return node.machine.disk * GIB
    if node.board and not hardware.unread:
        return boards.least_size(node, hardware)
    return min((disk.size for disk in hardware.erased_disks), default=0)


_SHOWN = 8


@check(blocks=False, scenario="data-on-talos-disk", reads=("target",), sources="facts/kubernetes#data-on-a-nodes-disk", needs_target=False)
def talos_disk_has_no_data(context: Context) -> CheckResult:
    """No volume of the new cluster, and no directory that its Pods mount, is on the node's disk. Only then does a rollback destroy that disk."""
    name = own_node(context).name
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
        what = f"no volume of {place.node} has {place.path}, which Longhorn is to use"
        yield report(context, "longhorn-disk", [place.path], what, f"add one to its patches: {_GUIDE}#disks", subject=f"node/{place.node}")
    claims = [*chain.from_iterable(storage.claims.values())]
    replicas = storage.empty.with_disks(chain.from_iterable(storage.places.values())).with_claims([*storage.existing, *claims])
    if lack := storage.lack(replicas, claims):
        ways = ", or ".join(lack.ways_out)
        yield block(lack.what, [larger_disk, f"otherwise, {ways}"] if lack.is_about_size and not storage.apart_from_talos else ways)
    yield from _lost_replicas(context, storage, replicas, "use a larger disk for Longhorn" if storage.apart_from_talos else larger_disk)
    yield from _full_disks(context, storage, replicas)


def _lost_replicas(context: Context, storage: Storage, replicas: Replicas, fix: str) -> Iterator[CheckResult]:
    """A volume that gets as many replicas as it has on K3s loses nothing."""
    on_k3s = {claim.name: len(places) for claim, places in storage.on_k3s.placed.items()}
    for app, claims in storage.claims.items():
        for claim in claims:
            count = len(replicas.placed[claim])
            nodes = {place.node for place in replicas.free if claim.may_use(place)}
            if count < min(claim.replicas, len(nodes)):
                what = f"Longhorn does not have enough disk space for all replicas of {claim.name}"
                is_loss = count < on_k3s.get(claim.name, 0)
                yield report(context, "replicas", [claim.name], what, fix, subject=f"app/{app}") if is_loss else warn(what, fix)


def _erased_disks(context: Context, storage: Storage) -> Iterator[CheckResult]:
    for node, _, hardware in k3s_machines(context) if storage.kept else ():
        for old in (old for place, old in storage.kept.items() if place.node == node.name):
            above = [(len(mount), disk.name) for disk in hardware.disks for mount in disk.mounts if PurePosixPath(old.path).is_relative_to(mount)]
            if above and max(above)[1] in hardware.erased:
                what = f"Talos would erase the disk with {old.path} of {node.name}, which a patch gives to Longhorn"
                yield block(what, f"name another `install-disk`, or take the disk out of that patch: {_GUIDE}#disks")


def _full_disks(context: Context, storage: Storage, replicas: Replicas) -> Iterator[CheckResult]:
    """Longhorn counts the files of K3s only as used space, and places nothing on a disk with too little left."""
    for place, old in storage.kept.items():
        copies = sum(claim.used * places.count(place) for claim, places in replicas.placed.items())
        if (excess := old.used + copies - old.size * (1 - share(storage.settings, KEPT_FREE))) > 0:
            what = f"the K3s files take {old.used // GIB} GiB in {old.path} of {place.node}, which leaves too little space for the copies"
            later = f"once Longhorn runs on that node with Talos, delete the old replicas: {_GUIDE}#the-replicas-of-k3s"
            if context.plan.moves_at_once:  # the apps would be down until then, and deleting the replicas ends their rollback
                fix = [f"free {math.ceil(excess / GIB)} GiB on that disk", f"if you accept this instead: {later}"]
                yield report(context, "longhorn-disk", [place.path], what, fix, subject=f"node/{place.node}")
            else:
                yield warn(what, later)
