"""The configurations of relay and entrance, with the real HAProxy on loopback addresses."""

import base64
import select
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from portkey_migrate.systems.kube import certificates
from portkey_migrate.traffic.relays import haproxy
from tests.support.ports import reserve_port

pytestmark = [pytest.mark.world("subprocess", "network", "sleep"), pytest.mark.skipif(not shutil.which("haproxy"), reason="needs haproxy")]

RELAY, ENTRANCE, NOBODY, WEB, DATABASE, OTHER_RELAY = (f"127.0.7.{n}" for n in range(1, 7))
NAMESPACE = "n" * 63
RECORDS = {
    f"pm-to-web.{NAMESPACE}.svc.home.example": WEB,
    f"pm-to-database.{NAMESPACE}.svc.home.example": DATABASE,
    f"pm-to-closed.{NAMESPACE}.svc.home.example": "127.255.255.255",  # the call `connect` fails, as with Cilium
    "pm-entrance.pm-entrance.svc.home.example": ENTRANCE,
}


class Names(socketserver.BaseRequestHandler):
    def handle(self):
        query, server = self.request
        if self.server.ignored:
            self.server.ignored -= 1
            return
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1 : at + 1 + query[at]].decode())
            at += query[at] + 1
        address = RECORDS.get(".".join(labels)) if query[at + 1 : at + 3] == b"\0\1" else None
        answer = b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4" + socket.inet_aton(address) if address else b""
        header = query[:2] + (b"\x81\x80\0\1\0\1" if address else b"\x81\x83\0\1\0\0") + bytes(4)
        server.sendto(header + query[12 : at + 5] + answer, self.client_address)


class Service(socketserver.StreamRequestHandler):
    """Speaks first, as MySQL does, and answers after the caller has closed its direction."""

    def handle(self):
        self.wfile.write("{}:{}\n".format(*self.server.server_address).encode())
        self.wfile.write(self.rfile.read())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True  # the test before has used the same ports


def retries(number):
    """Each one takes a second."""
    return {"$ANY_ADDRESS": RELAY, "retries 15": f"retries {number}"}


