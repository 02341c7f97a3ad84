"""Asks the sender for the contents that a plan wants, and writes them. `departures.py` is the other side.

A file of at most one block is replaced as a whole. A larger one is changed in place, so whatever has arrived of it is not sent again after a
broken connection. The checksums are always computed here, from what is written.
"""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from hashlib import sha256
from typing import NamedTuple

from . import blocks, disk
from .blocks import BLOCK, HASH, PIECE, SEGMENT
from .changes import Changes
from .connection import Channel
from .direct import DirectFile
from .index import ASSUMED, Index, Row, row_of
from .plan import WANTED, Plan
from .saved_blocks import SavedBlocks
from .tree import HEADER, SECOND, WORK, describe, path_of

_FILES = 256  # in one question
_QUESTIONS, _AHEAD = 32, 4 * SEGMENT  # that may be unanswered, and their bytes
_PRIVATE = f"{WORK}/private".encode()
_CREATE = os.O_RDWR | os.O_CREAT | os.O_EXCL


class Wanted(NamedTuple):
    """A file of the sender, and the receiver's file with which it is compared."""

    key: bytes
    size: int
    allocated: int
    meta: bytes
    base: bytes | None
    base_size: int
    base_allocated: int
    base_content: bytes | None


class Segment(NamedTuple):
    file: Wanted
    start: int
    hashes: bytes  # of the base; empty for a hole


Question = list[Wanted] | Segment


def answers(channel: Channel, index: Index, plan: Plan, *, is_trial: bool) -> Iterator[Question]:
    """Asks ahead, and yields each question when its answer is the next thing to read. In a trial the answers have no data."""
    channel.send(totals=plan.totals(), is_trial=is_trial)
    asked: deque[tuple[Question, int]] = deque()
    ahead = 0
    for question in _questions(index):
        if isinstance(question, Segment):
            file = question.file
            channel.send(segment=(file.key, file.size, file.allocated < file.size, question.start, question.hashes))
            size = min(file.size - question.start, SEGMENT)
        else:
            channel.send(small=[(file.key, file.size, _checksum_of_base(file) if file.base else b"") for file in question])
            size = PIECE
        asked.append((question, size))
        ahead += size
        while len(asked) > _QUESTIONS or ahead > _AHEAD:
            ahead -= asked[0][1]
            yield asked.popleft()[0]
    yield from (question for question, _ in asked)


def _questions(index: Index) -> Iterator[Question]:
    small: list[Wanted] = []
    size = 0
    for file in _wanted_files(index):
        if file.size > BLOCK:
            for start in range(0, file.size, SEGMENT):
                yield Segment(file, start, _hashes_of_base(index, file, start))
            continue
        small.append(file)
        size += file.size
        if len(small) == _FILES or size >= PIECE:
            yield small
            small, size = [], 0
    if small:
        yield small


def _wanted_files(index: Index) -> Iterator[Wanted]:
    """Those that shrink come first, so that a full volume has room for those that grow."""
    columns = "size, allocated, meta, base, base_size, base_allocated, base_content"
    for condition in ("allocated < base_allocated", "allocated >= base_allocated"):
        yield from map(Wanted._make, index.rows(columns, "theirs", f"{WANTED} AND {condition}"))


def _checksum_of_base(file: Wanted) -> bytes:
    if file.base is None or file.base_size != file.size:
        return b""
    if file.base_content not in (None, ASSUMED):
        return file.base_content or b""
    with disk.opened(path_of(file.base)) as base:
        return sha256(disk.read(base, file.size, 0)).digest()


