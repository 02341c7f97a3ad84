"""The side that has the data. It never writes to its volume."""

from __future__ import annotations

import errno
import os
import stat
import time
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from . import log, origin
from .arrivals import sync_volume
from .connection import Channel, ConnectionLost, CopyError, connect
from .frames import BLOCK, COMPLETE, DROPPED, HEADER, LENGTH, PART
from .known_checksums import AT_REST, KnownChecksums
from .tree import PART_OF_LIST, WORK, Entry, Rules, Tree, digest, scan

Frame = tuple[bytes, bytes]  # the header and the data, which belong into the same block

VERSION = 3
_SMALL = 1 << 18  # files up to this size are read with one call
_ROUNDS = 10  # three are enough unless the volume of the receiver cannot store something
_NOT_YET_REPLACED = 256 << 20  # bytes for which the receiver can hold both versions
_SHORTEST_DELAY, _LONGEST_DELAY = 0.1, 5.0  # seconds before the next attempt to connect


class Options(NamedTuple):
    """What kind of pass it is. `__main__.py` describes each one."""

    last: bool
    compare: bool
    allow_empty: bool
    keep: str
    mark: str
    expect: str | None
    since_mark: bool


def send(address: str, key: bytes, options: Options, patience: float) -> None:
    """One pass. After a broken connection it begins again and sends only what is still missing."""
    if os.path.lexists(WORK):
        raise CopyError("This volume holds an unfinished copy, so it cannot be the source of another one. Finish the copy to it first")
    reached, delay = time.monotonic(), _SHORTEST_DELAY
    checksums = KnownChecksums()
    while True:
        channel = None
        try:
            channel = connect(address, key)
            _Pass(channel, checksums, options._replace(compare=options.compare and not options.last)).run()
        except ConnectionLost as lost:
            if channel:  # it was lost only now, perhaps after hours
                reached, delay = time.monotonic(), _SHORTEST_DELAY
            elif time.monotonic() - reached > patience:
                raise
            log.warning(f"No connection to {address}: {lost}. Trying again")
            time.sleep(delay)
            delay = min(2 * delay, _LONGEST_DELAY)
        else:
            return
        finally:
            if channel:
                channel.close()