class Site:
    def __init__(self, folder, stack):
        self.folder, self.stack, self.authority = folder, stack, {"data": certificates.new_authority()}
        self.names = socketserver.UDPServer((ENTRANCE, 0), Names)
        self.names.ignored = 0  # the number of the next queries that get no answer
        self.dns = self.serve(self.names)
        self.ports = [self.serve(Server((WEB, reserve_port(stack)), Service)) for _ in range(2)]
        self.serve(Server((DATABASE, self.ports[0]), Service))
        self.node_port, self.status = reserve_port(stack), reserve_port(stack)
        self.detour_port = reserve_port(stack)
        self.processes = {}

    def serve(self, server):
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.stack.callback(server.server_close)
        self.stack.callback(server.shutdown)
        return server.server_address[1]

    def start(self, address, command, configuration, data, changes=None):
        folder = self.folder / address
        folder.mkdir()
        (folder / "resolv.conf").write_text("nameserver 10.0.0.10\nsearch pm-entrance.svc.home.example svc.home.example home.example\n")
        changes = {
            haproxy.FOLDER: str(folder),
            haproxy.PAUSE: f"{address}:{reserve_port(self.stack)}",
            "parse-resolv-conf": f"nameserver test {ENTRANCE}:{self.dns}",
            "/etc/resolv.conf": str(folder / "resolv.conf"),
            f"bind :{haproxy.ENTRANCE_PORT}": f"bind :{self.node_port}",
            f"bind :{haproxy.DETOUR_PORT}": f"bind :{self.detour_port}",
            f"bind :{haproxy.STATUS_PORT}": f"bind :{self.status}",
            "bind :": f"bind {address}:",
            f"$ANY_ADDRESS:{haproxy.STATUS_PORT}": f"{address}:{self.status}",
            **(changes or {"$ANY_ADDRESS": address}),
        }
        texts = [configuration, *command]
        for old, new in changes.items():
            texts = [text.replace(old, new) for text in texts]
        (folder / haproxy.CONFIGURATION).write_text(texts[0])
        for name, script in haproxy.scripts_of(configuration).items():
            (folder / name).write_text(script)
        for name, value in data.items():
            (folder / name).write_bytes(base64.b64decode(value))
        process = subprocess.Popen(texts[1:], stdout=self.stack.enter_context((folder / "log").open("w")))
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        self.wait_for_status(address, b"200", b"503")
        self.processes[address] = process

    def entrance(self, side="target", wait=600, *, has_cilium=False):
        data = certificates.issued(self.authority, {"server-name": haproxy.server_name(side, "*")}, "")
        self.start(ENTRANCE, haproxy.ENTRANCE_COMMAND, haproxy.entrance_configuration(side, wait, has_cilium=has_cilium), data)
        self.wait_for_status(ENTRANCE, b"200")

    def relay(
        self, service="pm-to-web", side="target", authority=None, addresses=(ENTRANCE,), next_check="2s", at=RELAY, changes=None, node_ports=()
    ):
        data = certificates.issued(authority or self.authority, {"side": side, "namespace": NAMESPACE, "service": service}, "")
        configuration = haproxy.relay_configuration(self.ports, "target", addresses, *(node_ports or [self.node_port])).replace(
            "downinter 2s", f"downinter {next_check}"
        )
        self.start(at, haproxy.RELAY_COMMAND, configuration, {**data, "ca.crt": self.authority["data"]["ca.crt"]}, changes)

    def wait_for_status(self, address, *statuses):
        until = time.monotonic() + 120
        while True:
            with suppress(OSError), socket.create_connection((address, self.status), 60) as connection:
                connection.sendall(b"GET /ready HTTP/1.0\r\n\r\n")
                if connection.recv(100)[9:12] in statuses:
                    return
            assert time.monotonic() < until, f"{address} does not answer {statuses}"
            time.sleep(0.02)

    def first_log_line(self, address):
        until = time.monotonic() + 120
        while not (text := (self.folder / address / "log").read_text()):
            assert time.monotonic() < until, f"{address} has logged nothing"
            time.sleep(0.02)
        return text.splitlines()[0]

    def call(self, port, text=b"", at=RELAY):
        received = b""
        with suppress(ConnectionResetError), socket.create_connection((at, port), 60) as connection, connection.makefile("rb") as reader:
            if received := reader.readline():
                connection.sendall(text)
                connection.shutdown(socket.SHUT_WR)
                received += reader.read()
        return received

    def send(self, port, text, at=RELAY):
        """A whole request, whose answer is read later."""
        connection = self.stack.enter_context(socket.create_connection((at, port), 60))
        connection.sendall(text)
        connection.shutdown(socket.SHUT_WR)
        return connection

    def listen(self, address, port, backlog=100):
        listening = self.stack.enter_context(socket.create_server((address, port), backlog=backlog))
        listening.settimeout(60)
        return listening

    def be_busy(self, address, port):
        """Linux answers no further connection to a socket whose backlog is full."""
        listening = self.listen(address, port, backlog=0)
        self.send(port, b"first", at=address)
        return listening


def read(connection):
    with suppress(ConnectionResetError), connection.makefile("rb") as reader:
        return reader.read()
    return b""


def echo(listening, count):
    """Answers so many connections with their own text, and returns the texts."""
    texts = []
    for _ in range(count):
        with listening.accept()[0] as connection:
            texts.append(read(connection))
            connection.sendall(texts[-1])
    return texts


def readable(sockets, seconds):
    return select.select(sockets, [], [], seconds)[0]


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield Site(tmp_path, stack)


def test_each_port_reaches_the_same_port_of_the_service_also_if_one_node_is_gone(site):
    site.entrance()
    site.relay(addresses=(NOBODY, ENTRANCE))
    text = bytes(range(256)) * 4096
    for port in site.ports * 3:
        assert site.call(port, text) == f"{WEB}:{port}\n".encode() + text


def test_the_certificate_of_a_relay_decides_which_service_it_reaches(site):
    site.entrance()
    site.relay("pm-to-database")
    assert site.call(site.ports[0]) == f"{DATABASE}:{site.ports[0]}\n".encode()


@pytest.mark.parametrize(
    "wrong",
    [{"service": "pm-to-deleted"}, {"side": "source"}, {"authority": {"data": certificates.new_authority()}}],
    ids=["service", "side", "authority"],
)
def test_an_entrance_refuses_a_relay_with_another_certificate(site, wrong):
    site.entrance()
    site.relay(changes=retries(0), **wrong)
    assert site.call(site.ports[0]) == b""


