"""The real servers listen only on the loopback interface, and end together with the process that started them."""

import os
import signal
import socket
import ssl
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.e2e import programs as installed
from tests.lab.contract.client import HANG
from tests.servers.conformance.cluster import Cluster, Supervisor
from tests.servers.conformance.conftest import ENV

RUNNER = """
import signal, time
signal.signal(signal.SIGINT, signal.default_int_handler)  # a process in the background starts with SIGINT ignored
from tests.servers.conformance.cluster import Cluster, Supervisor
from tests.e2e.programs import find_servers
with Supervisor() as supervisor:
    cluster = Cluster.start(supervisor, find_servers(), "one", controllers=True)
    print(supervisor.folder, supervisor.pid, *supervisor.pids.values(), flush=True)
    time.sleep(3600)
"""


def is_running(pid: int) -> bool:
    """Whether the process runs and is not a zombie."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def have_ended(pids: list[int], *files: Path) -> bool:
    """Whether the processes end, and the files are removed, before the timeout."""
    deadline = time.monotonic() + HANG
    while any(is_running(pid) for pid in pids) or any(file.exists() for file in files):
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


@pytest.mark.parametrize("signal_number", [signal.SIGKILL, signal.SIGINT, signal.SIGTERM])
def test_servers_and_their_folder_are_removed_with_the_test_process(signal_number: signal.Signals, programs: dict[str, Path], repo: Path) -> None:
    runner = subprocess.Popen([sys.executable, "-c", RUNNER], cwd=repo, env=ENV, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    try:
        assert runner.stdout is not None
        folder, *numbers = runner.stdout.readline().split()
        pids = [int(number) for number in numbers]
        assert len(pids) == 4
        assert all(is_running(pid) for pid in pids)
        runner.send_signal(signal_number)
        runner.wait(HANG)
        assert have_ended(pids, Path(folder)), [pid for pid in pids if is_running(pid)]
    finally:
        runner.kill()
        runner.communicate()


def test_servers_end_when_their_supervisor_is_killed(programs: dict[str, Path]) -> None:
    """The kernel ends them."""
    supervisor = Supervisor()
    try:
        Cluster.start(supervisor, programs, "orphan", controllers=False)
        pids = list(supervisor.pids.values())
        os.kill(supervisor.pid, signal.SIGKILL)
        assert have_ended(pids)
    finally:
        supervisor.close()
        subprocess.run(["rm", "-rf", str(supervisor.folder)], check=True)


def test_servers_listen_only_on_the_loopback_interface(cluster_with_controllers: Cluster, supervisor: Supervisor) -> None:
    listening = {}
    for table in ("tcp", "tcp6"):
        for line in Path(f"/proc/net/{table}").read_text().splitlines()[1:]:
            _, local, _, state, *rest = line.split()
            if state == "0A":
                listening[rest[5]] = local.partition(":")[0]
    sockets = {}
    for pid in supervisor.pids.values():
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            try:
                target = str(descriptor.readlink())
            except OSError:
                continue
            if target.startswith("socket:[") and target[8:-1] in listening:
                sockets[f"{pid} {target}"] = listening[target[8:-1]]
    assert sockets
    assert {address for address in sockets.values() if address not in ("0100007F", "00000000000000000000000001000000")} == set()


def test_certificate_of_the_server_is_verified(cluster_with_controllers: Cluster) -> None:
    with pytest.raises(ssl.SSLCertVerificationError), socket.create_connection(("127.0.0.1", cluster_with_controllers.port)) as raw:
        ssl.create_default_context().wrap_socket(raw, server_hostname="127.0.0.1")
    trusting = ssl.create_default_context(cafile=str(cluster_with_controllers.authority))
    with socket.create_connection(("127.0.0.1", cluster_with_controllers.port)) as raw, trusting.wrap_socket(raw, server_hostname="127.0.0.1") as tls:
        assert tls.getpeercert()


def test_missing_programs_are_reported_with_a_solution(tmp_path, monkeypatch):
    monkeypatch.setattr(installed, "CACHE", tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(installed.Missing, match=r"etcd is not installed.*make e2e"):
        installed.find_servers()
    with pytest.raises(installed.Missing, match=r"micromamba is not on the PATH\. Install it: https://"):
        installed.install_servers()
