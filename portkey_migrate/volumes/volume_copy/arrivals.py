"""Puts files in their place. A file is complete, and on the disk, before it gets its name.

New files are first written to a folder of their own on the same volume. Thousands of them are synced with one call and then renamed, which a thread
does while the next ones arrive.
"""

from __future__ import annotations

import ctypes
import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor

from .connection import Channel
from .frames import COMPLETE, DROPPED, HEADER, LENGTH
from .log import Progress
from .tree import WORK, Entry, Rules, remove_other_attributes, set_metadata

_INCOMING = f"{WORK}/incoming"
#: What was in the way of a file or folder. It is deleted together with `WORK`, when both volumes are equal.
_DISPLACED = f"{WORK}/displaced"
#: At least this much is synced together.
_BATCH_FILES, _BATCH_BYTES = 4096, 128 << 20
_PERMISSIONS = 0o777
_TIME = 1_234_567_891_123_456_789


def sync_volume() -> None:
    """Only this volume. `os.sync` would wait for all disks of the machine."""
    folder = os.open(".", os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(folder):
            code = ctypes.get_errno()
            raise OSError(code, os.strerror(code))
    finally:
        os.close(folder)


def finish(root: Entry) -> None:
    """The copy is complete. Only now the volume can be used, also as a source."""
    sync_volume()
    shutil.rmtree(WORK)
    set_metadata(".", root, root.mtime)
    sync_volume()


def remove(path: str) -> None:
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path)
    elif os.path.lexists(path):  # it may have gone with its folder
        os.unlink(path)


class Arrivals:
    def __init__(self) -> None:
        self.save: Callable[[str], None] = lambda _: None  # called with a path before it is replaced
        os.umask(0)
        shutil.rmtree(_INCOMING, ignore_errors=True)
        os.makedirs(_DISPLACED, exist_ok=True)
        os.mkdir(_INCOMING)
        for folder in (WORK, _INCOMING):
            os.chmod(folder, 0o700)
            # New files would inherit a default ACL, and the group if the root folder has the set-group-ID bit.
            if "system.posix_acl_default" in os.listxattr(folder):
                os.removexattr(folder, "system.posix_acl_default")
        self._count = 1 + max(map(int, os.listdir(_DISPLACED)), default=0)  # nothing that was displaced before is overwritten

    def granularity(self) -> int:
        """ext4 with small inodes stores whole seconds, for example."""
        os.utime(_INCOMING, ns=(_TIME, _TIME))
        stored = os.stat(_INCOMING).st_mtime_ns
        return next((step for step in (1, 100, 1000, 10**6, 10**9) if _TIME // step * step == stored), 2 * 10**9)

    def make_folder(self, path: str) -> None:
        try:
            os.mkdir(path, 0o700)
        except FileExistsError:
            if os.path.islink(path) or not os.path.isdir(path):
                self.save(path)
                if os.path.lexists(path):
                    self._displace(path)
                os.mkdir(path, 0o700)

    def apply(self, entry: Entry, rules: Rules) -> set[str]:
        """Everything but the contents of a file. Returns the extended attributes that this volume cannot store."""
        if entry.kind in ("file", "folder"):
            remove_other_attributes(entry.path, entry, rules)
            return set_metadata(entry.path, entry, entry.mtime)
        self._place(entry)
        return set()

    def _place(self, entry: Entry) -> None:
        """A symlink, a FIFO or a further name of a file."""
        self._count += 1
        name = f"{_INCOMING}/other-{self._count}"
        if entry.kind == "hardlink":
            try:
                os.link(entry.link, name, follow_symlinks=False)
            except FileNotFoundError:  # left out of the first pass
                return
        else:
            if entry.kind == "symlink":
                os.symlink(entry.link, name)
            else:
                os.mkfifo(name)
            set_metadata(name, entry, entry.mtime)
        self._rename(name, entry.path)

    def receive(self, channel: Channel, entries: Sequence[Entry], progress: Progress) -> set[str]:
        """All files that the sender has announced. Returns the extended attributes that this volume cannot store."""
        unsupported: set[str] = set()
        batch: list[tuple[str, str]] = []
        unsynced = 0
        with ThreadPoolExecutor(1) as pool:
            renaming: Future[None] = pool.submit(self._commit, [])
            while length := LENGTH.unpack(channel.read(LENGTH.size))[0]:
                complete = [
                    (f"{_INCOMING}/{index}", entries[index].path) for index in _write_block(memoryview(channel.read(length)), entries, unsupported)
                ]
                batch += complete
                progress.add(len(complete), length)
                unsynced += length
                if (unsynced >= _BATCH_BYTES or len(batch) >= _BATCH_FILES) and renaming.done():
                    renaming.result()
                    renaming = pool.submit(self._commit, batch)
                    batch, unsynced = [], 0
            renaming.result()
        self._commit(batch)
        progress.end()
        return unsupported

    def _commit(self, batch: Sequence[tuple[str, str]]) -> None:
        sync_volume()
        for name, path in batch:
            self._rename(name, path)

    def _rename(self, name: str, path: str) -> None:
        self.save(path)
        try:
            os.rename(name, path)
        except IsADirectoryError:
            self._displace(path)
            os.rename(name, path)

    def _displace(self, path: str) -> None:
        os.rename(path, f"{_DISPLACED}/{self._count}")
        self._count += 1


def _write_block(block: memoryview, entries: Sequence[Entry], unsupported: set[str]) -> Iterator[int]:
    """Yields the place in the list of each file that is complete."""
    position = 0
    while position < len(block):
        kind, index, offset, length, size, mtime = HEADER.unpack_from(block, position)
        position += HEADER.size
        data = block[position : position + length]
        position += length
        entry, name = entries[index], f"{_INCOMING}/{index}"
        if kind == DROPPED:
            if os.path.lexists(name):
                os.unlink(name)
            continue
        file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, entry.mode & _PERMISSIONS)
        try:
            while data:
                written = os.pwrite(file, data, offset)
                data, offset = data[written:], offset + written
            if kind == COMPLETE:
                if size != length:
                    os.ftruncate(file, size)  # for a hole at the end
                if entry.uid or entry.gid or entry.mode > _PERMISSIONS or entry.attributes:
                    unsupported |= set_metadata(file, entry, mtime)
                else:  # as above, but a new file already has this owner and mode
                    os.utime(file, ns=(mtime, mtime))
                yield index
        finally:
            os.close(file)
