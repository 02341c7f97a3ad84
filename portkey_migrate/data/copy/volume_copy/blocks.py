"""The checksums of contents.

A file of at most one block has the SHA-256 of its contents as its checksum. A larger one has the SHA-256 of the SHA-256 of each of its blocks. These
are stored and sent one segment at a time. A hole counts as zeros, but is not read.
"""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from hashlib import sha256
from itertools import islice

from . import disk

#: If one page of 8 KiB in a hundred has changed, 4 % of the blocks have. The checksums take 0.1 % of the size of a file.
BLOCK = 32 << 10
SEGMENT = 1024 * BLOCK
PIECE = 32 * BLOCK  # read with one call
HASH = 32  # bytes
ZEROS = sha256(bytes(BLOCK)).digest()
#: The offset, the data (None for a hole), and the checksums of its blocks.
Piece = tuple[int, bytes | None, bytes]
_CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else 1  # `migrate unpatch` imports this module on macOS too
_THREADS = min(max(_CORES // 2, 1), 4)  # the other cores are for the app and for TLS
_READERS = ThreadPoolExecutor(_THREADS)


def of_data(data: bytes | memoryview) -> bytes:
    view = memoryview(data)
    return b"".join([sha256(view[start : start + BLOCK]).digest() for start in range(0, len(data), BLOCK)])


def of_hole(length: int) -> bytes:
    whole, rest = divmod(length, BLOCK)
    return ZEROS * whole + (sha256(bytes(rest)).digest() if rest else b"")


def pieces(file: int, start: int, end: int, *, is_sparse: bool) -> Iterator[Piece]:
    """It ends early if the file does. Threads read the next pieces meanwhile: one core computes less than a fast disk delivers."""
    ahead: deque[Future[Piece | None]] = deque()
    parts = _parts(file, start, end, is_sparse=is_sparse)
    if end - start <= PIECE or _THREADS == 1:
        while (part := next(parts, None)) and (piece := _piece(file, *part)):
            yield piece
        return
    try:
        while True:
            ahead += (_READERS.submit(_piece, file, *part) for part in islice(parts, _THREADS + 1 - len(ahead)))
            if not ahead or (piece := ahead.popleft().result()) is None:
                return
            yield piece
    finally:
        wait(ahead)  # the file may be closed next


def _parts(file: int, start: int, end: int, *, is_sparse: bool) -> Iterator[tuple[int, int, bool]]:
    """The offset and the length of each, and whether it is a hole."""
    while start < end:
        data_begins = disk.next_data(file, start) if is_sparse else start
        hole = end - start if data_begins >= end else (data_begins - start) // BLOCK * BLOCK
        length = hole or min(PIECE, end - start)
        yield start, length, bool(hole)
        start += length


def _piece(file: int, start: int, length: int, is_hole: bool) -> Piece | None:  # noqa: FBT001 - as `_parts` yields it
    if is_hole:
        return start, None, of_hole(length)
    data = disk.read(file, length, start)
    return (start, data, of_data(data)) if len(data) == length else None


def of_range(file: int, start: int, end: int, *, is_sparse: bool) -> bytes:
    return b"".join([hashes for _, _, hashes in pieces(file, start, end, is_sparse=is_sparse)])
