"""An encrypted connection between two processes that have the same key.

The server creates a certificate when it starts, so nobody has to create or distribute one. Both sides then prove that they know the key, with an
HMAC over two random values and the certificate that they see. Somebody between them would have to show another certificate, so the proofs would not
match (RFC 5929, `tls-server-end-point`).
"""

from __future__ import annotations

import contextlib
import hashlib
import hmac
import marshal
import secrets
import select
import socket
import ssl
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .errors import ConnectionLost, CopyError

VERSION = 5  # of the messages
HANDSHAKE_SECONDS = 15.0
#: Seconds for each attempt to connect. A new node port drops packets, which TCP itself would repeat only after one and three seconds.
_ATTEMPTS = (0.25, 0.25, 0.25, 0.25, 0.5, 0.5)
_LAST_ATTEMPT = 3.0
#: Seconds without an answer of the other machine, after which a connection counts as broken. It is also the longest time for which one side may send
#: while the other one does not read.
SILENCE = 90
_PROOF = 32  # bytes of a random value and of an HMAC-SHA-256
_LENGTH = struct.Struct("!I")
_BUFFER = 256 << 10  # stays in the cache of the processor
_LOOK_UP = 100  # milliseconds between two calls of `watch`


class Channel:
    """Messages and raw data over one connection. Each `OSError` of the socket becomes `ConnectionLost`.

    TLS works on buffers here: on the socket itself it would make a system call for each 16 KiB.
    """

    def __init__(self, sock: socket.socket, context: ssl.SSLContext, *, is_server: bool) -> None:
        _watch(sock)
        sock.setblocking(False)  # noqa: FBT003 - it takes no keyword
        self.sent = 0  # bytes, with those of TLS
        #: Called while it waits. It ends the wait with an exception.
        self.watch: Callable[[], None] = _deadline(HANDSHAKE_SECONDS)
        self._socket, self._is_server = sock, is_server
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=is_server)
        self._buffer = memoryview(bytearray(_BUFFER))

    def shake_hands(self) -> bytes:
        """Returns the certificate of the other side."""
        try:
            while True:
                try:
                    self._tls.do_handshake()
                    break
                except ssl.SSLWantReadError:
                    self._flush()
                    self._fill()
            self._flush()
        except OSError as error:
            raise ConnectionLost(str(error)) from error
        return self._tls.getpeercert(binary_form=True) or b""

    def write(self, *parts: bytes | memoryview) -> None:
        try:
            for part in parts:
                view = memoryview(part)
                while view:
                    view = view[self._tls.write(view[:_BUFFER]) :]
                    if self._outgoing.pending >= _BUFFER:
                        self._flush()
            self._flush()
        except OSError as error:
            raise ConnectionLost(str(error)) from error

    def read_into(self, view: memoryview) -> None:
        read = self._tls.read
        try:
            while view:
                try:
                    count: Any = read(len(view), view)
                except ssl.SSLWantReadError:
                    self._fill()
                    continue
                if not count:
                    raise ConnectionLost("the other side has closed the connection")
                view = view[count:]
        except OSError as error:
            raise ConnectionLost(str(error)) from error

    def read(self, size: int) -> bytes:
        data = bytearray(size)
        self.read_into(memoryview(data))
        return bytes(data)

    def _fill(self) -> None:
        count = None
        while count is None:
            try:
                count = self._socket.recv_into(self._buffer)
            except BlockingIOError:
                self._wait(select.POLLIN)
        if not count:
            raise ConnectionLost("the other side has closed the connection")
        self._incoming.write(self._buffer[:count])

    def _flush(self) -> None:
        """The client reads while it cannot write, so that the two sides never wait for each other. The server asks for a limited amount at once."""
        view = memoryview(self._outgoing.read())
        self.sent += len(view)
        while view:
            try:
                view = view[self._socket.send(view) :]
            except BlockingIOError:
                if self._wait(select.POLLOUT | (0 if self._is_server else select.POLLIN)) & select.POLLIN and not self._is_server:
                    self._fill()

    def _wait(self, events: int) -> int:
        poll = select.poll()
        poll.register(self._socket, events)
        while not (ready := poll.poll(_LOOK_UP)):
            self.watch()
        return ready[0][1]

    def send(self, *data: bytes | memoryview, **message: Any) -> None:
        """`data` follows the message, and has to be read with `read_into`."""
        encoded = marshal.dumps(message, 4)
        self.write(_LENGTH.pack(len(encoded)), encoded, *data)

    def receive(self) -> dict[str, Any]:
        encoded = bytearray(_LENGTH.unpack(self.read(_LENGTH.size))[0])
        self.read_into(memoryview(encoded))
        message: dict[str, Any] = marshal.loads(encoded)  # noqa: S302 - the other side has proved that it has the key
        if "error" in message:
            raise CopyError(**message)
        return message

    def send_error(self, error: CopyError) -> None:
        """Reads on until the other side closes. Otherwise its system could discard the message together with the connection."""
        with contextlib.suppress(ConnectionLost):
            self.send(**error.fields)
            while True:
                self.watch = _deadline(SILENCE)
                self.read(_BUFFER)

    def interrupt(self) -> None:
        """Ends the calls of another thread."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._socket.close()


def _deadline(seconds: float) -> Callable[[], None]:
    ends = time.monotonic() + seconds

    def watch() -> None:
        if time.monotonic() > ends:
            raise ConnectionLost(f"no answer for {seconds:.0f} s")

    return watch


def read_key(file: str) -> bytes:
    key = Path(file).read_bytes()
    if len(key) < _PROOF:
        raise CopyError(f"The key in {file} has {len(key)} bytes. It needs at least {_PROOF}")
    return key


def _proof(key: bytes, side: bytes, values: bytes, certificate: bytes) -> bytes:
    return hmac.digest(key, side + values + hashlib.sha256(certificate).digest(), "sha256")


def _watch(sock: socket.socket) -> None:
    """Detects a machine that has disappeared, also while both sides are silent because they compute checksums."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, SILENCE // 3)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, SILENCE // 3)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, SILENCE * 1000)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


