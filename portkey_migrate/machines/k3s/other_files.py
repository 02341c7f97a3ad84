"""Finds the data on a node's disk to which no object of Kubernetes refers: the volumes of other containers, and large directories."""

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from posixpath import dirname
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import AppInventory, Node, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, unknown
from portkey_migrate.core.sizes import MIB, size_text
from portkey_migrate.core.text import listed
from portkey_migrate.data.pod_files.containers import is_within
from portkey_migrate.inspection.assignment.objects import read_cluster
from portkey_migrate.inspection.nodes.machine_data import HOST_PATHS, NFS, Data, data_folders
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.inspection.storage.nfs import share_of
from portkey_migrate.systems.k3s.files import Places, as_pattern, measure, read_places
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.k3s_service import DATA_DIR

_ANYTHING, _SOME, _LARGE = 1, MIB, 500 * MIB  # bytes
_OF_THE_SYSTEM = re.compile(
    r"/(boot|dev|efi|etc|home|lost\+found|media|mnt|nix|opt|ostree|proc|run|snap|srv|swap|sys|sysroot|timeshift|tmp|usr|var|s?bin|lib\w*|\..*)"
    r"|/var/(cache|crash|home|lib|log.*|mnt|opt|roothome|run|srv|swap|tmp|usrlocal)"
    r"|/var/lib/(apt|clamav|cni|containerd|containers|dkms|dnf|docker|dpkg|flatpak|kubelet|longhorn|nerdctl|rancher|rook|rpm|snapd|systemd)"
    r"|/opt/(amdgpu.*|az|cni|containerd|cuda.*|google|intel|microsoft|nvidia|rocm.*|vc)|/home/linuxbrew"
)
#: An ordinary node has programs and downloads there. Any other place is empty on it, or does not exist.
_HAS_PROGRAMS = re.compile(r"/root|/(home|opt|var)/.*")
_OF_A_SERVER = re.compile(r"/var/www|/var/lib/(grafana|influxdb2?|mongo(db)?|mysql|pgsql|postgresql|redis)")
_DOWNLOADS = (
    "*/.arkade", "*/.cache", "*/.cargo", "*/.cursor-server", "*/.gradle", "*/.krew", "*/.m2", "*/.npm", "*/.nvm", "*/.pyenv", "*/.rustup",
    "*/.terraform", "*/.venv", "*/.vscode-server", "*/go/pkg", "*/node_modules", "*/lost+found", "*/overlay2", "*/.local/share/containers",
    "*/.local/share/docker",
)  # fmt: skip
#: An owner can have linked or mounted them from another place.
_OF_THE_PLATFORM = ("/var/lib/rancher", "/var/lib/kubelet", "/var/lib/longhorn", "/var/lib/containerd", "/var/lib/docker", "/var/log")
_ANONYMOUS_VOLUME = re.compile(r".*/[0-9a-f]{64}/_data")


class _Place(NamedTuple):
    name: str  # in the plan
    limit: int  # the bytes from which it counts
    what: str = ""  # "": a directory


def other_files(context: Context, node: Node, address: str, hardware: Hardware, of_cluster: Sequence[Data]) -> tuple[list[Data], CheckResult | None]:
    """The data, and a refusal if not all could be read. `of_cluster`: the data on this node that the objects show."""
    read = partial(hosts_of(context).output, f"{node.name}@{address}")
    machines = frozenset({node.name})
    given_up = [folder.rstrip("/") for folder in context.plan.leave_behind.get(HOST_PATHS, ())]
    try:
        found = read_places(read)
    except Blocked as error:
        return [], unknown(f"the files of {node.name} are not known, because {error.what}", error.advice, cluster="source")
    kept = [*found.without_files, *_on_disks_that_stay(hardware)]
    places = {path: place for path, place in _places(found) if not _is_in(path, kept)}
    known = [folder for folder in _of_kubernetes(context, node, address, of_cluster) if not _is_in(folder, kept)] if places else []
    places = {path: place for path, place in places.items() if not _is_in(path, known)}
    limits = {path: place.limit for path, place in places.items() if not _is_in(path, given_up)}
    inside = [folder for folder in (*kept, *given_up) if _is_in(folder, limits)]
    sizes = measure(read, limits, [*_DOWNLOADS, *map(as_pattern, inside)], [*_OF_THE_PLATFORM, *known])
    data = [Data(HOST_PATHS, folder, folder, machines) for folder in given_up if any(is_within(path, folder) for path in places)]
    unread = {}
    for path, size in sizes.items():
        place = places[path]
        if size.at_least >= place.limit:
            data.append(Data(HOST_PATHS, place.name, place.what or f"{path} (at least {size_text(size.at_least)}, outside Kubernetes)", machines))
        elif size.problem:
            unread[place.name] = size.problem
    if not unread:
        return data, None
    what = f"{listed([*unread])} on {node.name} could not be measured: {next(iter(unread.values()))}"
    lines = lines_to_leave(context.plan, {HOST_PATHS: unread})
    return data, unknown(what, ["repeat the command. If you need nothing in there, add to phases/migration.yaml:", *lines], cluster="source")


