"""What a trial leaves free for the live apps, on K3s and on Talos. Each limit is above that of the kubelet (facts/kubernetes#evictions).

| a folder is on | what stays free |
|---|---|
| the disk of the node's images or Pods | 20%, and 10% of the inodes |
| another disk or a share, which other volumes use too | 20%, but at most 5 GiB. The kubelet evicts nothing for it |
| a file system of its own, as from Ceph or Longhorn | nothing |

The probe of a trial includes the text of this file. So it imports only from the standard library, and not from `__future__`.
"""

import os
from collections.abc import Sequence
from pathlib import Path

_PART_OF_DISK = 0.2
_PART_OF_INODES = 0.1
_MOST_OF_OTHER_DISK = 5 << 30
_PART_OF_MEMORY = 0.05
_LEAST_MEMORY = 256 << 20
#: In a container, the first path is on the disk of the images, and the second one on that of the kubelet.
_ON_THE_NODE = ("/", "/etc/hosts")
_SHARES = ("nfs", "cifs", "smb")  # each of their folders is mounted as a root
_MOUNTS = Path("/proc/self/mountinfo")
_MEMORY = Path("/proc/meminfo")


def spare_bytes(folder: str) -> int:
    """How many bytes a trial may still write to a folder."""
    disk = os.statvfs(folder)
    return disk.f_bavail * disk.f_frsize - _reserve_of(folder)


def shortage(volumes: Sequence[str] = ()) -> str:
    """What this node, or the disk of one of these folders, has too little of; "" if nothing. It continues "The node has"."""
    for folder in (*_ON_THE_NODE, *volumes):
        disk = os.statvfs(folder)
        free = disk.f_bavail * disk.f_frsize
        if free < (reserve := _reserve_of(folder)):
            return _too_little(free, "free on its disk" if folder in _ON_THE_NODE else "free on the disk of its volumes", reserve)
        if folder in _ON_THE_NODE and disk.f_favail < _PART_OF_INODES * disk.f_files:
            return f"less than {_PART_OF_INODES:.0%} of its inodes free, which a trial leaves to the live apps"
    return _shortage_of_memory()


def _shortage_of_memory() -> str:
    memory = {words[0].rstrip(":"): int(words[1]) << 10 for words in map(str.split, _MEMORY.read_text(encoding="ascii").splitlines())}
    reserve = max(int(_PART_OF_MEMORY * memory["MemTotal"]), _LEAST_MEMORY)
    if memory["MemAvailable"] < reserve:
        return _too_little(memory["MemAvailable"], "of free memory", reserve)
    # Unlike the kernel, the kubelet counts the active part of the file cache as used.
    for_kubelet = memory["MemTotal"] - memory["AnonPages"] - memory["Shmem"] - memory["Active(file)"]
    return _too_little(for_kubelet, "of free memory", _LEAST_MEMORY) if for_kubelet < _LEAST_MEMORY else ""


def _too_little(free: int, what: str, reserve: int) -> str:
    return f"{free >> 20:,} MiB {what}, and a trial leaves {reserve >> 20:,} MiB to the live apps"


def _reserve_of(folder: str) -> int:
    """The root of a container is an overlay with a device number of its own, so only the size shows which disk it is on."""
    size = _size_of(folder)
    part = int(_PART_OF_DISK * size)
    if size in map(_size_of, _ON_THE_NODE):
        return part
    return 0 if _is_whole_file_system(folder) else min(part, _MOST_OF_OTHER_DISK)


def _size_of(folder: str) -> int:
    disk = os.statvfs(folder)
    return disk.f_blocks * disk.f_frsize


def _is_whole_file_system(folder: str) -> bool:
    path = os.path.realpath(folder)
    for line in reversed(_MOUNTS.read_text(encoding="utf-8", errors="replace").splitlines()):
        mount, _, file_system = line.partition(" - ")
        root, mount_point = mount.split()[3:5]
        if mount_point == path:
            return root == "/" and not file_system.startswith(_SHARES)
    return False
