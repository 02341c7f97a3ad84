"""Takes a disk from one cluster and gives it to the other (facts/talos#a-disk-with-data).

A person and a restart mount disks too. So a rollback does not undo what was sent: it has steps of its own, which say where the disk has to be.
"""

from collections.abc import Mapping

from portkey_migrate.apps.workloads.admission import running_spec, starting_members
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.hardware import LINK_TO_TOP, DataDisk
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.model.versions import minor
from portkey_migrate.core.steps import OnRollback, Sharing, Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.core.titles import CREATES_OBJECTS, Title
from portkey_migrate.data.disks.discovery import loss_of_owner, read_location
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.nodes.placement import Place
from portkey_migrate.systems.talos.api import talos_of
from portkey_migrate.systems.talos.existing_volumes import EXISTING_VOLUME

_CASE = "test_data_disks.py::test_app_moves_with_its_disk_and_starts_with_no_other"
_SHARED_DISK = "../data/disks/test_other_users.py::test_talos_mounts_no_disk_that_k3s_would_mount_at_its_next_start"
_SOURCES = "facts/talos#a-disk-with-data"


def _on_k3s(disk: DataDisk) -> Ref:
    return Ref("hosts", "Mount", disk.machine, f"{disk.uuid}{disk.mount}")


def _on_talos(disk: DataDisk) -> Ref:
    return Ref("talos", EXISTING_VOLUME, disk.target_address, disk.uuid)


class _DiskStep(Step):
    name_format = "{kind}:{disk.node}{disk.mount}"
    on_rollback = OnRollback.NOTHING
    sharing = Sharing.WITH_CONTROLLERS
    disk: DataDisk

    def ref(self, context: Context) -> Ref:
        return _on_k3s(self.disk)


class LinkTopFolder(_DiskStep):
    """Creates `LINK_TO_TOP` on the disk."""

    kind = "link-top-folder"
    title = CREATES_OBJECTS
    sharing = Sharing.WITH_APPS_AND_CONTROLLERS
    on_rollback = OnRollback.UNDO

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"linked": True}


class UnmountOnK3s(_DiskStep):
    """Unmounts the disk. Linux refuses that while a program of the machine uses it."""

    kind = "unmount-on-k3s"
    title = Title("Unmount the data disk")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"mounted": False}


class MountOnK3s(_DiskStep):
    """Mounts the disk where it was, and gives its top folder the owner and the mode that Talos has reset."""

    kind = "mount-on-k3s"
    title = Title("Mount the data disk")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"mounted": True, "top": self.disk.top}

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(step(self.disk).name in recorded_changes for step in (UnmountOnK3s, MountOnTalos))

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change:
        return Change(_on_k3s(self.disk), {"mounted": False}, {"mounted": True, "top": self.disk.top})


class MountOnTalos(_DiskStep):
    """Adds the disk to the configuration of its new machine, which mounts it as soon as it is connected."""

    kind = "mount-on-talos"
    title = Title("Mount the data disk")

    def ref(self, context: Context) -> Ref:
        return _on_talos(self.disk)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return {"exists": True}


class UnmountOnTalos(MountOnTalos):
    """Removes the disk from that configuration, and waits until it is unmounted."""

    kind = "unmount-on-talos"
    title = Title("Unmount the data disk")

    def desired(self, observed: Observation, context: Context) -> None:
        return None

    def verify(self, change: Change, context: Context) -> CheckResult:
        if talos_of(context).is_mounted(self.disk.target_address, self.disk.uuid):
            return not_yet(f"{self.disk.target_node} has not unmounted {self.disk}", change.ref, "the disk")
        return super().verify(change, context)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return MountOnTalos(self.disk).name in recorded_changes

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change:
        return Change(_on_talos(self.disk), {}, None)


# ---- checks ----


