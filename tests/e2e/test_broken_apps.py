"""Real apps that serve on K3s and would not start again, on either cluster. The plan of `migrate init` stops each before its downtime."""

import socket
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from tests.e2e.case import CASES
from tests.e2e.site import cilium

pytestmark = [pytest.mark.real_apps, pytest.mark.skipif(cilium.NETWORK == "kube-proxy", reason="nothing enforces NetworkPolicies")]


class Damage(NamedTuple):
    file: str
    content: str
    in_its_log: str


class Client(NamedTuple):
    port: int
    request: bytes
    answer: bytes  # its beginning


DAMAGES = {
    "mosquitto": Damage("mosquitto.conf", "listener 1883\nallow_anonymus true\n", "Unknown configuration variable"),
    "redis": Damage("appendonlydir/appendonly.aof.1.base.rdb", "overwritten\n", "Bad file format"),
    "ntfy": Damage("server.yml", "cache-duration: a week\n", "invalid cache duration"),
}
CLIENTS = {
    "mosquitto": Client(30883, b"\xc0\x00", b"\xd0\x00"),  # PINGREQ and PINGRESP
    "redis": Client(30379, b"INCR visits\r\n", b":"),
    "ntfy": Client(30080, b"GET /v1/health HTTP/1.1\r\nHost: ntfy\r\n\r\n", b"HTTP/1.1 200"),
}
MQTT_CONNECT = b"\x10\x0d\x00\x04MQTT\x04\x02\xff\xff\x00\x01a"


def ask(connection, request):
    connection.sendall(request)
    return connection.recv(4096)


def assert_served(connections):
    """A connection that stays open shows that its app has not stopped for a moment."""
    for app, client in CLIENTS.items():
        assert ask(connections[app], client.request).startswith(client.answer)


def test_broken_apps_are_stopped_by_their_trials_and_a_repaired_one_moves(case):
    case.source.kubectl("apply", f"--filename={CASES / 'files-read-at-start.yaml'}")
    case.source.wait_for_workloads(*DAMAGES)
    for app, damage in DAMAGES.items():
        (case.source.volume_folder(app, "data") / damage.file).write_text(damage.content)
    case.init(trials=True)

    with ExitStack() as stack:
        address = case.source.machine.address
        connections = {app: stack.enter_context(socket.create_connection((address, client.port), 60)) for app, client in CLIENTS.items()}
        ask(connections["mosquitto"], MQTT_CONNECT)
        assert_served(connections)
        for app, damage in DAMAGES.items():
            output = case.migrate(f"advance app {app} --to protected", status=3, answer=lambda _: "y")
            assert f"The trial of app/{app} failed" in output
            assert damage.in_its_log in output
            assert_served(connections)
    assert case.downtimes() == []

    (case.source.volume_folder("ntfy", "data") / "server.yml").write_text("cache-duration: 168h\n")
    moved = case.json("advance app ntfy -y")
    assert (moved["state"], moved["trial"]["result"]) == ("protected", "passed")
