"""The side that gets the data. It listens, and serves one sender at a time."""

from __future__ import annotations

import contextlib
import os
import queue
import socket
import sqlite3
import threading

from . import disk, log, restore, return_path, unfinished
from .connection import VERSION, Channel, Server
from .errors import ConnectionLost, CopyError, explained
from .index import Index
from .places import Places
from .request import Request, Results
from .session import Session
from .tree import ROOT, Times


class Receiver:
    def __init__(self, port: int, key: bytes, state: str, places: Places) -> None:
        os.umask(0)
        self._server = Server(port, key, state)
        self._key = key
        self._state = state
        self._places = places
        self._channels: queue.Queue[Channel] = queue.Queue()
        self._admitted: list[Channel] = []
        self._lock = threading.Lock()
        self._root = os.open(ROOT, os.O_RDONLY)
        self._index: Index | None = None
        self._results, self._seal = Results(state, "receiver"), f"{state}/sealed"
        log.write(phase="listen", port=self._server.listener.getsockname()[1], unfinished=unfinished.is_marked())
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            try:
                sock, address = self._server.listener.accept()
            except OSError as error:
                log.write(**explained(error, "receiver").fields)
                os._exit(1)  # so that the Pod starts again, instead of waiting for connections that cannot come
            threading.Thread(target=self._admit, args=(sock, address[0]), daemon=True).start()

    def _admit(self, sock: socket.socket, address: str) -> None:
        """A new connection ends the one before it: the sender has only one, so the older one is broken."""
        try:
            channel = self._server.admit(sock)
        except (ConnectionLost, OSError, CopyError) as error:  # for example a probe of the kubelet
            sock.close()
            if isinstance(error, CopyError):
                log.write(warning=f"{error} ({address})")
            return
        with self._lock:
            for older in self._admitted:
                older.interrupt()
            self._admitted = [channel]
            self._channels.put(channel)

    def serve(self) -> None:
        """Ends when the sender has the result of a pass that seals the volume."""
        while True:
            with contextlib.closing(self._channels.get()) as channel:
                try:
                    self._pass(channel)
                    if os.path.exists(self._seal) and channel.receive():
                        return
                except ConnectionLost as lost:
                    log.write(warning=f"The connection is lost: {lost}. Waiting for a new one")
                except (CopyError, OSError, sqlite3.Error) as error:
                    failure = explained(error, "receiver")
                    log.write(**failure.fields)
                    channel.send_error(failure)

    def _seal_if(self, request: Request) -> None:
        if request.seal:
            disk.replace_text(self._seal, request.id)

    def _pass(self, channel: Channel) -> None:
        hello = channel.receive()
        if hello["version"] != VERSION:
            raise CopyError("The two sides run different versions of this program")
        if address := hello.get("connect_to"):
            channel.send(problem=return_path.try_from_receiver(address, self._key))
            return
        request = Request(**hello["request"])
        if (result := self._results.get(request.id)) is not None:
            self._seal_if(request)
            channel.send(result=result)
            return
        if os.path.exists(self._seal):
            raise CopyError("The copy to this volume is complete, and an app may use it. This receiver no longer changes it", "sealed")
        if restore.is_interrupted():
            restore.restore(self._state, self._places)
        self._index = index = self._index or Index(self._state, "receiver", Times.of_volume())
        with contextlib.closing(Session(channel, index, request, hello["found"], self._places)) as session:
            try:
                result = session.run(self._root)
            except (OSError, sqlite3.Error) as error:
                failure = explained(error, "receiver", keeps=session.keeps)
                if failure.fields["reason"] == "failed":  # what the index says was written may not be on the disk
                    index.delete()
                    self._index = None
                raise failure from error
            finally:
                if self._index is not None:
                    index.database.commit()
        if result is not None:
            self._results.put(request.id, result)
            self._seal_if(request)
            log.write(id=request.id, phase="done", **{"pass": request.kind}, **result)
            channel.send(result=result, warnings=session.log.warnings)
