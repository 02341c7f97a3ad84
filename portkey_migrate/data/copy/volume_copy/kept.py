"""Keeps what a copy replaces or deletes.

A file is renamed into `KEEPING/NAME`, under its own path. Before a large file is changed in place, it is copied there, or, without room for that,
its blocks are saved in `KEEPING/NAME-blocks` as they are replaced. Files that stay as they are, or only get another name, take no further room.

The *originals* are the entries that the volume had before the first change. They are listed in the folder of the unfinished copy.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import secrets
import shutil
import sqlite3
import stat
from collections.abc import Iterator
from typing import Any, NamedTuple

from . import disk, unfinished
from .errors import CopyError
from .index import DEVICE, INODE, Index
from .saved_blocks import SavedBlocks
from .tree import KEEPING, KEPT, KEPT_BESIDE_DATABASES, ROOT, WORK, Metadata, key_of, path_of, read_metadata, set_metadata

_ORIGINALS = f"{WORK}/originals"
_ELSEWHERE = f"{WORK}/elsewhere"  # the name of the folder in the other place
_RESERVE = f"{WORK}/reserve"
_LIST_OF_EARLIER_RELEASES = f"{WORK}/before"
_SCHEMA = "CREATE TABLE {0}originals (key PRIMARY KEY, meta, first, inode) WITHOUT ROWID; CREATE TABLE {0}about (folder, by_inode);"
BLOCKS, ARRIVED = b"-blocks", b"-arrived"


class Original(NamedTuple):
    key: bytes
    meta: bytes
    first: bytes | None


def release_reserve() -> None:
    """Makes room for the way out of a copy that has filled the volume."""
    disk.remove(_RESERVE.encode())


def can_follow_renames(index: Index) -> bool:
    """Whether the number of its inode tells an original under any name."""
    return disk.file_system_type() in disk.KEEP_INODE_NUMBERS and index.value(f"SELECT min({DEVICE}) = max({DEVICE}) FROM entries")


class Kept:
    def __init__(self, other_place: str | None) -> None:
        self._originals = sqlite3.connect(f"file:{_ORIGINALS}?immutable=1", uri=True)
        folder, self.by_inode = self._originals.execute("SELECT folder, by_inode FROM about").fetchone()
        #: Where things may have been kept. The last one is where they are kept now.
        self.folders = [os.fsencode(folder)]
        self.prefers_whole_files = False
        if os.path.exists(_ELSEWHERE):
            with open(_ELSEWHERE, encoding="utf-8") as file:
                name = file.read()
            if other_place is None or not os.path.isdir(f"{other_place}/{name}"):
                self.close()
                raise CopyError(f"The unfinished copy keeps files in a folder {name} of another volume, which is not mounted")
            self.folders.append(os.fsencode(f"{other_place}/{name}"))

    def close(self) -> None:
        self._originals.close()

    @classmethod
    def load(cls, state: str, other_place: str | None) -> Kept | None:
        """That of an earlier pass of the same copy."""
        if os.path.exists(_LIST_OF_EARLIER_RELEASES) and not os.path.exists(_ORIGINALS):
            _convert(state)
        return cls(other_place) if os.path.exists(_ORIGINALS) else None

    @classmethod
    def begin(cls, name: str, index: Index, other_place: str | None) -> Kept:
        folder = f"{KEEPING}/{name}"
        while any(os.path.lexists(os.fsencode(folder) + ending) for ending in (b"", BLOCKS, ARRIVED)):  # of a copy that has ended
            folder += "-again"
        with _new_list(index.folder) as file:
            disk.replace_text(_RESERVE, os.urandom(256 << 10).hex())
            index.database.commit()
            index.execute("ATTACH ? AS list", (file,))
            index.database.executescript(_SCHEMA.format("list."))
            index.execute(f"INSERT INTO originals SELECT key, meta, first, {INODE} FROM entries")
            index.execute("INSERT INTO about VALUES (?, ?)", (folder, can_follow_renames(index)))
            index.database.executescript("CREATE INDEX list.inodes ON originals (inode) WHERE first ISNULL; DETACH list")
        return cls(other_place)

    def use(self, other_place: str) -> None:
        if len(self.folders) == 1:
            release_reserve()
            name = f"{os.path.basename(os.fsdecode(self.folders[0]))}-{secrets.token_hex(4)}"  # several volumes can share the place
            os.mkdir(f"{other_place}/{name}", 0o700)
            disk.sync_names(os.fsencode(other_place))
            disk.replace_text(_ELSEWHERE, name)
            disk.sync_names(WORK.encode())
            self.folders.append(os.fsencode(f"{other_place}/{name}"))

    def give_up(self) -> None:
        """Deletes what this copy has kept. It cannot be undone from now on."""
        disk.remove(unfinished.UNTOUCHED.encode())
        disk.sync_names(WORK.encode())
        disk.remove(_ELSEWHERE.encode())
        self.delete_folders()
        self.close()
        for file in (_LIST_OF_EARLIER_RELEASES, _ORIGINALS, _RESERVE):
            disk.remove(file.encode())

    def delete_folders(self) -> None:
        for folder in self.folders:
            disk.remove(folder)
            disk.remove(folder + BLOCKS)
        with contextlib.suppress(OSError):  # it has the files of other copies
            os.rmdir(os.path.dirname(self.folders[0]))

    # ---- the originals ----

    def originals(self) -> Iterator[Original]:
        return map(Original._make, self._originals.execute("SELECT key, meta, first FROM originals ORDER BY key"))

    def listed(self, key: bytes) -> Original | None:
        row = self._originals.execute("SELECT key, meta, first FROM originals WHERE key = ?", (key,)).fetchone()
        return Original(*row) if row else None

    def original(self, key: bytes, inode: int) -> Original | None:
        """The first name that a file had before the copy. None if the copy has brought it, or if a copy of it is kept already."""
        if self.by_inode:
            row = self._originals.execute("SELECT key, meta, first FROM originals WHERE inode = ? AND first ISNULL", (inode.to_bytes(8),)).fetchone()
            original = Original(*row) if row else None
        elif (original := self.listed(key)) and original.first:
            original = self.listed(original.first)
        if original is None or stat.S_ISDIR(Metadata.unpack(original.meta).mode):
            return None
        kept = self.find(original.key)
        return original if kept is None or (kept.startswith(self.folders[0]) and os.lstat(kept).st_ino == inode) else None

    def find(self, key: bytes, ending: bytes = b"") -> bytes | None:
        """The path of what is kept of an original."""
        return next(filter(os.path.lexists, (folder + ending + path_of(key)[1:] for folder in self.folders)), None)

    # ---- keeping ----

    def take(self, path: bytes) -> None:
        """Removes anything but a folder from the volume, and keeps it if it is an original."""
        found = os.lstat(path)
        original = self.original(key_of(path), found.st_ino)
        if original is None:
            os.unlink(path)
            return
        own = self.listed(key_of(path))
        name = own if own is not None and own.first == original.key else original
        is_still_in_place = name.key != key_of(path) and _is_same(path_of(name.key), found)
        if self.find(name.key) or is_still_in_place:  # a further name that the copy has made
            os.unlink(path)
            return
        if name != original and len(self.folders) > 1 and _is_same(path_of(original.key), found) and self.find(original.key, BLOCKS):
            os.unlink(path)  # a copy would have blocks that have arrived
            return
        destination = self.place(name.key)
        move(path, destination)
        if (saved := self.find(name.key, BLOCKS)) and os.lstat(destination).st_nlink == 1:
            SavedBlocks(saved).put_back(destination, consume=True)
            set_metadata(destination, Metadata.unpack(name.meta))
            os.unlink(saved)

    def before_change(self, path: bytes, found: os.stat_result) -> SavedBlocks | None:
        """Called before a file is changed in place. Returns where its blocks have to be saved, if they have to."""
        original = self.original(key_of(path), found.st_ino)
        if original is None:
            return None
        saved, metadata = self.find(original.key, BLOCKS), Metadata.unpack(original.meta)
        if saved is not None and not saved.startswith(self.folders[-1]):  # the other place was added because the volume is full
            move(saved, saved := self.place(original.key, BLOCKS))
        if saved is None and self.prefers_whole_files and 2 * found.st_blocks * 512 < disk.free_bytes(self.existing_folder()):
            copy(path, self.place(original.key), metadata)
            return None
        return SavedBlocks(saved or self.place(original.key, BLOCKS), metadata.size)

    def existing_folder(self) -> bytes:
        return self.folders[-1] if len(self.folders) > 1 else ROOT

    def place(self, key: bytes, ending: bytes = b"") -> bytes:
        """Where something is kept. Each new folder gets the owner and mode of its original, or of the volume: some programs read all folders."""
        top = self.folders[-1] + ending
        parent = key.partition(b"\0")[0]
        if not os.path.isdir(top + parent[1:]):
            names = parent.split(b"/")
            parents = [b"/".join(names[:count]) for count in range(1, len(names) + 1)]
            for folder, like in [(os.path.dirname(top), ROOT), *((top + path[1:], path) for path in parents)]:
                if not os.path.isdir(folder):
                    self._make_folder(folder, key_of(like))
        return top + path_of(key)[1:]

    def _make_folder(self, folder: bytes, like: bytes) -> None:
        models = (Metadata.unpack(original.meta) for original in (self.listed(like), self.listed(ROOT)) if original)
        model = next(metadata for metadata in models if stat.S_ISDIR(metadata.mode))
        os.mkdir(folder, 0o700)
        os.chown(folder, model.uid, model.gid)
        os.chmod(folder, stat.S_IMODE(model.mode) | 0o700)


def _is_same(path: bytes, found: os.stat_result) -> bool:
    """Not through a symlink: one can have taken the place of a folder that was renamed."""
    folder = os.path.dirname(path)
    return os.path.lexists(path) and os.path.samestat(os.lstat(path), found) and os.path.realpath(folder) == os.path.abspath(folder)


def copy(source: bytes, destination: bytes, metadata: Metadata) -> None:
    """The destination gets its name when it is complete and on the disk."""
    folder = os.path.dirname(destination)
    incomplete = folder + b"/.portkey-migrate-incomplete"
    disk.remove(incomplete)
    if metadata.link:
        os.symlink(metadata.link, incomplete)
    elif stat.S_ISFIFO(metadata.mode):
        os.mkfifo(incomplete)
    else:
        disk.copy_contents(source, incomplete)
    set_metadata(incomplete, metadata)
    os.rename(incomplete, destination)
    disk.sync_names(folder)


def move(source: bytes, destination: bytes) -> None:
    try:
        os.rename(source, destination)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        copy(source, destination, read_metadata(source))
        os.unlink(source)


def summary(folders: list[bytes]) -> dict[str, Any]:
    """`{folder, files, bytes}` for the log; empty if nothing is kept."""
    files = size = 0
    named = b""
    for folder in folders:
        for ending in (BLOCKS, b""):
            for item in disk.below(folder + ending):
                if not item.is_dir(follow_symlinks=False):
                    files, size, named = files + 1, size + item.stat(follow_symlinks=False).st_size, folder + ending
    return {"folder": os.fsdecode(named), "files": files, "bytes": size} if files else {}


@contextlib.contextmanager
def _new_list(state: str) -> Iterator[str]:
    """The list of originals is written outside the volume, whose file system may have no locks."""
    file = f"{state}/originals"
    for leftover in (file, f"{file}-journal"):
        disk.remove(os.fsencode(leftover))
    yield file
    shutil.copyfile(file, f"{_ORIGINALS}.new")
    os.unlink(file)
    disk.sync_names(f"{_ORIGINALS}.new".encode())
    os.replace(f"{_ORIGINALS}.new", _ORIGINALS)
    disk.sync_names(WORK.encode())


def _convert(state: str) -> None:
    """Earlier releases listed the originals as JSON, without their inodes."""
    with open(_LIST_OF_EARLIER_RELEASES, "rb") as earlier:
        before = json.load(earlier)
    kinds = {"folder": stat.S_IFDIR, "file": stat.S_IFREG, "symlink": stat.S_IFLNK, "fifo": stat.S_IFIFO, "hardlink": stat.S_IFREG}

    def key(path: str) -> bytes:
        return ROOT if path == "." else key_of(os.fsencode(f"./{path}"))

    with _new_list(state) as file, contextlib.closing(sqlite3.connect(file)) as database:
        database.executescript(_SCHEMA.format(""))
        for path, kind, mode, uid, gid, mtime, size, link, attributes in before["entries"]:
            values = {name: value.encode("latin-1") for name, value in attributes.items()}
            metadata = Metadata(kinds[kind] | mode, uid, gid, mtime, size, os.fsencode(link) if kind == "symlink" else b"", values)
            database.execute(
                "INSERT INTO originals VALUES (?, ?, ?, NULL)", (key(path), metadata.packed(), key(link) if kind == "hardlink" else None)
            )
        top = KEPT_BESIDE_DATABASES if any(entry[0] == "ibdata1" for entry in before["entries"]) else KEPT
        database.execute("INSERT INTO about VALUES (?, 0)", (f"{top}/{before['name']}",))
        database.commit()
