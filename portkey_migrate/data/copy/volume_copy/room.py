"""Whether the receiver has room for a plan, and for what it has to keep. It is asked before anything changes."""

from __future__ import annotations

import os
from collections.abc import Iterable

from . import disk, reserve
from .arrivals import Segment, Wanted, answers
from .blocks import BLOCK
from .connection import Channel
from .errors import NO_ROOM, NO_ROOM_TO_KEEP, CopyError
from .index import Index, Row
from .kept import BLOCKS, Kept
from .plan import Plan
from .saved_blocks import SavedBlocks
from .tree import ROOT, Metadata, path_of

_LISTED = 200  # bytes for each entry in the list of originals
_MARGIN = 1.25  # for what the app writes until it stops
_SLACK = 1 << 20  # for the folders of kept files, and the reserve
#: The reason of an error: the node has less than the reserve of a trial, whatever the size of its copy.
NO_RESERVE = "no-reserve"


def require_reserve() -> None:
    """Ends the copy for a trial if its node is short of disk or memory. Others write meanwhile, such as the trial of another app."""
    if shortage := reserve.shortage([os.fsdecode(ROOT)]):
        raise CopyError(f"The node of the receiver has {shortage}", NO_RESERVE)


class Room:
    """`free` and `needed` are the bytes of the place that is shortest of them."""

    def __init__(self, index: Index, plan: Plan, reclaimed: int = 0) -> None:
        """`reclaimed`: bytes of kept files that are deleted first."""
        self._index, self._plan = index, plan
        self._growth, inodes = plan.growth()
        self.free, self.needed = disk.free_bytes() + reclaimed, max(self._growth, 0)
        self.is_ample = True  # for a whole copy of each file that changes
        if self.needed > self.free:
            raise CopyError(f"The volume of the receiver has {self.free:,} bytes free, but {self.needed:,} are needed", NO_ROOM, room=self.figures())
        volume = os.statvfs(ROOT)
        if volume.f_files and inodes > volume.f_favail and not reclaimed:
            text = f"The volume of the receiver has capacity for {volume.f_favail:,} more files, but {inodes:,} are needed"
            raise CopyError(text, NO_ROOM, room=self.figures())

    def figures(self) -> dict[str, int]:
        return {"free": self.free, "needed": self.needed}

    def leave_reserve(self) -> None:
        """Refuses a copy for a trial that would take from the reserve of the live apps."""
        require_reserve()
        self.free = reserve.spare_bytes(os.fsdecode(ROOT))
        if self.needed > self.free:
            text = f"The copy needs {self.needed:,} bytes, and its disk can spare {self.free:,} beside the reserve for the live apps"
            raise CopyError(text, NO_ROOM, room=self.figures())

    def add_kept(self, kept: Kept | None, other_place: str | None, trial: Channel | None, *, with_margin: bool) -> None:
        """`kept`: None before the first change. With `trial`, the sender is asked which blocks differ if the answer depends on it."""
        needed, where = self._growth + _SLACK, "The volume of the receiver"
        if kept is None:
            needed += _LISTED * self._index.value("SELECT count(*) FROM entries")
        if other_place is not None and os.stat(other_place).st_dev != os.stat(ROOT).st_dev:
            self.free, needed, where = disk.free_bytes(os.fsencode(other_place)), _SLACK, "The other place"
        needed += _bytes_of_originals(self._plan.deleted_files(), kept)
        at_most = needed + _bytes_of_originals(self._plan.changed_files(), kept)
        self.is_ample = 2 * at_most <= self.free
        margin = _MARGIN if with_margin else 1
        if at_most * margin <= self.free:
            needed = at_most
        elif trial is not None:
            needed += self._count_replaced(trial, kept)
        self.needed = max(int(needed * margin), 0)
        if self.needed > self.free:
            text = f"{where} has {self.free:,} bytes free, but {self.needed:,} are needed to keep what the copy replaces or deletes"
            raise CopyError(text, NO_ROOM_TO_KEEP, room=self.figures())

    def _count_replaced(self, channel: Channel, kept: Kept | None) -> int:
        total = 0
        saved: SavedBlocks | None = None
        for question in answers(channel, self._index, self._plan, is_trial=True):
            answer = channel.receive()
            if not isinstance(question, Segment):
                replaced = [file for file, data in zip(question, answer["files"], strict=True) if isinstance(data, bytes)]
                total += sum(file.base_allocated for file in replaced if _saved_blocks(file, kept))
                continue
            file, runs = question.file, answer.get("runs", [])
            while not answer.get("is_last", True):
                answer = channel.receive()
                runs += answer["runs"]
            if question.start == 0:
                saved = _saved_blocks(file, kept)
                total += max(file.base_allocated - file.allocated, 0) if saved else 0
            if saved and (question.hashes or file.base_allocated >= file.base_size):
                total += BLOCK * len(saved.unsaved(runs))
        return total


def _bytes_of_originals(files: Iterable[Row], kept: Kept | None) -> int:
    return sum(allocated for key, inode, allocated in files if kept is None or kept.original(key, int.from_bytes(inode)))


def _saved_blocks(file: Wanted, kept: Kept | None) -> SavedBlocks | None:
    """What is saved of the base so far. None if it is no original."""
    if file.base is None:
        return None
    if kept is None:
        return SavedBlocks(b"", file.base_size)
    original = kept.original(file.base, os.lstat(path_of(file.base)).st_ino)
    return SavedBlocks(kept.find(original.key, BLOCKS) or b"", Metadata.unpack(original.meta).size) if original else None
