"""What one side knows about its own volume, in an SQLite file, so that the memory does not grow with the number of files.

Each row has the *stamp* that its entry had when it was read. While the stamp is the same, nothing of the entry is read again. The index is only a
cache: it is never ahead of the volume, and a lost one is built again by the next scan.
"""

from __future__ import annotations

import errno
import glob
import os
import sqlite3
import stat
import struct
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from hashlib import sha256
from itertools import islice
from typing import Any

from . import disk
from .log import PassLog, Progress
from .tree import FIFO, FILE, FOLDER, IGNORED, KEPT, ROOT, SYMLINK, Times, describe, path_of, ranges_below

Row = tuple[Any, ...]
#: The ctime, the device, the inode, the mode, the size and the mtime. SQL takes the first three by their positions.
STAMP = struct.Struct("!qQQIqd")
CTIME, DEVICE, INODE = "substr(stamp, 1, 8)", "substr(stamp, 9, 8)", "substr(stamp, 17, 8)"
#: Follows a stamp that could stay the same although its entry changes, so that no later stamp is equal to it.
_UNSETTLED = b"?"
#: Stands for the checksum of a file that has not changed since both volumes were last proved equal.
ASSUMED = bytes(32)
#: After every key.
END = b"\xff"
_BATCH, _SORTED_IN_MEMORY, _PAGE = 2000, 50_000, 500  # entries
_GONE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EINVAL)  # EINVAL: it is no symlink any more

#: `content`: the checksum of a file, NULL if it is unknown, empty for other kinds. `inode`: only for an entry with several names.
#: `first`: the smallest key of the same inode, if that is another one.
_SCHEMA = f"""
PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = OFF; PRAGMA secure_delete = OFF; PRAGMA cache_size = -32768;
CREATE TABLE IF NOT EXISTS entries (key PRIMARY KEY, stamp, kind, size, allocated, meta, content, inode, first) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS folders ON entries (key) WHERE kind = {FOLDER};
CREATE INDEX IF NOT EXISTS linked ON entries (inode, key) WHERE inode NOT NULL;
CREATE TABLE IF NOT EXISTS blocks (key, start, hashes, PRIMARY KEY (key, start));
CREATE TABLE IF NOT EXISTS lost_attributes (key, attribute, PRIMARY KEY (key, attribute)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS names (key PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS ranges (until PRIMARY KEY, after, checksum) WITHOUT ROWID;
"""
#: The checksum of a range of keys (`ranges.py`) goes with any change of an entry in it, whichever statement makes that.
_TRIGGER = """CREATE TRIGGER IF NOT EXISTS on_{0} AFTER {0} ON entries BEGIN
DELETE FROM ranges WHERE until = (SELECT until FROM ranges WHERE until >= {1}.key ORDER BY until LIMIT 1) AND after < {1}.key; END;"""
_SCHEMA += _TRIGGER.format("INSERT", "new") + _TRIGGER.format("UPDATE", "old") + _TRIGGER.format("DELETE", "old")


def stamp_of(found: os.stat_result) -> bytes:
    return STAMP.pack(found.st_ctime_ns, found.st_dev, found.st_ino, found.st_mode, found.st_size, found.st_mtime)


