"""Stands between the two sides, and does something after a number of bytes."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self


class Proxy:
    """`after` gets the data that exceeds the limit, and returns what is passed on. It is called once."""

    def __init__(self, port: int, limit: int, after: Callable[[bytes], bytes]) -> None:
        self._target, self._left, self._after = port, limit, after
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.was_called = False
        self.passed_on_last_connection = 0  # bytes of the sender
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._listener.close()

    def _run(self) -> None:
        while True:
            try:
                sender, _ = self._listener.accept()
            except OSError:  # the listener was shut down
                return
            with sender:
                try:
                    with socket.create_connection(("127.0.0.1", self._target)) as receiver:
                        back = threading.Thread(target=self._pass_back, args=(receiver, sender))
                        back.start()
                        try:
                            self._pass(sender, receiver)
                        finally:
                            back.join()
                except OSError:  # one side has ended
                    continue

    def _pass(self, sender: socket.socket, receiver: socket.socket) -> None:
        self.passed_on_last_connection = 0
        try:
            while data := sender.recv(1 << 14):
                self.passed_on_last_connection += len(data)
                self._left -= len(data)
                if self._left < 0 and not self.was_called:
                    self.was_called = True
                    data = self._after(data)
                    if not data:
                        return
                receiver.sendall(data)
        finally:
            _end(sender, receiver)

    @staticmethod
    def _pass_back(receiver: socket.socket, sender: socket.socket) -> None:
        try:
            while data := receiver.recv(1 << 14):
                sender.sendall(data)
        except OSError:
            pass
        finally:
            _end(sender, receiver)


def _end(*sockets: socket.socket) -> None:
    for sock in sockets:
        with contextlib.suppress(OSError):  # already ended
            sock.shutdown(socket.SHUT_RDWR)
