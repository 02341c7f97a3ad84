"""Calls to the file system that Python's library lacks, or has only in a form that keeps a whole folder in memory."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import os
import struct
import sys
from collections.abc import Iterator

_LIBC = ctypes.CDLL(None, use_errno=True)
#: It keeps the ctimes of two files that are exchanged (`mv --exchange`), and changes only those of their folders.
XFS = 0x58465342
#: ext4, XFS and Btrfs, see statfs(2). They change the ctime also for a write through memory, if that part of the file was on the disk.
RECORD_EACH_CHANGE = {0xEF53, XFS, 0x9123683E}
#: ext4 and XFS. With `O_DIRECT`, Btrfs would not compress, and NFS would wait for the disk of its server.
WRITE_DIRECTLY = {0xEF53, XFS}
#: Also ZFS, NFS and tmpfs: a file keeps the number of its inode when the volume is mounted again.
KEEP_INODE_NUMBERS = {*RECORD_EACH_CHANGE, 0x2FC12FC1, 0x6969, 0x01021994}
_PUNCH_HOLE_AND_KEEP_SIZE, _BEGIN_TO_WRITE = 3, 2
#: AT_FDCWD, AT_SYMLINK_NOFOLLOW and STATX_BTIME, and where statx(2) answers with its mask and that time.
_CURRENT_FOLDER = -100
_NO_FOLLOW = 0x100
_BIRTH = 0x800
_MASK_AND_BIRTH = struct.Struct("=I76xqI")
_PAGE = 4096
_EMPTY_PAGE = bytes(_PAGE)
_PIECE = 1 << 20


@contextlib.contextmanager
def opened(path: str | bytes, flags: int = os.O_RDONLY, mode: int = 0o600) -> Iterator[int]:
    file = os.open(path, flags | os.O_NOFOLLOW, mode)
    try:
        yield file
    finally:
        os.close(file)


def file_system_type() -> int:
    answer = ctypes.create_string_buffer(512)
    return 0 if _LIBC.statfs(b".", answer) else int.from_bytes(answer.raw[: ctypes.sizeof(ctypes.c_long)], sys.byteorder)


def has_inner_mounts() -> bool:
    """Whether a folder of the volume is a mount of its own, such as a dataset of ZFS. Linux renames no file into it or out of it."""
    below = os.getcwdb() + b"/"
    with contextlib.suppress(FileNotFoundError), open("/proc/self/mountinfo", "rb") as mounts:
        return any(line.split()[4].startswith(below) for line in mounts)
    return False


def birth_time(path: bytes) -> int | None:
    """In nanoseconds. No program can set it. None if the file is gone, or if its file system does not tell."""
    answer = ctypes.create_string_buffer(256)
    if not hasattr(_LIBC, "statx") or _LIBC.statx(_CURRENT_FOLDER, path, _NO_FOLLOW, _BIRTH, answer):
        return None
    mask, seconds, nanoseconds = _MASK_AND_BIRTH.unpack_from(answer.raw)
    return seconds * 10**9 + nanoseconds if mask & _BIRTH else None


def free_bytes(folder: bytes = b".") -> int:
    volume = os.statvfs(folder)
    return volume.f_bavail * volume.f_frsize


def sync_volume(root: int | None = None) -> None:
    """Only this volume; `os.sync` would wait for all disks. Linux reports each failed write since `root` was opened."""
    with opened(".") as current:
        if _LIBC.syncfs(current if root is None else root):
            # Never ENOSPC: a pass that ends for lack of room may trust what it has written, and this one may not.
            raise OSError(errno.EIO, f"The volume cannot be synced: {os.strerror(ctypes.get_errno())}")


def sync_names(folder: bytes) -> None:
    with opened(folder) as file:
        os.fsync(file)


def begin_to_write(file: int) -> None:
    """Lets the disk work while more data arrives. It promises nothing."""
    _LIBC.sync_file_range(file, ctypes.c_int64(0), ctypes.c_int64(0), _BEGIN_TO_WRITE)


def read(file: int, length: int, offset: int) -> bytes:
    """Less only at the end of the file."""
    data = os.pread(file, length, offset)
    while len(data) < length and (more := os.pread(file, length - len(data), offset + len(data))):
        data += more
    return data


def write(file: int, data: bytes | memoryview, offset: int) -> None:
    while (written := os.pwrite(file, data, offset)) < len(data):
        data, offset = data[written:], offset + written


def write_sparsely(file: int, data: bytes | memoryview, offset: int) -> None:
    """Pages of zeros become holes. The file must have its size already."""
    start = 0
    while start < len(data):
        is_hole, end = _is_empty(data, start), start + _PAGE
        while end < len(data) and _is_empty(data, end) == is_hole:
            end += _PAGE
        part = data[start:end]
        if not is_hole or _LIBC.fallocate(file, _PUNCH_HOLE_AND_KEEP_SIZE, ctypes.c_int64(offset + start), ctypes.c_int64(len(part))):
            write(file, part, offset + start)
        start = end


def _is_empty(data: bytes | memoryview, start: int) -> bool:
    return _EMPTY_PAGE.startswith(data[start : start + _PAGE])


def next_data(file: int, offset: int) -> int:
    """Where the hole at `offset` ends; `offset` itself if there is none."""
    try:
        return os.lseek(file, offset, os.SEEK_DATA)
    except OSError as error:
        if error.errno != errno.ENXIO:
            raise
        return max(os.fstat(file).st_size, offset)


def copy_contents(source: bytes, destination: bytes, *, sync: bool = True) -> None:
    """Into a new file, with the same holes. With `sync`, it is on the disk afterwards."""
    with opened(source) as old, opened(destination, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as new:
        size, offset = os.fstat(old).st_size, 0
        os.ftruncate(new, size)
        while (offset := next_data(old, offset)) < size:
            end = os.lseek(old, offset, os.SEEK_HOLE)
            while offset < end:
                offset += _copy_piece(old, new, min(end - offset, 64 * _PIECE), offset)
        if sync:
            os.fsync(new)


def _copy_piece(old: int, new: int, length: int, offset: int) -> int:
    with contextlib.suppress(OSError, AttributeError):  # for example between two file systems, or with a portable build of Python
        if copied := os.copy_file_range(old, new, length, offset, offset):  # XFS and Btrfs share the blocks
            return copied
    data = read(old, min(length, _PIECE), offset)
    if not data:
        raise OSError(errno.EIO, "A file has become shorter while it was copied")
    write(new, data, offset)
    return len(data)


def below(folder: bytes) -> Iterator[os.DirEntry[bytes]]:
    """Everything in a folder, which need not exist. A folder comes after what it contains."""
    with contextlib.suppress(FileNotFoundError), os.scandir(folder) as listing:
        for item in listing:
            if item.is_dir(follow_symlinks=False):
                yield from below(item.path)
            yield item


def remove(path: bytes) -> None:
    """A file or a whole folder, which need not exist."""
    if os.path.isdir(path) and not os.path.islink(path):
        for item in below(path):
            (os.rmdir if item.is_dir(follow_symlinks=False) else os.unlink)(item.path)
        os.rmdir(path)
    elif os.path.lexists(path):
        os.unlink(path)


def replace_text(path: str | bytes, text: str, *, sync: bool = True) -> None:
    """After a crash the file has its old text or the new one. Without `sync` that holds only for a crash of the process."""
    new = os.fsencode(path) + b".new"
    with opened(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644) as file:
        write(file, text.encode(), 0)
        if sync:
            os.fsync(file)
    os.replace(new, path)
