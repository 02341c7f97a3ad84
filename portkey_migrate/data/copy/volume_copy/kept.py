"""Keeps what a copy replaces or deletes.

A file is moved into a folder of another volume (`places.py`), under its own path. Without such a volume, that folder is `KEEPING/NAME`. Before a
large file is changed in place, it is copied there, or, without room for that, its blocks are saved in `FOLDER-blocks` as they are replaced. Files
that stay as they are, or only get another name, take no further room. A file with several names is kept when the last one goes, under its first.

The *originals* are the entries that the volume had before the first change. They are listed in the folder of the unfinished copy.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
import sqlite3
import stat
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from . import disk, earlier_releases, unfinished
from .errors import KEPT_IS_MISSING, CopyError
from .index import DEVICE, INODE, Index
from .places import INCOMPLETE, Places, copy, copy_together, has_room_for, move
from .saved_blocks import SavedBlocks
from .tree import KEEPING, ROOT, WORK, Metadata, key_of, path_of, set_metadata

_ORIGINALS = f"{WORK}/originals"
_ELSEWHERE = f"{WORK}/elsewhere"  # a line with the name of each folder in another volume
_RESERVE = f"{WORK}/reserve"
_SCHEMA = "CREATE TABLE {0}originals (key PRIMARY KEY, meta, first, inode) WITHOUT ROWID; CREATE TABLE {0}about (folder, by_inode);"
BLOCKS, ARRIVED = b"-blocks", b"-arrived"
#: The key of a text among the kept files. Links would not do: `kubectl cp` skips a symlink, and makes an empty file of a hard link.
_OTHER_NAMES = b".\0.portkey-migrate-other-names"


class Original(NamedTuple):
    key: bytes
    meta: bytes
    first: bytes | None


def _names_elsewhere() -> list[str]:
    if not os.path.exists(_ELSEWHERE):
        return []
    with open(_ELSEWHERE, encoding="utf-8") as file:
        return file.read().splitlines()


def _hold_reserve() -> None:
    with open(_RESERVE, "wb") as file:
        file.write(os.urandom(512 << 10))


def release_reserve() -> None:
    """Makes room for the way out of a copy that has filled the volume."""
    disk.remove(_RESERVE.encode())


def can_follow_renames(index: Index) -> bool:
    """Whether the number of its inode tells an original under any name."""
    return disk.file_system_type() in disk.KEEP_INODE_NUMBERS and index.value(f"SELECT min({DEVICE}) = max({DEVICE}) FROM entries")


class Kept:
    def __init__(self, places: Places, *, is_given_up: bool = False) -> None:
        self._originals = sqlite3.connect(f"file:{_ORIGINALS}?immutable=1", uri=True)
        folder, self.by_inode = self._originals.execute("SELECT folder, by_inode FROM about").fetchone()
        #: Where things may have been kept. The first one is in the volume.
        self.folders = [os.fsencode(folder)]
        self.prefers_whole_files = False
        for name in _names_elsewhere():
            if found := places.find(name):
                self.folders.append(found)
            elif not is_given_up:
                self.close()
                raise CopyError(f"The unfinished copy keeps files in a directory {name} of another volume, which is not mounted", KEPT_IS_MISSING)
        #: Where things are kept now.
        self._current = next((found for found in self.folders if os.fsdecode(os.path.dirname(found)) == places.keep_in), self.folders[0])

    @property
    def is_elsewhere(self) -> bool:
        return self._current != self.folders[0]

    def close(self) -> None:
        self._originals.close()

    @classmethod
    def load(cls, state: str, places: Places, *, is_given_up: bool = False) -> Kept | None:
        """That of an earlier pass of the same copy."""
        if os.path.exists(earlier_releases.LIST) and not os.path.exists(_ORIGINALS):
            _convert(state)
        return cls(places, is_given_up=is_given_up) if os.path.exists(_ORIGINALS) else None

    @classmethod
    def begin(cls, name: str, index: Index, places: Places) -> Kept:
        folder = f"{KEEPING}/{name}"
        while any(os.path.lexists(os.fsencode(folder) + ending) for ending in (b"", BLOCKS, ARRIVED)):  # of a copy that has ended
            folder += "-again"
        with _new_list(index.folder) as file:
            _hold_reserve()
            index.database.commit()
            index.execute("ATTACH ? AS list", (file,))
            index.database.executescript(_SCHEMA.format("list."))
            index.execute(f"INSERT INTO originals SELECT key, meta, first, {INODE} FROM entries")
            index.execute("INSERT INTO about VALUES (?, ?)", (folder, can_follow_renames(index)))
            index.database.executescript("CREATE INDEX list.inodes ON originals (inode) WHERE first ISNULL; DETACH list")
        return cls(places)

    def use(self, other_place: str) -> None:
        if not self.is_elsewhere:
            release_reserve()
            name = f"{os.path.basename(os.fsdecode(self.folders[0]))}-{secrets.token_hex(4)}"  # several volumes can share the place
            os.mkdir(f"{other_place}/{name}", 0o700)
            disk.sync_names(os.fsencode(other_place))
            disk.replace_text(_ELSEWHERE, "\n".join([*_names_elsewhere(), name]))
            disk.sync_names(WORK.encode())
            self._current = os.fsencode(f"{other_place}/{name}")
            self.folders.append(self._current)
            with contextlib.suppress(OSError):  # the other place was added because the volume is full
                _hold_reserve()

    def give_up(self) -> None:
        """Deletes what this copy has kept. It cannot be undone from now on."""
        disk.remove(unfinished.UNTOUCHED.encode())
        disk.sync_names(WORK.encode())
        disk.remove(_ELSEWHERE.encode())
        self.delete_folders()
        self.close()
        for file in (earlier_releases.LIST, _ORIGINALS, _RESERVE):
            disk.remove(file.encode())

    def bytes_on_own_disk(self) -> int:
        """The room that `give_up` frees for the volume."""
        beside = [folder for folder in self.folders[1:] if os.stat(folder).st_dev == os.stat(ROOT).st_dev]
        return int(summary([self.folders[0], *beside]).get("bytes", 0))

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

    def is_in_place(self, key: bytes, original: Original) -> bool:
        """Whether an original had this name before the copy. A further name counts only beside the first one, from which a restore links it."""
        if key == original.key:
            return True
        listed = self.listed(key)
        if listed is None or listed.first != original.key:
            return False
        return not self.by_inode or _is_same(path_of(original.key), os.lstat(path_of(key)))

    def find(self, key: bytes, ending: bytes = b"") -> bytes | None:
        """The path of what is kept of an original."""
        return next(filter(os.path.lexists, (folder + ending + path_of(key)[1:] for folder in self.folders)), None)

    # ---- keeping ----

    def copy_ahead(self, keys: Iterable[bytes]) -> None:
        """Before these files are taken. On its own, each would wait for the disk twice."""
        if not self.is_elsewhere:
            return
        room = disk.free_bytes(self._current) // 2
        files = []
        for key in keys:
            found = os.lstat(path_of(key))
            is_plain = stat.S_ISREG(found.st_mode) and found.st_nlink == 1 and found.st_blocks * 512 < room
            original = self.original(key, found.st_ino) if is_plain else None
            if original is not None and original.key == key and not self.find(key, BLOCKS):
                room -= found.st_blocks * 512
                files.append((path_of(key), self.place(key)))
        if len(files) > 1:
            copy_together(files, self._current)

    def take(self, path: bytes, other_name: bytes | None = None) -> None:
        """Removes anything but a folder from the volume, and keeps it if it is an original. `other_name`: a key under which it stays."""
        found = os.lstat(path)
        original = self.original(key_of(path), found.st_ino)
        # Only its inode shows later that the file under the other name is an original.
        stays = self.by_inode and other_name is not None and _is_same(path_of(other_name), found)
        if original is None or stays:
            os.unlink(path)
            return
        own = None if self.by_inode else self.listed(key_of(path))
        name = own if own is not None and own.first == original.key else original
        is_still_in_place = name.key != key_of(path) and _is_same(path_of(name.key), found)
        if self.find(name.key) or is_still_in_place:  # a further name that the copy has made
            os.unlink(path)
            return
        if name != original and self.is_elsewhere and _is_same(path_of(original.key), found) and self.find(original.key, BLOCKS):
            os.unlink(path)  # a copy would have blocks that have arrived
            return
        destination = self.place(name.key)
        if self.is_elsewhere and name == original:
            self.empty_if_too_large(path, original, self._current)
        move(path, destination)
        self._make_whole(name)

    def _make_whole(self, original: Original) -> None:
        """Gives a kept file its saved blocks back."""
        saved = self.find(original.key, BLOCKS)
        if saved and (file := self.find(original.key)) and os.lstat(file).st_nlink == 1:
            SavedBlocks(saved).put_back(file, consume=True)
            set_metadata(file, Metadata.unpack(original.meta))
            os.unlink(saved)

    def complete(self) -> None:
        """Ends what a kill has interrupted in the other places."""
        for folder in self.folders[1:]:
            disk.remove(folder + INCOMPLETE)
            for item in disk.below(folder + BLOCKS):
                if item.is_file() and (original := self.listed(key_of(ROOT + item.path.removeprefix(folder + BLOCKS)))):
                    self._make_whole(original)

    def list_other_names(self) -> None:
        """Writes `NAME -> FIRST NAME` for each further name of a kept file. The copy is complete without that, so a full disk is no error."""
        links = self._originals.execute("SELECT key, first FROM originals WHERE first NOT NULL ORDER BY key")
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            file = None
            for key, first in links:
                if (self.find(first) or self.find(first, BLOCKS)) and not self.find(key):
                    file = file or stack.enter_context(open(self.place(_OTHER_NAMES), "wb"))
                    file.write(b"%s -> %s\n" % (path_of(key)[2:], path_of(first)[2:]))
            if file is not None:
                file.flush()
                os.fsync(file.fileno())

    def empty_if_too_large(self, path: bytes, original: Original, destination: bytes) -> None:
        """Turns a file into saved blocks before it changes to another mount of a disk that has no room for it twice."""
        found = os.lstat(path)
        is_plain = stat.S_ISREG(found.st_mode) and found.st_nlink == 1
        if is_plain and found.st_dev == os.stat(destination).st_dev and not has_room_for(found, destination):
            saved = self.find(original.key, BLOCKS) or self.place(original.key, BLOCKS)
            with disk.opened(path, os.O_RDWR) as file:
                SavedBlocks(saved, Metadata.unpack(original.meta).size).shorten(file, 0)

    def before_change(self, path: bytes, found: os.stat_result) -> SavedBlocks | None:
        """Called before a file is changed in place. Returns where its blocks have to be saved, if they have to."""
        original = self.original(key_of(path), found.st_ino)
        if original is None:
            return None
        saved, metadata = self.find(original.key, BLOCKS), Metadata.unpack(original.meta)
        if saved is not None and not saved.startswith(self._current):  # the place was changed, perhaps because the earlier one is full
            move(saved, saved := self.place(original.key, BLOCKS))
        if saved is None and self.prefers_whole_files and has_room_for(found, self.existing_folder()):
            copy(path, self.place(original.key), metadata)
            return None
        return SavedBlocks(saved or self.place(original.key, BLOCKS), metadata.size)

    def existing_folder(self) -> bytes:
        return self._current if self.is_elsewhere else ROOT

    def place(self, key: bytes, ending: bytes = b"", *, in_volume: bool = False) -> bytes:
        """Where something is kept. Each new folder gets the owner and mode of its original, or of the volume: some programs read all folders."""
        top = (self.folders[0] if in_volume else self._current) + ending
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
    folder, originals = earlier_releases.read_list()
    with _new_list(state) as file, contextlib.closing(sqlite3.connect(file)) as database:
        database.executescript(_SCHEMA.format(""))
        database.executemany("INSERT INTO originals VALUES (?, ?, ?, NULL)", originals)
        database.execute("INSERT INTO about VALUES (?, 0)", (folder,))
        database.commit()
