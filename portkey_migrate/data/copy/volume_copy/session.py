"""One pass on the side of the receiver. Each round compares the two volumes, plans and applies. A last pass ends with a round that finds nothing."""

from __future__ import annotations

import os
from hashlib import sha256
from typing import Any

from . import archive, disk, kept, origin, ranges, report, unfinished
from .arrivals import Arrivals
from .changes import Changes, lost_acl
from .connection import Channel
from .errors import CopyError
from .index import END, Index
from .kept import Kept
from .log import PassLog
from .places import Places
from .plan import Plan
from .request import LAST, Request
from .room import Room, require_reserve
from .tree import ROOT, Metadata


class Session:
    def __init__(self, channel: Channel, index: Index, request: Request, found_mark: str, places: Places) -> None:
        self._channel = channel
        self._index = index
        self._request = request
        self._found_mark = found_mark
        self._places = places
        self.log = PassLog(request.id)
        self._kept: Kept | None = None
        self._is_checked = False

    @property
    def keeps(self) -> bool:
        return not self._request.discard and bool(self._request.keep or self._kept)

    def close(self) -> None:
        if self._kept is not None:
            self._kept.close()

    def run(self, root: int) -> dict[str, Any] | None:
        """Returns the result of a last pass. `root`: the volume, opened before anything was written to it."""
        self._channel.send(times=tuple(self._index.times))
        self._kept = Kept.load(self._index.folder, self._places, is_given_up=self._request.discard)
        self._index.scan(self.log)
        self._channel.send(ready=True)
        has_applied = False
        while True:
            source = self._channel.receive()
            whole, differing = self._compare(source["root"])
            if self._request.kind != LAST and has_applied:
                if self._request.throwaway is not None:
                    Changes(self._index, None, self.log).apply(ROOT, source["root"], None)
                    unfinished.clear(Metadata.unpack(source["root"]))
                self._channel.send(differing=[])
                return None
            self._channel.send(differing=differing)
            if self._request.kind == LAST and not differing:
                return self._finish(source, whole, root)
            self._round(source, differing)
            has_applied = True

    def _compare(self, root: bytes) -> tuple[str, list[tuple[bytes, bytes]]]:
        whole, after = sha256(root), ROOT
        differing: list[tuple[bytes, bytes]] = []
        while after != END:
            part = self._channel.receive()["ranges"]
            for (until, theirs), ours in zip(part, ranges.of_receiver(self._index, after, part), strict=True):
                whole.update(ours)
                if ours != theirs:
                    differing.append((differing.pop()[0] if differing and differing[-1][1] == after else after, until))
                after = until
        return whole.hexdigest(), differing

    def _round(self, source: dict[str, Any], differing: list[tuple[bytes, bytes]]) -> None:
        index, request = self._index, self._request
        plan = Plan(index)
        while rows := self._channel.receive()["rows"]:
            plan.add(rows)
        may_rename = not self.keeps or (self._kept.by_inode if self._kept else kept.can_follow_renames(index))
        may_rename = may_rename and not disk.has_inner_mounts()
        plan.complete(differing, untouched_before=min(source.get("proved_at", 0), unfinished.marked_at()), may_rename=may_rename)
        example = plan.example()
        self._refuse_lost_volume(source, plan)
        room = Room(index, plan, self._kept.bytes_on_own_disk() if request.discard and self._kept else 0)
        if request.throwaway is not None:
            room.leave_reserve()
        if self.keeps:
            # Once files are kept, the downtime does not pay for a trial: a full volume ends the pass just as safely.
            trial = self._channel if self._kept is None or request.kind != LAST else None
            room.add_kept(self._kept, self._places.keep_in, trial, with_margin=request.kind != LAST)
        self._begin(is_ample=room.is_ample)
        changes = Changes(index, self._kept, self.log)
        plan.add_parents()
        changes.before_contents()
        Arrivals(self._channel, index, changes).receive(plan, None if request.throwaway is None else require_reserve)
        changes.after_contents()
        if request.kind != LAST:
            disk.sync_volume()  # so that the last pass does not wait for it
        self._channel.send(end=True)
        self._channel.send(room=room.figures(), warnings=self.log.warnings, example=example, losses=lost_acl(index), exposed=archive.exposed())

    def _refuse_lost_volume(self, source: dict[str, Any], plan: Plan) -> None:
        if self._is_checked or self._request.allow_empty:
            return
        if source["entries"] == 1 and (own := self._index.value("SELECT count(*) FROM entries") - 1):
            raise CopyError(f"The source is empty, but this volume holds {own} files and directories. Nothing was deleted", "source-is-empty")
        if self._request.expect is not None:
            origin.refuse_other_volume(self._request.expect, self._found_mark, plan, self._index.folder, has_witness=source["has_witness"])
        self._is_checked = True

    def _begin(self, *, is_ample: bool) -> None:
        """Nothing has been changed before."""
        unfinished.mark(keeps=self.keeps)
        if self._request.discard and self._kept is not None:
            self._kept.give_up()
            self._kept = None
        elif self.keeps:
            self._kept = self._kept or Kept.begin(self._request.keep, self._index, self._places)
            self._kept.prefers_whole_files = is_ample
            if self._places.keep_in is not None:
                self._kept.use(self._places.keep_in)
        if not self.keeps and os.path.lexists(unfinished.UNTOUCHED):
            os.rmdir(unfinished.UNTOUCHED)
            disk.sync_volume()

    def _finish(self, source: dict[str, Any], whole: str, root: int) -> dict[str, Any]:
        """Only now the volume can be used, also as a source."""
        request, result = self._request, self._channel.receive()["result"]
        self._refuse_lost_volume(source, Plan(self._index))
        if whole != result["sha256"]:
            raise CopyError("Both sides found the volumes equal, but computed different checksums of the whole")
        if request.mark and source["entries"] > 1:  # some programs set up their data only in a folder that is empty
            origin.write_mark(request.mark, self._index, source.get("scanned_at"))
            result["witnesses"] = origin.choose_witnesses(self._index)
        elif request.passes_mark_on and self._found_mark:
            origin.write_mark(self._found_mark, self._index, None)
        row = Changes(self._index, None, self.log).apply(ROOT, source["root"], None)
        if row[5] != source["root"]:
            raise CopyError(f"The top directory has {Metadata.unpack(row[5])} on the receiver, and {Metadata.unpack(source['root'])} on the sender")
        if self._kept is not None:
            self._kept.complete()
            self._kept.list_other_names()
        disk.sync_volume(root)
        unfinished.clear(Metadata.unpack(source["root"]))
        where = report.of_kept_files(request.keep or "earlier", self._kept.folders if self._kept else [], self._places, self.log)
        return {"room": {"free": disk.free_bytes(), "needed": 0}, **result, **lost_acl(self._index), **where}
