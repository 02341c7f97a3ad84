"""A home on loopback: real HTTP, TLS and TCP servers in place of the ingress controllers of K3s and Talos, and the clusters of `conftest.py`."""

import json
import socket
import socketserver
import ssl
import threading
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from types import SimpleNamespace

import trustme

from portkey_migrate.core.model import Host
from portkey_migrate.core.model.inventory import BY_RELAYS
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.local.real import RealTasks, RealTransport
from tests.support.speedtest import HOST, INVENTORY, Clusters, endpoints, pod

ADDRESSES = {"source": "127.0.0.1", "target": "127.0.0.2"}
AUTHORITY = trustme.CA(organization_name="Home")
NO_ROUTE = (404, {}, b"404 page not found\n")
LOGIN = (401, {"WWW-Authenticate": 'Basic realm="home"'}, b"")


def redirect(location, status=302):
    return status, {"Location": location}, b""


def tls(*names, authority=AUTHORITY, until=2030, wants_client_certificate=False):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    validity = {"not_before": datetime(2020, 1, 1, tzinfo=UTC), "not_after": datetime(until, 1, 1, tzinfo=UTC)}
    authority.issue_cert(*names, **validity).configure_cert(context)
    if wants_client_certificate:
        context.verify_mode = ssl.CERT_REQUIRED
    return context


class Server(socketserver.ThreadingTCPServer):
    """`reply` is a status, headers and a body; or a function of the request that returns them. With `session`, it does not speak HTTP."""

    daemon_threads = True
    allow_reuse_address = True  # both servers have one port, and a closed connection of an earlier test can hold it at the second address
    request_queue_size = 64

    def __init__(self, address, port):
        super().__init__((address, port), None)
        self.reply, self.tls, self.session, self.requests = (200, {}, b"hello"), None, None, []
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()

    def finish_request(self, request, _client):
        with self.tls.wrap_socket(request.dup(), server_side=True, do_handshake_on_connect=False) if self.tls else request.dup() as connection:
            try:
                if self.tls:
                    connection.do_handshake()
                (self.session or self._http)(connection)
            except OSError:
                with request.makefile("rb") as rest:
                    rest.read()  # closing with unread data would reset the connection before the client has read the alert

    def _http(self, connection: socket.socket):
        with connection.makefile("rb") as file:
            lines = [line.decode().strip() for line in iter(file.readline, b"\r\n")] if file.peek(1) else []
        if lines:
            asked = (lines[1].removeprefix("Host: "), lines[0].split()[1])
            self.requests.append(asked)
            status, headers, body = self.reply(*asked) if callable(self.reply) else self.reply
            head = "".join(f"{name}: {value}\r\n" for name, value in {"Content-Length": len(body), **headers}.items())
            connection.sendall(f"HTTP/1.1 {status} X\r\n{head}\r\n".encode() + body)

    def handle_error(self, _request, _client):
        """A client may leave at any time."""

    def stop(self):
        self.shutdown()
        self.server_close()


@dataclass
class Home:
    clusters: Clusters
    dns: dict[str, tuple[str, ...]] = field(default_factory=dict)
    recorded: CheckResult | None = None

    def __post_init__(self):
        self.k3s = Server(ADDRESSES["source"], 0)
        self.port = self.k3s.server_address[1]
        self.talos = Server(ADDRESSES["target"], self.port)
        self.fetch = RealTransport().fetch
        self.serve({})
        source, target = self.clusters.source, self.clusters.target
        for side, address in ADDRESSES.items():
            controller = self.clusters.cluster(side).objects["Service", "ingress-nginx", "ingress-nginx-controller"]
            controller["status"]["loadBalancer"]["ingress"] = [{"ip": address}]
        target.put(
            *(source.objects[kind, "speedtest", "speedtest"] for kind in ("Service", "Deployment")), pod("speedtest-1"), endpoints("speedtest")
        )

    def serve(self, *hosts):
        """Gives the app routes. Each argument has the fields in which one differs from plain HTTP at `/`."""
        usual = Host(HOST, "/", "speedtest", "speedtest", "speedtest", 80, "", listener_port=self.port)
        addresses = {f"{side}_address": address for side, address in ADDRESSES.items()}
        self.clusters.inventory = replace(INVENTORY, hosts=tuple(replace(usual, **fields) for fields in hosts), traffic=BY_RELAYS, **addresses)

    def both(self, **settings):
        for server in (self.k3s, self.talos):
            vars(server).update(settings)

    def context(self, *, has_begun=False, **settings):
        """That of a new command, which has the record only from the journal."""
        real = RealTransport()
        transport = SimpleNamespace(try_port=real.try_port, resolve=lambda name: self.dns.get(name, ()))
        ports = SimpleNamespace(transport=transport, tasks=RealTasks(), network=None)
        values = {"fetcher": self.fetch, "ports": ports, "memory": {}}
        context = replace(self.clusters.context(), **{**values, **settings})
        context.migration.passed_entry_check = lambda *_: self.recorded
        if has_begun:
            context.migration.recorded, context.migration.reached = lambda _: self.clusters.inventory, lambda *_: True
        return context

    def check(self, id_, **settings):
        return check_by_id(id_).run(self.context(**settings))

    def record(self):
        result = self.check("hosts-answer-before-the-move")
        self.recorded = result.changed(values=json.loads(json.dumps(result.values)))
        return result

    def stop(self):
        self.k3s.stop()
        self.talos.stop()