def _places(found: Places) -> Iterator[tuple[str, _Place]]:
    """A later one with the same path replaces an earlier one."""
    for folder in found.folders:
        if not _OF_THE_SYSTEM.fullmatch(folder):
            yield folder, _Place(folder, _LARGE if _HAS_PROGRAMS.fullmatch(folder) and not _OF_A_SERVER.fullmatch(folder) else _SOME)
    of_pods = {use.path for use in found.uses if use.container.startswith("k8s_")}  # K3s runs with `--docker`
    users = grouped((use.path, use) for use in found.uses if not use.container.startswith("k8s_"))
    for path in found.volumes:
        if path in users or not (of_pods and _ANONYMOUS_VOLUME.fullmatch(path)):
            name = dirname(path) if path.endswith("/_data") else path
            containers = listed(sorted({use.container for use in users.get(path, ())}))
            yield path, _Place(name, _ANYTHING, f"the volume {name} of {f'the container {containers}' if containers else 'Docker or Podman'}")
    for path, uses in users.items():
        writers = sorted({use.container for use in uses if use.writes and not use.is_volume})
        if writers and data_folders({"volumes": [{"hostPath": {"path": path}}]}) and not path.startswith("/tmp"):  # noqa: S108 (on the node)
            yield path, _Place(path, _ANYTHING, f"{path} of the container {listed(writers)}")


def _on_disks_that_stay(hardware: Hardware) -> list[str]:
    """Where the disks are mounted that neither have K3s nor get Talos."""
    lost = {*disk.mounts for disk in hardware.disks if disk.has_k3s or disk.name in hardware.erased}
    return [mount for disk in hardware.disks for mount in disk.mounts if not any(is_within(other, mount) for other in lost)]


def _of_kubernetes(context: Context, node: Node, address: str, of_cluster: Sequence[Data]) -> list[str]:
    """The directories of K3s itself, and those whose objects tell what they hold."""
    k3s = read_cluster(context, "source")
    folders = [data.name.partition(":")[2] if data.key == NFS else data.name for data in of_cluster if data.key in (HOST_PATHS, NFS)]
    on_node = {data.volume for data in of_cluster}
    for volume in k3s.list("PersistentVolume"):
        folders += [value_at(volume, "spec.local.path") or value_at(volume, "spec.hostPath.path") or ""]
        if volume["metadata"]["name"] in on_node:
            folders += [(share_of(volume) or "").partition(":")[2]]
    for app in context.plan.apps:  # GitOps can have deleted the workloads of a moved app
        if isinstance(inventory := context.migration.recorded(f"app/{app}"), AppInventory):
            folders += [volume.folder for volume in inventory.folders]
    layout = longhorn_settings.layouts_of(k3s).get(node.name, longhorn_settings.Layout())
    folders += [f"{disk.path}/{part}" for disk in layout.disks for part in ("replicas", "backing-images", "engine-binaries")]
    data_dir = DATA_DIR
    with suppress(Blocked):  # `k3s-service-can-be-controlled` reports that
        data_dir = hosts_of(context).service(f"{node.name}@{address}", role="agent" if node.agent else "server").data_dir
    folders += [f"{data_dir}/{part}" for part in ("agent", "data", "server", "storage")]
    return [*dict.fromkeys(filter(None, (folder.rstrip("/") for folder in folders)))]


def _is_in(path: str, folders: Collection[str]) -> bool:
    return any(is_within(path, folder) for folder in folders)
