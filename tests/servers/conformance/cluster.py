"""A real cluster without nodes on the loopback interface: etcd, kube-apiserver and, if requested, kube-controller-manager.

with Supervisor() as supervisor:
    cluster = Cluster.start(supervisor, find_programs(), "one", controllers=True)       returns when the cluster is ready
    cluster.kubeconfig                                                                   for the administrator
"""

import base64
import http.client
import json
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import trustme

from tests.lab.contract.client import HANG
from tests.support.ports import reserve_port

WEAK = "system:serviceaccount:default:weak"
_READY_WITHIN = 300.0


class NotReady(Exception):
    """A server did not start. The message contains the end of its log."""


class Supervisor:
    """Starts and stops servers through a separate process (supervisor.py). On exit, it ends all of them and removes their folder."""

    def __init__(self) -> None:
        command = [sys.executable, "-S", "-E", str(Path(__file__).with_name("supervisor.py"))]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._lock = threading.Lock()
        self._ports = ExitStack()
        self.pids: dict[str, int] = {}
        self.pid = self._process.pid
        self.folder = Path(self._read_reply()["folder"])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

    def reserve_port(self) -> int:
        return reserve_port(self._ports)

    def start(self, name: str, argv: list[str]) -> None:
        self.pids[name] = self._request({"start": name, "argv": argv})["pid"]

    def stop(self, name: str) -> None:
        self._request({"stop": name})
        del self.pids[name]

    def log(self, name: str, lines: int = 30) -> str:
        return "\n".join((self.folder / f"{name}.log").read_text(errors="replace").splitlines()[-lines:])

    def close(self) -> None:
        if self._process.stdin is not None and not self._process.stdin.closed:
            self._process.stdin.close()
        self._process.wait(30)
        self._ports.close()
        if self._process.stdout is not None:
            self._process.stdout.close()

    def _request(self, message: dict[str, Any]) -> dict[str, Any]:
        with self._lock:
            assert self._process.stdin is not None
            self._process.stdin.write(json.dumps(message) + "\n")
            self._process.stdin.flush()
            return self._read_reply()

    def _read_reply(self) -> dict[str, Any]:
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        if not line:
            raise NotReady("the supervisor of the servers has ended")
        return dict(json.loads(line))


def _signing_key(folder: Path) -> Path:
    """The key for service account tokens."""
    path = folder / "accounts.pem"
    path.touch(mode=0o600)
    path.write_bytes(trustme.CA().private_key_pem.bytes())
    return path


