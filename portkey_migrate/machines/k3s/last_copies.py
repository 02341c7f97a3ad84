"""Checks that Talos protects an app's data before its old volume on K3s is erased, by a conversion or at the end of the migration."""

from collections.abc import Iterator

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fixes
from portkey_migrate.core.model import AppInventory, Node, NodeInventory, value_at
from portkey_migrate.core.model.kept_files import kept_on_k3s
from portkey_migrate.core.model.results import CheckResult, Marks, ok, skip, warn, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.data.backup_tools.on_talos import BackupsOnTalos, MovedVolume, volumes_of
from portkey_migrate.data.backup_tools.tools import ANY_TOOL
from portkey_migrate.inspection.assignment.objects import Object, read_cluster
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.inspection.storage.longhorn import DRIVER, healthy_machines, replicas_of, show_replicas
from portkey_migrate.machines.k3s.local_data import data_on, last_replicas, machine_data, replicas_elsewhere, was_copied

_SHOWN = 8
_PASSED = "each volume with a backup on K3s has one on Talos"


@check(
    real_case="test_backups_on_talos.py::test_finish_waits_for_the_backup_that_the_app_had_on_k3s",
    sources="facts/longhorn#backups, facts/velero#data-of-a-claim",
    settled_by=("time",),
)
def talos_has_the_backups(context: Context) -> CheckResult:
    """Each volume that had a backup on K3s has a current one on Talos, before its old copy is erased or the migration ends."""
    if not context.has_target:
        return skip("no app has moved yet", cluster="target")
    results = [*_kept_files(context)]
    if volumes := _losing_their_old_copy(context):
        backups = BackupsOnTalos(context)
        results += [ok(_PASSED), *backups.refusals(volumes)]
        single = sorted({volume.app for volume in volumes if not backups.is_current(volume)})
        if single and context.node is not None:  # `migrate finish` has a warning of its own
            what = f"Without the disk of {context.node.name}, the data of {listed(single, len(single))} exists only on Talos"
            results += [ok(_PASSED, for_the_question=f"{what}, where no backup by {ANY_TOOL} was found.")]
    result = worst_of(results, skip("no old volume of an app is erased"))
    return result.having(cluster="target")


def _moved_apps(context: Context) -> Iterator[tuple[str, AppInventory]]:
    for name in context.plan.apps:
        inventory = context.migration.recorded(f"app/{name}") if context.migration.reached(f"app/{name}", "committed") else None
        if isinstance(inventory, AppInventory):
            yield name, inventory


def _losing_their_old_copy(context: Context) -> list[MovedVolume]:
    """Those that a conversion erases. Without a node, the migration ends, and K3s with all its backups is left to its owner."""
    node = context.node
    machine = context.machine
    moved = [*_moved_apps(context)]
    if node is None:
        return [*volumes_of(name, inventory) for name, inventory in moved]
    if not moved or machine is None or not _erases_files(node, machine):
        return []
    found = data_on(context, {node.name})
    elsewhere = {} if machine.is_last_server else replicas_elsewhere(context, found, node.name)
    volumes = []
    for name, inventory in moved:
        erased = [data for data in found if not elsewhere.get(data) and was_copied(data, inventory)]
        places = {data.volume or data.name for data in erased}
        copied = {volume.volume for volume in inventory.copied if places & {volume.volume, volume.folder, *volume.inner_folders}}
        volumes += [volume for volume in volumes_of(name, inventory) if volume.volume in (places if volume.database else copied)]
    return volumes


def _erases_files(node: Node, machine: NodeInventory) -> bool:
    """A VM and a board keep their K3s disk. Without `hardware`, an earlier release has begun the conversion."""
    if node.vm or node.board:
        return False
    return machine.hardware is None or any(disk.has_k3s or disk.mounts for disk in machine.hardware.erased_disks)


def _kept_files(context: Context) -> Iterator[CheckResult]:
    node = context.node
    machine = context.machine
    if node is None or machine is None or not _erases_files(node, machine):
        return
    kept = kept_on_k3s(context.migration.sent_rows("app"))
    places = machine_data(context).machines_by_claim() if kept else {}
    if erased := sorted(claim for claim in kept if node.name in places.get(claim, ())):
        what = f"The files that a rollback has kept in PVC {listed(erased, len(erased))} on K3s are erased with {node.name}, and have no other copy."
        yield ok(_PASSED, for_the_question=what)


