"""Serves the lab's clusters over HTTPS on loopback, for kubectl and for the contract suite.

Requests are answered at the world's current time and do not advance it. `migrate` does not connect here: it uses a Unix socket, over which it
shares the lab's clock. The caller runs the event loop:

    server = HttpsServer(world, selector)                       # listens at server.ports["source"]
    for key, mask in selector.select(): key.data.ready(mask)    # or key.data()
    server.send_watch_events()                                  # after the world may have changed
    server.next_timeout()                                       # the caller may advance the clock to this time
"""

from __future__ import annotations

import base64
import json
import selectors
import socket
import ssl
from collections.abc import Mapping

import trustme

from portkey_migrate.lab.api.lists import Watch
from portkey_migrate.lab.api.message import ApiBackend, Request, Response
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.connection.http1 import reason

_CHUNK = 65536
_HEAD_LIMIT = 65536
_PLAIN_HTTP_REPLY = b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"


class HttpsServer:
    """One listener for each cluster, on loopback, with its own free port and certificate.

    `hosts`: API host → the cluster that answers there now; the scenario `same-cluster-twice` changes it.
    """

    def __init__(
        self, world: ApiBackend, selector: selectors.BaseSelector, ports: Mapping[str, int] | None = None, hosts: Mapping[str, str] | None = None
    ) -> None:
        self.world, self.selector, self.hosts = world, selector, hosts or {}
        self.authorities = {cluster: trustme.CA() for cluster in world.store.objects}
        self.connections: dict[_Connection, None] = {}
        self.listeners = [_Listener(self, cluster, (ports or {}).get(cluster, 0)) for cluster in world.store.objects]
        self.ports = {one.cluster: one.socket.getsockname()[1] for one in self.listeners}

    def send_watch_events(self) -> None:
        """Sends new events to every open watch, and ends the watches that have timed out."""
        for connection in list(self.connections):
            connection.send_events()

    def next_timeout(self) -> float | None:
        """The earliest time-out of an open watch."""
        ends = [connection.watch.until for connection in self.connections if connection.watch is not None and connection.watch.until is not None]
        return min(ends, default=None)

    def cluster_behind(self, cluster: str) -> str:
        """The cluster that answers on the listener of this one."""
        return self.hosts.get(f"{cluster}.lab", cluster)

    def kubeconfig_cluster(self, cluster: str) -> dict[str, str]:
        """The `cluster` entry of a kubeconfig: address and CA."""
        authority = base64.b64encode(self.authorities[cluster].cert_pem.bytes()).decode()
        return {"server": f"https://127.0.0.1:{self.ports[cluster]}", "certificate-authority-data": authority}

    def kubeconfig(self, cluster: str, token: str) -> str:
        """A kubeconfig for one cluster, as JSON (which is YAML)."""
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": cluster,
            "clusters": [{"name": cluster, "cluster": self.kubeconfig_cluster(cluster)}],
            "users": [{"name": cluster, "user": {"token": token}}],
            "contexts": [{"name": cluster, "context": {"cluster": cluster, "user": cluster}}],
        }
        return json.dumps(config, indent=2) + "\n"

    def close(self) -> None:
        for connection in list(self.connections):
            connection.close()
        for one in self.listeners:
            self.selector.unregister(one.socket)
            one.socket.close()
        self.listeners = []


