"""The program in the Pods of a trial, with sockets of this computer."""

import json
import socket
import subprocess
import sys
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from portkey_migrate.moves.trial import probe
from portkey_migrate.moves.trial.pods import probe_container

pytestmark = pytest.mark.world("network", "sleep")


def address_of(server):
    return f"127.0.0.1:{server.getsockname()[1]}"


@pytest.mark.world("subprocess")
@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_command_of_a_pod_runs_without_the_package(tmp_path):
    _, *arguments = probe_container("python", "measure", {"folder": str(tmp_path)})["command"]
    assert json.loads(subprocess.check_output([sys.executable, "-I", "-S", *arguments])).keys() == {"spare", "shortage"}


def test_pod_is_cut_off_only_if_it_reaches_dns_and_nothing_else():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        reached, closed = address_of(server), address_of(unused)
        assert probe.is_cut_off([closed], dns=reached)
        assert not probe.is_cut_off([closed, reached], dns=reached)
        assert not probe.is_cut_off([closed], dns=closed)


def test_two_lost_packets_do_not_count_as_a_proof(monkeypatch):
    answers = [True, False, False, True]  # the first one is that of DNS
    monkeypatch.setattr(probe, "connects", lambda *_: answers.pop(0))
    assert not probe.is_cut_off(["api:6443"], dns="dns:53")


def test_proof_waits_longer_where_dns_is_slow(monkeypatch):
    """Only the clock of the probe is slow."""
    monkeypatch.setattr(probe, "time", SimpleNamespace(monotonic=[0.1, 0.0].pop, sleep=lambda _: None))
    monkeypatch.setattr(probe, "connects", lambda _, seconds=1.5: seconds > 1)
    assert not probe.is_cut_off(["api:6443"], dns="dns:53")


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_call_that_nobody_answers_is_seen():
    """Linux drops connections to a server whose queue is full, as a policy does."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server, ExitStack() as clients:
        clients.enter_context(socket.create_connection(server.getsockname()))
        assert address_of(server) not in probe.unanswered_calls()
        for _ in range(3):
            client = clients.enter_context(socket.socket())
            client.settimeout(0)
            client.connect_ex(server.getsockname())
        assert address_of(server) in probe.unanswered_calls()


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_connection_and_datagram_count_as_attempts():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        before = probe.attempts()
        probe.connects(address_of(server))
        connected = probe.attempts()
        datagrams.bind(("127.0.0.1", 0))
        datagrams.sendto(b"?", datagrams.getsockname())
        assert before < connected < probe.attempts()