@check(real_case=_CASE, reads=("hosts", "talos"), sources=_SOURCES)
def data_disks_can_move(context: Context) -> CheckResult:
    """Each data disk is as it was recorded. Talos answers on the machine to which it is carried, and the app can run there."""
    assert context.app is not None  # noqa: S101 (only the recipes of apps have this check)
    if (version := context.plan.target.facts.get("talos")) and minor(version) < (1, 12):
        return block(f"a data disk needs Talos 1.12 or later, and the plan has {version}", "use a newer Talos, or the way `copy`")
    disks, again = inventory_of(context).disks, back_to_planned(f"app/{context.app.name}")
    for disk in disks:
        place = read_location(context.app, disk.machine, disk.mount, context)
        if (place.uuid, place.top) != (disk.uuid, disk.top):
            return block(f"{disk} has changed its UUID, owner or mode since the app was prepared", Fix(to_copy=again))
        if context.app.moves_alone and (obstacle := _obstacle_on_talos(context, disk)):
            return block(f"{disk} cannot go to {disk.target_node}: {obstacle}", Fix("correct that, or `node-names` in the plan after", again))
    notes = [
        f"You carry {disk} to {disk.target_node} while the app is down. That adds to the downtime, and requests will fail."
        for disk in disks
        if disk.target_node != disk.node
    ]
    notes += filter(None, dict.fromkeys(_snapshots_of_vm(context, disk) for disk in disks if disk.target_node != disk.node))
    whole = dict.fromkeys(volume.disk for volume in inventory_of(context).volumes if volume.disk and volume.path_on_disk == LINK_TO_TOP)
    notes += [f"Known loss: {loss}." for loss in map(loss_of_owner, whole) if loss]
    return ok("Talos can mount each disk", for_the_question=" ".join(notes))


def _snapshots_of_vm(context: Context, disk: DataDisk) -> str:
    """A sentence for the question. It refuses nothing, because the disk can be passed through, or newer than each snapshot."""
    vm = context.plan.vms.get(disk.node)
    names = sorted(str(snapshot["name"]) for snapshot in context.list("proxmox", "Snapshot", str(vm))) if vm else []
    return f"VM {vm} has snapshots ({listed(names)}), and Proxmox does not reassign a virtual disk that is part of one." if names else ""


def require_access_to_disks(context: Context) -> None:
    """Raises the error of ssh or talosctl that a rollback would meet in its downtime. A dead machine of Talos serves nobody, so it is not asked."""
    for disk in inventory_of(context).disks:
        context.get(_on_k3s(disk))
        if is_node_ready(context.get(Ref("target", "Node", "", disk.target_node)).object or {}):
            context.get(_on_talos(disk))


def _obstacle_on_talos(context: Context, disk: DataDisk) -> str:
    node = context.get(Ref("target", "Node", "", disk.target_node)).object
    if node is None or not disk.target_address:
        return "Talos has no such node"
    if context.exists(_on_talos(disk)):
        return "its configuration has this disk already"
    claims = {volume.claim for volume in inventory_of(context).volumes if volume.disk == disk}
    pods = ({"spec": running_spec(member, context.get(member.ref("target")).object)} for member in starting_members(inventory_of(context)))
    reasons = (Place.of(node, ()).why_not(pod) for pod in pods if claims & claims_of(pod))
    return next((f"the app cannot run there ({reason})" for reason in reasons if reason), "")


@check(real_case=_CASE, reads=("hosts",), sources=_SOURCES)
def data_disks_have_left_k3s(context: Context) -> CheckResult:
    """No process on the K3s nodes has one of the app's data disks mounted, not even in a container."""
    for disk in inventory_of(context).disks:
        if user := (context.get(_on_k3s(disk)).object or {}).get("user"):
            return not_yet(f"{disk} is still mounted for process {user}", _on_k3s(disk), "the disk")
    return ok("each disk is unmounted")


@check(real_case=_SHARED_DISK, reads=("hosts",), sources=_SOURCES)
def data_disks_are_disconnected(context: Context) -> CheckResult:
    """The K3s nodes no longer have the app's data disks. Two VMs can share a disk, and two mounts would destroy its file system."""
    for disk in inventory_of(context).disks:
        if device := (context.get(_on_k3s(disk)).object or {}).get("device"):
            return not_yet(f"{disk} is still connected there as {device}, so a restart could mount it beside Talos", _on_k3s(disk), "the disk")
    return ok("each disk is disconnected from K3s")


@check(real_case=_CASE, reads=("hosts", "talos"), sources=_SOURCES)
def data_disks_are_mounted(context: Context) -> CheckResult:
    """The node on which the app starts has mounted each of its data disks: the file system with the recorded UUID."""
    for disk in inventory_of(context).disks:
        if context.rolling_back and not (context.get(_on_k3s(disk)).object or {}).get("mounted"):
            return block(f"{disk} is not mounted", f"on {disk.node}, mount UUID={disk.uuid} at {disk.mount}")
        if not context.rolling_back and not talos_of(context).is_mounted(disk.target_address, disk.uuid):
            return not_yet(f"{disk.target_node} has not mounted the disk with the UUID {disk.uuid}", _on_talos(disk), "the disk")
    return ok("each disk is mounted")
