"""The part of `talos-disks-have-room` about Longhorn. It judges the last day, and `plan-can-finish` the days before."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from pathlib import PurePosixPath

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import CheckResult, block, warn
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.storage.longhorn_scheduling import Replicas
from portkey_migrate.inspection.storage.longhorn_settings import KEPT_FREE, share
from portkey_migrate.machines.talos.installation import k3s_machines
from portkey_migrate.machines.talos.longhorn_room import Storage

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
        yield warn(f"Longhorn has no room for all replicas of {listed(degraded)}", fix)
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
            what = f"the files of K3s take {old.used // GIB} GiB in {old.path} of {place.node}, which leaves too little for the copies"
            yield warn(what, f"once Longhorn runs on that machine with Talos, delete the old replicas: {_GUIDE}#the-replicas-of-k3s")
