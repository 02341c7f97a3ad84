"""The time during which two Pods could write to the data of one app, if its volumes are folders on the disks of nodes.

Two Pods in one folder count, also on one node, unless the app has `several-writers`, and Pods in two folders of one claim.
A copy that writes into a folder which an app uses counts too.
"""

from __future__ import annotations

from itertools import combinations
from typing import TYPE_CHECKING

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.storage.ceph import WritePeriod
from portkey_migrate.lab.storage.folders import folders
from portkey_migrate.lab.storage.nfs import nfs

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


def two_writer_seconds(world: Simulation, app: str, start: float) -> tuple[float, float]:
    """Seconds since `start` with two writers in one folder, and in two folders of one claim."""
    part, facts = folders(world), environment_of(world).facts
    same = split = 0.0
    for item in sorted({*part.items.values(), *part.deleted}):
        if not app_facts.has_claim(facts, app, item):
            continue
        names = [name for name, other in part.items.items() if other == item]
        periods = [nfs(world).folders[name].write_periods for name in names] + [part.deleted.get(item, [])]
        for own in () if facts["apps"].get(app, {}).get("several-writers") else periods:
            same += sum(_overlap(one, other, start, world.now) for one, other in combinations(own, 2))
        for own, others in combinations(periods, 2):
            split += sum(_overlap(one, other, start, world.now) for one in own for other in others)
        for name in names:
            copies = part.copy_periods.get(name, ())
            same += sum(_overlap(one, copy, start, world.now) for one in nfs(world).folders[name].write_periods for copy in copies)
    return same, split


def _overlap(one: WritePeriod, other: WritePeriod, start: float, now: float) -> float:
    return max(min(one.end, other.end, now) - max(one.start, other.start, start), 0.0)
