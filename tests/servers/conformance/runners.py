"""Runs a script on the real server or on the lab, and returns one result for each step.

The lab is called through `handle`, without its HTTPS server. The contract tests cover that server; here it would only take time.
"""

import base64
import http.client
import itertools
import json
import os
import re
import socket
import ssl
import time
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote, urlsplit

import yaml

from portkey_migrate.lab.api.lists import Watch
from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.api.rights import ADMIN, User
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.controllers.binder import Binder
from portkey_migrate.lab.controllers.budgets import DisruptionBudgets, Quotas
from portkey_migrate.lab.controllers.deletion import GarbageCollector, Namespaces, Protection
from portkey_migrate.lab.controllers.workloads import Deployments, ReplicaSets, StatefulSets
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.storage.ceph import Ceph
from portkey_migrate.lab.world import Simulation
from tests.e2e.programs import KUBERNETES
from tests.lab.contract.client import HANG
from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.comparison import Result, events_to_result, select_fields, to_result
from tests.servers.conformance.script import Memory, Script, Step, resource_of

_serial = itertools.count(1)
#: Seconds that the real controllers can take. The binder resyncs every 15 s, and two rounds were observed.
SETTLE_TIMEOUT = 40.0
#: The state must match in this number of reads, 0.1 s apart, because it can change again after one match.
_EQUAL_READS = 4
#: Seconds to wait for the events that the lab reported. Only a difference takes this long.
_WATCH_TIMEOUT = 30.0
#: Seconds to wait for further events after that. They would be a difference.
_EXTRA_EVENTS_TIMEOUT = 0.03
#: The server closes a connection after 90 s without a request. Other tests can take longer between two scripts.
_MAX_IDLE = 30.0
#: The admission plugin learns of a changed quota through a watch, a few milliseconds later. The lab reads the quota itself.
_QUOTA_DELAY = 0.1

_FROM_CACHE = re.compile(r"[?&]resourceVersion=0(&|$)")


_CONTROLLERS = (Namespaces, GarbageCollector, Protection, Quotas, Binder, DisruptionBudgets, Deployments, ReplicaSets, StatefulSets)


def new_namespace() -> str:
    """The name of a namespace that no other run on the same server uses."""
    return f"d{os.getpid()}-{next(_serial)}"


def _fill_request(step: Step, namespace: str, memory: Memory) -> tuple[str, bytes | None]:
    path = memory.fill(step.path.replace("{ns}", namespace))
    if step.body is None:
        return path, None
    text = step.body if isinstance(step.body, str) else json.dumps(step.body)
    return path, memory.fill(text.replace("{ns}", namespace)).encode()


def _target(path: str) -> str:
    return quote(path, safe="/?&=%,:+()!<>~-._*")


