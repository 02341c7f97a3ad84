"""The checksums of contents.

A file of at most one block has the SHA-256 of its contents as its checksum. A larger one has the SHA-256 of the SHA-256 of each of its blocks. These
are stored and sent one segment at a time. A hole counts as zeros, but is not read.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256

from . import disk

#: If one page of 8 KiB in a hundred has changed, 4 % of the blocks have. The checksums take 0.1 % of the size of a file.
BLOCK = 32 << 10
SEGMENT = 1024 * BLOCK
PIECE = 32 * BLOCK  # read with one call
HASH = 32  # bytes
ZEROS = sha256(bytes(BLOCK)).digest()


def of_data(data: bytes) -> bytes:
    view = memoryview(data)
    return b"".join([sha256(view[start : start + BLOCK]).digest() for start in range(0, len(data), BLOCK)])


def of_hole(length: int) -> bytes:
    whole, rest = divmod(length, BLOCK)
    return ZEROS * whole + (sha256(bytes(rest)).digest() if rest else b"")


def pieces(file: int, start: int, end: int, *, is_sparse: bool) -> Iterator[tuple[int, bytes | None, bytes]]:
    """The offset, the data (None for a hole) and the checksums of each piece. It ends early if the file does."""
    while start < end:
        data_begins = disk.next_data(file, start) if is_sparse else start
        hole = end - start if data_begins >= end else (data_begins - start) // BLOCK * BLOCK
        if hole:
            yield start, None, of_hole(hole)
            start += hole
            continue
        length = min(PIECE, end - start)
        data = disk.read(file, length, start)
        if len(data) < length:
            return
        yield start, data, of_data(data)
        start += length


def of_range(file: int, start: int, end: int, *, is_sparse: bool) -> bytes:
    return b"".join([hashes for _, _, hashes in pieces(file, start, end, is_sparse=is_sparse)])
