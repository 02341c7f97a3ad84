"""Tries the connection that a copy in the other direction would need: the sender listens, and the receiver connects. No data passes."""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Callable

from .connection import VERSION, Server, connect
from .errors import ConnectionLost, CopyError
from .request import Request

_PATIENCE = 30.0  # seconds in which a new node port has to lead to its Pod
_PAUSE = 0.1


def try_from_sender(request: Request, host: str, server: Server, key: bytes, watch: Callable[[], None]) -> str:
    """Returns why the receiver does not reach `server` through the port `return_port` of `host`, or ""."""
    threading.Thread(target=_admit_all, args=(server,), daemon=True).start()
    address = f"{host}:{request.return_port}"
    ends = time.monotonic() + min(request.patience, _PATIENCE)
    try:
        while (problem := _ask_receiver(request.to, address, key, watch)) and time.monotonic() < ends:
            time.sleep(_PAUSE)
    finally:
        server.listener.shutdown(socket.SHUT_RDWR)
        server.listener.close()
    return problem


def try_from_receiver(address: str, key: bytes) -> str:
    try:
        connect(address, key, lambda: None).close()
    except (ConnectionLost, CopyError) as error:
        return f"No connection to {address}: {error}"
    return ""


def _ask_receiver(receiver: str, address: str, key: bytes, watch: Callable[[], None]) -> str:
    try:
        with contextlib.closing(connect(receiver, key, watch)) as channel:
            channel.send(version=VERSION, connect_to=address)
            return str(channel.receive()["problem"])
    except ConnectionLost as lost:
        return f"No connection to {receiver}: {lost}"


def _admit_all(server: Server) -> None:
    with contextlib.suppress(OSError):  # the listener was closed
        while True:
            sock, _ = server.listener.accept()
            with sock, contextlib.suppress(ConnectionLost, CopyError, OSError):
                server.admit(sock).close()
