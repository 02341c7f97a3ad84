"""Packs what a copy had to keep in the volume itself, because apps such as Kafka and MariaDB take each folder of their volume for their own.

`KEPT-NAME.tar` has the paths and the small files. A large file costs no time or room: it becomes `KEPT-NAME.NUMBER`, to which the archive links.
"""

from __future__ import annotations

import glob
import json
import os
import tarfile
from typing import Any

from . import disk
from .kept import summary
from .log import PassLog
from .places import has_room_for, move
from .tree import KEEPING, KEPT, KEPT_BESIDE_DATABASES, ROOT, SCRATCH, read_metadata
from .unfinished import is_marked

_SMALL, _MOST = 1 << 20, 256 << 20  # bytes of one file in the archive, and of all: it is written in the downtime
_MOST_NAMES = 20  # in one line of the log


def pack(name: str, output: PassLog) -> dict[str, Any]:
    """Returns the `summary`, also if it is repeated. The folder goes only when the archive is on the disk."""
    stem, figures, root = f"{KEPT}-{name}", summary([KEEPING.encode()]), os.stat(ROOT)
    earlier = ""
    while os.path.lexists(f"{stem}.tar"):
        earlier, stem = f"{stem}.tar", f"{stem}-again"
    try:
        if figures:
            figures = _write(stem, {**figures, "folder": f"{stem}.tar"}, root)
            os.rename(KEEPING, SCRATCH)
        elif earlier:
            with tarfile.open(earlier) as archive:
                figures = json.loads(archive.pax_headers["comment"])
        disk.remove(KEEPING.encode())
    except OSError as error:  # the copy is complete, and most apps start beside a folder
        output.warn(f"The directory {KEEPING} stays in the volume, because it cannot be packed: {error.strerror}")
    disk.remove(SCRATCH.encode())
    os.utime(ROOT, ns=(root.st_atime_ns, root.st_mtime_ns))
    return figures


def hand_over(name: str, store: str) -> bool:
    """Moves an archive and its large files to the store, if that has room. A copy has one if it began without a store."""
    if not name.endswith(".tar"):
        return False
    root = os.stat(ROOT)
    files = [*glob.glob(f"{glob.escape(name.removesuffix('tar'))}[0-9]*"), name]  # the archive last, so that `pack` finds it after a kill
    for file in files:
        if not has_room_for(os.lstat(file), os.fsencode(store)):
            break
        move(os.fsencode(file), os.fsencode(f"{store}/{file}"))
    os.utime(ROOT, ns=(root.st_atime_ns, root.st_mtime_ns))
    return not os.path.lexists(name)


def exposed() -> list[str]:
    """The archives and folders that any copy has left in the volume, where the app can read them."""
    patterns = (f"{KEPT}-*.tar", f"{KEPT}/*", f"{KEPT_BESIDE_DATABASES}/*", *([] if is_marked() else [f"{KEEPING}/*"]))
    names: set[str] = set()
    for pattern in patterns:
        names.update(name.removesuffix("-blocks") for name in glob.iglob(pattern))
    return sorted(names)[:_MOST_NAMES]


def _write(stem: str, figures: dict[str, Any], root: os.stat_result) -> dict[str, Any]:
    for interrupted in glob.iglob(f"{glob.escape(stem)}.*"):
        os.unlink(interrupted)
    room, owners = min(disk.free_bytes() // 2, _MOST), set()
    with tarfile.open(SCRATCH, "x", pax_headers={"comment": json.dumps(figures)}) as archive:
        os.chmod(SCRATCH, 0o600)
        for number, item in enumerate(disk.below(KEEPING.encode())):
            path = os.fsdecode(item.path)
            entry = archive.gettarinfo(path, KEPT + path.removeprefix(KEEPING))
            entry.uname = entry.gname = ""  # the names in this image are not those of the app
            entry.pax_headers = {f"SCHILY.xattr.{name}": os.fsdecode(value) for name, value in read_metadata(item.path).attributes.items()}
            if entry.size > min(_SMALL, room):
                entry.type, entry.linkname, entry.size = tarfile.LNKTYPE, f"{stem}.{number}", 0
                if os.lstat(path).st_nlink == 1:  # no folder protects it any more. With another name, the app may still use it
                    os.chmod(path, entry.mode & 0o700)
                os.link(path, entry.linkname)
            with open(path if entry.size else os.devnull, "rb") as contents:
                archive.addfile(entry, contents)
            room -= entry.size
            owners |= set() if entry.isdir() else {entry.uid}
            vars(archive).update(members=[], inodes={})  # tarfile would keep each entry in memory
    os.chown(SCRATCH, owners.pop() if len(owners) == 1 else root.st_uid, root.st_gid)  # the backup of an app reads all files
    disk.sync_volume()
    os.rename(SCRATCH, f"{stem}.tar")
    disk.sync_names(ROOT)
    return figures
