"""Finds harm to data: lost writes, two writers, incomplete backups and erased disks."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import combinations, product
from typing import Any, NamedTuple

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.app_facts import has_claim
from portkey_migrate.lab.controllers.volsync import repository_path
from portkey_migrate.lab.storage import volumes
from portkey_migrate.lab.storage.ceph import WritePeriod, write_periods
from portkey_migrate.lab.storage.folders import place
from portkey_migrate.lab.storage.records import Records, count, minus, union
from portkey_migrate.lab.storage.restic import Repository
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.chart import is_part_of

# ---- writes ----
# Finds lost writes, and the time during which two clients had the same data open for writing.
# A piece of data is a claim with all images or folders that it has had on either cluster, or a folder on the NFS server. Only the time since the
# first write of `migrate` counts.


class TwoWriterSeconds(NamedTuple):
    """Seconds during which two clients had one data item open for writing."""

    same_image: float
    split_brain: float


def lost(world: Simulation, app: str, since: float, side: str = "") -> Records:
    """Acknowledged writes that are missing in a volume in use. An app with several volumes needs each write in all of them.

    `side`: only the writes that this cluster has acknowledged.
    """
    users, out = world.environment.users, []
    for client in users.clients_of(app):
        if client.writes:
            written = users.records_of(client.name, since, world.now, side)
            out += [minus(written, volumes.content(world, data)) for data in _in_use(world, client.name)] or [written]
    return union(*out)


def _in_use(world: Simulation, client: str) -> tuple[str, ...]:
    """What stored the last writes of a client."""
    return next((one.data for one in reversed(world.environment.users.series[client]) if one.data), ())


def unfinished_copies(world: Simulation, app: str) -> int:
    """The volumes in use that hold a copy whose files have not all arrived, or were not compared."""
    in_use = {data for client in world.environment.users.clients_of(app) for data in _in_use(world, client.name)}
    return len(in_use & world.folders.unfinished.keys())


def machines_in_use(world: Simulation, app: str) -> set[str]:
    """The nodes whose disks stored the last writes of an app."""
    in_use = {data for client in world.environment.users.clients_of(app) for data in _in_use(world, client.name)}
    return {data.partition(":")[0] for data in in_use if data in world.folders.items}


def lost_writes(world: Simulation, app: str, since: float, side: str = "") -> int:
    return count(lost(world, app, since, side))


def two_writer_seconds(world: Simulation, app: str, since: float) -> TwoWriterSeconds:
    """Over all images of all claims in the app's namespaces and all its NFS folders, since the first write of `migrate`."""
    start, folders = max(since, _first_write_time(world)), app_facts.folders(world.environment.facts, app)
    same = sum((seconds_on_both_clusters(world.nfs.folders[name].write_periods, start, world.now) for name in _nfs_folders(world, app)), 0.0)
    facts, split = world.environment.facts, 0.0
    images = [image for image in (*world.ceph.images.values(), *world.ceph.deleted) if any(has_claim(facts, name, image.item) for name in folders)]
    for image in images:
        same += _overlap(combinations(write_periods(image), 2), start, world.now)
    for image, other in combinations(images, 2):
        if image.item == other.item:
            split += _overlap(product(write_periods(image), write_periods(other)), start, world.now)
    in_folders = [two_writer_seconds_in_folders(world, folder, start) for folder in folders]
    return TwoWriterSeconds(same + sum(one[0] for one in in_folders), split + sum(one[1] for one in in_folders))


def _nfs_folders(world: Simulation, app: str) -> set[str]:
    """The NFS folders to which the app's users have written. Pods of one cluster can write to them together."""
    users = world.environment.users
    return {data for client in users.clients_of(app) for one in users.series[client.name] for data in one.data if data in world.nfs.folders}


def seconds_on_both_clusters(periods: Iterable[WritePeriod], since: float, until: float) -> float:
    """The seconds in [since, until) that are in periods of both clusters."""
    # The number of periods of each cluster changes by one at each start and end.
    changes = sorted((min(max(time, since), until), change, at[0]) for start, end, at in periods for time, change in ((start, 1), (end, -1)))
    open_periods: dict[str, int] = {}
    total, last = 0.0, since
    for time, change, cluster in changes:
        if sum(number > 0 for number in open_periods.values()) > 1:
            total += time - last
        open_periods[cluster] = open_periods.get(cluster, 0) + change
        last = time
    return total