@check(
    real_case="test_end_of_k3s.py::test_finish_names_the_volumes_with_one_replica",
    reads=("target",),
    sources="facts/longhorn#healthy-replicas, facts/longhorn#rebuilding",
    settled_by=("time",),
)
def longhorn_volumes_are_redundant(context: Context) -> CheckResult:
    """Before an old copy is erased or K3s ends, each Longhorn volume on Talos has two healthy replicas, if Longhorn is to build them and can."""
    ends_k3s = context.machine is None or context.machine.is_last_server
    moved = _losing_their_old_copy(context) if context.has_target else []
    if not context.has_target or not (ends_k3s or moved):
        return skip("K3s is not being decommissioned yet", cluster="target")
    if (of_talos := readable(context, "target", "PersistentVolume")) is None:
        return skip("`migrate` lacks the permission to list PVs on Talos, which is normal for a plan without data", cluster="target")
    bound = (volume for volume in of_talos if value_at(volume, "status.phase") == "Bound")
    volumes = {"{namespace}/{name}".format_map(volume["spec"]["claimRef"]): volume for volume in bound if _is_of_longhorn(volume)}
    if not volumes:
        return skip("Talos has no Longhorn volume", cluster="target")
    replicas = readable(context, "target", "Replica")
    ready = {node["metadata"]["name"] for node in context.list("target", "Node") if is_node_ready(node)}
    degraded = {claim: volume for claim, volume in volumes.items() if len(healthy_machines(replicas_of(volume, replicas or ())) & ready) <= 1}
    backups = BackupsOnTalos(context) if degraded and moved else None
    owners = {claim: volume for volume in moved for claim in backups.claims_on_talos(volume)} if backups else {}
    named = sorted(claim for claim in degraded if ends_k3s or claim in owners)
    values: Marks = {"value": len(named), "threshold": 0, "cluster": "target"}
    if not named:
        return ok("each Longhorn volume on Talos has healthy replicas on two nodes", **values)
    wait = "back them up, or wait for the rebuild. A detached volume needs Longhorn's setting offline-replica-rebuilding. On Talos:"
    fix: Fixes = [wait, show_replicas(context, "target")] if replicas is not None else ["allow `migrate` to list replicas.longhorn.io on Talos"]
    what = "Longhorn on Talos is not known to have a second healthy replica of {}"
    statement = f"{what.format(listed(named, _SHOWN))}, so one failed disk can lose this data."
    results = [warn(what.format(listed(named, _SHOWN)), fix, **values).having(for_the_question=statement)]
    for claim in named:
        if backups and claim in owners and not backups.is_current(owners[claim]) and _gets_a_second_replica(context, volumes[claim]):
            results += [report(context, "longhorn-replica", [claim], what.format(claim), fix, subject=f"app/{owners[claim].app}", **values)]
    return worst_of(results, results[0])


@check(
    real_case="../machines/k3s/test_last_copies.py::test_disk_is_not_erased_if_the_other_replica_has_failed_meanwhile",
    sources="facts/longhorn#healthy-replicas",
)
def other_copies_still_exist(context: Context) -> CheckResult:
    """Right before a disk is erased, the replicas and backups that have allowed its conversion still exist. Days can have passed since then."""
    node = context.node
    machine = context.machine
    if node is None or machine is None or node.new is not None or not _erases_files(node, machine):
        return skip("no file of K3s is erased")
    if node.all_at_once or machine.is_last_server:
        return skip("K3s has stopped, and cannot say what this disk holds")
    results = [last_replicas(context, node.name), talos_has_the_backups(context), longhorn_volumes_are_redundant(context)]
    result = worst_of((found for found in results if not found.passes), ok("the other copies of this disk's data still exist"))
    return result if result.passes else result.having(owner_can_mend=True)


def _is_of_longhorn(volume: Object) -> bool:
    return bool(value_at(volume, "spec.csi.driver") == DRIVER)


def _gets_a_second_replica(context: Context, volume: Object) -> bool:
    """Otherwise no wait would help: its owner wants only one, or Talos needs the node that is converted for the second."""
    talos = read_cluster(context, "target")
    handle = value_at(volume, "spec.csi.volumeHandle")
    own = next((found for found in talos.list(longhorn_settings.VOLUME) if found["metadata"]["name"] == handle), None)
    stated = value_at(own, "spec.numberOfReplicas") or value_at(volume, "spec.csi.volumeAttributes.numberOfReplicas")
    wanted = int(stated or len(replicas_of(volume, talos.list("Replica"))))
    layouts = longhorn_settings.layouts_of(talos).values()
    return wanted > 1 and sum(any(disk.is_schedulable for disk in layout.disks) for layout in layouts) > 1
