"""Finds everything that `migrate finish` changes: in both clusters, in Ceph, in Proxmox and on the machines of Talos."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from portkey_migrate.apps.fence import Fence, LabelFence, MakeFencePolicy
from portkey_migrate.apps.fence_policy import BINDING, POLICY
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.temporary import LABEL
from portkey_migrate.apps.pods.helper_pods import is_for_one_pod
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.names import ENTRANCE, MADE_BY_FIELD, STAND_IN_FIELD, fence_label, is_relay, lineage_of
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.model import Ref, Task, value_at
from portkey_migrate.core.model.kept_files import Exposed, exposed
from portkey_migrate.core.model.talos_settings import taken_over_address
from portkey_migrate.core.steps import Step
from portkey_migrate.data.copy import copies
from portkey_migrate.data.copy.copy_pods import KEPT_IN
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.data.copy.store import store_of
from portkey_migrate.data.databases.dumps import TryDump
from portkey_migrate.data.exports import repository
from portkey_migrate.data.relocation.ending import left_by_relocations
from portkey_migrate.data.relocation.folders import MakeOwnNamespace
from portkey_migrate.data.volumes.retention import OWN_POLICY, RestorePolicy, has_its_claim
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.journal.rows import Row
from portkey_migrate.machines.proxmox.efi_disks import DeleteK3sEfiDisk
from portkey_migrate.machines.proxmox.steps import DeleteK3sDisk
from portkey_migrate.machines.talos.discovery import running_control_planes
from portkey_migrate.moves.recipes.leftovers import EMPTY_NAMESPACE, KEPT_FILES, other_contents
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.systems.talos.network import VIRTUAL_ADDRESS
from portkey_migrate.traffic.earlier_releases.recipe import TEMPORARY_STEPS
from portkey_migrate.traffic.relays.beside_apps import BridgeToRelay
from portkey_migrate.traffic.relays.entrance import MakeOnce
from portkey_migrate.traffic.stand_ins.steps import StandIn, StandInCopy

# ---- temporary objects that the journal has recorded and that still exist ----

_FENCES = (Fence, MakeFencePolicy)
#: The steps whose objects no app needs. A name would not do: an object of an app can also begin with `pm-`.
_TEMPORARY = (MakeOnce, StandIn, BridgeToRelay, TryDump, MakeOwnNamespace, *_FENCES, *TEMPORARY_STEPS)
#: A binding without its label would block the app, and a Pod needs its Secret until it ends. Other kinds come between these.
_FIRST, _LAST = (BINDING, POLICY, "ResourceQuota", LABEL, "ReplicaSet", "Pod"), ("Namespace", EMPTY_NAMESPACE)
_VOLUMES = ("PersistentVolumeClaim", "PersistentVolume")


def sent_steps(context: Context) -> list[tuple[Step, Row]]:
    """Each step that any move or rollback has attempted, the oldest first."""

    def read() -> list[tuple[Step, Row]]:
        return [(item, row) for row in context.migration.sent_rows() if isinstance(item := stored_items.from_data(row.item), Step)]

    return context.remembered("sent steps", read)


def temporary_objects(context: Context, side: str) -> list[Ref]:
    """Those of one cluster, in the order of their removal. The fences on K3s are not among them: they keep a second copy of an app from starting."""
    steps = [(step, row) for step, row in sent_steps(context) if side == "target" or not isinstance(step, _FENCES)]
    made = {ref: key for step, row in steps for ref, key in _created_by(step, row) if ref.system == side and ref.namespace != ENTRANCE}
    found = [ref for ref, manifest in _existing(context, made).items() if _is_of_journal(manifest, made[ref]) and ref.kind not in _VOLUMES]
    if side == "target":
        found += _fence_labels(steps, context)
        found += _unused_stand_ins(steps, context)
        found += _empty_namespaces(steps, found, context)
    order = {kind: n for n, kind in enumerate((*_FIRST, "", *_LAST))}
    return sorted(found, key=lambda ref: (order.get(ref.kind, order[""]), ref))


def kept_files(context: Context) -> list[Ref]:
    """The archives and folders in which copies have kept what they replaced, each as CLAIM/NAME. Those in a store are not among them."""
    rows = [(step, row) for step, row in sent_steps(context) if isinstance(step, CopyVolume) and row.result is not None]
    still_there = set(exposed(row for _, row in rows))
    found = []
    for step, row in rows:
        claim = step.kept_files(context).claim
        name = row.result.leftover if row.result is not None else ""
        if name.startswith(KEPT_IN) or Exposed(claim.system, f"{claim.namespace}/{claim.name}", name) in still_there:
            found.append(Ref(claim.system, KEPT_FILES, claim.namespace, f"{claim.name}/{name}"))
    return found


def stores(context: Context, side: str) -> list[Ref]:
    """The claims for kept files that a cluster still has."""
    passes = (row.change for step, row in sent_steps(context) if isinstance(step, CopyVolume))
    refs = (store_of(copies.Pass.of(change.ref).written_claim) for change in passes if change is not None and "store" in change.sent_only)
    found = _existing(context, (ref for ref in refs if ref.system == side and side in context.sides))
    return [ref for ref, manifest in found.items() if value_at(manifest, MADE_BY_FIELD)]


def retained_volumes(context: Context) -> dict[Ref, bool]:
    """The volumes of Talos that wait for their own reclaim policy, and whether each can get it. Without its claim, that would delete it."""
    volumes = context.list("target", "PersistentVolume") if any(app.copied or app.replicated for app in begun_apps(context)) else ()
    retained = [volume for volume in volumes if value_at(volume, OWN_POLICY)]
    return {Ref("target", RestorePolicy.kind, "", ObjectMeta(volume).name): has_its_claim(volume, context) for volume in retained}


def restore_points(context: Context) -> list[Ref]:
    """The snapshots of RBD images."""
    refs = (row.change.ref for _, row in sent_steps(context) if row.change is not None)
    return list(_existing(context, [ref for ref in refs if (ref.system, ref.kind) == ("ceph", "Snapshot")]))


def vm_snapshots(context: Context) -> list[Ref]:
    """The snapshots of the VMs that Proxmox still has."""
    refs = [row.change.ref for _, row in sent_steps(context) if row.change is not None and row.change.call == "create"]
    snapshots = [ref for ref in refs if (ref.system, ref.kind) == ("proxmox", "Snapshot")]
    vms = {ObjectMeta(vm).name for vm in context.list("proxmox", "VM")} if snapshots else set()
    return [
        ref
        for ref in dict.fromkeys(snapshots)
        if ref.namespace in vms and any(snapshot["name"] == ref.name for snapshot in context.list("proxmox", "Snapshot", ref.namespace))
    ]


def _created_by(step: Step, row: Row) -> Iterator[tuple[Ref, str]]:
    """Each temporary object that a row may have created, with the key that it then has."""
    key = (row.change.after or {}).get(MADE_BY_FIELD) if row.change is not None else None
    deleted_by_undo = [(undo.ref, undo.before[MADE_BY_FIELD]) for undo in row.undo if undo.after is None and MADE_BY_FIELD in (undo.before or {})]  # type: ignore[index]  # the condition has checked it
    if isinstance(step, _TEMPORARY):
        yield from deleted_by_undo
    if row.change is None or not key:
        return
    ref = row.change.ref
    if isinstance(step, _TEMPORARY):
        yield ref, key
    elif ref.system == copies.SYSTEM:
        yield from ((helper, key) for helper in copies.Pass.of(ref).helpers())
    elif ref.system == repository.EXPORTS and ref.kind in (repository.BACKUP, repository.TRIAL, repository.RESTORE):
        yield from ((helper, key) for helper in repository.Job.of(ref).helpers())


def _existing(context: Context, refs: Iterable[Ref]) -> dict[Ref, Mapping[str, Any]]:
    def read(ref: Ref) -> Mapping[str, Any] | None:
        with suppress(NotServed):  # its definition was deleted, and the object with it
            observed = context.get(ref)
            return None if observed.deleting else observed.object
        return None

    unique = list(dict.fromkeys(refs))
    return {ref: found for ref, found in zip(unique, context.in_parallel([partial(read, ref) for ref in unique]), strict=True) if found is not None}


def _is_of_journal(manifest: Mapping[str, Any], key: str) -> bool:
    return lineage_of(value_at(manifest, MADE_BY_FIELD) or "") == lineage_of(key)


def _fence_labels(steps: Sequence[tuple[Step, Row]], context: Context) -> list[Ref]:
    labels = {(step.ref(context), fence_label(step.own_name)) for step, _ in steps if isinstance(step, LabelFence) and step.side == "target"}
    namespaces = _existing(context, (namespace for namespace, _ in labels))
    return [Ref("target", LABEL, ref.name, label) for ref, label in labels if ref in namespaces and label in ObjectMeta(namespaces[ref]).labels]


def _unused_stand_ins(steps: Sequence[tuple[Step, Row]], context: Context) -> list[Ref]:
    """The copied Services and policies of apps that have not come. An app that Git deploys uses its stand-in without removing the annotation."""
    moved = begun_apps(context)
    of_apps = {name for inventory in moved for name in (*inventory.owned, *inventory.shared)}
    namespaces = {namespace for inventory in moved for namespace in inventory.namespaces}
    copied = (step.ref(context) for step, _ in steps if isinstance(step, StandInCopy))
    candidates = _existing(context, (ref for ref in copied if f"{ref.kind}/{ref.namespace}/{ref.name}" not in of_apps))
    return [
        ref
        for ref, manifest in candidates.items()
        if value_at(manifest, STAND_IN_FIELD)
        and not value_at(manifest, "metadata.ownerReferences")
        and _is_unused(ref, manifest, namespaces, context)
    ]


def _is_unused(ref: Ref, manifest: Mapping[str, Any], namespaces: Collection[str], context: Context) -> bool:
    """Anything but a Service with a selector is kept beside any other Pod: without a policy, that Pod could be open to all callers."""
    pods = [pod for pod in context.list("target", "Pod", ref.namespace) if not is_relay(pod)]
    if ref.kind == "Service" and (selector := value_at(manifest, "spec.selector")):
        return not any(selector.items() <= ObjectMeta(pod).labels.items() for pod in pods)
    return not pods and ref.namespace not in namespaces


def _empty_namespaces(steps: Sequence[tuple[Step, Row]], removed: Sequence[Ref], context: Context) -> list[Ref]:
    """Those that a move has created, and that have nothing but objects which are removed."""
    used = {namespace for inventory in begun_apps(context) for namespace in (*inventory.namespaces, *inventory.route_namespaces)}
    created = (row.change.ref for step, row in steps if isinstance(step, MakeNamespace) and row.change is not None and row.change.call == "create")
    unused = _existing(context, (ref for ref in created if ref.name not in used))
    return [Ref("target", EMPTY_NAMESPACE, "", ref.name) for ref in unused if not other_contents(context, ref.name, removed)]


# ---- all changes ----


def changes_at_the_end(task: Task, context: Context) -> list[Ref]:
    """In their order. K3s is first, so that it is not needed afterwards. Proxmox deletes no disk while a snapshot uses it."""
    address = taken_over_address(context.plan)
    return [
        *(temporary_objects(context, "source") if "source" in context.sides else ()),
        *temporary_objects(context, "target"),
        *left_by_relocations(context),
        *(ref for ref in kept_files(context) if can_be_discarded(ref, context)),
        *stores(context, "target"),
        *(ref for ref, can_get_it in retained_volumes(context).items() if can_get_it),
        *restore_points(context),
        *vm_snapshots(context),
        *_k3s_disks(task, context),
        *(Ref("talos", VIRTUAL_ADDRESS, machine, address) for machine in (running_control_planes(context) if address else ())),
    ]


def can_be_discarded(folder: Ref, context: Context) -> bool:
    """Whether a Pod can mount the volume of Talos with this folder beside its app. The folders on K3s end with their volumes."""
    if folder.system != "target":
        return False
    claim = context.get(Ref("target", "PersistentVolumeClaim", folder.namespace, folder.name.partition("/")[0])).object
    return claim is not None and not is_for_one_pod(claim)


def _k3s_disks(task: Task, context: Context) -> list[Ref]:
    """Each as the kind of its step, its node and its volume."""
    steps = [
        delete(node) for node in task.nodes if context.migration.reached(f"node/{node}", "joined") for delete in (DeleteK3sDisk, DeleteK3sEfiDisk)
    ]
    disks = [(step, step.ref(context)) for step in steps]
    return [Ref("proxmox", step.kind, step.node, ref.name) for step, ref in disks if ref.name != "none" and context.exists(ref)]