def _context(authority: trustme.CA, cluster: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert(f"{cluster}.lab", "localhost", "127.0.0.1").configure_cert(context)
    return context


class _Listener:
    def __init__(self, https_server: HttpsServer, cluster: str, port: int) -> None:
        self.https_server, self.cluster, self.context = https_server, cluster, _context(https_server.authorities[cluster], cluster)
        self.socket = socket.create_server(("127.0.0.1", port))
        self.socket.setblocking(False)  # noqa: FBT003 - the socket library's own signature
        https_server.selector.register(self.socket, selectors.EVENT_READ, self)

    def __call__(self) -> None:
        self.ready(selectors.EVENT_READ)

    def ready(self, mask: int) -> None:
        del mask
        try:
            raw, _ = self.socket.accept()
        except OSError:
            return  # the client has closed the connection already
        _Connection(self, raw)


class _Connection:
    """One client connection: requests one after the other. A watch is its last request."""

    def __init__(self, listener: _Listener, raw: socket.socket) -> None:
        self.https_server, self.cluster, self.socket = listener.https_server, listener.cluster, raw
        raw.setblocking(False)  # noqa: FBT003 - the socket library's own signature
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = listener.context.wrap_bio(self.incoming, self.outgoing, server_side=True)
        self.handshake_done = False  # whether the TLS handshake is complete
        self.received = b""
        self.unsent = b""
        self.watch: Watch | None = None
        self.closing = False  # closes once everything is sent
        self.https_server.connections[self] = None
        self.https_server.selector.register(raw, selectors.EVENT_READ, self)

    def __call__(self) -> None:
        self.ready(selectors.EVENT_READ | selectors.EVENT_WRITE)

    def ready(self, mask: int) -> None:
        try:
            if mask & selectors.EVENT_READ:
                self._receive()
            self._flush()
        except (OSError, ssl.SSLError):
            self.close()

    def close(self) -> None:
        if self in self.https_server.connections:
            del self.https_server.connections[self]
            self.https_server.selector.unregister(self.socket)
            self.socket.close()

    def send_events(self) -> None:
        """Sends the open watch's new events, and ends it when it has timed out."""
        if self.watch is None:
            return
        lines = self.watch.take_events()
        if lines:
            self._write(b"%x\r\n%s\r\n" % (len(lines), lines))
        if self.watch.ended or (self.watch.until is not None and self.https_server.world.now >= self.watch.until):
            self._write(b"0\r\n\r\n")
            self.watch, self.closing = None, True
        try:
            self._flush()
        except (OSError, ssl.SSLError):
            self.close()

    # ---- private ----

    def _receive(self) -> None:
        try:
            data = self.socket.recv(_CHUNK)
        except BlockingIOError:
            return  # nothing to read: it was called because the socket can be written
        if not data:
            self.close()
            return
        if not self.handshake_done and not self.received and data[:1].isalpha():
            self.socket.send(_PLAIN_HTTP_REPLY)  # measured: the API server's answer to plain HTTP
            self.close()
            return
        self.incoming.write(data)
        try:
            if not self.handshake_done:
                self.tls.do_handshake()
                self.handshake_done = True
            while True:
                more = self.tls.read(_CHUNK)
                if not more:
                    self.closing = True
                    break
                self.received += more
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLZeroReturnError:
            self.closing = True
        self._handle_requests()

    def _handle_requests(self) -> None:
        while self.watch is None and not self.closing:
            taken = _parse_request(self.received)
            if taken is None:
                if len(self.received) > _HEAD_LIMIT and b"\r\n\r\n" not in self.received:
                    self.close()
                return
            method, target, headers, body, self.received = taken
            answer = handle(self.https_server.world, self.https_server.cluster_behind(self.cluster), Request.of(method, target, headers, body))
            close = headers.get("connection", "").lower() == "close"
            if isinstance(answer, Watch):
                self._write(_head(200, {**answer.headers, "Transfer-Encoding": "chunked"}))
                self.watch = answer
            else:
                self._write_response(answer, bare=method == "HEAD", close=close)
            self.https_server.send_watch_events()  # the request may have changed what open watches see, this one's too

    def _write_response(self, answer: Response, *, bare: bool, close: bool) -> None:
        headers = {**answer.headers, "Content-Length": str(len(answer.body))}
        if close:
            headers["Connection"] = "close"
            self.closing = True
        self._write(_head(answer.status, headers) + (b"" if bare else answer.body))

    def _write(self, data: bytes) -> None:
        self.tls.write(data)

    def _flush(self) -> None:
        self.unsent += self.outgoing.read()
        while self.unsent:
            try:
                sent = self.socket.send(self.unsent)
            except BlockingIOError:
                break
            self.unsent = self.unsent[sent:]
        if self not in self.https_server.connections:
            return
        if self.closing and not self.unsent:
            self.close()
            return
        self.https_server.selector.modify(self.socket, selectors.EVENT_READ | (selectors.EVENT_WRITE if self.unsent else 0), self)


def _head(status: int, headers: Mapping[str, str]) -> bytes:
    lines = [f"HTTP/1.1 {status} {reason(status)}", *(f"{name}: {value}" for name, value in headers.items())]
    return "\r\n".join((*lines, "", "")).encode()


def _parse_request(data: bytes) -> tuple[str, str, dict[str, str], bytes, bytes] | None:
    """The first complete request of a stream and the bytes after it; None until it is complete."""
    head, end, rest = data.partition(b"\r\n\r\n")
    if not end:
        return None
    first, *lines = head.decode("latin-1").split("\r\n")
    method, target, *_ = [*first.split(" "), ""]
    headers = {name.strip().lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
    if headers.get("transfer-encoding", "").lower() == "chunked":
        body = b""
        while True:
            size_line, end, rest = rest.partition(b"\r\n")
            if not end:
                return None
            size = int(size_line.split(b";")[0], 16)
            if len(rest) < size + 2:
                return None
            body, rest = body + rest[:size], rest[size + 2 :]
            if size == 0:
                return method, target, headers, body, rest
    size = int(headers.get("content-length", "0") or 0)
    if len(rest) < size:
        return None
    return method, target, headers, rest[:size], rest[size:]