class _Pass:
    def __init__(self, channel: Channel, checksums: KnownChecksums, options: Options) -> None:
        self._channel, self._checksums, self._last, self._compare = channel, checksums, options.last, options.compare
        self._since_mark = options.since_mark
        self._at_rest_since = 0.0
        channel.send(version=VERSION, found=origin.read_mark(), **options._asdict())
        answer = channel.receive()
        self._checksums.restore(answer["known"])
        self._rules = Rules(**answer["rules"])
        self._tree = scan(self._rules)
        for path in self._tree.skipped:
            log.warning(f"{path!r} is a socket or a device and is not copied")

    def run(self) -> None:
        """The first round finds differences by size and time, all others by checksums."""
        self._send_entries()
        answer = self._round(with_checksums=False)
        if self._compare:
            self._at_rest_since = time.time() - AT_REST
            self._tree = scan(self._rules)
            sync_volume()  # so that a later write through memory changes the time of its file
            self._send_entries()
            answer = self._round(with_checksums=True)
        rounds = 1
        while self._last and not answer["sha256"]:
            if rounds == _ROUNDS:
                raise CopyError(f"The volumes still differ after {rounds} rounds: {answer['difference']}")
            if answer["unsupported"] != self._rules.unsupported:
                self._rules = self._rules._replace(unsupported=answer["unsupported"])
                self._tree = scan(self._rules)
                self._send_entries()
            answer = self._round(with_checksums=True)
            rounds += 1
        log.done(self._tree.entries, answer["sha256"], last=self._last, kept=answer["kept"])

    def _send_entries(self) -> None:
        entries = self._tree.entries
        self._channel.send(entries=len(entries))
        for start in range(0, len(entries), PART_OF_LIST):
            self._channel.send(part=entries[start : start + PART_OF_LIST])

    def _round(self, *, with_checksums: bool) -> dict[str, Any]:
        tree = self._tree
        checksums: dict[str, str] = {}
        only = origin.changed_since_mark(tree) if self._since_mark and with_checksums else None
        self._channel.send(with_checksums=with_checksums, only=only)
        if with_checksums:
            checksums = self._checksums.of(tree, only)
            if self._compare:
                self._checksums.forget_changed_since(self._at_rest_since)
            if self._last and (changed := _changed_path(tree, scan(self._rules))):
                raise CopyError(f"{changed!r} has changed during the last pass. Something still writes to the volume")
            self._channel.receive()  # the other side is ready, so that it reads at once
            self._channel.send(checksums=checksums, known=self._checksums.kept() if self._compare else {})
        wanted = self._channel.receive()
        if wanted["contents"]:
            check_space([tree.allocated[tree.entries[index].path] for index in wanted["contents"]], wanted["replaced"], wanted["free"])
            self._send_contents(tree.entries, wanted["contents"])
        answer = self._channel.receive()
        if answer["sha256"] and answer["sha256"] != digest(tree.entries, checksums):
            raise CopyError("Both sides found the volumes equal, but computed different checksums of the whole")
        return answer

    def _send_contents(self, entries: Sequence[Entry], indexes: Sequence[int]) -> None:
        progress = log.Progress("send", len(indexes), sum(entries[index].size for index in indexes))
        block: list[bytes] = []
        length = 0
        for index in indexes:
            entry = entries[index]
            try:
                for header, data in self._small_file(index, entry) or self._file(index, entry):
                    block += (header, data)
                    length += len(header) + len(data)
                    if length >= BLOCK:
                        self._channel.raise_reported_error()
                        self._channel.write(b"".join((LENGTH.pack(length), *block)))
                        progress.add(0, length)
                        block, length = [], 0
            except OSError as error:
                error.filename = entry.path
                raise
            progress.add(1, 0)
        if block:
            self._channel.write(b"".join((LENGTH.pack(length), *block)))
        self._channel.write(LENGTH.pack(0))
        progress.end()

    def _small_file(self, index: int, entry: Entry) -> Sequence[Frame]:
        """The usual case, with few system calls. Nothing if the file is large, sparse, or has changed since it was listed."""
        file = _open(entry.path) if entry.size <= _SMALL else None
        if file is None:
            return ()
        try:
            data = os.read(file, entry.size + 1)
            found = os.fstat(file)
        except IsADirectoryError:
            return ()
        finally:
            os.close(file)
        if len(data) != entry.size or found.st_mtime_ns // self._rules.granularity * self._rules.granularity != entry.mtime or is_sparse(found):
            return ()
        return ((HEADER.pack(COMPLETE, index, 0, len(data), len(data), found.st_mtime_ns), data),)

    def _file(self, index: int, entry: Entry) -> Iterator[Frame]:
        """A file that changes while it is read is left out of the first pass, and ends the last one."""
        file = _open(entry.path)
        if file is None:
            yield self._dropped(index, entry)
            return
        try:
            before = os.fstat(file)
            if not stat.S_ISREG(before.st_mode):
                yield self._dropped(index, entry)
                return
            size, mtime = before.st_size, before.st_mtime_ns
            for start, end in _extents(file, size):
                position = start
                while position < end and (part := os.pread(file, min(BLOCK, end - position), position)):
                    yield HEADER.pack(PART, index, position, len(part), size, mtime), part
                    position += len(part)
            after = os.fstat(file)
            if (after.st_size, after.st_mtime_ns) != (size, mtime):
                yield self._dropped(index, entry)
            else:
                yield HEADER.pack(COMPLETE, index, 0, 0, size, mtime), b""
        finally:
            os.close(file)

    def _dropped(self, index: int, entry: Entry) -> Frame:
        if self._last:
            raise CopyError(f"{entry.path!r} has changed while it was read. Something still writes to the volume")
        return HEADER.pack(DROPPED, index, 0, 0, 0, 0), b""


def _open(path: str) -> int | None:
    """None if there is no such file any more. Does not wait for a FIFO that has taken its place."""
    try:
        return os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENXIO):
            return None
        raise


def check_space(sizes: Sequence[int], replaced: int, free: int) -> None:
    """`replaced`: bytes of the old versions. They are deleted soon after the new ones have arrived."""
    needed = sum(sizes) - max(0, replaced - max([*sizes, _NOT_YET_REPLACED]))
    if needed > free:
        raise CopyError(f"The volume of the receiver has {free:,} bytes free, but {needed:,} are needed")


def is_sparse(found: os.stat_result) -> bool:
    return found.st_blocks * 512 < found.st_size


def _extents(file: int, size: int) -> Iterator[tuple[int, int]]:
    """The parts of a file that are not holes."""
    end = 0
    while end < size:
        try:
            start = os.lseek(file, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:  # a hole up to the end
                return
            raise
        end = min(os.lseek(file, start, os.SEEK_HOLE), size)
        yield start, end


def _changed_path(before: Tree, after: Tree) -> str | None:
    if before.entries == after.entries and before.inodes == after.inodes:
        return None
    old, new = ({entry.path: (entry, tree.inodes.get(entry.path)) for entry in tree.entries} for tree in (before, after))
    return next(path for path in [*old, *new] if old.get(path) != new.get(path))
