"""What a volume contains. All paths are relative to the current folder, which is the root of the volume."""

from __future__ import annotations

import errno
import hashlib
import json
import os
import stat
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

#: The receiver's own folder. As long as it exists, the volume holds an unfinished copy.
WORK = ".portkey-migrate-copy"
#: What copies to this volume have replaced or deleted, in one folder for each.
KEPT = ".portkey-migrate-kept"
#: MariaDB takes each folder in its data folder for a database, and `mariadb-dump --all-databases` fails for a name that begins with a dot.
KEPT_BESIDE_DATABASES = "portkey_migrate_kept"
#: A file that names the move which has filled this volume.
FILLED = ".portkey-migrate-filled"
PART_OF_LIST = 5000  # entries that are encoded together
_IGNORED = {WORK, KEPT, KEPT_BESIDE_DATABASES, FILLED, "lost+found"}  # in the root folder
#: Others belong to the machine (SELinux labels) or cannot be read in a Pod (`trusted.`).
_ATTRIBUTES = ("user.", "system.posix_acl_", "security.capability")


class Entry(NamedTuple):
    path: str
    kind: str  # folder, file, symlink, fifo, or hardlink: a further name of an earlier entry
    mode: int = 0
    uid: int = 0
    gid: int = 0
    mtime: int = 0  # nanoseconds
    size: int = 0
    link: str = ""  # the text of a symlink, or the earlier entry of a hard link
    attributes: Mapping[str, str] = {}  # extended attributes and ACLs


class Inode(NamedTuple):
    """Changes whenever the file is written, so that a checksum can be kept."""

    device: int
    number: int
    ctime: int


@dataclass
class Tree:
    """Folders come before what they contain. Two equal volumes have equal lists."""

    entries: list[Entry] = field(default_factory=list)
    inodes: dict[str, Inode] = field(default_factory=dict)  # of files
    allocated: dict[str, int] = field(default_factory=dict)  # the bytes that each file takes on the disk
    skipped: list[str] = field(default_factory=list)  # sockets and devices


class Rules(NamedTuple):
    """What the receiving volume can store, so that both sides compare the same."""

    granularity: int = 1  # nanoseconds between two times that differ
    unsupported: Collection[str] = ()  # names of extended attributes


def _attributes(path: str, rules: Rules) -> dict[str, str]:
    try:
        names = os.listxattr(path)
        wanted = [name for name in names if name.startswith(_ATTRIBUTES) and name not in rules.unsupported] if names else names
        return {name: os.getxattr(path, name).decode("latin-1") for name in sorted(wanted)}
    except OSError as error:
        if error.errno in (errno.ENOTSUP, errno.ENODATA, errno.ENOENT):
            return {}
        raise


def _entry(path: str, found: os.stat_result, rules: Rules) -> Entry | None:
    mode, granularity = found.st_mode, rules.granularity
    rest = (stat.S_IMODE(mode), found.st_uid, found.st_gid, found.st_mtime_ns // granularity * granularity)
    if stat.S_ISREG(mode):
        return Entry(path, "file", *rest, found.st_size, "", _attributes(path, rules))
    if stat.S_ISDIR(mode):
        return Entry(path, "folder", *rest, 0, "", _attributes(path, rules))
    if stat.S_ISLNK(mode):
        return Entry(path, "symlink", *rest, 0, os.readlink(path))
    if stat.S_ISFIFO(mode):
        return Entry(path, "fifo", *rest)
    return None


def scan(rules: Rules) -> Tree:
    """Leaves out what disappears meanwhile."""
    tree = Tree()
    root = _entry(".", os.lstat("."), rules)
    assert root  # noqa: S101 - a folder has an entry
    tree.entries.append(root)
    first_names: dict[tuple[int, int], str] = {}
    folders = [""]
    while folders:
        folder = folders.pop()
        try:
            with os.scandir(folder or ".") as listing:
                items = sorted(listing, key=attrgetter("name"))
        except (FileNotFoundError, NotADirectoryError):
            continue
        for item in items:
            path = f"{folder}/{item.name}" if folder else item.name
            if path in _IGNORED:
                continue
            try:
                found = item.stat(follow_symlinks=False)
                entry = _entry(path, found, rules)
            except FileNotFoundError:
                continue
            if entry is None:
                tree.skipped.append(path)
                continue
            if entry.kind == "folder":
                folders.append(path)
            elif found.st_nlink > 1 and (first := first_names.setdefault((found.st_dev, found.st_ino), path)) != path:
                entry = Entry(path, "hardlink", link=first)
            elif entry.kind == "file":
                tree.inodes[path] = Inode(found.st_dev, found.st_ino, found.st_ctime_ns)
                tree.allocated[path] = found.st_blocks * 512
            tree.entries.append(entry)
    return tree


def digest(entries: Sequence[Entry], checksums: Mapping[str, str]) -> str:
    """One SHA-256 over all paths, metadata and checksums."""
    whole = hashlib.sha256()
    for start in range(0, len(entries), PART_OF_LIST):
        part = entries[start : start + PART_OF_LIST]
        whole.update(json.dumps([part, [checksums.get(entry.path) for entry in part]]).encode())
    return whole.hexdigest()


def set_metadata(target: int | str, entry: Entry, mtime: int) -> set[str]:
    """`target` is a path or an open file. Returns the attributes that this volume cannot store."""
    follow = entry.kind != "symlink"
    os.chown(target, entry.uid, entry.gid, follow_symlinks=follow)
    unsupported = set()
    if follow:
        os.chmod(target, entry.mode)  # after chown, which removes the set-user-ID bit
        for name, value in entry.attributes.items():
            try:
                os.setxattr(target, name, value.encode("latin-1"))
            except OSError as error:
                if error.errno not in (errno.ENOTSUP, errno.EPERM):
                    raise
                unsupported.add(name)
    os.utime(target, ns=(mtime, mtime), follow_symlinks=follow)
    return unsupported


def remove_other_attributes(path: str, entry: Entry, rules: Rules) -> None:
    if entry.kind != "symlink":
        for name in _attributes(path, rules).keys() - entry.attributes.keys():
            os.removexattr(path, name)