def test_a_connection_outlasts_lost_answers_of_dns(site):
    site.entrance()
    site.relay()
    site.names.ignored = 4
    assert site.call(site.ports[0], b"text").endswith(b"text")
    assert site.names.ignored == 0


def test_an_entrance_logs_only_the_connections_that_fail(site):
    site.entrance(wait=1)
    site.relay("pm-to-database")
    assert site.call(site.ports[0])
    assert site.call(site.ports[1]) == b""
    assert f"{NAMESPACE}/pm-to-database at {DATABASE}:{site.ports[1]}: state SC after 5 retries" in site.first_log_line(ENTRANCE)


def test_a_relay_logs_a_connection_that_reaches_no_entrance(site):
    site.relay(changes=retries(0))
    assert site.call(site.ports[0]) == b""
    line = site.first_log_line(RELAY)
    assert f"connection to port {site.ports[0]} through entrance-1: state SC" in line
    assert haproxy.count_unconnected(line) == 1


def test_a_relay_does_not_use_the_entrance_of_its_own_cluster(site):
    """A machine keeps its address when it moves from K3s to Talos."""
    site.entrance("source")
    site.relay(side="source", changes=retries(0))
    site.wait_for_status(RELAY, b"503")
    assert site.call(site.ports[0]) == b""


def test_a_relay_tries_an_entrance_whose_last_check_has_failed(site):
    site.relay(next_check="1h")
    site.wait_for_status(RELAY, b"503")
    site.entrance()
    assert site.call(site.ports[0], b"text").endswith(b"text")
    site.wait_for_status(RELAY, b"503")


def test_a_relay_takes_the_detour_if_no_node_that_it_knows_has_an_entrance(site):
    site.entrance()
    site.relay(node_ports=(reserve_port(site.stack), site.detour_port))
    assert site.call(site.ports[0], b"text").endswith(b"text")
    site.wait_for_status(RELAY, b"200")


@pytest.mark.parametrize("is_known", [True, False], ids=["checks-have-failed", "checks-fail-meanwhile"])
def test_a_connection_waits_while_no_entrance_runs(site, is_known):
    late_choice = {} if is_known else {"nbsrv(checked) eq 0": "always_false"}
    site.relay(node_ports=(reserve_port(site.stack), site.node_port), next_check="200ms", changes=retries(120) | late_choice)
    site.wait_for_status(RELAY, b"503")
    with ThreadPoolExecutor() as threads:
        answer = threads.submit(site.call, site.ports[0], b"text")
        time.sleep(0.3)  # lets the first attempt fail, which HAProxy logs only when the connection ends
        site.entrance()
        assert answer.result().endswith(b"text")


def test_a_relay_tells_who_has_just_connected(site):
    def status_for(address):
        with socket.create_connection((RELAY, site.status), 60) as connection:
            connection.sendall(f"GET {haproxy.CALLERS}{address} HTTP/1.0\r\n\r\n".encode())
            return int(connection.recv(100)[9:12])

    site.entrance()
    site.relay(changes=retries(120) | {"conn_rate(2s)": "conn_rate(1h)"})
    assert status_for(WEB) != haproxy.HAS_CALLED
    with socket.create_connection((RELAY, site.ports[0]), 60, (WEB, 0)) as caller:
        assert caller.recv(1)
        assert [address for address in (WEB, NOBODY, "text") if status_for(address) == haproxy.HAS_CALLED] == [WEB]


def test_a_relay_is_ready_only_while_it_reaches_an_entrance(site):
    site.relay()
    site.wait_for_status(RELAY, b"503")
    site.entrance()
    site.wait_for_status(RELAY, b"200")
    assert site.call(site.ports[0], b"text").endswith(b"text")


@pytest.mark.parametrize("has_ipv6", [True, False])
def test_a_relay_listens_on_ipv6_only_if_the_kernel_has_it(site, has_ipv6):
    addresses = Path("/proc/net/if_inet6")
    if not addresses.exists() or " lo" not in addresses.read_text():
        pytest.skip("needs IPv6 on the loopback interface")
    site.entrance()
    # The app has the same ports, so the relay gets a loopback address in place of all addresses.
    changes = {"ANY_ADDRESS=::;": "ANY_ADDRESS=::1;", "$ANY_ADDRESS": f"${{ANY_ADDRESS-{RELAY}}}"}
    site.relay(changes=changes if has_ipv6 else {**changes, str(addresses): str(site.folder / "missing")})
    assert site.call(site.ports[0], b"text", at="::1" if has_ipv6 else RELAY).endswith(b"text")


