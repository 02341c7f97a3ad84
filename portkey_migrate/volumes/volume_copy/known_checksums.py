"""Checksums of a tree. A file that has not been written since the last time is not read again.

A later pass can use them too. The receiver keeps those of both sides in the unfinished copy.
"""

from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from .hashing import checksums
from .log import Progress
from .tree import Inode, Tree

#: Seconds since the last change after which no call that writes a file is still running. Such a call changes the time only when it begins.
AT_REST = 600.0
#: The types of ext4, XFS and Btrfs, see statfs(2). They also change the time for a write through memory, if that part of the file was on the disk.
_RECORD_EACH_CHANGE = {0xEF53, 0x58465342, 0x9123683E}


class KnownChecksums:
    def __init__(self) -> None:
        self._known: dict[str, tuple[Inode, str]] = {}

    def of(self, tree: Tree, only: Collection[str] | None = None) -> dict[str, str]:
        """By path, for each file, or for those in `only`."""
        wanted = tree.inodes if only is None else set(only)
        sizes = {entry.path: entry.size for entry in tree.entries if entry.kind == "file" and entry.path in wanted}
        unknown = {path: size for path, size in sizes.items() if path not in self._known or self._known[path][0] != tree.inodes[path]}
        progress = Progress("compare", len(unknown), sum(unknown.values()))
        found = checksums(unknown, progress.add)
        progress.end()
        self._known = {path: (tree.inodes[path], found[path] if path in found else self._known[path][1]) for path in sizes}
        return {path: checksum for path, (_, checksum) in self._known.items()}

    def forget_changed_since(self, seconds: float) -> None:
        """A write that was still running could change the contents later, but not the time."""
        self._known = {path: (inode, checksum) for path, (inode, checksum) in self._known.items() if inode.ctime < seconds * 1e9}

    def kept(self) -> dict[str, Any]:
        """What `restore` needs. Another file system can be mounted in a folder of the volume. It was not checked, and not synced."""
        device = os.lstat(".").st_dev
        files = {path: [*inode, checksum] for path, (inode, checksum) in self._known.items() if checksum and inode.device == device}
        return {"boot": _boot(), "files": files} if records_each_change() else {}

    def restore(self, kept: Mapping[str, Any]) -> None:
        """After a crash of the machine, a file can have new contents with its old time."""
        if not self._known and kept.get("boot") == _boot():
            self._known = {path: (Inode(*inode), checksum) for path, (*inode, checksum) in kept["files"].items()}


def records_each_change() -> bool:
    """Whether the file system of this volume changes the ctime of a file with each change of its contents."""
    answer = ctypes.create_string_buffer(512)
    failed = ctypes.CDLL(None).statfs(b".", answer)
    return not failed and int.from_bytes(answer.raw[: ctypes.sizeof(ctypes.c_long)], sys.byteorder) in _RECORD_EACH_CHANGE


def _boot() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
