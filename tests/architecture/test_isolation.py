"""tests/conftest.py blocks the network, processes and `sleep`, and hides the settings of the user."""

import os
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.conftest import NotIsolated


def test_sleep_is_blocked() -> None:
    with pytest.raises(NotIsolated):
        time.sleep(0.001)


def test_subprocess_is_blocked() -> None:
    with pytest.raises(NotIsolated):
        subprocess.run(["true"], check=True)
    with pytest.raises(NotIsolated):
        os.system("true")  # noqa: S605 - it is blocked


def test_fork_is_blocked() -> None:
    """The child would also run the remaining tests."""
    with pytest.raises(NotIsolated):
        os.fork()


@pytest.mark.parametrize("address", [("192.0.2.1", 6443), ("198.51.100.7", 443)])
def test_network_is_blocked_except_loopback(address: tuple[str, int]) -> None:
    """No test can connect to a real cluster."""
    with socket.socket() as client:
        client.settimeout(0.01)
        with pytest.raises(NotIsolated):
            client.connect(address)
    with pytest.raises(NotIsolated):
        socket.getaddrinfo("example.com", 443)


def test_loopback_and_unix_sockets_are_permitted(tmp_path: Path) -> None:
    """The lab uses them."""
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        assert client.getpeername() == server.getsockname()
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(tmp_path / "s"))


@pytest.mark.world("subprocess")
def test_marker_permits_subprocesses() -> None:
    """A test that may start a process may also wait for it, but not sleep."""
    child = subprocess.Popen([sys.executable, "-c", "pass"])
    assert child.wait() == 0
    with pytest.raises(NotIsolated):
        time.sleep(0.001)


def test_settings_of_the_user_are_hidden(tmp_path_factory: pytest.TempPathFactory) -> None:
    assert Path.home().is_relative_to(tmp_path_factory.getbasetemp())
    assert "KUBECONFIG" not in os.environ
