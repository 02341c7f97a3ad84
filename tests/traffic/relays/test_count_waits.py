"""What an entrance counts, and how it ends a lost connection, with the real HAProxy."""

import ctypes
import json
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from portkey_migrate.traffic.relays import haproxy
from portkey_migrate.traffic.relays.waiting import Tally
from tests.traffic.relays import test_haproxy
from tests.traffic.relays.test_haproxy import DATABASE, ENTRANCE, NAMESPACE, NOBODY, RELAY, echo, read, readable

pytestmark = test_haproxy.pytestmark
site = test_haproxy.site
UID = "5f0c1d2e"
SO_ATTACH_FILTER = 26


@pytest.fixture(autouse=True)
def _pod(monkeypatch):
    monkeypatch.setenv(haproxy.POD_UID, UID)


def ask(site, services=("pm-to-database", "pm-to-closed"), seconds=3600, uid=UID):
    path = haproxy.path_of_waits(uid, seconds, [f"{NAMESPACE}.{service}" for service in services])
    with socket.create_connection((ENTRANCE, site.status), 60) as connection:
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        body = read(connection).partition(b"\r\n\r\n")[2]
    return Tally(**json.loads(body)) if body else None


def once_it_holds(site, number):
    until = time.monotonic() + 60
    while (tally := ask(site)).held != number:
        assert time.monotonic() < until, tally
        time.sleep(0.02)  # HAProxy can only be polled
    return tally


@pytest.mark.parametrize("has_cilium", [False, True], ids=["kube-proxy", "cilium"])
def test_connections_are_held_until_the_app_accepts_them_although_it_is_silent(site, has_cilium):
    site.entrance(has_cilium=has_cilium)
    site.relay("pm-to-database")
    began = time.monotonic()
    callers = [site.send(site.ports[1], b"write") for _ in range(5)]
    once_it_holds(site, 5)
    assert ask(site, ["pm-to-web"]).held == 0
    time.sleep(1.1)  # a wait counts from one second on
    app = site.listen(DATABASE, site.ports[1])
    tally = once_it_holds(site, 0)
    assert (tally.waited, tally.given_up) == (5, 0)
    assert 1 <= tally.longest <= time.monotonic() - began
    assert echo(app, 5) == list(map(read, callers))
    since_then = ask(site, seconds=0)
    assert (since_then.waited, since_then.gap) == (0, "")


@pytest.mark.parametrize("service", ["pm-to-closed", "pm-to-database"], ids=["connect-fails", "refused"])
def test_connections_that_outlast_the_wait_are_given_up(site, service):
    site.entrance(wait=0.4, has_cilium=service == "pm-to-closed")
    site.relay(service)
    callers = [site.send(site.ports[1], b"write") for _ in range(4)]
    assert list(map(read, callers)) == [b""] * 4
    tally = once_it_holds(site, 0)
    assert (tally.waited, tally.given_up) == (0, 4)


def test_an_entrance_tells_only_those_who_know_its_uid_and_names_what_it_has_not_seen(site):
    site.entrance()
    assert [ask(site, uid=uid) for uid in ("", "other")] == [None, None]
    assert ask(site).gap == "an entrance has restarted"
    assert ask(site, seconds=86400).gap == "an entrance remembers only 6 hours"


def fall_silent(connection):
    """Linux then drops each packet for this socket, as a node does that has forgotten the connection."""
    accept_nothing = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))
    connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(accept_nothing)))


def carry(ends, is_done):
    while not is_done() or readable(ends, 0.3):
        for end in readable(ends, 0.02):
            ends[1 - ends.index(end)].sendall(end.recv(65536))


def test_a_connection_that_is_lost_between_the_clusters_ends_on_both_and_an_idle_one_stays(site, monkeypatch):
    faster = haproxy._COMMON
    for setting in ("idle 15s", "idle 60s", "intvl 5s", "intvl 10s"):
        faster = faster.replace(setting, f"{setting.split()[0]} 1s")
    monkeypatch.setattr(haproxy, "_COMMON", faster.replace("cnt 6", "cnt 2"))
    network = site.listen(NOBODY, site.node_port)
    app = site.listen(DATABASE, site.ports[1])
    site.entrance()
    site.relay(
        "pm-to-database",
        addresses=[NOBODY],
        changes={"$ANY_ADDRESS": RELAY, "connect 2s": "connect 60s", "server check inter": "server inter", " track ": " # "},
    )

    def connect(threads):
        caller = site.stack.enter_context(socket.create_connection((RELAY, site.ports[1]), 60))
        ends = [site.stack.enter_context(end) for end in (network.accept()[0], socket.create_connection((ENTRANCE, site.node_port)))]
        accepted = threads.submit(app.accept)
        carry(ends, accepted.done)
        served = site.stack.enter_context(accepted.result()[0])
        served.settimeout(60)
        return [caller, served], ends

    with ThreadPoolExecutor() as threads:
        idle, _ = connect(threads)
        lost, ends = connect(threads)
    for end in ends:
        fall_silent(end)
    assert list(map(read, lost)) == [b"", b""]
    assert readable(idle, 0.3) == []
