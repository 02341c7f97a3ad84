"""Finds lost writes, and the time during which two clients had the same data open for writing.

A piece of data is a claim with all images or folders that it has had on either cluster, or a folder on the NFS server. Only the time since the first
write of `migrate` counts.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.storage import copied_data
from portkey_migrate.lab.storage.ceph import Image, WritePeriod, ceph, write_periods
from portkey_migrate.lab.storage.nfs import nfs
from portkey_migrate.lab.storage.records import Records, count, minus, union
from portkey_migrate.lab.verdict import folder_audit

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


class TwoWriterSeconds(NamedTuple):
    """Seconds during which two clients had one data item open for writing."""

    same_image: float
    split_brain: float


def lost(world: Simulation, app: str, since: float, side: str = "") -> Records:
    """Acknowledged writes that are missing in a volume in use. An app with several volumes needs each write in all of them.

    `side`: only the writes that this cluster has acknowledged.
    """
    users, out = environment_of(world).users, []
    for client in users.clients_of(app):
        if client.writes:
            written = users.records_of(client.name, since, world.now, side)
            out += [minus(written, _content(world, data)) for data in _in_use(world, client.name)] or [written]
    return union(*out)


def _in_use(world: Simulation, client: str) -> tuple[str, ...]:
    """What stored the last writes of a client."""
    return next((one.data for one in reversed(environment_of(world).users.series[client]) if one.data), ())


def unfinished_copies(world: Simulation, app: str) -> int:
    """The volumes in use that hold a copy whose files have not all arrived, or were not compared."""
    in_use = {data for client in environment_of(world).users.clients_of(app) for data in _in_use(world, client.name)}
    return len(in_use & copied_data.unfinished(world).keys())


def _content(world: Simulation, data: str) -> Records:
    """The records in an image or an NFS folder; none if it has been deleted, or if they were in a container."""
    if data in nfs(world).folders:
        return nfs(world).content(world, data)
    image = next((one for one in ceph(world).images.values() if one.name == data), None)
    return ceph(world).content(world, image) if image is not None else ()


def lost_writes(world: Simulation, app: str, since: float, side: str = "") -> int:
    return count(lost(world, app, since, side))


def two_writer_seconds(world: Simulation, app: str, since: float) -> TwoWriterSeconds:
    """Over all images of all claims in the app's namespaces and all its NFS folders, since the first write of `migrate`."""
    start, folders = max(since, _first_write_time(world)), app_facts.folders(environment_of(world).facts, app)
    items: dict[str, list[Image]] = {}
    for image in [*ceph(world).images.values(), *ceph(world).deleted]:
        if any(app_facts.has_claim(environment_of(world).facts, folder, image.item) for folder in folders):
            items.setdefault(image.item, []).append(image)
    same = split = 0.0
    for images in items.values():
        all_of_them = [(image.name, one) for image in images for one in write_periods(image)]
        for n, (name, one) in enumerate(all_of_them):
            for other_name, other in all_of_them[n + 1 :]:
                overlap = min(one.end, other.end, world.now) - max(one.start, other.start, start)
                if overlap > 0 and name == other_name:
                    same += overlap
                elif overlap > 0:
                    split += overlap
    same += sum(seconds_on_both_clusters(nfs(world).folders[name].write_periods, start, world.now) for name in _nfs_folders(world, app))
    in_folders = [folder_audit.two_writer_seconds(world, folder, start) for folder in folders]
    return TwoWriterSeconds(same + sum(one[0] for one in in_folders), split + sum(one[1] for one in in_folders))


def _nfs_folders(world: Simulation, app: str) -> set[str]:
    """The NFS folders to which the app's users have written. Pods of one cluster can write to them together."""
    users = environment_of(world).users
    return {data for client in users.clients_of(app) for one in users.series[client.name] for data in one.data if data in nfs(world).folders}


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
