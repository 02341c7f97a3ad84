"""Changes the names and the metadata of the receiver's volume as a plan says, and stores in the index what the volume has afterwards."""

from __future__ import annotations

import contextlib
import os
import secrets
from collections.abc import Sequence
from itertools import islice

from . import disk
from .errors import shown
from .index import Index, Row, row_of
from .kept import Kept
from .log import PassLog
from .plan import IS_FILE
from .tree import FIFO, FOLDER, SYMLINK, Metadata, describe, path_of, set_metadata

_TOGETHER = 1000  # files that are removed


class Changes:
    def __init__(self, index: Index, kept: Kept | None, pass_log: PassLog) -> None:
        self.kept = kept
        self._index, self._log = index, pass_log
        index.database.executescript("DROP TABLE IF EXISTS relinked; CREATE TABLE relinked (inode PRIMARY KEY) WITHOUT ROWID")

    def before_contents(self) -> None:
        """What has to go goes first, so that a full volume has room for the rest."""
        rows = self._index.rows
        surplus = (key for key, _ in rows("0", "surplus", f"kind != {FOLDER} AND NOT is_taken"))
        while keys := list(islice(surplus, _TOGETHER)):
            self.remove(keys)
        for key, base in rows("base", "theirs", "base != key AND (SELECT is_in_the_way FROM surplus WHERE surplus.key = base)"):
            aside = b".\0.portkey-migrate-" + secrets.token_hex(8).encode()  # after a crash it is surplus, and is found again
            self._rename(base, aside)
            self._index.execute("UPDATE theirs SET base = ? WHERE key = ?", (aside, key))
        self._remove_folders("is_in_the_way")
        for key, _ in rows("0", "theirs", f"kind = {FOLDER} AND base ISNULL"):
            self.make_way(key)
            os.mkdir(path_of(key), 0o700)
        for key, base in rows("base", "theirs", "base != key"):
            self._rename(base, key)
            self._index.execute("UPDATE theirs SET base = key WHERE key = ?", (key,))
        self._remove_folders("NOT is_in_the_way")

    def after_contents(self) -> None:
        index = self._index
        for key, meta, content in index.rows("meta, content", "theirs", f"{IS_FILE} AND NOT is_wanted"):
            index.put([self.apply(key, meta, content)])
        for key, kind, meta in index.rows("kind, meta", "theirs", f"kind IN ({SYMLINK}, {FIFO}) AND first ISNULL"):
            self.make_way(key)
            if kind == SYMLINK:
                os.symlink(Metadata.unpack(meta).link, path_of(key))
            else:
                os.mkfifo(path_of(key))
            index.put([self.apply(key, meta, None)])
        for key, first in index.rows("first", "theirs", "first NOT NULL"):
            self._link(first, key)
        for key, _ in index.rows("0", "entries", "+inode IN relinked") if index.value("SELECT 1 FROM relinked") else ():
            self._read_again(key, key)
        index.find_links()
        for key, meta in index.rows("meta", "theirs", f"kind = {FOLDER}"):  # last, because each change in a folder changes its time
            index.put([self.apply(key, meta, None)])
        index.database.commit()

    def apply(self, key: bytes, meta: bytes, content: bytes | None) -> Row:
        """Gives an entry this metadata. Returns its row, with what it really has."""
        path = path_of(key)
        found = os.lstat(path)
        has = describe(path, found, found.st_mtime_ns)
        if has != meta:
            wanted = Metadata.unpack(meta)
            refused = set_metadata(path, wanted)
            found = os.lstat(path)
            has = describe(path, found, found.st_mtime_ns)
            for name in refused:
                self._log.warn(f"The receiver refuses the attribute {name} of {{}}. It is not copied", path)
                self._index.execute("INSERT OR IGNORE INTO lost_attributes VALUES (?, ?)", (key, os.fsencode(name)))
                del wanted.attributes[name]
            has = meta if has == wanted.packed() else has
        row = row_of(key, found, has, content)
        self._note_links(row[-1])
        return row

    def remove(self, keys: Sequence[bytes]) -> None:
        """Anything but folders."""
        if self.kept is not None:
            self.kept.copy_ahead(keys)
        for key in keys:
            inode = self._index.value("SELECT inode FROM entries WHERE key = ?", key)
            other_name = self._index.other_name(key) if inode else None
            self._note_links(inode)
            self._index.forget(key)
            if self.kept is None:
                os.unlink(path_of(key))
            else:
                self.kept.take(path_of(key), other_name)

    def make_way(self, key: bytes) -> None:
        """A socket or a device is in no index, but can have the name."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path_of(key))

    def _remove_folders(self, condition: str) -> None:
        for key, _ in self._index.rows("0", "surplus", f"kind = {FOLDER} AND {condition}", backwards=True):
            self._index.forget(key)
            disk.remove(path_of(key))

    def _rename(self, old: bytes, new: bytes) -> None:
        os.rename(path_of(old), path_of(new))
        self._read_again(old, new)
        self._index.execute("UPDATE OR REPLACE blocks SET key = ? WHERE key = ?", (new, old))
        self._index.execute("DELETE FROM entries WHERE key = ?", (old,))
        self._note_links(self._index.value("SELECT inode FROM entries WHERE key = ?", new))

    def _link(self, first: bytes, key: bytes) -> None:
        if self._index.value("SELECT 1 FROM entries WHERE key = ?", first):  # otherwise it has gone since the sender's scan
            self.make_way(key)
            os.link(path_of(first), path_of(key), follow_symlinks=False)
            self._read_again(first, first)
            self._note_links(self._read_again(first, key, has_content=False)[-1])

    def _note_links(self, inode: bytes | int | None) -> None:
        """A change through one name changes the stamp of all."""
        if inode:
            self._index.execute("INSERT OR IGNORE INTO relinked VALUES (?)", (inode,))

    def _read_again(self, known: bytes, key: bytes, *, has_content: bool = True) -> Row:
        """Stores the new stamp of a file of which only the names have changed. `known`: a key under which the index has it."""
        meta, content = self._index.execute("SELECT meta, content FROM entries WHERE key = ?", (known,)).fetchone()
        found = os.lstat(path_of(key))
        has = describe(path_of(key), found, found.st_mtime_ns)
        row = row_of(key, found, meta if _lacks_only_attributes(has, meta) else has, content if has_content else None)
        self._index.put([row])
        return row


def lost_acl(index: Index) -> dict[str, str]:
    """For the result: a file that still has an ACL or another attribute on the sender, which this pass or an earlier one could not set."""
    key = index.value("SELECT key FROM lost_attributes CROSS JOIN entries USING (key) WHERE instr(meta, attribute) LIMIT 1")
    return {"lost_acl": shown(path_of(key))} if key else {}


def _lacks_only_attributes(has: bytes, stored: bytes) -> bool:
    """The index counts attributes that the volume has refused as if it had them."""
    if has == stored:
        return True
    found, expected = Metadata.unpack(has), Metadata.unpack(stored)
    return found[:-1] == expected[:-1] and found.attributes.items() <= expected.attributes.items()
