"""The names and the metadata of what a volume contains. The current folder is the root of the volume.

A *path* is bytes and begins with `./`. A *key* is a path with a NUL in place of its last slash. Sorted by key, the entries of a folder follow one
another, and come after the folder itself.
"""

from __future__ import annotations

import errno
import os
import stat
import struct
from typing import NamedTuple

from . import disk
from .errors import CopyError, shown

#: The receiver's own folder. As long as it exists, the volume is half-written.
WORK = ".portkey-migrate-copy"
#: What is being deleted, or was created for a test.
SCRATCH = ".portkey-migrate-scratch"
#: What an unfinished copy has replaced or deleted.
KEEPING = ".portkey-migrate-keeping"
#: How the files begin into which that is packed. Earlier releases have left a folder of this name, or of the second one in the data of MariaDB.
KEPT, KEPT_BESIDE_DATABASES = ".portkey-migrate-kept", "portkey_migrate_kept"
#: A file that names the move which has filled this volume.
FILLED = ".portkey-migrate-filled"
ROOT = b"."
IGNORED = {b".\0" + name.encode() for name in (WORK, SCRATCH, KEEPING, KEPT, KEPT_BESIDE_DATABASES, FILLED, "lost+found")}
#: The kinds of entries that are copied: the upper bits of their mode.
FIFO, FOLDER, FILE, SYMLINK = (kind >> 12 for kind in (stat.S_IFIFO, stat.S_IFDIR, stat.S_IFREG, stat.S_IFLNK))
SECOND = 10**9
#: Others belong to the machine (SELinux labels) or cannot be read in a Pod (`trusted.`).
_ATTRIBUTES = ("user.", "system.posix_acl_", "security.capability")
#: Mode, owner, group, seconds and nanoseconds of the time, size, and the length of what follows: the text of a symlink, or the attributes.
HEADER = struct.Struct("!IIIqIQI")
_LENGTHS = struct.Struct("!HI")  # of the name and of the value of an attribute
_FAR = SECOND << 40


def path_of(key: bytes) -> bytes:
    return key.replace(b"\0", b"/")


def key_of(path: bytes) -> bytes:
    return b"\0".join(path.rsplit(b"/", 1))


def ranges_below(path: bytes) -> tuple[tuple[bytes, bytes], ...]:
    """The keys of everything in a folder, as ranges without their end."""
    return (path + b"\0", path + b"\1"), (path + b"/", path + b"0")