class Lab:
    """The lab's API. Each script gets a new world."""

    def __init__(self, script: Script, namespace: str) -> None:
        self.world = Simulation(1, "differential")
        self.world.store.add_cluster("lab")
        self.world.tokens["lab"] = {"admin": User("admin", ("system:authenticated", "system:masters"), (ADMIN,))}
        self.world.releases["lab"] = f"v{KUBERNETES}"
        for name in ("default", "kube-system", "kube-public", "kube-node-lease"):
            default_namespace = {"metadata": {"name": name}, "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}
            self.world.store.create("lab", "Namespace", default_namespace, Writer("world"))
        self.namespace, self.memory = namespace, Memory()
        self.watches: list[tuple[str, Watch]] = []
        self.controllers = [make("lab") for make in _CONTROLLERS] if script.controllers else []
        if self.controllers:
            self.world.ceph = Ceph()  # the binder reports deleted volumes to it; no volume here has an image
            for controller in self.controllers:
                self.world.add(controller)

    def send(self, step: Step) -> tuple[int, Any] | Watch:
        path, body = _fill_request(step, self.namespace, self.memory)
        body = None if step.method == "SETTLE" else body
        if step.method == "WATCH":
            path += ("&" if "?" in path else "?") + "watch=true"
        method = "GET" if step.method in ("WATCH", "SETTLE") else step.method
        headers = {"Authorization": "Bearer admin", "Content-Type": step.content, "Accept": "application/json"}
        response = handle(self.world, "lab", Request.of(method, _target(path), headers, body or b""))
        if isinstance(response, Response):
            is_json = "json" in response.headers.get("Content-Type", "")
            return response.status, json.loads(response.body) if is_json else response.body.decode()
        return response

    def settle(self, step: Step) -> None:
        self.world.run_until(self.world.now + SETTLE_TIMEOUT)

    def run(self, script: Script) -> list[Result]:
        results: list[Result] = []
        for step in script.steps:
            if step.method == "SETTLE":
                self.settle(step)
            response = self.send(step)
            if isinstance(response, Watch):
                self.watches.append((resource_of(step.path), response))
                results.append(Result(200, "", {}))
                continue
            status, body = response
            self.memory.learn(resource_of(step.path), body)
            result = to_result(status, body, self.memory, resource_of(step.path))
            results.append(select_fields(result, step.body) if step.method == "SETTLE" else result)
        for resource, watch in self.watches:
            events = [json.loads(line) for line in watch.take_events().splitlines()]
            results.append(events_to_result(events, self.memory, resource))
        return results


class Real:
    """A connection to a real server. Each script runs in its own namespace."""

    def __init__(self, cluster: Cluster) -> None:
        config = yaml.safe_load(cluster.kubeconfig.read_text())
        server = urlsplit(config["clusters"][0]["cluster"]["server"])
        self.host, self.port = server.hostname or "", server.port or 443
        authority = base64.b64decode(config["clusters"][0]["cluster"]["certificate-authority-data"]).decode()
        self.tls = ssl.create_default_context(cadata=authority)
        self.headers = {"Authorization": f"Bearer {config['users'][0]['user']['token']}", "Accept": "application/json"}
        self.connection = http.client.HTTPSConnection(self.host, self.port, timeout=HANG, context=self.tls)
        self.last_used = time.monotonic()

    def close(self) -> None:
        self.connection.close()

    def send(self, step: Step, namespace: str, memory: Memory) -> tuple[int, Any]:
        path, body = _fill_request(step, namespace, memory)
        method, body = ("GET", None) if step.method == "SETTLE" else (step.method, body)
        if time.monotonic() - self.last_used > _MAX_IDLE:
            self.connection.close()  # the next request opens it again
        self.last_used = time.monotonic()
        self.connection.request(method, _target(path), body, {**self.headers, "Content-Type": step.content})
        response = self.connection.getresponse()
        text = response.read()
        return response.status, json.loads(text) if "json" in (response.getheader("Content-Type") or "") else text.decode()

    def run(self, script: Script, namespace: str, lab: list[Result]) -> list[Result]:
        """`lab` contains the results of the lab. A watch or a controller is waited for until it matches them, or until a timeout."""
        memory, results, watches = Memory(), [], []
        for number, step in enumerate(script.steps):
            if step.method == "WATCH":
                path, _ = _fill_request(step, namespace, memory)
                status, body, watch = self._open_watch(path)
                if watch is not None:
                    watches.append((resource_of(step.path), watch))
                    results.append(Result(200, "", {}))
                    continue
            else:
                if _FROM_CACHE.search(step.path):
                    # Such a read may return an older state. One without a version waits until the server's cache has the latest.
                    self.send(Step("GET", step.path.partition("?")[0]), namespace, memory)
                status, body = self.send(step, namespace, memory)
            if resource_of(step.path) == "resourcequotas" and step.method not in ("GET", "WATCH") and status < 300:
                time.sleep(_QUOTA_DELAY)
            results.append(self._wait_for_result(step, number, status, body, namespace, memory, lab))
        lab_events = lab[len(script.steps) :]
        for (resource, watch), expected in itertools.zip_longest(watches, lab_events):
            if watch is not None:
                results.append(events_to_result(watch.events(len(expected.body) if expected else 0), memory, resource))
        return results

    def _wait_for_result(self, step: Step, number: int, status: int, body: Any, namespace: str, memory: Memory, lab: list[Result]) -> Result:
        resource = resource_of(step.path)
        deadline, equal_reads = time.monotonic() + SETTLE_TIMEOUT, 0
        while True:
            memory.learn(resource, body)
            result = to_result(status, body, memory, resource)
            result = select_fields(result, step.body) if step.method == "SETTLE" else result
            if step.method != "SETTLE" or number >= len(lab) or time.monotonic() > deadline:
                return result
            equal_reads = equal_reads + 1 if result.settled == lab[number].settled else 0
            if equal_reads == _EQUAL_READS:
                return result
            time.sleep(0.1)
            status, body = self.send(step, namespace, memory)

    def _open_watch(self, path: str) -> tuple[int, Any, _Watch | None]:
        path += ("&" if "?" in path else "?") + "watch=true&timeoutSeconds=20"
        watch = _Watch(self, _target(path))
        if watch.status == 200:
            return 200, {}, watch
        body = watch.error_body()
        return watch.status, body, None


class _Watch:
    """An open watch on a separate connection."""

    def __init__(self, real: Real, target: str) -> None:
        raw = socket.create_connection((real.host, real.port), timeout=HANG)
        self.socket = real.tls.wrap_socket(raw, server_hostname=real.host)
        lines = [f"GET {target} HTTP/1.1", f"Host: {real.host}:{real.port}", *(f"{name}: {value}" for name, value in real.headers.items())]
        self.socket.sendall("\r\n".join((*lines, "", "")).encode())
        self.unread, self.over = b"", False
        self.status = 0
        while b"\r\n\r\n" not in self.unread:
            data = self.socket.recv(65536)
            if not data:
                break
            self.unread += data
        header, _, self.unread = self.unread.partition(b"\r\n\r\n")
        self.status = int(header.split()[1])
        length = re.search(rb"(?i)\r\ncontent-length: (\d+)", header)
        self.length = int(length.group(1)) if length else None

    def error_body(self) -> Any:
        """The body of an error."""
        while self.length is None or len(self.unread) < self.length:
            data = self.socket.recv(65536)
            if not data:
                break
            self.unread += data
        self.socket.close()
        return json.loads(self.unread) if self.unread.startswith(b"{") else self.unread.decode()

    def events(self, count: int) -> list[dict[str, Any]]:
        """Return at least `count` events, and those that follow immediately."""
        seen: list[dict[str, Any]] = []
        deadline = time.monotonic() + _WATCH_TIMEOUT
        for line in self._lines(lambda: _EXTRA_EVENTS_TIMEOUT if len(seen) >= count else max(deadline - time.monotonic(), _EXTRA_EVENTS_TIMEOUT)):
            seen.append(json.loads(line))  # noqa: PERF401 - the timeout depends on the number of events
        self.socket.close()
        return seen

    def _lines(self, timeout: Any) -> Iterator[bytes]:
        text = b""
        while True:
            size, end, rest = self.unread.partition(b"\r\n")
            if end and len(rest) >= int(size, 16) + 2:
                length = int(size, 16)
                if not length:
                    return
                text, self.unread = text + rest[:length], rest[length + 2 :]
                *lines, text = text.split(b"\n")
                yield from (line for line in lines if line.strip())
                continue
            self.socket.settimeout(timeout())
            try:
                data = self.socket.recv(65536)
            except TimeoutError:
                return
            if not data:
                return
            self.unread += data
