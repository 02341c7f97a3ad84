"""A proxy in front of a real API server, which answers some requests with a passing error."""

import json
import select
import socket
import ssl
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import yaml

from tests.lab.contract.client import HANG
from tests.support.passing_errors import BROKEN, status_body


class FailingProxy(ThreadingHTTPServer):
    """The proxy for the one cluster of a kubeconfig. Its own `kubeconfig` leads through it.

    `certificate` is that of the API server, with the key beside it.
    """

    daemon_threads = True

    def __init__(self, kubeconfig, certificate, errors):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.errors = errors
        settings = yaml.safe_load(kubeconfig.read_text())
        (cluster,) = settings["clusters"]
        self.name = cluster["name"]
        self.upstream = urlsplit(cluster["cluster"]["server"])
        self.trust = ssl.create_default_context(cafile=certificate)
        self.trust.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, certificate.with_suffix(".key"))
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        cluster["cluster"]["server"] = f"https://127.0.0.1:{self.server_port}"
        self.kubeconfig = kubeconfig.with_name("through-the-proxy")
        self.kubeconfig.touch(mode=0o600)
        self.kubeconfig.write_text(yaml.safe_dump(settings))
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """A client ends a watch by closing its connection."""

    def close(self):
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    """Each connection has one request, whose reply ends with it. That of `exec` or `port-forward` becomes a stream in both directions."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status = self.server.errors.status_for(self.server.name, self.command, self.path, time.monotonic())
        if not status:
            self.pass_on(body)
        elif status != BROKEN:
            self.fail(status)

    def fail(self, status):
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        if status == 429:
            self.send_header("Retry-After", "1")
        self.end_headers()
        self.wfile.write(json.dumps(status_body(status)).encode())

    def pass_on(self, body):
        if "Upgrade" not in self.headers:
            del self.headers["Connection"]
            self.headers["Connection"] = "close"
        head = "".join(f"{line}\r\n" for line in (self.requestline, *(f"{name}: {value}" for name, value in self.headers.items()), ""))
        upstream = self.server.upstream
        plain = socket.create_connection((upstream.hostname, upstream.port), timeout=HANG)
        with self.server.trust.wrap_socket(plain, server_hostname=upstream.hostname) as server:
            server.sendall(head.encode() + body)
            _exchange(self.connection, server)

    do_GET = do_POST = do_PATCH = do_PUT = do_DELETE = forward  # noqa: N815 - the names of the base class


def _exchange(client, server):
    """Passes bytes between two TLS sockets until one is closed."""
    peers = {client: server, server: client}
    while True:
        for sender in select.select(peers, (), ())[0]:
            sender.settimeout(0)  # a TLS record can have no data, as a session ticket does
            with suppress(ssl.SSLWantReadError):
                part = sender.recv(65536)
                if not part:
                    return
                peers[sender].settimeout(HANG)
                peers[sender].sendall(part)