@pytest.mark.parametrize("is_busy", [False, True], ids=["closed", "busy"])
@pytest.mark.parametrize("has_cilium", [False, True], ids=["kube-proxy", "cilium"])
def test_connections_wait_for_an_app_and_each_arrives_once(site, is_busy, has_cilium):
    site.entrance(has_cilium=has_cilium)
    site.relay("pm-to-database")
    port, texts = site.ports[1], [b"write %d" % n for n in range(10)]
    app = site.be_busy(DATABASE, port) if is_busy else None
    callers = [site.send(port, text) for text in texts]
    assert readable(callers, 1.5) == []
    if is_busy:
        app.listen(100)
        assert echo(app, 1) == [b"first"]
    else:
        app = site.listen(DATABASE, port)
    assert sorted(echo(app, len(texts))) == texts
    assert list(map(read, callers)) == texts
    assert readable([app], 0.3) == []


@pytest.mark.parametrize("state", ["SC", "sC"], ids=["closed", "busy"])
def test_a_connection_ends_at_the_limit_of_the_wait_and_not_before(site, state):
    site.entrance(wait=0.6)
    site.relay("pm-to-database")
    if state == "sC":
        site.be_busy(DATABASE, site.ports[1])
    began = time.monotonic()
    assert site.call(site.ports[1]) == b""
    assert time.monotonic() - began >= 0.6
    assert f"state {state} after 3 retries" in site.first_log_line(ENTRANCE)


@pytest.mark.parametrize("service", ["pm-to-closed", "pm-to-database"], ids=["connect-fails", "refused"])
def test_each_connection_waits_for_the_whole_limit_with_cilium(site, service):
    def seconds_until_closed(delay):
        time.sleep(delay)  # so each connection begins while others are pausing
        began = time.monotonic()
        assert site.call(site.ports[1]) == b""
        return time.monotonic() - began

    site.entrance(wait=0.6, has_cilium=True)
    site.relay(service)
    with ThreadPoolExecutor(10) as threads:
        assert min(threads.map(seconds_until_closed, [number / 30 for number in range(10)])) >= 0.59  # HAProxy counts whole milliseconds
    assert "C after +6 retries" in site.first_log_line(ENTRANCE)


def test_a_request_is_not_repeated_if_the_app_dies_after_reading_it(site):
    site.entrance()
    site.relay("pm-to-database")
    caller = site.send(site.ports[1], b"write")
    assert readable([caller], 0.3) == []
    app = site.listen(DATABASE, site.ports[1])
    with app.accept()[0] as connection:
        assert read(connection) == b"write"
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # it ends with a reset
    assert read(caller) == b""
    assert readable([app], 0.3) == []


@pytest.mark.parametrize("limit", ["WAITING_FOR_ONE", "WAITING_FOR_ALL"])
def test_waiting_connections_leave_room_for_other_apps(site, monkeypatch, limit):
    monkeypatch.setattr(haproxy, limit, 3)
    site.ports.append(closed := reserve_port(site.stack))
    site.entrance()
    site.relay("pm-to-database")
    site.relay(at=OTHER_RELAY)
    waiting = {site.send(closed, b"write") for _ in range(8)}
    while len(waiting) > 3:
        ended = readable(waiting, 60)
        assert ended, "too many connections wait"
        waiting -= {*ended}
    assert site.call(site.ports[0], b"text", at=OTHER_RELAY).endswith(b"text")
    assert site.call(site.ports[0], b"text").endswith(b"text"), "a crowded Service still gets what it accepts"
    if limit == "WAITING_FOR_ONE":
        assert readable([site.send(closed, b"another app waits too", at=OTHER_RELAY)], 1.3) == []
    echo(site.listen(DATABASE, closed), 3)
    assert list(map(read, waiting)) == [b"write"] * 3


def test_handshakes_of_a_burst_may_take_longer_than_others(site):
    site.entrance()
    site.relay(changes=retries(0) | {"connect 2s": "connect 100ms", "ge 20": "ge 0"})
    site.processes[ENTRANCE].send_signal(signal.SIGSTOP)
    callers = [site.send(site.ports[0], b"text") for _ in range(3)]
    assert readable(callers, 0.3) == []
    site.processes[ENTRANCE].send_signal(signal.SIGCONT)
    assert all(read(caller).endswith(b"text") for caller in callers)
