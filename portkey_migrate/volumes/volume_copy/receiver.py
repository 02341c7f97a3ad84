"""The side that gets the data. It listens, and serves one sender at a time."""

from __future__ import annotations

import json
import os
import queue
import socket
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NoReturn

from . import SOURCE_IS_EMPTY, kept, log, origin
from .arrivals import Arrivals, finish, remove, sync_volume
from .connection import Channel, ConnectionLost, CopyError, Server
from .difference import Difference, compare
from .known_checksums import KnownChecksums
from .tree import WORK, Entry, Rules, Tree, digest, scan

VERSION = 3
_CHECKSUMS = f"{WORK}/checksums"


class Receiver:
    def __init__(self, port: int, key: bytes) -> None:
        self._server = Server(port, key)
        self._channels: queue.Queue[Channel] = queue.Queue()
        self._admitted: list[Channel] = []
        self._lock = threading.Lock()
        self._checksums = KnownChecksums()
        log.write(phase="listen", port=self._server.listener.getsockname()[1])
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            try:
                sock, address = self._server.listener.accept()
            except OSError as error:
                log.write(error=log.describe(error))
                os._exit(1)  # so that the Pod starts again, instead of waiting for connections that cannot come
            threading.Thread(target=self._admit, args=(sock, address[0]), daemon=True).start()

    def _admit(self, sock: socket.socket, address: str) -> None:
        """A new connection ends the one before it: the sender has only one, so the older one is broken."""
        try:
            channel = self._server.admit(sock)
        except ConnectionLost:  # for example a probe of the kubelet
            sock.close()
            return
        except CopyError as error:
            log.warning(f"{error} ({address})")
            return
        with self._lock:
            for older in self._admitted:
                older.close()
            self._admitted = [channel]
        self._channels.put(channel)

    def serve(self) -> NoReturn:
        """Never ends by itself: a sender that was killed before it could report the result repeats the pass."""
        while True:
            channel = self._channels.get()
            try:
                session = Session(channel, self._checksums)
                while not session.round():
                    pass
            except ConnectionLost as lost:
                log.warning(f"The connection is lost: {lost}. Waiting for a new one")
            except (CopyError, OSError) as error:
                log.write(error=log.describe(error))
                channel.send_error(log.describe(error))
            finally:
                channel.close()


