"""Volumes with everything that can be in one, and a description of them that does not use the code under test."""

from __future__ import annotations

import hashlib
import os
import shutil
import stat
import struct
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

ODD_NAMES = (b"with\nnewline", b"not-utf8-\xff\xfe", b"x" * 255, b"-rf *", "grün".encode())

#: `setfacl --default --modify user:1234:r-x`, see linux/posix_acl_xattr.h
DEFAULT_ACL = struct.pack("<I" + "HHI" * 5, 2, 1, 7, 2**32 - 1, 2, 5, 1234, 4, 5, 2**32 - 1, 16, 5, 2**32 - 1, 32, 0, 2**32 - 1)


def write(path: Path, content: bytes | str, mtime: int = 1_700_000_000_123_456_789) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    os.utime(path, ns=(mtime, mtime))
    return path


def fill(volume: Path) -> None:
    """Needs root, for the owners."""
    volume.mkdir(exist_ok=True)
    for name in ODD_NAMES:
        write(Path(os.fsdecode(os.fsencode(volume) + b"/names/" + name)), name)
    os.chown(write(volume / "owned" / "by-app", "x" * 5000), 1000, 2000)
    write(volume / "owned" / "set-user-id", "program").chmod(0o4711)
    os.setxattr(write(volume / "owned" / "with-attribute", "x"), "user.tag", b"\x00\xff")
    os.setxattr(volume / "owned", "system.posix_acl_default", DEFAULT_ACL)
    write(volume / "links" / "first", "two names")
    os.link(volume / "links" / "first", volume / "links" / "second")
    (volume / "links" / "symlink").symlink_to("../owned/by-app")
    (volume / "links" / "broken").symlink_to("/does/not/exist")
    os.mkfifo(volume / "links" / "fifo", 0o620)
    write(volume / "empty-file", "")
    write(volume / "large", os.urandom(3 << 20))
    with (volume / "sparse").open("wb") as file:
        file.write(b"begin")
        file.seek(40 << 20)
        file.write(b"middle")
        file.truncate(70 << 20)
    write(volume / "lost+found" / "ignored", "x")
    (volume / "read-only").mkdir()
    write(volume / "read-only" / "file", "x").chmod(0o400)
    (volume / "read-only").chmod(0o555)
    os.chown(volume, 1000, 1000)
    volume.chmod(0o2770)
    for folder in (volume / "names", volume):
        os.utime(folder, ns=(10**18, 10**18))


def checksum(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def change(path: Path, offset: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data)


@contextmanager
def mounted(folder: Path, mebibytes: int, *make: str) -> Iterator[Path]:
    """A volume with a file system of its own. `make`: the command that creates it."""
    image = folder.with_suffix(".image")
    folder.mkdir()
    with image.open("wb") as file:
        file.truncate(mebibytes << 20)
    subprocess.run([*(make or ("mkfs.ext4", "-q", "-m0", "-b4096", "-I256", "-N1024", "-O", "^has_journal")), image], check=True, capture_output=True)
    if subprocess.run(["mount", "-o", "loop", image, folder], check=False, capture_output=True).returncode:
        pytest.skip("this machine cannot mount an image")
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
        image.unlink()


def describe(volume: Path) -> dict[str, object]:
    """All paths with what has to be equal, except `lost+found` and what a copy has kept."""
    found: dict[str, object] = {}
    first_names: dict[int, str] = {}
    for path in (volume, *sorted(volume.rglob("*"))):
        name = str(path.relative_to(volume))
        if name.startswith(("lost+found", ".portkey-migrate-keeping", ".portkey-migrate-kept", ".portkey-migrate-filled")):
            continue
        status = path.lstat()
        is_file = stat.S_ISREG(status.st_mode)
        found[name] = (
            status.st_mode,
            status.st_uid,
            status.st_gid,
            status.st_mtime_ns,
            checksum(path) if is_file else str(path.readlink()) if path.is_symlink() else "",
            {attribute: os.getxattr(path, attribute, follow_symlinks=False) for attribute in os.listxattr(path, follow_symlinks=False)},
            first_names.setdefault(status.st_ino, name),
        )
    return found


def unpacked(volume: Path) -> Path:
    """The folder with what copies have kept, after the commands of docs/trouble/rollback.md."""
    assert not [path for path in volume.glob(".portkey-migrate-*") if path.is_dir()]
    folder = Path(tempfile.mkdtemp(dir=volume.parent))
    for file in volume.glob(".portkey-migrate-kept-*"):
        shutil.copy(file, folder)
    for archive in folder.glob("*.tar"):
        subprocess.run(["tar", "-xpf", archive], cwd=folder, check=True)
    return folder / ".portkey-migrate-kept"
