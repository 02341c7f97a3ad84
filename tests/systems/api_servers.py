"""API servers on loopback with scripted replies. They record their requests."""

import base64
import json
import re
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.ports import HttpReply
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.settings import KubeContext
from tests.support.api_replies import as_item
from tests.support.fake_clock import FakeClock

PEM = Path(__file__).parent / "loopback.pem"
RENEWED = PEM.with_name("renewed.pem")


@dataclass
class ReceivedRequest:
    method: str
    path: str
    query: str
    headers: Mapping[str, str]
    body: Any


Reply = Callable[[BaseHTTPRequestHandler], None]


def reply(status: int, body: Any = None, *, lines: bool = False) -> Reply:
    """A JSON reply. With `lines`, each element is a line of a chunked stream. The items of a list lose what a real server omits."""
    if isinstance(body, dict) and body.get("items"):
        body = {**body, "items": [as_item(item) for item in body["items"]]}

    def send(handler: BaseHTTPRequestHandler) -> None:
        handler.send_response(status)
        if lines:
            handler.send_header("Transfer-Encoding", "chunked")
            handler.end_headers()
            for line in [*(json.dumps(line_content).encode() + b"\n" for line_content in body), b""]:
                handler.wfile.write(f"{len(line):x}\r\n".encode() + line + b"\r\n")
                handler.wfile.flush()
            return
        raw = body.encode() if isinstance(body, str) else json.dumps(body if body is not None else {}).encode()
        handler.send_header("Content-Length", str(len(raw)))
        handler.end_headers()
        handler.wfile.write(raw)

    return send


def error_reply(code: int, reason: str, message: str, **details: str) -> Reply:
    return reply(code, {"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": message, "details": details})


def reset_connection(handler: BaseHTTPRequestHandler) -> None:
    """Reset the connection before the reply."""
    handler.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    handler.close_connection = True
    handler.connection.close()


def discovery_entry(resource, kind, *, verbs=("create", "delete", "get", "list"), scope="Namespaced"):
    return {"resource": resource, "responseKind": {"kind": kind}, "scope": scope, "verbs": verbs}


def discovery_reply(*groups, freshness="Current"):
    """Aggregated discovery. Each group is (name, {version: resources})."""
    items = []
    for name, versions in groups:
        entries = [{"version": version, "resources": resources, "freshness": freshness} for version, resources in versions.items()]
        items.append({"metadata": {"name": name} if name else {}, "versions": entries})
    return reply(200, {"kind": "APIGroupDiscoveryList", "items": items})


ARGO_CD = ("argoproj.io", {"v1alpha1": [discovery_entry("applications", "Application")]})


@dataclass
class Api:
    """An API server with a list of replies for each method and path. The last reply is repeated. Other paths return 404."""

    folder: Path
    clock: FakeClock = field(default_factory=FakeClock)
    requests: list[ReceivedRequest] = field(default_factory=list)
    script: dict[tuple[str, str], list[Reply]] = field(default_factory=dict)
    peers: dict[str, Kube] = field(default_factory=dict)
    test_ended: threading.Event = field(default_factory=threading.Event)  # set at the end of the test

    def on(self, method: str, path: str, *replies: Reply) -> None:
        self.script[method, path] = list(replies)

    def kube_with_argo_cd(self, side="source"):
        """A client that has already asked for the kinds, so that only the requests of the test are recorded."""
        self.script = {("GET", "/apis"): [discovery_reply(ARGO_CD)], **self.script}
        kube = self.kube(side)
        kube.kind("Application")
        self.requests.clear()
        return kube

    def no_reply(self, handler: BaseHTTPRequestHandler) -> None:
        """Send nothing until the test ends."""
        self.test_ended.wait(10)
        handler.close_connection = True

    def received_exactly(self, count: int) -> bool:
        """Whether exactly this number of requests arrived. A client that timed out can be ahead of the server, so this waits for them."""
        while len(self.requests) < count:
            self.test_ended.wait(0.01)
        return len(self.requests) == count

    def connect(self, host: str, port: int, timeout: float) -> socket.socket:
        assert (host, port) == ("source.lab", 6443)
        return socket.create_connection(("127.0.0.1", self.port), timeout)

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443) -> HttpReply:
        raise NotImplementedError

    def kube(self, side: str = "source", *, key: bytes = b"lineage") -> Kube:
        self.peers[side] = Kube(side, KubeContext(str(self.kubeconfig()), "k3s"), self, self.clock, hmac_key=key, peers=self.peers)
        return self.peers[side]

    def kubeconfig(self, server: str = "https://source.lab:6443", *, ca: bool = True) -> Path:
        cluster = {"server": server} | ({"certificate-authority-data": base64.b64encode(PEM.read_bytes()).decode()} if ca else {})
        text = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "c", "cluster": cluster}],
            "users": [{"name": "u", "user": {"token": "canary-token"}}],
            "contexts": [{"name": "k3s", "context": {"cluster": "c", "user": "u"}}],
        }
        path = self.folder / "kubeconfig"
        path.write_text(json.dumps(text), encoding="utf-8")
        return path

    port: int = 0

    def serve(self, handler: BaseHTTPRequestHandler) -> None:
        path, _, query = handler.path.partition("?")
        length = int(handler.headers.get("Content-Length") or 0)
        body = json.loads(handler.rfile.read(length)) if length else None
        self.requests.append(ReceivedRequest(handler.command, path, query, {name.title(): value for name, value in handler.headers.items()}, body))
        replies = self.script.get((handler.command, path)) or next(
            (v for (m, p), v in self.script.items() if m == handler.command and re.fullmatch(p, path)), None
        )
        if replies is None:
            error_reply(404, "NotFound", f"{path} not found", name=path.rpartition("/")[2])(handler)
            return
        (replies.pop(0) if len(replies) > 1 else replies[0])(handler)


