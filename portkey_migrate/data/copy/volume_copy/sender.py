"""The side that has the data. It never writes to its volume, and makes one pass for each request."""

from __future__ import annotations

import contextlib
import os
import sqlite3
import time
from hashlib import sha256
from itertools import islice
from typing import Any

from . import archive, disk, log, origin, ranges, return_path
from .connection import VERSION, Channel, Server, connect
from .departures import Departures
from .errors import Cancelled, ConnectionLost, CopyError, explained, shown
from .index import ASSUMED, CTIME, DEVICE, Index, stamp_of
from .log import PassLog
from .request import LAST, PAUSE, Request, RequestFile, Results
from .tree import FILE, FOLDER, ROOT, SECOND, WORK, Times, path_of, ranges_below

#: Seconds since the last change after which no call that writes a file is still running. Such a call changes the time only when it begins.
AT_REST = 600.0
_ROUNDS = 6  # the second one finds no difference, or the third if files with several names were replaced
_FIRST_REQUEST = 3600.0  # seconds for which a new sender waits at least
_LONGEST_DELAY = 1.0  # seconds before the next attempt to connect
_RANGES, _ROWS = 256, 250  # in one message
_UNKNOWN = f"kind = {FILE} AND first ISNULL AND content ISNULL"
_CHEAP = 0.1  # the part of a last pass that a second look at all entries may take


class Sender:
    def __init__(self, key: bytes, state: str, at_rest: float, port: int = 0) -> None:
        self._key = key
        self._state = state
        self._at_rest = at_rest
        self._port = port
        self._index: Index | None = None
        self._settled_before: int | None = None

    def serve(self, requests: RequestFile, idle: float) -> None:
        """Ends if no request has come for `idle` seconds after a pass."""
        results = Results(self._state, "sender")
        text = requests.next(max(idle, _FIRST_REQUEST))
        while text:
            try:
                request = Request.parse(text)
                if (result := results.get(request.id)) is None:
                    result = self.run(request, PassLog(request.id, requests.watch))
                    results.put(request.id, result)
                log.write(id=request.id, **result)
            except CopyError as error:
                log.write(**error.fields)
            except Cancelled:
                log.write(phase="idle")
            text = requests.next(idle)

    def run(self, request: Request, pass_log: PassLog) -> dict[str, Any]:
        """Returns the last line of the pass."""
        try:
            if os.path.lexists(WORK):
                text = "This volume holds an unfinished copy, so it cannot be the source of another one. Finish the copy to it first"
                return CopyError(text, "unfinished-source").fields
            return self._run_with_connections(request, pass_log) | self._try_return_path(request, pass_log)
        except (CopyError, OSError, sqlite3.Error) as error:
            if isinstance(error, sqlite3.Error) and self._index is not None:
                self._index.delete()
                self._index = None
            return explained(error, "sender").fields

    def _try_return_path(self, request: Request, pass_log: PassLog) -> dict[str, str]:
        if not request.return_port:
            return {"no_return": request.no_return} if request.no_return else {}
        server = Server(self._port, self._key, self._state)
        return {"no_return": return_path.try_from_sender(request, os.environ["HOST_IP"], server, self._key, pass_log.watch)}

    def _run_with_connections(self, request: Request, pass_log: PassLog) -> dict[str, Any]:
        """After a broken connection it begins again, and sends only what is still missing."""
        began = reached = time.monotonic()
        warned, delay, figures = 0.0, PAUSE, {"read_bytes": 0, "sent_bytes": 0}
        result = None
        while result is None:
            channel = None
            try:
                channel = connect(request.to, self._key, pass_log.watch)
                result = self._pass(channel, request, pass_log, figures)
            except ConnectionLost as lost:
                if channel:  # it was lost only now, perhaps after hours
                    reached, delay = time.monotonic(), PAUSE
                elif time.monotonic() - reached > request.patience:
                    raise CopyError(f"No connection to {request.to}: {lost}", "no-connection") from lost
                if time.monotonic() - warned >= log.INTERVAL:
                    warned = time.monotonic()
                    pass_log.write(warning=f"No connection to {request.to}: {lost}. Trying again", reason="no-connection")
            else:
                if request.seal:
                    with contextlib.suppress(ConnectionLost):
                        channel.send(has_result=True)
            finally:
                if channel:
                    channel.close()
                    figures["sent_bytes"] += channel.sent
            if result is None:
                time.sleep(delay)
                delay = min(1.3 * delay, _LONGEST_DELAY)
                pass_log.watch()
        warnings = {"warnings": pass_log.warnings} if pass_log.warnings else {}
        return {"phase": "done", "pass": request.kind, **result, "seconds": round(time.monotonic() - began, 3), **figures, **warnings}

    def _pass(self, channel: Channel, request: Request, pass_log: PassLog, figures: dict[str, int]) -> dict[str, Any]:
        channel.send(version=VERSION, request=request._asdict(), found=origin.read_mark())
        answer = channel.receive()
        if "result" in answer:  # this process was ended before it could report it
            return dict(answer["result"])
        times = Times(*answer["times"])
        if self._index is None or self._index.times != times:
            self._index = Index(self._state, "sender", times)
        if request.kind != LAST or self._settled_before is None:
            self._settle()
        departures = Departures(channel, self._index, pass_log)
        try:
            return _Pass(channel, self._index, request, pass_log, departures).run(self._settled_before or 0)
        finally:
            figures["read_bytes"] += departures.read_bytes
            self._index.database.commit()

    def _settle(self) -> None:
        """After the sync, each write through memory changes the ctime of its file. Decision 0074 has the whole argument."""
        self._settled_before = 0
        if disk.file_system_type() in disk.RECORD_EACH_CHANGE:
            at_rest_since = time.time_ns() - int(self._at_rest * SECOND)
            disk.sync_volume()
            self._settled_before = at_rest_since


