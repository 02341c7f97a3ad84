"""The blocks of a file as they were before a copy changed it in place.

They are in one file: the earlier size, and then a record for each block. A block is on the disk before it is replaced. So a record that a crash has
cut off belongs to a block that is still in its place.
"""

from __future__ import annotations

import os
import struct
import zlib
from array import array
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from . import disk
from .blocks import BLOCK

_SIZE = struct.Struct("!Q")
_RECORD = struct.Struct("!III")  # the number of the block, the length of the data that follows (0 for zeros), and a CRC-32 of both and the data
_ZEROS = bytes(BLOCK)
HEADER = _SIZE.size  # bytes before the first record
STEP = 32  # blocks that are moved between two syncs


def _record(number: int, data: bytes) -> bytes:
    return _RECORD.pack(number, len(data), zlib.crc32(data, zlib.crc32(b"%d %d" % (number, len(data))))) + data


class Record(NamedTuple):
    """One saved block. Its data is empty if it has only zeros."""

    number: int
    data: bytes

    @property
    def length(self) -> int:
        return _RECORD.size + len(self.data)


def read_size(file: int) -> int:
    """The size of the earlier file, from the header."""
    return int(_SIZE.unpack(disk.read(file, HEADER, 0))[0])


def read_record(file: int, position: int) -> Record | None:
    """The record at this position. None if the file ends there, or if the record is cut off or damaged."""
    found = disk.read(file, _RECORD.size + BLOCK, position)
    if len(found) < _RECORD.size:
        return None
    number, length, _ = _RECORD.unpack_from(found)
    data = found[_RECORD.size : _RECORD.size + length]
    return Record(number, data) if found.startswith(_record(number, data)) else None


class SavedBlocks:
    def __init__(self, path: bytes, size: int = 0) -> None:
        """`size`: that of the earlier file, unless `path` has it already."""
        self._path, self.size = path, size
        self._positions = array("Q")  # where each record begins
        self._end = 0
        self._is_saved = bytearray(size // BLOCK + 1)
        if os.path.exists(path) and os.path.getsize(path) >= HEADER:
            self._load()

    def _load(self) -> None:
        with disk.opened(self._path) as file:
            os.fsync(file)  # a process can have ended between its write and its sync
            self.size = max(self.size, read_size(file))  # a crash can leave zeros
            self._is_saved, self._end = bytearray(self.size // BLOCK + 1), HEADER
            while record := read_record(file, self._end):
                self._is_saved[record.number] = 1
                self._positions.append(self._end)
                self._end += record.length

    def unsaved(self, runs: Iterable[tuple[int, int]]) -> list[int]:
        """The numbers of the blocks of the earlier file in these offsets and lengths that are not saved yet."""
        numbers = (number for offset, length in runs for number in range(offset // BLOCK, -(-min(offset + length, self.size) // BLOCK)))
        return [number for number in dict.fromkeys(numbers) if not self._is_saved[number]]

    def save(self, file: int, runs: Iterable[tuple[int, int]]) -> None:
        """When it returns, these parts of `file` may be replaced."""
        numbers = self.unsaved(runs)
        if not numbers and self._end:
            return
        is_new = not self._end
        with disk.opened(self._path, os.O_WRONLY | os.O_CREAT, 0o600) as saved:
            os.ftruncate(saved, self._end)
            if is_new:
                disk.write(saved, _SIZE.pack(self.size), 0)
                self._end = HEADER
            for number in numbers:
                data = disk.read(file, BLOCK, number * BLOCK)
                record = _record(number, b"" if _ZEROS.startswith(data) else data)
                disk.write(saved, record, self._end)
                self._is_saved[number] = 1
                self._positions.append(self._end)
                self._end += len(record)
            os.fsync(saved)
        if is_new:
            disk.sync_names(os.path.dirname(self._path))

    def shorten(self, file: int, wanted: int) -> None:
        """Moves what `file` has beyond this size here. It works in steps, so that a full volume has room for it."""
        self.save(file, [])
        size = os.fstat(file).st_size
        while size > wanted:
            shorter = max(wanted, size - STEP * BLOCK)
            self.save(file, [(shorter, size - shorter)])
            os.ftruncate(file, size := shorter)

    def runs(self) -> Iterator[tuple[int, int]]:
        return ((number * BLOCK, BLOCK) for number, is_saved in enumerate(self._is_saved) if is_saved)

    def put_back(self, path: bytes, *, consume: bool) -> None:
        """Gives the file its earlier contents. With `consume` each block leaves the saved ones, so that a full volume has room for it."""
        if not self._end:
            return
        with disk.opened(path, os.O_WRONLY) as file, disk.opened(self._path, os.O_RDWR if consume else os.O_RDONLY) as saved:
            os.ftruncate(file, self.size)
            for first in reversed(range(0, len(self._positions), STEP)):
                for number, data in filter(None, (read_record(saved, position) for position in self._positions[first : first + STEP])):
                    disk.write_sparsely(file, data.ljust(BLOCK, b"\0")[: self.size - number * BLOCK], number * BLOCK)
                if consume:
                    os.fsync(file)
                    os.ftruncate(saved, self._positions[first])
            os.fsync(file)
