"""A real etcd cluster on the loopback interface, asked through its JSON gateway."""

import json
import time
import urllib.error
import urllib.request
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from tests.servers.conformance.cluster import Supervisor

ELECTION_TIMEOUT = 1.0  # seconds; the time until a member counts as healthy cannot be set
_STARTS_WITHIN = 20.0


class EtcdRefused(Exception):
    """The server's error message, or that it did not answer in time."""


class RealEtcd:
    """Members by name. A stopped member keeps its data and its ports."""

    def __init__(self, supervisor: Supervisor, program: Path, folder: str, names: list[str]) -> None:
        self.supervisor, self.program, self.folder = supervisor, program, folder
        self.ports: dict[str, tuple[int, int]] = {}  # client, peer
        self.running: set[str] = set()
        for name in names:
            self.reserve(name)
        for name in names:
            self.start(name, [(other, self.address(other)) for other in names], "new")
        self.wait_for_writes()

    def reserve(self, name: str) -> None:
        """Chooses the ports of a new member."""
        self.ports[name] = self.supervisor.reserve_port(), self.supervisor.reserve_port()

    def address(self, name: str) -> str:
        return f"http://127.0.0.1:{self.ports[name][1]}"

    def start(self, name: str, cluster: list[tuple[str, str]] | None = None, state: str = "existing") -> None:
        """Starts a member. `cluster` matters only for its first start: the members by name and address."""
        client = f"http://127.0.0.1:{self.ports[name][0]}"
        initial = ",".join(f"{member}={address}" for member, address in cluster or [(name, self.address(name))])
        options = {
            "name": name, "data-dir": self.supervisor.folder / self.folder / name, "listen-client-urls": client, "advertise-client-urls": client,
            "listen-peer-urls": self.address(name), "initial-advertise-peer-urls": self.address(name), "initial-cluster": initial,
            "initial-cluster-state": state, "heartbeat-interval": int(ELECTION_TIMEOUT * 100), "election-timeout": int(ELECTION_TIMEOUT * 1000),
        }  # fmt: skip
        self.supervisor.start(
            f"{self.folder}-{name}", [str(self.program), "--unsafe-no-fsync", *(f"--{key}={value}" for key, value in options.items())]
        )
        self.running.add(name)

    def stop(self, name: str) -> None:
        self.supervisor.stop(f"{self.folder}-{name}")
        self.running.discard(name)

    def ask(self, name: str, path: str, body: Mapping[str, Any], timeout: float = 3.0) -> Any:
        """Asks one member. Raises `EtcdRefused`."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.ports[name][0]}/v3/{path}", json.dumps(body).encode())
        try:
            with urllib.request.urlopen(request, timeout=timeout) as reply:  # noqa: S310 (loopback)
                return json.loads(reply.read())
        except urllib.error.HTTPError as error:
            with error:
                raise EtcdRefused(json.loads(error.read()).get("message", "")) from None
        except OSError as error:
            raise EtcdRefused(f"no answer: {error}") from None

    def members(self, name: str) -> dict[str, dict[str, Any]]:
        """The members that one of them knows, by address."""
        reply = self.ask(name, "cluster/member/list", {"linearizable": False})
        return {one["peerURLs"][0]: one for one in reply["members"]}

    def accepts_writes(self, timeout: float = 2.0) -> bool:
        """Whether any running member accepts a write."""
        for name in sorted(self.running):
            try:
                self.ask(name, "kv/put", {"key": "YQ==", "value": "YQ=="}, timeout)
            except EtcdRefused:
                continue
            return True
        return False

    def wait_for_writes(self) -> None:
        deadline = time.monotonic() + _STARTS_WITHIN
        while not self.accepts_writes(1.0):
            assert time.monotonic() < deadline, "etcd does not accept writes"
            time.sleep(0.1)

    def leader(self) -> str:
        """The name of the leader; "" if nobody knows one."""
        for name in sorted(self.running):
            try:
                status = self.ask(name, "maintenance/status", {})
                leads = [one["name"] for one in self.members(name).values() if one["ID"] == status.get("leader")]
            except EtcdRefused:
                continue
            if leads:
                return str(leads[0])
        return ""