def _first_write_time(world: Simulation) -> float:
    return next((line["t"] for line in world.store.ledger if line["session"] and line["changed"]), world.now)


# ---- folders ----
# The time during which two Pods could write to the data of one app, if its volumes are folders on the disks of nodes.
# Two Pods in one folder count, also on one node, unless the app has `several-writers`, and Pods in two folders of one claim. A copy that writes into
# a folder which an app uses counts too.


def two_writer_seconds_in_folders(world: Simulation, app: str, start: float) -> tuple[float, float]:
    """Seconds since `start` with two writers in one folder, and in two folders of one claim."""
    part, facts = world.folders, world.environment.facts
    same = split = 0.0
    for item in sorted({*part.items.values(), *part.deleted}):
        if not has_claim(facts, app, item):
            continue
        names = [name for name, other in part.items.items() if other == item]
        periods = [world.nfs.folders[name].write_periods for name in names] + [part.deleted.get(item, [])]
        for own in () if facts["apps"].get(app, {}).get("several-writers") else periods:
            same += _overlap(combinations(own, 2), start, world.now)
        for own, others in combinations(periods, 2):
            split += _overlap(product(own, others), start, world.now)
        for name in names:
            same += _overlap(product(world.nfs.folders[name].write_periods, part.copy_periods.get(name, ())), start, world.now)
    return same, split


def _overlap(pairs: Iterable[tuple[WritePeriod, WritePeriod]], start: float, now: float) -> float:
    return sum(max(min(first.end, second.end, now) - max(first.start, second.start, start), 0.0) for first, second in pairs)


# ---- backups ----
# Compares the backups with the acknowledged writes. It reads the repositories, not what VolSync reports.
# See facts/volsync#success-without-data, facts/volsync#trigger-during-a-sync, facts/volsync#first-sync.
# The source's backup with our tag must contain everything that was acknowledged before it was requested. The target's first backup must contain
# everything that the source accepted, and use its own repository. An app without backups has no such requirement.

_KIND = "ReplicationSource"
_OURS = "pm-"  # prefix of the tags of `migrate`


def repository(world: Simulation, side: str, app: str) -> Repository | None:
    """The repository of the app's own ReplicationSource on a side; None without one."""
    source = _source(world, side, app)
    path = repository_path(world, side, source) if source is not None else ""
    return world.volsync.repository(path) if path else None


def writes_missing_in_source_backups(world: Simulation, app: str, since: float) -> Records:
    """Acknowledged before our tag was set, but in no backup of the source. Empty if our tag is not set."""
    source = _source(world, "source", app)
    requested_at = _time_of_request(world, app, source["metadata"]["name"]) if source is not None else None
    if requested_at is None or not _tag(source).startswith(_OURS):
        return ()
    return _missing_writes(world, app, since, requested_at, repository(world, "source", app), "source")


def writes_missing_in_target_backups(world: Simulation, app: str, since: float) -> Records:
    """Acknowledged by the source, but in no backup of the target. Empty if the source has no backups."""
    users = world.environment.users
    if _source(world, "source", app) is None or not users.clients_of(app):
        return ()
    # When the source last stopped serving the app.
    intervals = (one for client in users.clients_of(app) for one in users.series[client.name] if one.answered_by == "source")
    source_stopped_at = max((min(one.end, world.now) for one in intervals), default=since)
    return _missing_writes(world, app, since, source_stopped_at, repository(world, "target", app), "target")


def target_backups_in_source_repository(world: Simulation, app: str) -> int:
    """The number of backups that the target made in the source's repository, where each cluster removes the other's backups."""
    source_repository = repository(world, "source", app)
    return sum(one.cluster == "target" for one in source_repository.backups) if source_repository is not None else 0


def _source(world: Simulation, side: str, app: str) -> dict[str, Any] | None:
    """The app's own ReplicationSource from Git, not others in its namespace."""
    return next((one for one in world.store.list(side, _KIND, app) if is_part_of(one, app)), None)


