"""The real servers of ntfy and Alertmanager, on the loopback interface. They have to be on the PATH."""

import json
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.support.ports import reserve_port


def get(address: str) -> bytes:
    with urllib.request.urlopen(address, timeout=5) as reply:  # noqa: S310 - the address of a fixture
        return bytes(reply.read())


@contextmanager
def running(folder: Path, health: str, *command: str) -> Iterator[None]:
    if shutil.which(command[0]) is None:
        pytest.fail(
            f"{command[0]} is not on the PATH. On Debian 13: apt install ntfy prometheus-alertmanager. conda-forge also has ntfy", pytrace=False
        )
    with (folder / "log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log, cwd=folder) as process:
        try:
            for _ in range(500):
                assert process.poll() is None, (folder / "log").read_text()
                try:
                    get(health)
                    break
                except urllib.error.URLError, ConnectionError:
                    time.sleep(0.02)
            yield
        finally:
            process.terminate()


@pytest.fixture
def new_address() -> Iterator[Callable[[], str]]:
    with ExitStack() as stack:
        yield lambda: f"127.0.0.1:{reserve_port(stack)}"


@pytest.fixture
def ntfy(tmp_path: Path, new_address: Callable[[], str]) -> Iterator[str]:
    """The address of the server, without the scheme."""
    address = new_address()
    options = ["--config", "/dev/null", "--listen-http", address, "--base-url", f"http://{address}", "--cache-file", str(tmp_path / "cache.db")]
    with running(tmp_path, f"http://{address}/v1/health", "ntfy", "serve", *options):
        yield address


@pytest.fixture
def alertmanager(tmp_path: Path, new_address: Callable[[], str]) -> Iterator[str]:
    address = new_address()
    config = tmp_path / "alertmanager.yml"
    config.write_text(json.dumps({"route": {"receiver": "nobody"}, "receivers": [{"name": "nobody"}]}))
    options = [f"--config.file={config}", f"--storage.path={tmp_path}", f"--web.listen-address={address}", "--cluster.listen-address="]
    with running(tmp_path, f"http://{address}/-/ready", "prometheus-alertmanager", *options):
        yield address


def messages(address: str, topic: str) -> list[dict[str, Any]]:
    """The messages of a topic, in the order in which ntfy got them."""
    return [json.loads(line) for line in get(f"http://{address}/{topic}/json?poll=1").splitlines()]
