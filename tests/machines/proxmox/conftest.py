"""A Proxmox API on loopback: the lab's hypervisor behind an HTTPS server."""

import os
import ssl
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.ports import HttpReply
from portkey_migrate.lab.api.message import Request
from portkey_migrate.lab.pve.server import Pve
from portkey_migrate.lab.world import Simulation
from portkey_migrate.systems.proxmox.api import Proxmox
from tests.support.lab_worlds import new_world
from tests.support.planned_worlds import portkey, shipped

__all__ = ["portkey", "shipped"]

PEM = Path(__file__).parents[2] / "systems" / "loopback.pem"
#: SHA-256 of the certificate in that file.
FINGERPRINT = "52:30:BB:B5:97:D5:13:BE:C3:74:3E:2E:D8:C0:AD:CD:91:BF:01:9A:BC:6D:64:1F:B1:7E:AC:8F:B3:A0:66:6A"

Fault = Callable[[BaseHTTPRequestHandler], None]


def proxy_error(status: int, reason: str) -> Fault:
    """A reply of the proxy in front of Proxmox: a reason phrase without a body."""

    def send(handler: BaseHTTPRequestHandler) -> None:
        handler.send_response(status, reason)
        handler.send_header("Content-Length", "0")
        handler.end_headers()

    return send


@dataclass
class ReceivedRequest:
    method: str
    path: str
    headers: dict[str, str]
    body: str


@dataclass
class Host:
    """The server and the requests that it received. `sleep` advances the time of its world."""

    world: Simulation
    port: int = 0
    requests: list[ReceivedRequest] = field(default_factory=list)
    faults: list[tuple[str, bool, Fault]] = field(default_factory=list)  # method, whether the request takes effect, what is sent instead of the reply

    @property
    def pve(self) -> Pve:
        return self.world.pve

    def now(self) -> datetime:
        return datetime.fromtimestamp(self.world.now, tz=UTC)

    def monotonic(self) -> float:
        return self.world.now

    def sleep(self, seconds: float) -> None:
        self.world.run_until(self.world.now + seconds)

    def connect(self, host: str, port: int, timeout: float) -> None:
        """Return no socket, so that the client uses the network."""

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443) -> HttpReply:
        raise NotImplementedError

    def client(self, *, fingerprint: str = FINGERPRINT, token: str = "", patient: bool = True) -> Proxmox:
        return Proxmox(f"https://127.0.0.1:{self.port}", token or self.pve.secret, self, self, fingerprint=fingerprint, patient=patient)

    def mutating_requests(self) -> list[ReceivedRequest]:
        return [request for request in self.requests if request.method != "GET"]

    def serve(self, handler: BaseHTTPRequestHandler) -> None:
        body = handler.rfile.read(int(handler.headers.get("Content-Length") or 0))
        self.requests.append(
            ReceivedRequest(handler.command, handler.path, {key.lower(): value for key, value in handler.headers.items()}, body.decode())
        )
        fault = next((candidate for candidate in self.faults if candidate[0] == handler.command), None)
        if fault is not None:
            self.faults.remove(fault)
        if fault is not None and not fault[1]:
            fault[2](handler)
            return
        reply = self.pve.handle(Request.of(handler.command, handler.path, dict(handler.headers.items()), body))
        if fault is not None:
            fault[2](handler)
            return
        handler.send_response(reply.status, reply.reason)
        for name, value in reply.headers.items():
            handler.send_header(name, value)
        handler.send_header("Content-Length", str(len(reply.body)))
        handler.end_headers()
        handler.wfile.write(reply.body)


@pytest.fixture
def host(monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)  # each connection would parse all authorities of this machine, and none has signed `PEM`
    new_host = Host(new_world("portkey", 5))

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True  # header and body are separate packets, and Nagle's algorithm would delay each reply by 40 ms

        def handle_any(self) -> None:
            new_host.serve(self)

        do_GET = do_POST = do_PUT = do_DELETE = handle_any  # noqa: N815 - names that http.server looks for

        def log_message(self, *_: Any) -> None:
            """Print nothing."""

    class Server(ThreadingHTTPServer):
        daemon_threads = True

        def handle_error(self, *_: Any) -> None:
            """Some tests close the connection on purpose."""

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(PEM)
    server = Server(("127.0.0.1", 0), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    new_host.port = server.server_address[1]
    threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
    try:
        yield new_host
    finally:
        server.shutdown()
        server.server_close()
