"""Keeps the files that a copy replaces or deletes, and can return an unfinished copy to the state before it.

They are renamed into `KEPT/NAME` on the same volume, under their own paths. Files that the copy leaves as they are take no further space.
"""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .arrivals import remove, sync_volume
from .connection import CopyError
from .tree import KEPT, KEPT_BESIDE_DATABASES, WORK, Entry, Rules, remove_other_attributes, scan, set_metadata

_BEFORE = f"{WORK}/before"  # the name of the folder, and what the volume contained before the first pass
_UNTOUCHED = f"{WORK}/untouched"  # tells a copy that has kept files from its start from one that began without


def announce() -> None:
    """Called before anything else is written for a copy that keeps files."""
    if not os.path.lexists(WORK):
        os.makedirs(_UNTOUCHED)


def _top_folder(entries: Sequence[Entry]) -> str:
    return KEPT_BESIDE_DATABASES if any(entry.path == "ibdata1" for entry in entries) else KEPT


class Kept:
    """The files of this volume as they were before the copy."""

    def __init__(self, name: str, entries: Sequence[Entry]) -> None:
        self.top = _top_folder(entries)
        self.folder, self.entries = f"{self.top}/{name}", entries
        self._originals = {entry.path: entry for entry in entries}

    @classmethod
    def load(cls) -> Kept | None:
        """That of an earlier pass of the same copy."""
        try:
            before = json.loads(Path(_BEFORE).read_bytes())
        except FileNotFoundError:
            return None
        return cls(before["name"], [Entry(*fields) for fields in before["entries"]])

    @classmethod
    def begin(cls, name: str, entries: Sequence[Entry]) -> Kept:
        while os.path.lexists(f"{_top_folder(entries)}/{name}"):  # a complete copy is repeated if its sender was killed before it could report
            name += "-again"
        Path(f"{_BEFORE}.new").write_text(json.dumps({"name": name, "entries": entries}), encoding="ascii")
        sync_volume()
        os.replace(f"{_BEFORE}.new", _BEFORE)
        sync_volume()
        return cls(name, entries)

    def save(self, path: str) -> None:
        """Moves a file away, or all files of a folder, unless the copy itself has brought them."""
        if os.path.isdir(path) and not os.path.islink(path):
            for name in os.listdir(path):
                self.save(f"{path}/{name}")
        elif os.path.lexists(path) and self._is_original(path):
            self._move(path, self.folder)

    def restore(self) -> str:
        """Can be repeated after a crash. Returns the folder to which the files that had arrived were moved: they may be their last copy."""
        arrived = f"{self.folder}-arrived"
        self._move_arrivals(arrived)
        for entry in self.entries:
            if entry.kind == "folder":
                os.makedirs(entry.path, exist_ok=True)
            elif os.path.lexists(f"{self.folder}/{entry.path}"):
                os.rename(f"{self.folder}/{entry.path}", entry.path)
            elif not os.path.lexists(entry.path):
                raise CopyError(f"{entry.path!r} is neither in its place nor in {self.folder}")
        shutil.rmtree(self.folder, ignore_errors=True)
        for entry in self.entries:
            if entry.kind in ("file", "folder"):
                remove_other_attributes(entry.path, entry, Rules())
                set_metadata(entry.path, entry, entry.mtime)
        return arrived

    def _move_arrivals(self, folder: str) -> None:
        for entry in reversed(scan(Rules()).entries[1:]):
            if entry.kind != "folder":
                if not self._is_original(entry.path):
                    self._move(entry.path, folder)
            elif entry.path not in self._originals or self._originals[entry.path].kind != "folder":
                shutil.rmtree(entry.path)

    def _is_original(self, path: str) -> bool:
        entry = self._originals.get(path)
        return entry is not None and entry.kind != "folder" and not os.path.lexists(f"{self.folder}/{path}")

    def _move(self, path: str, folder: str) -> None:
        """Each new folder gets the owner and mode of its original, or of the volume: some programs read everything below their data folder."""
        for parent in reversed(Path(folder, path).parents):
            if not parent.exists():
                like = self._originals.get(os.path.relpath(parent, folder))
                like = like if like is not None and like.kind == "folder" else self.entries[0]
                parent.mkdir(0o700)
                os.chown(parent, like.uid, like.gid)
                parent.chmod(like.mode | 0o700)
        os.rename(path, f"{folder}/{path}")


def restore() -> dict[str, Any]:
    """Undoes an unfinished copy to this volume. Returns the `summary` of the files that had arrived."""
    if not os.path.lexists(WORK):
        return {}
    kept = Kept.load()
    if os.listdir(WORK) and not os.path.lexists(_UNTOUCHED):  # its first pass kept nothing, whatever later ones have kept
        raise CopyError(f"The unfinished copy has not kept the earlier files. To use the volume as it is, delete its folder {WORK}")
    arrived = summary(kept.restore()) if kept else {}
    os.makedirs(_UNTOUCHED, exist_ok=True)
    sync_volume()
    for name in {*os.listdir(WORK)} - {os.path.basename(_UNTOUCHED)}:
        remove(f"{WORK}/{name}")
    shutil.rmtree(WORK)
    sync_volume()
    return arrived


def summary(folder: str) -> dict[str, Any]:
    """`{folder, files, bytes}` for the log; empty if it has no file."""
    sizes = [os.lstat(f"{parent}/{name}").st_size for parent, _, names in os.walk(folder) for name in names]
    return {"folder": folder, "files": len(sizes), "bytes": sum(sizes)} if sizes else {}
