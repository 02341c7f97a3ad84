"""Measures `migrate init` and `migrate preflight` against a real API server with 50 and with 500 apps, and counts their LIST requests.

It needs the servers of `make servers`, and runs in a network namespace of its own, in which it also answers for the apps.
"""

import http.client
import json
import math
import os
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

from benchmarks import large_cluster
from benchmarks.measured import MIGRATE, REPO, print_results
from tests.e2e.programs import find_servers
from tests.servers.conformance.cluster import Cluster, Supervisor

FEW, MANY = 50, 500
MAX_RATIO, MAX_MIB = 12.0, 500.0
ROUNDS = 2
PAGE = 500  # objects that `migrate` asks for in one request
_ISOLATED = "--isolated"
_REFUSED = 3
#: Answers to the questions of `migrate init` that have no choices.
_ANSWERS = {"vip": "127.0.0.9", "gateway": "127.0.0.254", "nameserver": "127.0.0.254", "mac": '"02:00:00:00:00:01"'}
_INSTALLER = "ghcr.io/siderolabs/installer:v1.12.3"


class Run(NamedTuple):
    seconds: float
    mebibytes: float
    repeated: list[str]  # the resources that were listed more often than their pages need


class Server:
    """One connection to the API server, as its administrator."""

    def __init__(self, cluster: Cluster) -> None:
        self._connection = http.client.HTTPSConnection("127.0.0.1", cluster.port, context=ssl.create_default_context(cafile=cluster.authority))
        self._headers = {"Authorization": f"Bearer {cluster.admin_token}", "Content-Type": "application/json"}
        self.created: Counter[str] = Counter()  # by resource

    def request(self, method: str, path: str, body: object = None) -> str:
        self._connection.request(method, path, json.dumps(body) if body else None, self._headers)
        response = self._connection.getresponse()
        text = response.read().decode()
        if response.status >= HTTPStatus.MULTIPLE_CHOICES:
            sys.exit(f"{method} {path}: {text}")
        return text

    def create(self, manifests: Iterable[large_cluster.Manifest]) -> None:
        for manifest in manifests:
            (version, resource), namespace = large_cluster.RESOURCES[manifest["kind"]], manifest["metadata"].get("namespace")
            path = f"/{'api' if version == 'v1' else 'apis'}/{version}{f'/namespaces/{namespace}' if namespace else ''}/{resource}"
            created = json.loads(self.request("POST", path, manifest))
            if "status" in manifest:
                self.request("PUT", f"{path}/{manifest['metadata']['name']}/status", {**created, "status": manifest["status"]})
            self.created[resource] += 1
        self.created["ipaddresses"] = self.created["services"]  # the server creates them

    def lists(self) -> Counter[str]:
        """The LIST requests that the server has answered so far, by resource."""
        counts: Counter[str] = Counter()
        for resource, count in re.findall(
            r'^apiserver_request_total{.*resource="(\w+)",scope.*verb="LIST".*} (\d+)$', self.request("GET", "/metrics"), re.MULTILINE
        ):
            counts[resource] += int(count)
        return counts


class _App(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(HTTPStatus.OK)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """A line for each request would hide the results."""


def run(server: Server, kubeconfig: Path, folder: Path, *words: str) -> Run:
    """Runs `migrate` once. Its output is in the file `output` of the folder."""
    env = {"HOME": str(folder), "KUBECONFIG": str(kubeconfig), "PATH": os.environ["PATH"], "PYTHONPYCACHEPREFIX": str(REPO / "build" / "pycache")}
    before, began = server.lists(), time.perf_counter()
    with (folder / "output").open("w") as output:
        child = subprocess.Popen([MIGRATE, *words], cwd=folder, env=env, stdin=subprocess.DEVNULL, stdout=output)
        _, status, usage = os.wait4(child.pid, 0)
    seconds, child.returncode = time.perf_counter() - began, os.waitstatus_to_exitcode(status)
    if child.returncode not in (0, _REFUSED):
        sys.exit(f"migrate {' '.join(words)} exited with {child.returncode}")
    # The server has a few objects of its own of most kinds.
    pages = {resource: math.ceil((count + 10) / PAGE) for resource, count in server.created.items()}
    return Run(seconds, usage.ru_maxrss / 1024, [resource for resource, count in (server.lists() - before).items() if count > pages.get(resource, 1)])


def decide(folder: Path) -> None:
    """Answers what `migrate init` has left open: with its first choice, if it has choices."""

    def answer(question: re.Match[str]) -> str:
        first = re.match(r"\[([^,\]]+)", question[2])
        return f"{question[1]}: {first[1] if first else _ANSWERS.get(question[1], _INSTALLER)}"

    for file in folder.glob("phases/*.yaml"):
        file.write_text(re.sub(r'([\w-]+): \{ decide: (".*?"|\[.*?\]) \}', answer, file.read_text()))


def require_checked_apps(folder: Path, count: int) -> None:
    """An app that is refused early would cost nothing."""
    results = json.loads((folder / "output").read_text())["checks"]
    passed = Counter(result["check"] for result in results if result["verdict"] == "ok")
    for check in ("app-is-as-planned", "source-is-serving", "hosts-answer-before-the-move", "secrets-are-there"):
        if passed[check] != count:
            reasons = (result["why"] for result in results if result["check"] == check and result["verdict"] != "ok")
            sys.exit(f"{check} has passed for {passed[check]} of {count} apps: {next(reasons, 'it has not run')}")


def measure(server: Server, kubeconfig: Path, folder: Path, count: int) -> dict[str, Run]:
    """The fastest run of each command."""
    runs: dict[str, list[Run]] = {"init": [], "preflight": []}
    for _ in range(ROUNDS):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(mode=0o700)
        runs["init"].append(run(server, kubeconfig, folder, "init"))
        decide(folder)
        runs["preflight"].append(run(server, kubeconfig, folder, "preflight", "-o", "json"))
        require_checked_apps(folder, count)
    return {command: min(results) for command, results in runs.items()}


def main() -> int:
    if _ISOLATED not in sys.argv:
        return subprocess.run(["unshare", "--map-root-user", "--net", sys.executable, "-m", __spec__.name, _ISOLATED], check=False).returncode
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    threading.Thread(target=ThreadingHTTPServer((large_cluster.ADDRESS, 80), _App).serve_forever, daemon=True).start()
    with Supervisor() as supervisor, tempfile.TemporaryDirectory() as folder:
        cluster = Cluster.start(supervisor, find_servers(), "k3s", controllers=False)
        cluster.define(tuple(large_cluster.definitions()))
        server, results = Server(cluster), []
        server.create(large_cluster.platform())
        for first, count in ((0, FEW), (FEW, MANY)):
            server.create(manifest for number in range(first, count) for manifest in large_cluster.app(number))
            results.append(measure(server, cluster.kubeconfig, Path(folder, "home"), count))
    rows = []
    for command, few in results[0].items():
        many = results[1][command]
        ratio, times = many.seconds / few.seconds, f"{many.seconds:.1f} s / {few.seconds:.1f} s"
        rows += [
            (f"{command}: {MANY} apps, relative to {FEW}", f"{ratio:.1f}× ({times})", f"≤ {MAX_RATIO:g}×", ratio <= MAX_RATIO),
            (f"{command}: memory with {MANY} apps", f"{many.mebibytes:.0f} MiB", f"≤ {MAX_MIB:g} MiB", many.mebibytes <= MAX_MIB),
            (f"{command}: kinds that are listed again", ", ".join(many.repeated) or "none", "none", not many.repeated),
        ]
    return print_results(rows)


if __name__ == "__main__":
    sys.exit(main())
