"""Ends the keeping of a copy, and says where its files are."""

from __future__ import annotations

import os
from typing import Any

from . import archive, disk
from .kept import summary
from .log import PassLog
from .places import Places


def of_kept_files(name: str, folders: list[bytes], places: Places, output: PassLog) -> dict[str, Any]:
    """The fields of the last line. `name`: for the archive. `folders`: those of this copy, which are unknown after a kill at its very end."""
    packed = archive.pack(name, output)
    if places.store and places.store == places.keep_in and archive.hand_over(packed.get("folder", ""), places.store):
        packed = {}
    # The store is counted whole, because an empty one is deleted.
    stored = _contents(places.store) if places.store else {}
    others = [folder for folder in folders if os.fsdecode(os.path.dirname(folder)) != places.store]
    named = summary([folder for folder in others if os.path.isabs(folder)])
    in_volume = summary([folder for folder in others if not os.path.isabs(folder)]) or packed
    kept = [figures for figures in (stored, named, in_volume) if figures]
    fields: dict[str, Any] = {"exposed_on_receiver": archive.exposed()}
    if kept:
        fields |= {"kept": kept[0], "also_kept": kept[1:]}
    if places.store:
        fields["store_is_empty"] = not stored
    return fields


def _contents(store: str) -> dict[str, Any]:
    files = size = 0
    for item in disk.below(os.fsencode(store)):
        if not item.is_dir(follow_symlinks=False):
            files += 1
            size += item.stat(follow_symlinks=False).st_size
    return {"folder": store, "files": files, "bytes": size} if files else {}