class Times(NamedTuple):
    """The times that the receiving volume can store, in nanoseconds, so that both sides compare the same."""

    step: int = 1  # ext4 with small inodes stores whole seconds
    earliest: int = -_FAR
    latest: int = _FAR  # XFS without `bigtime` ends in 2038

    @classmethod
    def of_volume(cls) -> Times:
        try:
            file = os.open(".", os.O_TMPFILE | os.O_WRONLY, 0o600)
        except OSError:  # NFS has no files without a name
            root = os.stat(".")
            disk.remove(SCRATCH.encode())
            file = os.open(SCRATCH, os.O_CREAT | os.O_WRONLY | os.O_NOFOLLOW, 0o600)
            try:
                return cls._of_file(file)
            finally:
                os.unlink(SCRATCH)
                os.utime(".", ns=(root.st_atime_ns, root.st_mtime_ns))
        return cls._of_file(file)

    @classmethod
    def _of_file(cls, file: int) -> Times:
        def stored(time: int) -> int:
            try:
                os.utime(file, ns=(time, time))
            except (OSError, OverflowError):
                return time
            return os.fstat(file).st_mtime_ns

        odd = 1_234_567_891_123_456_789
        found, earliest, latest = stored(odd), stored(-_FAR), stored(_FAR)
        os.close(file)
        step = next((step for step in (1, 100, 1000, 10**6, SECOND) if odd // step * step == found), 2 * SECOND)
        return cls(step, earliest, latest) if earliest < odd < latest else cls(step)


class Metadata(NamedTuple):
    """What has to be equal apart from the contents of a file. It is stored, sent and compared in its packed form."""

    mode: int  # with the kind
    uid: int
    gid: int
    mtime: int  # nanoseconds
    size: int
    link: bytes  # the text of a symlink
    attributes: dict[str, bytes]  # extended attributes and ACLs

    def packed(self) -> bytes:
        rest = self.link or _packed_attributes(self.attributes)
        return HEADER.pack(self.mode, self.uid, self.gid, *divmod(self.mtime, SECOND), self.size, len(rest)) + rest

    @classmethod
    def unpack(cls, packed: bytes) -> Metadata:
        mode, uid, gid, seconds, nanoseconds, size, _ = HEADER.unpack_from(packed)
        position, attributes = HEADER.size, {}
        link = packed[position:] if stat.S_ISLNK(mode) else b""
        while not link and position < len(packed):
            name_length, value_length = _LENGTHS.unpack_from(packed, position)
            value = position + _LENGTHS.size + name_length
            attributes[os.fsdecode(packed[position + _LENGTHS.size : value])] = packed[value : value + value_length]
            position = value + value_length
        return cls(mode, uid, gid, seconds * SECOND + nanoseconds, size, link, attributes)


def _packed_attributes(attributes: dict[str, bytes]) -> bytes:
    pairs = sorted((os.fsencode(name), value) for name, value in attributes.items())
    return b"".join(_LENGTHS.pack(len(name), len(value)) + name + value for name, value in pairs)


def _attributes(target: bytes | int) -> dict[str, bytes]:
    try:
        names = os.listxattr(target)
        return {name: os.getxattr(target, name) for name in names if name.startswith(_ATTRIBUTES)} if names else {}
    except OSError as error:
        if error.errno in (errno.ENOTSUP, errno.ENODATA):
            return {}
        raise


def describe(target: bytes | int, found: os.stat_result, mtime: int) -> bytes:
    """The packed metadata of a path or an open file."""
    mode = found.st_mode
    kind = mode >> 12
    if kind == SYMLINK and isinstance(target, bytes):
        rest = os.readlink(target)
    else:
        attributes = _attributes(target)
        rest = _packed_attributes(attributes) if attributes else b""
    return HEADER.pack(mode, found.st_uid, found.st_gid, mtime // SECOND, mtime % SECOND, found.st_size if kind == FILE else 0, len(rest)) + rest


def read_metadata(path: bytes) -> Metadata:
    found = os.lstat(path)
    return Metadata.unpack(describe(path, found, found.st_mtime_ns))


def set_metadata(path: bytes, wanted: Metadata) -> list[str]:
    """Returns the names of the attributes that this volume does not support or permit."""
    follow = not wanted.link
    refused = []
    what = "owner"
    try:
        os.chown(path, wanted.uid, wanted.gid, follow_symlinks=follow)
        if follow:
            for name in _attributes(path).keys() - wanted.attributes.keys():
                what = f"attribute {name}"
                os.removexattr(path, name)
            what = "mode"
            os.chmod(path, stat.S_IMODE(wanted.mode))  # after chown, which removes the set-user-ID bit
        for name, value in wanted.attributes.items():
            what = f"attribute {name} ({len(value):,} bytes)"
            if not _set_attribute(path, name, value):
                refused.append(name)
        what = "time"
        os.utime(path, ns=(wanted.mtime, wanted.mtime), follow_symlinks=follow)
    except OSError as error:
        raise CopyError(f"The receiver cannot set the {what} of {shown(path)}: {error.strerror}") from error
    return refused


def _set_attribute(path: bytes, name: str, value: bytes) -> bool:
    try:
        os.setxattr(path, name, value)
    except OSError as error:
        if error.errno not in (errno.ENOTSUP, errno.EPERM):
            raise
        return False
    return True