class Session:
    """One pass of a sender."""

    def __init__(self, channel: Channel, checksums: KnownChecksums) -> None:
        self._channel, self._checksums = channel, checksums
        hello = channel.receive()
        if hello["version"] != VERSION:
            raise CopyError("The two sides run different versions of this program")
        self._last, self._compare, self._allow_empty = hello["last"], hello["compare"], hello["allow_empty"]
        self._hello = hello
        self._kept = kept.Kept.load()
        if hello["keep"]:
            kept.announce()
        self._theirs: list[Entry] = []
        self._arrivals = Arrivals()
        self._rules = Rules(granularity=self._arrivals.granularity())
        known = _read_checksums()
        checksums.restore(known.get("ours", {}))
        channel.send(rules=self._rules._asdict(), known=known.get("theirs", {}))

    def round(self) -> bool:
        """Makes this volume more like the other one. Returns whether the pass is complete."""
        with ThreadPoolExecutor(1) as pool:
            scanning = pool.submit(scan, self._rules)  # at the same time as the sender: on a cold hard disk it takes minutes
            question = self._receive_question()
            tree = scanning.result()
        theirs = self._theirs
        self._protect(tree)
        checksums: dict[str, str] = {}
        their_checksums: dict[str, str] = {}
        if question["with_checksums"]:
            checksums = self._checksums.of(tree, question["only"])
            self._channel.send(ready=True)
            answer = self._channel.receive()
            their_checksums = answer["checksums"]
            if self._compare:
                _write_checksums(ours=self._checksums.kept(), theirs=answer["known"])
        difference = compare(theirs, tree, their_checksums, checksums)

        unsupported = self._receive(theirs, difference, tree)
        for entry in (entry for entry in difference.others if entry.kind != "folder"):
            unsupported |= self._arrivals.apply(entry, self._rules)
        # Only checksums can show that everything of the sender is here. Until then nothing is deleted.
        has_everything = self._last and question["with_checksums"] and not difference.contents and not difference.others
        if has_everything:
            _delete(difference.extra, self._arrivals.save)
        is_equal = has_everything and not difference.extra
        for entry in theirs:
            if entry.kind == "folder" and not is_equal:  # after all changes, because each one changes the time of its folder
                unsupported |= self._arrivals.apply(entry, self._rules)

        self._rules = self._rules._replace(unsupported=sorted({*self._rules.unsupported, *unsupported}))
        whole, saved = None, dict[str, Any]()
        if is_equal:
            whole = digest(tree.entries, checksums)
            saved = (kept.summary(self._kept.folder) or kept.summary(f"{self._kept.top}/{self._hello['keep']}")) if self._kept else {}
            if self._hello["mark"] and len(theirs) > 1:  # some programs set up their data only in a folder that is empty
                origin.write_mark(self._hello["mark"])
            finish(theirs[0])
        is_complete = bool(whole) if self._last else question["with_checksums"] == self._compare
        if is_complete:
            log.done(theirs, whole, last=self._last, kept=saved)
        self._channel.send(sha256=whole, kept=saved, unsupported=self._rules.unsupported, difference=difference.example)
        return is_complete

    def _protect(self, tree: Tree) -> None:
        """Refuses a source that looks like a lost volume, and begins to keep files. Nothing has been changed before."""
        if not self._allow_empty and len(self._theirs) == 1 < len(tree.entries):
            raise CopyError(f"{SOURCE_IS_EMPTY}, but this volume holds {len(tree.entries) - 1} files and folders. Nothing was deleted")
        if self._hello["expect"] is not None and not self._allow_empty:
            origin.refuse_other_volume(self._hello["expect"], self._hello["found"], self._theirs, (self._kept or tree).entries)
        if self._kept is None and self._hello["keep"]:
            self._kept = kept.Kept.begin(self._hello["keep"], tree.entries)
        if self._kept is not None:
            self._arrivals.save = self._kept.save

    def _receive_question(self) -> dict[str, Any]:
        """The list of entries comes before it if it is new."""
        question = self._channel.receive()
        if "entries" in question:
            self._theirs = []
            while len(self._theirs) < question["entries"]:
                self._theirs += [Entry(*fields) for fields in self._channel.receive()["part"]]
            question = self._channel.receive()
        return question

    def _receive(self, theirs: list[Entry], difference: Difference, tree: Tree) -> set[str]:
        for entry in difference.others:
            if entry.kind == "folder":
                self._arrivals.make_folder(entry.path)
        volume = os.statvfs(".")
        files = [theirs[index] for index in difference.contents]
        replaced = sum(tree.allocated.get(file.path, 0) for file in files) if self._kept is None else 0
        self._channel.send(contents=difference.contents, free=volume.f_bavail * volume.f_frsize, replaced=replaced)
        return (
            self._arrivals.receive(self._channel, theirs, log.Progress("receive", len(files), sum(file.size for file in files))) if files else set()
        )


def _read_checksums() -> dict[str, Any]:
    """Those of an earlier pass. A file that was cut off by a crash is worth nothing."""
    try:
        known: dict[str, Any] = json.loads(Path(_CHECKSUMS).read_bytes())
    except (FileNotFoundError, ValueError):
        return {}
    return known


def _write_checksums(**known: Any) -> None:
    Path(f"{_CHECKSUMS}.new").write_text(json.dumps(known), encoding="ascii")
    os.replace(f"{_CHECKSUMS}.new", _CHECKSUMS)


def _delete(paths: list[str], save: Callable[[str], None]) -> None:
    if paths:
        sync_volume()  # everything else is on the disk first
        progress = log.Progress("delete", len(paths))
        for path in paths:
            save(path)
            remove(path)
            progress.add(1, 0)
        progress.end()
