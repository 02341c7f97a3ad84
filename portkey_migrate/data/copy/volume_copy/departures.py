"""Reads the files that the receiver asks for, and sends the blocks whose checksums differ from the receiver's. `arrivals.py` is the other side.

A file that changes meanwhile is sent all the same, up to the size that it had in the scan: most of its blocks are right in the next pass. Only its
checksum is not stored.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Sequence
from hashlib import sha256

from . import blocks, disk
from .blocks import BLOCK, HASH, PIECE, SEGMENT, ZEROS
from .connection import Channel
from .index import STAMP, Index, stamp_of
from .log import PassLog, Progress
from .tree import path_of

#: Something else has taken the place of the file, or nothing.
_NO_FILE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENXIO, errno.EISDIR, errno.ESPIPE)
_FLAGS = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK  # it does not wait for a FIFO


class Departures:
    def __init__(self, channel: Channel, index: Index, pass_log: PassLog) -> None:
        self._channel, self._index, self._log = channel, index, pass_log
        self.read_bytes = 0
        self.changed = False  # whether a file was no longer as the scan had found it
        self._is_trial = False  # the receiver only counts what differs
        self._file: int | None = None  # the large file that is being sent
        self._whole, self._is_complete = sha256(), True

    def answer(self) -> None:
        """All questions of one round."""
        try:
            question = self._channel.receive()
            while "end" not in question:
                self._is_trial, progress = question["is_trial"], Progress(self._log, "send", *question["totals"])
                while (question := self._channel.receive()).keys() & {"small", "segment"}:
                    if "small" in question:
                        self._small_files(question["small"], progress)
                    else:
                        self._segment(progress, *question["segment"])
        finally:
            self._close()

    def _small_files(self, files: Sequence[tuple[bytes, int, bytes]], progress: Progress) -> None:
        """The answer for each is its contents, True if the receiver has them, or False if the file is gone."""
        answers: list[bytes | bool] = []
        checksums = []
        for key, size, theirs in files:
            try:
                file = os.open(path_of(key), _FLAGS)
                try:
                    data = disk.read(file, size, 0)
                    stamp = stamp_of(os.fstat(file))
                finally:
                    os.close(file)
            except OSError as error:
                _raise_unless_gone(error, key)
                answers.append(False)
                checksums.append((key, b"", b""))
                continue
            checksum = sha256(data).digest()
            answers.append(True if checksum == theirs else b"" if self._is_trial else data)
            checksums.append((key, stamp if len(data) == size else b"", checksum))
        self._channel.send(files=answers)
        self._store(checksums)
        total = sum(size for _, size, _ in files)
        self.read_bytes += total
        progress.add(len(files), total)

    def _store(self, checksums: Sequence[tuple[bytes, bytes, bytes]]) -> None:
        """Each is a key, the stamp of its file after it was read, and the checksum."""
        query = f"UPDATE entries SET content = ?3 WHERE key = ?1 AND substr(stamp, 1, {STAMP.size}) = ?2"
        if self._index.database.executemany(query, checksums).rowcount < len(checksums):
            self.changed = True
            query = f"UPDATE entries SET content = NULL WHERE key = ? AND substr(stamp, 1, {STAMP.size}) != ?"
            self._index.database.executemany(query, [(key, stamp) for key, stamp, _ in checksums])

    def _segment(self, progress: Progress, key: bytes, size: int, is_sparse: bool, start: int, theirs: bytes) -> None:  # noqa: FBT001 - as received
        """`theirs`: the checksums of the receiver's blocks. Beyond them it has a hole."""
        end = min(start + SEGMENT, size)
        try:
            if start == 0:
                self._open(key)
            if self._file is None:
                self._channel.send(gone=True)
            else:
                self._send_blocks(self._file, start, end, theirs, is_sparse=is_sparse)
            if end == size:
                stamp = stamp_of(os.fstat(self._file)) if self._file is not None and self._is_complete else b""
                self._store([(key, stamp, self._whole.digest())])
                self._close()
        except OSError as error:
            error.filename = path_of(key)
            raise
        progress.add(end == size, end - start)

    def _open(self, key: bytes) -> None:
        self._whole, self._is_complete = sha256(), True
        try:
            self._file = os.open(path_of(key), _FLAGS)
        except OSError as error:
            _raise_unless_gone(error, key)
            return
        if not stat.S_ISREG(os.fstat(self._file).st_mode):
            self._close()

    def _close(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None

    def _send_blocks(self, file: int, start: int, end: int, theirs: bytes, *, is_sparse: bool) -> None:
        runs: list[tuple[int, int]] = []  # offsets and lengths
        parts: list[memoryview] = []
        waiting = count = 0
        for offset, data, hashes in blocks.pieces(file, start, end, is_sparse=is_sparse):
            self._whole.update(hashes)
            self.read_bytes += len(data or b"")
            base, count = theirs[count : count + len(hashes)], count + len(hashes)
            if hashes == base or (data is None and not base):
                continue
            for first, last in _differing(hashes, base, is_sparse=is_sparse):
                length = min(last * BLOCK, end - offset) - first * BLOCK
                runs.append((offset + first * BLOCK, length))
                if not self._is_trial:
                    parts.append(memoryview(bytes(length)) if data is None else memoryview(data)[first * BLOCK : last * BLOCK])
                waiting += length
                if waiting >= PIECE:
                    self._channel.send(*parts, runs=runs, is_last=False)
                    runs, parts, waiting = [], [], 0
        self._channel.send(*parts, runs=runs, is_last=True)
        self._is_complete &= count // HASH * BLOCK >= end - start


def _differing(ours: bytes, theirs: bytes, *, is_sparse: bool) -> list[list[int]]:
    """Runs of at most one piece, as the number of the first block and of the one after the last."""
    runs: list[list[int]] = []
    missing = ZEROS if is_sparse else b""
    for number, position in enumerate(range(0, len(ours), HASH)):
        if ours[position : position + HASH] != (theirs[position : position + HASH] or missing):
            if runs and runs[-1][1] == number and number - runs[-1][0] < PIECE // BLOCK:
                runs[-1][1] += 1
            else:
                runs.append([number, number + 1])
    return runs


def _raise_unless_gone(error: OSError, key: bytes) -> None:
    if error.errno not in _NO_FILE:
        error.filename = path_of(key)
        raise error
