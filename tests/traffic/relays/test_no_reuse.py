"""A relay tells clients of HTTP/1 not to reuse their connection, and changes nothing else. With the real HAProxy on loopback addresses."""

import os
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from portkey_migrate.traffic.relays import haproxy
from tests.traffic.relays.test_haproxy import DATABASE, RELAY, pytestmark, read, readable, site

__all__ = ["pytestmark", "site"]
HEAD = b"HTTP/1.1 200 OK\r\nx-ODD_name : \xff\r\n"
CLOSE = b"Connection: close\r\n\r\n"
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"


class Way:
    """From a client through a relay and an entrance to an app, both of which the test plays."""

    def __init__(self, site, changes=None):
        self.site = site
        site.entrance()
        site.relay("pm-to-database", changes={"$ANY_ADDRESS": RELAY, **(changes or {})})
        self.listening = site.listen(DATABASE, site.ports[1])

    def connect(self):
        client = self.site.stack.enter_context(socket.create_connection((RELAY, self.site.ports[1]), 60))
        return client, self.site.stack.enter_context(self.listening.accept()[0])

    def carry(self, answer):
        client, app = self.connect()
        with ThreadPoolExecutor(1) as threads:
            received = threads.submit(read, client)
            app.sendall(answer)
            app.close()
            return received.result()


def test_only_the_header_connection_of_the_first_answer_changes(site):
    way = Way(site)
    for size in (0, 1000, 64_400, 65_500, 3_000_000):
        body = HEAD + b"Connection: keep-alive\r\n\r\n" + os.urandom(size)
        for header in (b"", b"connection: Keep-Alive\r\n", b"Connection: close\r\n"):
            assert way.carry(HEAD + header + b"\r\n" + body) == HEAD + CLOSE + body
            assert way.carry(CONTINUE + HEAD + header + b"\r\n" + body) == CONTINUE + HEAD + CLOSE + body


def test_answer_can_come_in_parts_after_an_interim_one(site):
    client, app = Way(site).connect()
    app.sendall(CONTINUE)
    assert client.recv(100) == CONTINUE
    app.sendall(HEAD)
    assert not readable([client], 0.2)
    app.sendall(b"\r\n")
    assert client.recv(100) == HEAD + CLOSE
    app.sendall(b"data: an event\n\n")
    assert client.recv(100) == b"data: an event\n\n"


def test_other_protocols_and_logins_of_a_connection_pass_unchanged_and_stay_open(site):
    way = Way(site)
    for answer in (
        b"H",
        b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n\r\n",
        b"HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: NTLM abc\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Type: application/pairing+tlv8\r\n\r\n",
    ):
        client, app = way.connect()
        for part in (answer, HEAD + b"\r\n"):
            app.sendall(part)
            assert client.recv(100) == part


def test_head_that_is_cut_off_or_longer_than_the_buffer_passes_unchanged(site):
    way = Way(site)
    for answer in (b"", HEAD, HEAD + b"Set-Cookie: a=b\r\n" * 10_000 + b"\r\n"):
        assert way.carry(answer) == answer


@pytest.mark.parametrize(
    "changes",
    [{"feature(LUA)": "feature(UNKNOWN)"}, {f"le {haproxy.MOST_RECONNECTIONS}": "le 0"}],
    ids=["image without Lua", "busy port"],
)
def test_clients_keep_their_connections_otherwise(site, changes):
    assert Way(site, changes).carry(HEAD + b"\r\n") == HEAD + b"\r\n"