class _Pass:
    """One pass on one connection. `session.py` is the other side."""

    def __init__(self, channel: Channel, index: Index, request: Request, pass_log: PassLog, departures: Departures) -> None:
        self._channel, self._index, self._request, self._log, self._departures = channel, index, request, pass_log, departures
        self._times = {"scanned_at": origin.now()}  # for the other side

    def run(self, settled_before: int) -> dict[str, Any]:
        index, is_last = self._index, self._request.kind == LAST
        began = time.monotonic()
        index.scan(self._log, settled_before)
        self._assume_checksums(records_changes=bool(settled_before))
        scan_seconds = time.monotonic() - began
        entries, size = index.execute("SELECT count(*), sum(iif(first ISNULL, size, 0)) FROM entries").fetchone()
        result = {"entries": entries, "bytes": size, "sha256": None, "scan_seconds": round(scan_seconds, 3), "exposed_on_sender": archive.exposed()}
        self._channel.receive()  # the other side has scanned its volume, so that it reads at once
        if self._request.throwaway is not None and size > self._request.throwaway:
            return result
        answer: dict[str, Any] = {}
        for _ in range(_ROUNDS):
            whole, differing = self._compare(entries)
            if is_last and not differing:
                self._refuse_writer(index.changed_path(of_all=scan_seconds < _CHEAP * (time.monotonic() - began)))
                self._channel.send(result={**result, "sha256": whole})
                return dict(self._receive()["result"])
            self._send_rows(differing)
            self._departures.answer()
            answer = self._receive()
            result.setdefault("room", answer["room"])
            if not is_last:
                self._compare(entries)  # both sides store the checksums, so that the last pass need not compute them
                return {**result, **answer.get("losses", {}), "exposed_on_receiver": answer["exposed"]}
            if self._departures.changed:
                self._refuse_writer(index.value(f"SELECT key FROM entries WHERE {_UNKNOWN}"))
        raise CopyError(f"The volumes still differ after {_ROUNDS} rounds, for example in {answer['example']}")

    def _receive(self) -> dict[str, Any]:
        answer = self._channel.receive()
        for text in answer["warnings"]:
            self._log.warn(text)
        return answer

    def _assume_checksums(self, *, records_changes: bool) -> None:
        """A file that has not changed since the volume was marked, in folders that have kept their places, was proved equal then."""
        proof = origin.read_proof() if self._request.since_mark and records_changes else None
        if proof is not None:
            self._times["proved_at"] = proof.there
            self._index.execute("PRAGMA user_version = 1")
            assume = f"UPDATE entries SET content = ?1 WHERE {_UNKNOWN} AND {CTIME} < ?2 AND {DEVICE} = substr(?3, 9, 8)"
            self._index.execute(assume, (ASSUMED, proof.here.to_bytes(8), stamp_of(os.lstat(ROOT))))
            doubt = "UPDATE entries SET content = NULL WHERE content = ? AND key >= ? AND key < ?"
            for key in origin.moved_folders(self._index):
                self._index.database.executemany(doubt, [(ASSUMED, *bounds) for bounds in ranges_below(path_of(key))])
            if disk.file_system_type() == disk.XFS:
                for key, _ in self._index.rows("0", "entries INDEXED BY folders", f"kind = {FOLDER} AND {CTIME} >= x'{proof.here:016x}'"):
                    self._index.execute(doubt, (ASSUMED, *ranges_below(path_of(key))[0]))
        elif self._index.value("PRAGMA user_version"):
            self._index.execute("UPDATE entries SET content = NULL WHERE content = ?", (ASSUMED,))
            self._index.execute("PRAGMA user_version = 0")

    def _compare(self, entries: int) -> tuple[str, list[tuple[bytes, bytes]]]:
        """Returns the checksum of the whole volume, and the ranges of keys in which the two sides differ."""
        root = self._index.value("SELECT meta FROM entries WHERE key = ?", ROOT)
        has_witness = not origin.read_mark() and origin.has_witness(self._request.witnesses, self._index)
        self._channel.send(root=root, entries=entries, has_witness=has_witness, **self._times)
        whole, own = sha256(root), ranges.of_sender(self._index)
        while part := list(islice(own, _RANGES)):
            self._channel.send(ranges=part)
            whole.update(b"".join([checksum for _, checksum in part]))
            self._log.watch()
        return whole.hexdigest(), self._channel.receive()["differing"]

    def _send_rows(self, differing: list[tuple[bytes, bytes]]) -> None:
        query = "SELECT key, kind, size, allocated, meta, content, first FROM entries WHERE key > ? AND key <= ? ORDER BY key"
        rows = (row for bounds in differing for row in self._index.execute(query, bounds))
        while part := list(islice(rows, _ROWS)):
            self._channel.send(rows=part)
            self._log.watch()
        self._channel.send(rows=[])

    def _refuse_writer(self, changed: bytes | None) -> None:
        if changed:
            raise CopyError(f"{shown(path_of(changed))} has changed during the last pass. Something still writes to the volume", "still-written")
