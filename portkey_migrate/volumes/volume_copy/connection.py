"""An encrypted connection between two processes that have the same key.

The server creates a certificate when it starts, so nobody has to create or distribute one. Both sides then prove that they know the key, with an
HMAC over two random values and the certificate that they see. Somebody between them would have to show another certificate, so the proofs would not
match (RFC 5929, `tls-server-end-point`).
"""

from __future__ import annotations

import contextlib
import hashlib
import hmac
import json
import secrets
import select
import socket
import ssl
import struct
import subprocess
import tempfile
from pathlib import Path
from typing import Any

HANDSHAKE_SECONDS = 15.0
#: Seconds without an answer of the other machine, after which a connection counts as broken. It is also the longest time for which one side may send
#: while the other one does not read.
SILENCE = 90
_PROOF = 32  # bytes of a random value and of an HMAC-SHA-256
_LENGTH = struct.Struct("!Q")


class CopyError(Exception):
    """The copy cannot go on without somebody who changes something. The text says what."""


class ConnectionLost(Exception):
    """The copy can go on with a new connection."""


class Channel:
    """Messages and raw data over one connection. Each `OSError` of the socket becomes `ConnectionLost`."""

    def __init__(self, sock: ssl.SSLSocket) -> None:
        self._socket = sock
        self._reader = sock.makefile("rb", 1 << 18)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        try:
            self._socket.sendall(data)
        except OSError as error:
            raise ConnectionLost(str(error)) from error

    def read(self, size: int) -> bytes:
        try:
            data: bytes = self._reader.read(size)
        except (OSError, ValueError) as error:  # ValueError: closed by another thread
            raise ConnectionLost(str(error)) from error
        if len(data) != size:
            raise ConnectionLost("the other side has closed the connection")
        return data

    def send(self, **message: Any) -> None:
        data = json.dumps(message).encode()
        self.write(_LENGTH.pack(len(data)) + data)

    def receive(self) -> dict[str, Any]:
        (length,) = _LENGTH.unpack(self.read(_LENGTH.size))
        message: dict[str, Any] = json.loads(self.read(length))
        if "error" in message:
            raise CopyError(message["error"])
        return message

    def raise_reported_error(self) -> None:
        """While this side sends, the other one is silent unless it has failed."""
        if self._socket.pending() or select.select([self._socket], [], [], 0)[0]:
            self.receive()

    def send_error(self, text: str) -> None:
        """Reads on until the other side closes. Otherwise its system could discard the message together with the connection."""
        try:
            self.send(error=text)
            self._socket.settimeout(HANDSHAKE_SECONDS)
            while self._socket.recv(1 << 16):
                pass
        except (OSError, ConnectionLost):
            pass

    def close(self) -> None:
        """Also ends a `read` of another thread."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()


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

    def __init__(self, port: int, key: bytes) -> None:
        self._key = key
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.minimum_version = ssl.TLSVersion.TLSv1_3
        self._context.num_tickets = 0  # a ticket would look like a message, see `raise_reported_error`
        with tempfile.TemporaryDirectory() as folder:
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
        try:
            sock.settimeout(HANDSHAKE_SECONDS)
            _watch(sock)
            encrypted = self._context.wrap_socket(sock, server_side=True)
            channel = Channel(encrypted)
            values = channel.read(_PROOF) + (own := secrets.token_bytes(_PROOF))
            channel.write(own + _proof(self._key, b"server", values, self._certificate))
            proof = channel.read(_PROOF)
            encrypted.settimeout(None)
        except OSError as error:
            raise ConnectionLost(str(error)) from error
        if not hmac.compare_digest(proof, _proof(self._key, b"client", values, self._certificate)):
            channel.close()
            raise CopyError("A connection was refused, because the other side has another key")
        return channel


def connect(address: str, key: bytes) -> Channel:
    """Raises CopyError if the server has another key."""
    host, _, port = address.rpartition(":")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # the proofs below include the certificate
    try:
        plain = socket.create_connection((host.strip("[]"), int(port)), timeout=HANDSHAKE_SECONDS)
        _watch(plain)
        sock = context.wrap_socket(plain)
        certificate = sock.getpeercert(binary_form=True) or b""
        channel = Channel(sock)
        channel.write(own := secrets.token_bytes(_PROOF))
        values = own + channel.read(_PROOF)
        proof = channel.read(_PROOF)
        if not hmac.compare_digest(proof, _proof(key, b"server", values, certificate)):
            channel.close()
            raise CopyError(f"The program at {address} has another key")
        channel.write(_proof(key, b"client", values, certificate))
        sock.settimeout(None)
    except OSError as error:
        raise ConnectionLost(str(error)) from error
    return channel
