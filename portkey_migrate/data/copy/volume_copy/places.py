"""The other volumes in which a copy keeps files, so that the app cannot read them, and how files get there."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Sequence
from typing import NamedTuple

from . import disk
from .tree import Metadata, read_metadata, set_metadata

INCOMPLETE = b"/.portkey-migrate-incomplete"


class Places(NamedTuple):
    """Where other volumes are mounted. Usually both are the same one."""

    keep_in: str | None = None  # for what is kept from now on. None: the volume itself
    store: str | None = None  # has nothing but kept files of this volume, also those of earlier passes and copies

    def find(self, name: str) -> bytes | None:
        folders = (os.fsencode(f"{place}/{name}") for place in self if place)
        return next(filter(os.path.isdir, folders), None)


def copy(source: bytes, destination: bytes, metadata: Metadata) -> None:
    """The destination gets its name when it is complete and on the disk."""
    folder = os.path.dirname(destination)
    incomplete = folder + INCOMPLETE
    disk.remove(incomplete)
    try:
        if metadata.link:
            os.symlink(metadata.link, incomplete)
        elif stat.S_ISFIFO(metadata.mode):
            os.mkfifo(incomplete)
        else:
            disk.copy_contents(source, incomplete)
    except OSError:
        disk.remove(incomplete)  # it can have filled the disk
        raise
    set_metadata(incomplete, metadata)
    os.rename(incomplete, destination)
    disk.sync_names(folder)


def copy_together(files: Sequence[tuple[bytes, bytes]], folder: bytes) -> None:
    """Like `copy` for pairs of a regular file and its destination below `folder`, with two syncs for all of them."""
    incomplete = folder + INCOMPLETE
    disk.remove(incomplete)
    os.mkdir(incomplete, 0o700)
    try:
        with disk.opened(folder) as place:
            for number, (source, _) in enumerate(files):
                new = b"%s/%d" % (incomplete, number)
                disk.copy_contents(source, new, sync=False)
                set_metadata(new, read_metadata(source))
            disk.sync_volume(place)
            for number, (_, destination) in enumerate(files):
                os.rename(b"%s/%d" % (incomplete, number), destination)
            disk.sync_volume(place)
    finally:
        disk.remove(incomplete)


def move(source: bytes, destination: bytes) -> None:
    """Linux renames no file between two mounts, even if both are on one disk."""
    try:
        os.rename(source, destination)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        copy(source, destination, read_metadata(source))
        os.unlink(source)


def has_room_for(found: os.stat_result, folder: bytes) -> bool:
    """Whether a second copy of a file would take less than half of the free room."""
    return 2 * found.st_blocks * 512 < disk.free_bytes(folder)