class Cluster:
    """A running cluster. `kubeconfig` is for the administrator, and `weak_token` is for a user who can only get ConfigMaps."""

    def __init__(self, supervisor: Supervisor, programs: Mapping[str, Path], name: str) -> None:
        self.supervisor, self.programs, self.name = supervisor, programs, name
        self.folder = supervisor.folder / name
        self.folder.mkdir()
        self.kubeconfig = self.folder / "kubeconfig"
        self.admin_token, self.weak_token = f"admin-of-{name}", f"weak-of-{name}"
        self.audit_log = self.folder / "audit.log"
        self._apiserver_command: list[str] = []
        self._custom_resource_paths: list[str] = []
        self.port = 0

    @classmethod
    def start(cls, supervisor: Supervisor, programs: Mapping[str, Path], name: str, *, controllers: bool) -> Cluster:
        cluster = cls(supervisor, programs, name)
        cluster._start_servers()
        if controllers:
            cluster.add_controllers()
        return cluster

    @classmethod
    def start_all(cls, supervisor: Supervisor, programs: Mapping[str, Path], names: Sequence[str], *, controllers: bool) -> list[Cluster]:
        """Start clusters in parallel, because a start consists mostly of waiting."""
        with ThreadPoolExecutor(len(names)) as pool:
            return list(pool.map(lambda name: cls.start(supervisor, programs, name, controllers=controllers), names))

    def _start_servers(self) -> None:
        client, peer, self.port = (self.supervisor.reserve_port() for _ in range(3))
        key = _signing_key(self.folder)
        tokens, policy = self.folder / "tokens.csv", self.folder / "audit-policy.yaml"
        tokens.write_text(f'{self.admin_token},admin,admin,"system:masters"\n{self.weak_token},{WEAK},weak\n')
        tokens.chmod(0o600)
        # The log contains only writes. It proves that a refused command has written nothing.
        policy.write_text(
            "apiVersion: audit.k8s.io/v1\nkind: Policy\nomitStages: [RequestReceived]\nrules:\n"
            "- level: Metadata\n  verbs: [create, update, patch, delete, deletecollection]\n- level: None\n"
        )
        url = "http://127.0.0.1"
        self.supervisor.start(f"{self.name}-etcd", [
            str(self.programs["etcd"]), "--name=one", f"--data-dir={self.folder}/etcd", "--unsafe-no-fsync", "--log-level=error",
            f"--listen-client-urls={url}:{client}", f"--advertise-client-urls={url}:{client}",
            f"--listen-peer-urls={url}:{peer}", f"--initial-advertise-peer-urls={url}:{peer}", f"--initial-cluster=one={url}:{peer}",
        ])  # fmt: skip
        self._apiserver_command = [
            str(self.programs["kube-apiserver"]), f"--etcd-servers={url}:{client}", f"--secure-port={self.port}",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            f"--cert-dir={self.folder}/cert",  # the server creates a self-signed certificate for this address
            f"--token-auth-file={tokens}", "--authorization-mode=RBAC",
            "--service-account-issuer=https://kubernetes.default.svc", f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}", "--service-cluster-ip-range=10.43.0.0/16",
            # The lab does not implement these plugins.
            "--disable-admission-plugins=ServiceAccount,DefaultStorageClass",
            f"--audit-policy-file={policy}", f"--audit-log-path={self.audit_log}",
            "--enable-priority-and-fairness=false", "--profiling=false", "--v=0",
        ]  # fmt: skip
        self.supervisor.start(f"{self.name}-apiserver", self._apiserver_command)
        self._wait()
        self._write_kubeconfig()
        self._allow_weak_user()

    def add_controllers(self) -> None:
        self.supervisor.start(f"{self.name}-controllers", [
            str(self.programs["kube-controller-manager"]), f"--kubeconfig={self.kubeconfig}", "--secure-port=0", "--leader-elect=false",
            f"--service-account-private-key-file={self.folder}/accounts.pem", "--controllers=*,-nodeipam,-cloud-node-lifecycle", "--v=0",
            "--kube-api-qps=500", "--kube-api-burst=1000",  # otherwise its own rate limit causes delays that the lab does not have
        ])  # fmt: skip
        # The ConfigMap of the first namespace is the last visible effect of its start.
        self.wait_until(lambda: self._request("GET", "/api/v1/namespaces/default/configmaps/kube-root-ca.crt")[0] == 200, "controllers")

    def restart_server(self) -> None:
        """Restart the API server. It then has no history for watches, and returns 410 for old versions."""
        self.supervisor.stop(f"{self.name}-apiserver")
        self.supervisor.start(f"{self.name}-apiserver", self._apiserver_command)
        self._wait()
        self._wait_for_definitions()

    def sign_with(self, keys: str, flags: Mapping[str, str]) -> None:
        """Restart the API server with other keys for tokens, and with these flags."""
        (self.folder / "accounts.pem").write_text(keys)
        others = [word for word in self._apiserver_command if word.removeprefix("--").partition("=")[0] not in flags]
        self._apiserver_command = [*others, *(f"--{name}={value}" for name, value in flags.items())]
        self.restart_server()

    def stop(self) -> None:
        for part in ("controllers", "apiserver", "etcd"):
            if f"{self.name}-{part}" in self.supervisor.pids:
                self.supervisor.stop(f"{self.name}-{part}")

    # ---- internal ----

    @property
    def authority(self) -> Path:
        return self.folder / "cert" / "apiserver.crt"

    def _wait(self) -> None:
        self.wait_until(lambda: self.authority.exists() and self._request("GET", "/readyz") == (200, b"ok"), "apiserver")

    def wait_until(self, condition: Any, part: str) -> None:
        deadline = time.monotonic() + _READY_WITHIN
        while time.monotonic() < deadline:
            try:
                if condition():
                    return
            except OSError:  # the server does not listen yet, or its certificate is incomplete
                pass
            time.sleep(0.05)
        raise NotReady(
            f"{self.name}-{part} is not ready after {_READY_WITHIN:.0f} s; its log ends with\n{self.supervisor.log(f'{self.name}-{part}')}"
        )

    def _request(self, method: str, path: str, body: Any = None) -> tuple[int, bytes]:
        context = ssl.create_default_context(cafile=str(self.authority))
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=HANG, context=context)
        try:
            headers = {"Authorization": f"Bearer {self.admin_token}", "Content-Type": "application/json"}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def _write_kubeconfig(self) -> None:
        authority = base64.b64encode(self.authority.read_bytes()).decode()
        config = {
            "apiVersion": "v1", "kind": "Config", "current-context": self.name,
            "clusters": [{"name": self.name, "cluster": {"server": f"https://127.0.0.1:{self.port}", "certificate-authority-data": authority}}],
            "users": [{"name": self.name, "user": {"token": self.admin_token}}],
            "contexts": [{"name": self.name, "context": {"cluster": self.name, "user": self.name}}],
        }  # fmt: skip
        self.kubeconfig.touch(mode=0o600)
        self.kubeconfig.write_text(json.dumps(config))

    def _allow_weak_user(self) -> None:
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        role = {"metadata": {"name": "weak"}, "rules": [{"verbs": ["get"], "apiGroups": [""], "resources": ["configmaps"]}]}
        role_ref = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "weak"}
        binding = {
            "metadata": {"name": "weak"},
            "roleRef": role_ref,
            "subjects": [{"kind": "User", "name": WEAK, "apiGroup": "rbac.authorization.k8s.io"}],
        }
        for path, body in ((f"{rbac}/clusterroles", role), (f"{rbac}/clusterrolebindings", binding)):
            status, text = self._request("POST", path, body)
            if status != 201:
                raise NotReady(f"POST {path}: {status} {text.decode()}")

    def define(self, definitions: tuple[dict[str, Any], ...]) -> None:
        """Create custom resource definitions, and wait until they are served."""
        for definition in definitions:
            status, text = self._request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
            if status != 201:
                raise NotReady(f"{definition['metadata']['name']}: {status} {text.decode()}")
            group, version, plural = definition["spec"]["group"], definition["spec"]["versions"][0]["name"], definition["spec"]["names"]["plural"]
            self._custom_resource_paths.append(f"/apis/{group}/{version}/{plural}")
        self._wait_for_definitions()

    def _wait_for_definitions(self) -> None:
        """For a moment after a start, the server is ready but returns 404 and then 429 for custom resources."""
        for path in self._custom_resource_paths:
            self.wait_until(lambda path=path: self._request("GET", path)[0] == 200, "apiserver")