def _hashes_of_base(index: Index, file: Wanted, start: int) -> bytes:
    end = min(start + SEGMENT, file.base_size, file.size)
    if file.base is None or start >= end:
        return b""
    hashes: bytes | None = index.value("SELECT hashes FROM blocks WHERE key = ? AND start = ?", file.base, start)
    if hashes is None:
        with disk.opened(path_of(file.base)) as base:
            hashes = blocks.of_range(base, start, end, is_sparse=file.base_allocated < file.base_size)
        if end == min(start + SEGMENT, file.base_size):
            _store_hashes(index, file.base, start, hashes, is_sparse=file.base_allocated < file.base_size)
    return b"" if file.allocated < file.size and hashes == blocks.of_hole(SEGMENT) else hashes[: -(-(end - start) // BLOCK) * HASH]


def _store_hashes(index: Index, key: bytes, start: int, hashes: bytes, *, is_sparse: bool) -> None:
    if is_sparse and hashes == blocks.of_hole(SEGMENT):  # it is found again without reading, and a sparse file can have terabytes of it
        index.execute("DELETE FROM blocks WHERE key = ? AND start = ?", (key, start))
    else:
        index.execute("REPLACE INTO blocks VALUES (?, ?, ?)", (key, start, hashes))


class Arrivals:
    def __init__(self, channel: Channel, index: Index, changes: Changes) -> None:
        self._channel, self._index, self._changes = channel, index, changes
        self._buffer = memoryview(bytearray(2 * PIECE))
        self._large: _LargeFile | None = None
        self._owner = (os.geteuid(), os.getegid())

    def receive(self, plan: Plan, watch: Callable[[], None] | None = None) -> None:
        """`watch`: is called before each part, and can end the pass with an error."""
        try:
            for question in answers(self._channel, self._index, plan, is_trial=False):
                if watch is not None:
                    watch()
                if isinstance(question, Segment):
                    self._segment(question)
                else:
                    self._small_files(question, self._channel.receive()["files"])
        finally:
            if self._large is not None:
                self._large.close()

    def _small_files(self, files: Sequence[Wanted], contents: Sequence[bytes | bool]) -> None:
        replaced = [file.key for file, data in zip(files, contents, strict=True) if file.base and isinstance(data, bytes)]
        if replaced:
            _distrust(self._index, replaced)
            self._changes.remove(replaced)
        rows = []
        for file, data in zip(files, contents, strict=True):
            if isinstance(data, bytes):
                rows.append(self._create(file, data))
            elif data:
                rows.append(self._changes.apply(file.key, file.meta, _checksum_of_base(file)))
        self._index.put(rows)

    def _create(self, file: Wanted, data: bytes) -> Row:
        """The usual case takes few system calls: a new file has nearly all of its metadata already."""
        mode, uid, gid, seconds, nanoseconds, size, _ = HEADER.unpack_from(file.meta)
        try:
            new = os.open(path_of(file.key), _CREATE, mode & 0o777)
        except FileExistsError:
            self._changes.make_way(file.key)
            new = os.open(path_of(file.key), _CREATE, mode & 0o777)
        try:
            if file.allocated < size:
                os.ftruncate(new, len(data))
                disk.write_sparsely(new, data, 0)
            elif data:
                disk.write(new, data, 0)
            mtime = seconds * SECOND + nanoseconds
            try:
                if (uid, gid) != self._owner:
                    os.fchown(new, uid, gid)
                os.utime(new, ns=(mtime, mtime))
            except PermissionError:
                pass  # `apply` tries it again, and names the file
            found = os.fstat(new)
            if describe(new, found, found.st_mtime_ns) == file.meta:
                return row_of(file.key, found, file.meta, sha256(data).digest())
        finally:
            os.close(new)
        return self._changes.apply(file.key, file.meta, sha256(data).digest())

    def _segment(self, segment: Segment) -> None:
        answer = self._channel.receive()
        if "gone" in answer:
            return
        if self._large is None:
            self._large = _LargeFile(segment.file, self._index, self._changes)
        self._large.begin_segment(segment)
        while True:
            if not self._large.receive_directly(answer["runs"], self._channel):
                data = self._buffer[: sum(length for _, length in answer["runs"])]
                self._channel.read_into(data)
                self._large.write(answer["runs"], data)
            if answer["is_last"]:
                break
            answer = self._channel.receive()
        if self._large.end_segment():
            self._large = None


def _distrust(index: Index, keys: Sequence[bytes]) -> None:
    """Before files are written. A write in the same tick of the clock as the one before would leave the stamp as it is."""
    index.database.executemany("UPDATE entries SET stamp = CAST(stamp || '?' AS BLOB), content = NULL WHERE key = ?", zip(keys))
    index.database.commit()


class _LargeFile:
    """A file while its segments arrive. It is opened for writing only if something differs."""

    def __init__(self, wanted: Wanted, index: Index, changes: Changes) -> None:
        self._wanted, self._index, self._changes = wanted, index, changes
        self._path, self._is_sparse = path_of(wanted.key), wanted.allocated < wanted.size
        self._file: int | None = None
        self._direct: DirectFile | None = None
        self._saved: SavedBlocks | None = None
        self._whole, self._hashes, self._start, self._end = sha256(), bytearray(), 0, 0

    def close(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None
        direct, self._direct = self._direct, None
        if direct is not None:
            direct.close()

    def begin_segment(self, segment: Segment) -> None:
        wanted = self._wanted
        self._start, self._end = segment.start, min(segment.start + SEGMENT, wanted.size)
        self._hashes = bytearray(segment.hashes + blocks.of_hole(self._end - self._start)[len(segment.hashes) :])
        if wanted.base_size != wanted.size:
            file = self._writable()
            boundary = min(wanted.base_size, wanted.size) // BLOCK * BLOCK
            if wanted.base and self._start <= boundary < self._end:
                self._read_back(file, boundary, min(BLOCK, self._end - boundary))

    def receive_directly(self, runs: Sequence[tuple[int, int]], channel: Channel) -> bool:
        """Reads and writes a whole piece of a new file. False: these runs are something else."""
        if self._direct is None or len(runs) != 1 or runs[0][1] != PIECE:
            return False
        data = self._direct.buffer_for(runs[0][0])
        channel.read_into(data)
        self._direct.add()
        self._hash(runs[0][0], data)
        return True

    def write(self, runs: Sequence[tuple[int, int]], data: memoryview) -> None:
        if not runs:
            return
        file = self._writable()
        if self._saved is not None:
            self._saved.save(file, runs)
        for offset, length in runs:
            (disk.write_sparsely if self._is_sparse else disk.write)(file, data[:length], offset)
            self._read_back(file, offset, length)
            data = data[length:]

    def _read_back(self, file: int, offset: int, length: int) -> None:
        self._hash(offset, disk.read(file, length, offset))

    def _hash(self, offset: int, data: bytes | memoryview) -> None:
        position, hashes = (offset - self._start) // BLOCK * HASH, blocks.of_data(data)
        self._hashes[position : position + len(hashes)] = hashes

    def end_segment(self) -> bool:
        """Returns whether the file is complete."""
        key = self._wanted.key
        self._whole.update(self._hashes)
        _store_hashes(self._index, key, self._start, bytes(self._hashes), is_sparse=self._is_sparse)
        if self._file is not None and self._wanted.size > PIECE:
            disk.begin_to_write(self._file)
        if self._end < self._wanted.size:
            return False
        self.close()
        if self._wanted.base_size > self._wanted.size:
            self._index.execute("DELETE FROM blocks WHERE key = ? AND start >= ?", (key, self._end))
        self._index.put([self._changes.apply(key, self._wanted.meta, self._whole.digest())])
        return True

    def _writable(self) -> int:
        if self._file is None:
            self._file = self._open_base() if self._wanted.base else self._create()
            self._resize(self._file)
            if not self._wanted.base and not self._is_sparse and self._wanted.size > SEGMENT:
                self._direct = DirectFile.open(self._path)
        return self._file

    def _create(self) -> int:
        self._changes.make_way(self._wanted.key)
        file = os.open(self._path, _CREATE, 0o600)
        key, stamp, *rest = row_of(self._wanted.key, os.fstat(file), b"", None)
        self._index.put([(key, stamp + b"?", *rest)])  # so that the next scan drops the checksums of its blocks, if it stays incomplete
        return file

    def _open_base(self) -> int:
        key, found, kept = self._wanted.key, os.lstat(self._path), self._changes.kept
        names = "SELECT key FROM entries WHERE inode = (SELECT inode FROM entries WHERE key = ?)"
        keys = [name for (name,) in self._index.execute(names, (key,))] or [key]
        _distrust(self._index, keys)
        if found.st_nlink > len(keys):  # its other names are kept files, or outside the volume, and must not change
            disk.remove(_PRIVATE)
            disk.copy_contents(self._path, _PRIVATE)
            if kept is not None:
                kept.take(self._path)
            os.rename(_PRIVATE, self._path)
        elif kept is not None:
            self._saved = kept.before_change(self._path, found)
        return os.open(self._path, os.O_RDWR | os.O_NOFOLLOW)

    def _resize(self, file: int) -> None:
        if self._saved is not None:
            self._saved.shorten(file, self._wanted.size)
        if os.fstat(file).st_size != self._wanted.size:
            os.ftruncate(file, self._wanted.size)
