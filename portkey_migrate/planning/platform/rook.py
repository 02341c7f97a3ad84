"""Rook on Talos, for a Ceph cluster outside K3s.

Both clusters then use the same pools. Rook creates, changes and deletes a pool with its object, also in an external Ceph
(facts/ceph#pools-of-an-external-ceph). So the plan installs only charts that are known to give Talos no such object.
"""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.names import ROOK_CSI_SECRETS
from portkey_migrate.core.model import flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import ROOK, ROOK_CLUSTER, components
from portkey_migrate.planning.platform.releases import Release, as_on_k3s, charts_of, deployer_of

GROUP = "ceph.rook.io"
CLUSTER = f"CephCluster.{GROUP}"
CEPH_CLIENTS = frozenset({ROOK.name, "cephcsi"})
#: The lists for which the chart of the cluster has a default with pools, and the kinds that it renders with them.
_DEFAULT_LISTS = ("cephBlockPools", "cephFileSystems", "cephObjectStores")
_KNOWN_KINDS = ("CephCluster", "CephBlockPool", "CephFilesystem", "CephFilesystemSubVolumeGroup", "CephObjectStore")
#: An object of Rook, or a Job, which could run `ceph`.
_CAN_CHANGE_CEPH = re.compile(r"ceph\.rook\.io/v|kind\W+(Cron)?Job\b")


class Rook(NamedTuple):
    """Both are empty if K3s has no Rook with an external Ceph, or if Talos has a client of Ceph already."""

    releases: tuple[Release, ...] = ()
    obstacle: str = ""  # why the plan does not install it


def for_talos(home: Home) -> Rook:
    """The release of the operator, and then that of each CephCluster. One chart of the owner can have both."""
    assignment, clusters = home.assignment, home.assignment.index.of_kind(CLUSTER)
    is_external = clusters and all(value_at(assignment.objects[key], "spec.external.enable") for key in clusters)
    if not is_external or CEPH_CLIENTS.intersection(components(home.on_talos)):
        return Rook()
    operators = [key for key in assignment.platform if key.name == "rook-ceph-operator"]
    if not operators or not has_driver_secrets(home):
        return Rook(obstacle="its operator or the Secrets of its drivers were not found")
    found: dict[ObjectKey | None, Release] = {}
    for key in (*operators, *clusters):
        deployer, component = deployer_of(key, home), ROOK if key in operators else ROOK_CLUSTER
        release = next(as_on_k3s(component, deployer, [key], home), None) if deployer else None
        if release is None or component.chart not in charts_of(release, home).values():
            return Rook(obstacle=f"no chart {component.chart} with the values of {short_kind(key)} {key.name} was found")
        if risk := next(_risks(release, home), ""):
            return Rook(obstacle=f"{risk} could change your pools")
        found.setdefault(deployer, release)
    return Rook(tuple(found.values()))


def has_driver_secrets(home: Home) -> bool:
    return any(key.name.startswith(ROOK_CSI_SECRETS) for key in home.assignment.index.of_kind("Secret"))


def _risks(release: Release, home: Home) -> Iterator[str]:
    """The parts of a release that `without_pools` does not reach."""
    yield from (f"the chart {chart}" for chart in charts_of(release, home).values() if chart not in (ROOK.chart, ROOK_CLUSTER.chart))
    for path, text in home.files_in_git(release.folder).items() if release.folder else ():
        is_dependency = re.fullmatch(r"charts/rook-ceph(-cluster)?-v[\d.]+\.tgz", path)  # Helm downloads it again
        if not is_dependency and (text is None or _CAN_CHANGE_CEPH.search(text)):
            yield f"{release.folder}/{path}"
    if _CAN_CHANGE_CEPH.search(str(release.values)):
        yield f"an object in the values of {release.name}"
    unknown = (key for key in home.assignment.objects if key.kind.endswith(GROUP) and short_kind(key) not in _KNOWN_KINDS)
    yield from (f"{short_kind(key)} {key.name}" for key in unknown if deployer_of(key, home) == release.deployer)


def without_pools(release: Release, home: Home) -> Iterator[tuple[str, Any, str]]:
    """The path, the value and the reason of each override. They are also written where K3s has the same value, because that can change."""
    for prefix in (prefix for prefix, chart in charts_of(release, home).items() if chart == ROOK_CLUSTER.chart):
        lists = (path.removeprefix(prefix) for path, value in flatten(release.values).items() if isinstance(value, list))
        for name in dict.fromkeys((*_DEFAULT_LISTS, "cephECBlockPools", *(name for name in lists if re.fullmatch(r"ceph\w+", name)))):
            yield prefix + name, [], "keep this: Rook on Talos must not manage the pools"
        yield f"{prefix}cephClusterSpec.external.enable", True, "keep this: otherwise Rook takes the empty disks of the nodes"
