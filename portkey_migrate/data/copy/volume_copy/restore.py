"""Returns the volume of an unfinished copy to the state before it. It can be repeated after a crash at any point."""

from __future__ import annotations

import contextlib
import os
import stat
from itertools import chain, islice
from typing import Any

from . import disk, report, unfinished
from .blocks import BLOCK
from .errors import CopyError, shown
from .index import INODE, Index
from .kept import ARRIVED, BLOCKS, Kept, Original, release_reserve
from .log import PassLog
from .places import Places, has_room_for, move
from .saved_blocks import SavedBlocks
from .tree import FOLDER, ROOT, WORK, Metadata, Times, path_of, read_metadata, set_metadata

#: Exists from the moment at which the volume has nothing but originals. Those that come back from a copy have new inodes.
_RETURNING = f"{WORK}/returning"


def is_interrupted() -> bool:
    return os.path.exists(_RETURNING)


def restore(state: str, places: Places) -> dict[str, Any]:
    """Returns the `report` of the files that had arrived. They are kept, because they may be their last copy."""
    # If its first pass kept nothing, it does not matter what later ones have kept.
    if unfinished.is_marked() and os.listdir(WORK) and not os.path.lexists(unfinished.UNTOUCHED):
        raise CopyError(f"The unfinished copy has not kept the earlier files. To use the volume as it is, delete its directory {WORK}")
    release_reserve()
    kept = Kept.load(state, places)
    if kept is None:
        unfinished.clear(None)  # also what is left of the mark after a crash
        return report.of_kept_files("arrived", [], places, PassLog())
    with contextlib.closing(kept):
        if not is_interrupted():
            _remove_arrivals(kept, Index(state, "restore", Times()))
            disk.sync_volume()
            disk.replace_text(_RETURNING, "")
            disk.sync_names(WORK.encode())
        for original in kept.originals():
            if original.first is None:
                _bring_back(kept, original)
        for original in kept.originals():
            if original.first is not None:
                _link(path_of(original.first), path_of(original.key))
        root = Metadata.unpack(next(kept.originals()).meta)
        for original in kept.originals():
            path, metadata = path_of(original.key), Metadata.unpack(original.meta)
            if original.first is None and read_metadata(path) != metadata:
                set_metadata(path, metadata)
    disk.sync_volume()
    unfinished.clear(root)
    kept.delete_folders()
    os.utime(ROOT, ns=(root.mtime, root.mtime))
    arrived = [folder + ARRIVED for folder in kept.folders]
    return report.of_kept_files(os.fsdecode(os.path.basename(arrived[0])), arrived, places, PassLog())


def _remove_arrivals(kept: Kept, index: Index) -> None:
    index.scan(PassLog())
    for key, kind, inode in index.rows(f"kind, {INODE}", "entries", backwards=True):
        path, listed = path_of(key), kept.listed(key)
        if kind == FOLDER:
            if listed is None or not stat.S_ISDIR(Metadata.unpack(listed.meta).mode):
                disk.remove(path)
        elif (original := kept.original(key, int.from_bytes(inode))) is None:
            _keep_arrival(kept, key)
        elif not kept.is_in_place(key, original):
            kept.take(path, index.other_name(key))
            index.forget(key)
    index.delete()


def _keep_arrival(kept: Kept, key: bytes) -> None:
    """In the volume, the file needs no further room. So a full place does not keep the app from starting."""
    in_volume = not has_room_for(os.lstat(path_of(key)), kept.existing_folder())
    try:
        move(path_of(key), kept.place(key, ARRIVED, in_volume=in_volume))
    except (FileExistsError, IsADirectoryError, NotADirectoryError):  # an earlier copy of the same move has left another kind there
        move(path_of(key), kept.place(b".\0" + os.urandom(8).hex().encode(), ARRIVED, in_volume=in_volume))


def _bring_back(kept: Kept, original: Original) -> None:
    path, metadata = path_of(original.key), Metadata.unpack(original.meta)
    if stat.S_ISDIR(metadata.mode):
        os.makedirs(path, exist_ok=True)
    else:
        _return_file(kept, original)
        if saved := kept.find(original.key, BLOCKS):
            blocks = SavedBlocks(saved)
            _keep_arrived_blocks(kept, original.key, blocks, os.path.getsize(saved))
            blocks.put_back(path, consume=True)


def _return_file(kept: Kept, original: Original) -> None:
    path, source = path_of(original.key), kept.find(original.key)
    if source is None and not os.path.lexists(path):
        raise CopyError(f"{shown(path)} is neither in its place nor in {shown(kept.folders[-1])}")
    if source is not None and not os.path.lexists(path):
        if not source.startswith(kept.folders[0]):
            kept.empty_if_too_large(source, original, ROOT)
        move(source, path)


def _link(first: bytes, path: bytes) -> None:
    if not os.path.lexists(path) or not os.path.samestat(os.lstat(path), os.lstat(first)):
        disk.remove(path)
        os.link(first, path, follow_symlinks=False)


def _keep_arrived_blocks(kept: Kept, key: bytes, blocks: SavedBlocks, replaced: int) -> None:
    """Only if there is room: the volume has to get its own files back in any case."""
    size = os.path.getsize(path_of(key))
    if 2 * (replaced + max(size - blocks.size, 0)) < disk.free_bytes(kept.existing_folder()):
        arrived = SavedBlocks(kept.place(key, ARRIVED + BLOCKS), size)
        with disk.opened(path_of(key)) as file:
            runs = chain(blocks.runs(), ((offset, BLOCK) for offset in range(blocks.size, size + BLOCK, BLOCK)))
            arrived.save(file, [])
            while part := list(islice(runs, 1024)):
                arrived.save(file, part)