class Server:
    """The side that listens."""

    def __init__(self, port: int, key: bytes, state: str) -> None:
        self._key = key
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.minimum_version = ssl.TLSVersion.TLSv1_3
        self._context.num_tickets = 0
        with tempfile.TemporaryDirectory(dir=state) as folder:
            file = f"{folder}/certificate.pem"
            command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 -subj /CN=volume-copy"
            subprocess.run([*command.split(), "-keyout", file, "-out", f"{file}.crt"], check=True, capture_output=True)  # noqa: S603 - a constant command
            self._context.load_cert_chain(f"{file}.crt", file)
            self._certificate = ssl.PEM_cert_to_DER_cert(Path(f"{file}.crt").read_text(encoding="ascii"))
        if socket.has_dualstack_ipv6():
            self.listener = socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
        else:
            self.listener = socket.create_server(("", port))

    def admit(self, sock: socket.socket) -> Channel:
        """Raises CopyError if the other side has another key."""
        channel = Channel(sock, self._context, is_server=True)
        channel.shake_hands()
        values = channel.read(_PROOF) + (own := secrets.token_bytes(_PROOF))
        channel.write(own + _proof(self._key, b"server", values, self._certificate))
        if not hmac.compare_digest(channel.read(_PROOF), _proof(self._key, b"client", values, self._certificate)):
            raise CopyError("A connection was refused, because the other side has another key")
        channel.watch = lambda: None
        return channel


def _dial(host: str, port: int) -> socket.socket:
    for seconds in _ATTEMPTS:
        with contextlib.suppress(TimeoutError):
            return socket.create_connection((host, port), timeout=seconds)
    return socket.create_connection((host, port), timeout=_LAST_ATTEMPT)


def connect(address: str, key: bytes, watch: Callable[[], None]) -> Channel:
    """Raises CopyError if the server has another key."""
    host, _, port = address.rpartition(":")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # the proofs below include the certificate
    with contextlib.ExitStack() as after_failure:
        try:
            sock = after_failure.enter_context(_dial(host.strip("[]"), int(port)))
            channel = Channel(sock, context, is_server=False)
        except OSError as error:
            raise ConnectionLost(str(error)) from error
        certificate = channel.shake_hands()
        channel.write(own := secrets.token_bytes(_PROOF))
        values = own + channel.read(_PROOF)
        if not hmac.compare_digest(channel.read(_PROOF), _proof(key, b"server", values, certificate)):
            raise CopyError(f"The program at {address} has another key")
        channel.write(_proof(key, b"client", values, certificate))
        after_failure.pop_all()
    channel.watch = watch
    return channel