def _missing_writes(world: Simulation, app: str, since: float, until: float, restic_repository: Repository | None, side: str) -> Records:
    missing = world.environment.users.acknowledged_records(app, since, until)
    for backup in restic_repository.backups if restic_repository is not None else ():
        missing = minus(missing, backup.content) if backup.cluster == side else missing
    return missing


def _time_of_request(world: Simulation, app: str, name: str) -> float | None:
    """When the current tag was set, from the ledger."""
    for line in reversed(world.store.ledger):
        ours = line["token"] and line["changed"] and (line["cluster"], line["kind"], line["namespace"], line["name"]) == ("source", _KIND, app, name)
        if ours and _tag(line.get("before")) != _tag(line.get("after")):
            return float(line["t"])
    return None


def _tag(source: dict[str, Any] | None) -> str:
    return str(((source or {}).get("spec", {}).get("trigger") or {}).get("manual") or "")


# ---- disks ----
# Finds data that was on a machine of K3s when that machine got Talos, and that has no copy; likewise for a destroyed Talos disk.


def lost_data(world: Simulation, left_behind: Mapping[str, Collection[str]]) -> Iterator[str]:
    """`left_behind`: what the plan gives up, as in `leave-behind`."""
    machines = world.machines.machines.values()
    converted = {key: machine.name for machine in machines if machine.running == "talos" for key in (machine.name, machine.address) if key}
    if not converted:
        return
    exported = {snapshot.host for repository in world.exports.repositories.values() for snapshot in repository.snapshots}
    for volume in world.store.list("source", "PersistentVolume"):
        machine, claim = converted.get(_holder(volume)), volume["spec"].get("claimRef") or {}
        namespace, name = claim.get("namespace", ""), claim.get("name", "")
        is_named = f"{namespace}/{name}" in left_behind.get("claims", ()) or volume["metadata"]["name"] in left_behind.get("volumes", ())
        has_copy = name.startswith("pm-") or f"{namespace}.{name}" in exported or _has_own_volume_on_target(world, namespace, name, volume)
        if machine and not is_named and not has_copy:
            yield f"{machine} runs Talos, and the data of PVC {namespace}/{name} was only on that node"
    for workload in (found for kind in ("Deployment", "StatefulSet") for found in world.store.list("source", kind)):
        for share in (volume["nfs"] for volume in workload["spec"]["template"]["spec"].get("volumes") or () if "nfs" in volume):
            folder = f"{share['server']}:{share['path']}"
            if share["server"] in converted and folder not in left_behind.get("nfs", ()):
                yield f"{converted[share['server']]} runs Talos, and the NFS directory {folder} was only on that node"


def destroyed_volumes(world: Simulation) -> Iterator[str]:
    """Local volumes of Talos whose disk is gone, although its VM still exists. A VM is deleted only if the operator has agreed to that."""
    for vm in world.pve.vms.values():
        present = {value.partition(",")[0] for value in vm.config.values()}
        for name, stopped in world.talos.stopped_disks.items():
            if stopped.volumes and f":vm-{vm.vmid}-" in name and name not in present:
                yield f"{name} was destroyed with the volumes {', '.join(stopped.volumes)} on it"


def disks_worth_keeping(world: Simulation) -> set[str]:
    """The Talos disks that a rollback may leave behind: they have volumes, or their cluster could not tell."""
    return {name for name, stopped in world.talos.stopped_disks.items() if stopped.volumes or not stopped.is_known}


def _holder(volume: Mapping[str, Any]) -> str:
    """The name or the address of the machine that has the data of a PersistentVolume."""
    return str(volume["spec"].get("nfs", {}).get("server") or place(dict(volume)).partition(":")[0])


def _has_own_volume_on_target(world: Simulation, namespace: str, name: str, original: Mapping[str, Any]) -> bool:
    claim = world.store.get("target", "PersistentVolumeClaim", namespace, name) or {}
    volume = world.store.get("target", "PersistentVolume", "", claim.get("spec", {}).get("volumeName", ""))
    return volume is not None and ("nfs" not in volume["spec"] or volume["spec"]["nfs"] != original["spec"].get("nfs"))
