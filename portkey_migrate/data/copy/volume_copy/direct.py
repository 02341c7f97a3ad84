"""Writes a large new file past the page cache. Filling the cache can cost more processor time than the checksums, and evicts what apps need."""

from __future__ import annotations

import errno
import mmap
import os
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import cache

from . import disk
from .blocks import PIECE

_PART, _PARTS = 4 * PIECE, 3  # one call keeps a disk busy, and the next parts arrive meanwhile
_WRITER = ThreadPoolExecutor(1)


@cache
def _buffers() -> deque[memoryview]:
    """They begin at a page, as `O_DIRECT` demands. Only one file is written at a time."""
    return deque(memoryview(mmap.mmap(-1, _PART, flags=mmap.MAP_PRIVATE)) for _ in range(_PARTS))


class DirectFile:
    """Takes whole pieces. They are in the file when `close` has returned."""

    def __init__(self, file: int) -> None:
        self._file, self._buffers = file, _buffers()
        self._writes: deque[Future[None]] = deque()
        self._offset = self._filled = 0

    @classmethod
    def open(cls, path: bytes) -> DirectFile | None:
        """None if the file system is better off with its cache."""
        if disk.file_system_type() not in disk.WRITE_DIRECTLY:
            return None
        try:
            return cls(os.open(path, os.O_WRONLY | os.O_NOFOLLOW | os.O_DIRECT))
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise
            return None

    def buffer_for(self, offset: int) -> memoryview:
        """Where the piece at `offset` belongs. Only `add` makes it count."""
        if self._filled == _PART or offset != self._offset + self._filled:
            self._write()
            self._offset = offset
        return self._buffers[0][self._filled : self._filled + PIECE]

    def add(self) -> None:
        self._filled += PIECE

    def _write(self) -> None:
        if self._filled:
            self._writes.append(_WRITER.submit(disk.write, self._file, self._buffers[0][: self._filled], self._offset))
            self._buffers.rotate(-1)
            self._filled = 0
        if len(self._writes) == _PARTS:  # the oldest one has the buffer that is next
            self._writes.popleft().result()

    def close(self) -> None:
        try:
            self._write()
            for write in self._writes:
                write.result()
        finally:
            wait(self._writes)
            os.close(self._file)
