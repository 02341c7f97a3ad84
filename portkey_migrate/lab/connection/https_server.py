"""Serves the lab's clusters over HTTPS on loopback, for kubectl and for the contract suite.

Requests are answered at the world's current time and do not advance it. `migrate` does not connect here: it uses a Unix socket, over which it
shares the lab's clock. The caller runs the event loop:

    server = HttpsServer(world, selector)                       # listens at server.ports["source"]
    for key, _ in selector.select(): key.data()
    server.send_watch_events()                                  # after the world may have changed
"""

import base64
import selectors
import socket
import ssl
from collections.abc import Mapping
from contextlib import suppress

import trustme

from portkey_migrate.lab.api.lists import Watch
from portkey_migrate.lab.api.message import ApiBackend, Request
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.connection import http1

_CHUNK = 65536


class HttpsServer:
    """One listener for each cluster, on loopback, with its own free port and certificate.

    `hosts`: API host → the cluster that answers there now; the scenario `same-cluster-twice` changes it.
    """

    def __init__(self, world: ApiBackend, selector: selectors.BaseSelector, hosts: Mapping[str, str] | None = None) -> None:
        self.world, self.selector, self.hosts = world, selector, hosts or {}
        self.authorities = {cluster: trustme.CA() for cluster in world.store.objects}
        self.connections: dict[_Connection, None] = {}
        self.listeners = {cluster: self._listen(cluster) for cluster in world.store.objects}
        self.ports = {cluster: listener.getsockname()[1] for cluster, listener in self.listeners.items()}

    def _listen(self, cluster: str) -> socket.socket:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.authorities[cluster].issue_cert(f"{cluster}.lab", "localhost", "127.0.0.1").configure_cert(context)
        listener = socket.create_server(("127.0.0.1", 0))
        listener.setblocking(False)  # noqa: FBT003 - the socket library's own signature

        def accept() -> None:
            with suppress(OSError):  # the client has closed the connection already
                _Connection(self, cluster, listener.accept()[0], context)

        self.selector.register(listener, selectors.EVENT_READ, accept)
        return listener

    def send_watch_events(self) -> None:
        """Sends new events to every open watch, and ends the watches that have timed out."""
        for connection in list(self.connections):
            connection.send_events()

    def cluster_behind(self, cluster: str) -> str:
        """The cluster that answers on the listener of this one."""
        return self.hosts.get(f"{cluster}.lab", cluster)

    def kubeconfig_cluster(self, cluster: str) -> dict[str, str]:
        """The `cluster` entry of a kubeconfig: address and CA."""
        authority = base64.b64encode(self.authorities[cluster].cert_pem.bytes()).decode()
        return {"server": f"https://127.0.0.1:{self.ports[cluster]}", "certificate-authority-data": authority}

    def close(self) -> None:
        for connection in list(self.connections):
            connection.close()
        for listener in self.listeners.values():
            self.selector.unregister(listener)
            listener.close()


class _Connection:
    """One client connection: requests one after the other. A watch is its last request."""

    def __init__(self, https_server: HttpsServer, cluster: str, raw: socket.socket, context: ssl.SSLContext) -> None:
        self.https_server, self.cluster, self.socket = https_server, cluster, raw
        raw.setblocking(False)  # noqa: FBT003 - the socket library's own signature
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_side=True)
        self.requests = http1.Requests()
        self.unsent = b""
        self.watch: Watch | None = None
        self.closing = False  # closes once everything is sent
        self.https_server.connections[self] = None
        self.https_server.selector.register(raw, selectors.EVENT_READ, self.ready)

    def ready(self) -> None:
        try:
            with suppress(BlockingIOError, ssl.SSLWantReadError):  # nothing more has arrived
                self._receive()
            self._flush()
        except OSError, http1.BadRequestError:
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
            self.tls.write(http1.chunk(lines))
        if self.watch.ended or (self.watch.until is not None and self.https_server.world.now >= self.watch.until):
            self.tls.write(http1.chunk(b""))
            self.watch, self.closing = None, True
        try:
            self._flush()
        except OSError:
            self.close()

    # ---- private ----

    def _receive(self) -> None:
        """The first reads make the TLS handshake."""
        if data := self.socket.recv(_CHUNK):
            self.incoming.write(data)
            while text := self.tls.read(_CHUNK):
                for request in self.requests.feed(text):
                    self._answer(Request.of(*request))
        self.close()

    def _answer(self, request: Request) -> None:
        answer = handle(self.https_server.world, self.https_server.cluster_behind(self.cluster), request)
        if isinstance(answer, Watch):
            self.tls.write(http1.stream(answer.status, answer.headers))
            self.watch = answer
        else:
            self.tls.write(http1.answer(answer.status, answer.headers, b"" if request.method == "HEAD" else answer.body))
        self.https_server.send_watch_events()  # the request may have changed what open watches see, this one's too

    def _flush(self) -> None:
        self.unsent += self.outgoing.read()
        with suppress(BlockingIOError):
            while self.unsent:
                self.unsent = self.unsent[self.socket.send(self.unsent) :]
        if self not in self.https_server.connections:
            return
        if self.closing and not self.unsent:
            self.close()
            return
        self.https_server.selector.modify(self.socket, selectors.EVENT_READ | (selectors.EVENT_WRITE if self.unsent else 0), self.ready)