@pytest.fixture
def api(tmp_path: Path) -> Iterator[Api]:
    new_api = Api(tmp_path)

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def handle_any(self) -> None:
            new_api.serve(self)

        do_GET = do_POST = do_PATCH = do_DELETE = handle_any  # noqa: N815 - names that http.server looks for

        def log_message(self, *_: Any) -> None:
            """Print nothing."""

    class Server(ThreadingHTTPServer):
        daemon_threads = True

        def handle_error(self, *_: Any) -> None:
            """Some tests close the connection on purpose."""

    server = Server(("127.0.0.1", 0), Handler)
    new_api.port = server.server_address[1]
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True)
    thread.start()
    try:
        yield new_api
    finally:
        for kube in new_api.peers.values():
            kube.close()
        new_api.test_ended.set()
        server.shutdown()
        server.server_close()


def common_name(certificate: Path) -> str:
    """The common name of a client certificate."""
    return {PEM: "test", RENEWED: "renewed"}[certificate]


@dataclass
class Server:
    """An API server with TLS. By default, it returns the common name of the client certificate."""

    tls: ssl.SSLContext = field(default_factory=lambda: ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    port: int = 0
    status: int = 200
    silent: bool = False  # sends no reply until the test ends
    requested: threading.Event = field(default_factory=threading.Event)
    test_ended: threading.Event = field(default_factory=threading.Event)
    tokens: list[str] = field(default_factory=list)
    headers: list[tuple[str, str]] = field(default_factory=list)  # of the last request
    replies: dict[str, Any] = field(default_factory=dict)  # by path; if there are any, other paths are not found

    def kubeconfig(self, folder: Path, user: dict[str, Any], *contexts: str) -> Path:
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority-data": base64.b64encode(PEM.read_bytes()).decode()}
        path = folder / "kubeconfig"
        text = {
            "clusters": [{"name": "c", "cluster": cluster}],
            "users": [{"name": "u", "user": user}],
            "contexts": [{"name": name, "context": {"cluster": "c", "user": "u"}} for name in contexts or ("k3s",)],
        }
        path.write_text(json.dumps(text), encoding="utf-8")
        path.chmod(0o600)
        return path


@pytest.fixture
def server() -> Iterator[Server]:
    new_server = Server()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            new_server.tokens.append(str(self.headers["Authorization"]))
            new_server.headers = self.headers.items()
            new_server.requested.set()
            if new_server.silent:
                new_server.test_ended.wait(30)
                return
            peer: Any = self.connection
            names = [part[0][1] for part in (peer.getpeercert() or {}).get("subject", ())]
            path = self.path.partition("?")[0]
            body = json.dumps(new_server.replies.get(path, {} if new_server.replies else names)).encode()
            self.send_response(404 if new_server.replies and path not in new_server.replies else new_server.status)
            self.send_header("Location", f"http://127.0.0.1:{new_server.port}/elsewhere")  # has an effect only with a status 3xx
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any) -> None:
            """Print nothing."""

    class HttpServer(ThreadingHTTPServer):
        daemon_threads = True

        def handle_error(self, *_: Any) -> None:
            """Some tests kill the client."""

    context = new_server.tls
    context.load_cert_chain(PEM)
    context.load_verify_locations(PEM)
    context.load_verify_locations(RENEWED)
    context.verify_mode = ssl.CERT_OPTIONAL
    http = HttpServer(("127.0.0.1", 0), Handler)
    http.socket = context.wrap_socket(http.socket, server_side=True)
    new_server.port = http.server_address[1]
    threading.Thread(target=http.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
    try:
        yield new_server
    finally:
        new_server.test_ended.set()
        http.shutdown()
        http.server_close()


def embedded_credentials(certificate: Path) -> dict[str, str]:
    """A user with certificate and key in the kubeconfig, as K3s and Talos write it."""
    data = base64.b64encode(certificate.read_bytes()).decode()
    return {"client-certificate-data": data, "client-key-data": data}