class Index:
    def __init__(self, folder: str, side: str, times: Times) -> None:
        """After a crash of the machine a file can have new contents with its old stamp, so each boot has an index of its own."""
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as boot:
            name = f"{side}-{sha256(f'{boot.read()} {times}'.encode()).hexdigest()[:16]}.index"
        for other in os.listdir(folder):
            if other.startswith(f"{side}-") and not other.startswith(name):
                os.unlink(f"{folder}/{other}")
        self.folder, self.times, self._file = folder, times, f"{folder}/{name}"
        self.database = sqlite3.connect(self._file)
        self.database.executescript(_SCHEMA)
        self.execute = self.database.execute
        self._device = os.lstat(ROOT).st_dev
        self._log = PassLog()
        self._settled_before: int | None = None

    def delete(self) -> None:
        self.database.close()
        for file in (self._file, f"{self._file}-journal"):
            disk.remove(os.fsencode(file))

    def value(self, query: str, *parameters: Any) -> Any:
        row = self.execute(query, parameters).fetchone()
        return None if row is None else row[0]

    def rows(self, columns: str, table: str, condition: str = "1", *, backwards: bool = False) -> Iterator[Row]:
        """The key and `columns`, in the order of the keys. The table may be changed meanwhile."""
        after, beyond, order = (END, "<", "DESC") if backwards else (b"", ">", "")
        query = f"SELECT key, {columns} FROM {table} WHERE key {beyond} ? AND ({condition}) ORDER BY key {order} LIMIT {_PAGE}"
        while page := self.execute(query, (after,)).fetchall():
            yield from page
            after = page[-1][0]

    # ---- reading the volume ----

    def scan(self, log: PassLog, settled_before: int | None = None) -> None:
        """Makes the rows agree with the volume. It reads no contents, and leaves out what disappears meanwhile.

        Of the stamps that it stores, only those with a ctime before `settled_before` count as proof in a later scan. None: all do.
        """
        self._log, self._settled_before = log, settled_before
        progress = Progress(log, "scan")
        self._store([(ROOT, os.lstat(ROOT))])
        key = ROOT
        while key:
            self._scan_folder(path_of(key), progress)
            key = self.value(f"SELECT key FROM entries INDEXED BY folders WHERE kind = {FOLDER} AND key > ? ORDER BY key LIMIT 1", key)
        self.find_links()
        self.database.commit()

    def _scan_folder(self, path: bytes, progress: Progress) -> None:
        try:
            with disk.opened(path, os.O_RDONLY | os.O_DIRECTORY) as folder:
                keys, batch = self._sorted_keys(path), list[bytes]()
                after, end = path + b"\0", path + b"\1"
                while after != end:
                    batch += islice(keys, _BATCH - len(batch))
                    until = batch[-1] if len(batch) == _BATCH else end
                    known = dict(
                        self.execute(f"SELECT key, stamp FROM entries WHERE key > ? AND key <= ? ORDER BY key LIMIT {_BATCH}", (after, until))
                    )
                    after = next(reversed(known)) if len(known) == _BATCH else until
                    count = bisect_right(batch, after)
                    self._compare(folder, len(path) + 1, batch[:count], known)
                    del batch[:count]
                    progress.add(count)
        except OSError as error:
            if error.errno not in _GONE:
                raise
            self._forget_below(path)

    def _sorted_keys(self, path: bytes) -> Iterator[bytes]:
        prefix = path + b"\0"
        ignored = {*IGNORED, *(prefix + name for name in glob.iglob(f"{KEPT}-*".encode()))} if path == ROOT else set()
        with os.scandir(path) as listing:
            keys = [prefix + item.name for item in islice(listing, _SORTED_IN_MEMORY)]
            if len(keys) < _SORTED_IN_MEMORY:
                return iter(sorted({*keys} - ignored))
            self.execute("DELETE FROM names")
            while keys:
                self.database.executemany("INSERT OR IGNORE INTO names VALUES (?)", zip(sorted({*keys} - ignored)))
                self._log.watch()
                keys = [prefix + item.name for item in islice(listing, _SORTED_IN_MEMORY)]
        return (key for key, _ in self.rows("0", "names"))

    def _compare(self, folder: int, name_begins: int, keys: Sequence[bytes], known: dict[bytes, bytes]) -> None:
        """The loop that the downtime pays for each file."""
        lstat, pack, take = os.lstat, STAMP.pack, known.pop
        changed = []
        for key in keys:
            try:
                found = lstat(key[name_begins:], dir_fd=folder)
            except FileNotFoundError:
                continue
            stamp = take(key, None)
            if stamp != pack(found.st_ctime_ns, found.st_dev, found.st_ino, found.st_mode, found.st_size, found.st_mtime):
                changed.append((key, found))
                if stamp is not None and not (stat.S_ISDIR(found.st_mode) and stat.S_ISDIR(STAMP.unpack_from(stamp)[3])):
                    self.forget(key)
        for key in known:
            self.forget(key)
        if changed:
            self._store(changed)

    def _store(self, entries: Sequence[tuple[bytes, os.stat_result]]) -> None:
        step, earliest, latest = self.times
        settled_before = self._settled_before
        rows = []
        for key, found in entries:
            path, mtime, kind = path_of(key), found.st_mtime_ns, found.st_mode >> 12
            if kind not in (FILE, FOLDER, SYMLINK, FIFO):
                if not stat.S_ISSOCK(found.st_mode):  # a socket has no data, and its program creates it again
                    self._log.warn("{} is a device and is not copied", path)
                continue
            if not earliest <= mtime <= latest:
                self._log.warn("{} has a time that the receiver cannot store. It gets the nearest one", path)
                mtime = min(max(mtime, earliest), latest)
            try:
                row = row_of(key, found, describe(path, found, mtime // step * step), None)
            except OSError as error:
                if error.errno not in _GONE:
                    raise
                self.forget(key)
                continue
            # Another file system that is mounted in a folder of the volume was not checked, and not synced.
            if settled_before is not None and (found.st_ctime_ns >= settled_before or found.st_dev != self._device):
                row = (key, row[1] + _UNSETTLED, *row[2:])
            rows.append(row)
        self.put(rows)

    def put(self, rows: Sequence[Row]) -> None:
        self.database.executemany("REPLACE INTO entries VALUES (?, ?, ?, ?, ?, ?, ?, nullif(?, 0), NULL)", rows)

    def forget(self, key: bytes) -> None:
        for (kind,) in self.execute("DELETE FROM entries WHERE key = ? RETURNING kind", (key,)).fetchall():
            if kind == FOLDER:
                self._forget_below(path_of(key))
            else:
                self.execute("DELETE FROM blocks WHERE key = ?", (key,))

    def _forget_below(self, path: bytes) -> None:
        for table in ("entries", "blocks"):
            self.database.executemany(f"DELETE FROM {table} WHERE key >= ? AND key < ?", ranges_below(path))

    def other_name(self, key: bytes) -> bytes | None:
        """Another key of the same inode."""
        query = "SELECT key FROM entries WHERE inode = (SELECT inode FROM entries WHERE key = ?1) AND key != ?1 LIMIT 1"
        other: bytes | None = self.value(query, key)
        return other

    def find_links(self) -> None:
        """Only the first name of a file has its checksums."""
        first = "nullif((SELECT min(key) FROM entries AS other WHERE other.inode = entries.inode), key)"
        wrong = f"inode NOT NULL AND first IS NOT {first}"
        self.execute(f"DELETE FROM blocks WHERE key IN (SELECT key FROM entries INDEXED BY linked WHERE {wrong})")
        self.execute(f"UPDATE entries INDEXED BY linked SET first = {first}, content = iif(kind = {FILE}, NULL, content) WHERE {wrong}")

    def changed_path(self, *, of_all: bool) -> bytes | None:
        """An entry that has changed since the scan. Unless `of_all`, it looks only at those that had changed shortly before."""
        for key, stamp in self.rows("stamp", "entries", "1" if of_all else f"length(stamp) > {STAMP.size}"):
            try:
                if not stamp.startswith(stamp_of(os.lstat(path_of(key)))):
                    return path_of(key)
            except (FileNotFoundError, NotADirectoryError):
                return path_of(key)
        return None


def row_of(key: bytes, found: os.stat_result, meta: bytes, content: bytes | None) -> Row:
    kind = found.st_mode >> 12
    stamp = stamp_of(found)
    inode = stamp[8:24] if found.st_nlink > 1 and kind != FOLDER else 0
    if kind == FILE:
        return key, stamp, kind, found.st_size, found.st_blocks * 512, meta, content, inode
    return key, stamp, kind, 0, found.st_blocks * 512, meta, b"", inode
