"""Network, subprocesses, threads and settings outside the lab."""

import hashlib
import http.server
import os
import ssl
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.errors import MigrateError, NoKubeconfig, Unreachable, Usage
from portkey_migrate.core.model import Ref
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.local.http_get import fetch
from portkey_migrate.systems.local.real import RealClock, RealIds, RealRun, RealTasks, RealTransport
from portkey_migrate.systems.settings import KubeContext, load_settings
from tests.support.fake_clock import FakeClock
from tests.systems.api_servers import PEM, Api

CERTIFICATE_SHA256 = hashlib.sha256(ssl.PEM_cert_to_DER_cert(PEM.read_text()[PEM.read_text().index("-----BEGIN CERT") :])).hexdigest()


@pytest.fixture
def https() -> Iterator[int]:
    """An HTTPS server on loopback. `/away` redirects, `/slow` sends no reply, and other paths return the Host header."""
    test_ended = threading.Event()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path == "/slow":
                test_ended.wait(5)
                return
            body = (
                b'{"metadata": {"name": "n", "resourceVersion": "1", "uid": "u"}}'
                if self.path.startswith("/api")
                else str(self.headers["Host"]).encode()
            )
            self.send_response(302 if self.path == "/away" else 200)
            self.send_header("Location", "https://k.portkey-migrate.invalid/")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any) -> None:
            """Print nothing."""

    class Server(http.server.ThreadingHTTPServer):
        daemon_threads = True

        def handle_error(self, *_: Any) -> None:
            """One test closes the connection during the handshake."""

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(PEM)
    server = Server(("127.0.0.1", 0), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
    try:
        yield server.server_address[1]
    finally:
        test_ended.set()
        server.shutdown()
        server.server_close()


def test_page_is_fetched_from_a_given_address(https: int) -> None:
    """There is no DNS query. SNI and the Host header contain the name."""
    reply = fetch(f"127.0.0.1:{https}", "speedtest.example.org", "/", 60)
    assert (reply.status, reply.body, reply.certificate, reply.error) == (200, b"speedtest.example.org", CERTIFICATE_SHA256, "")


def test_redirect_is_reported_and_not_followed(https: int) -> None:
    reply = fetch(f"127.0.0.1:{https}", "speedtest.example.org", "/away", 60)
    assert (reply.status, reply.headers["location"]) == (302, "https://k.portkey-migrate.invalid/")


@pytest.mark.parametrize(("port", "path", "message"), [(None, "/slow", "no reply within"), (1, "/", "ConnectionRefusedError")])
def test_missing_reply_has_status_0_and_an_error(https: int, port: int | None, path: str, message: str) -> None:
    reply = fetch(f"127.0.0.1:{port or https}", "speedtest.example.org", path, 0.2)
    assert reply.status == 0
    assert message in reply.error


def test_kubernetes_api_is_verified_with_the_ca_of_the_kubeconfig(https: int, api: Api) -> None:
    path = api.kubeconfig(f"https://127.0.0.1:{https}")
    kube = Kube("source", KubeContext(str(path), "k3s"), RealTransport(), FakeClock())
    assert kube.read(Ref("source", "Node", "", "n")).uid == "u"
    kube.close()


def test_server_with_an_untrusted_certificate_is_unreachable(https: int, api: Api) -> None:
    path = api.kubeconfig(f"https://127.0.0.1:{https}", ca=False)
    kube = Kube("source", KubeContext(str(path), "k3s"), RealTransport(), FakeClock())
    with pytest.raises(Unreachable, match="does not answer"):
        kube.read(Ref("source", "Node", "", "n"))
    kube.close()


# ---- subprocesses, threads, names ----


@pytest.mark.world("subprocess")
def test_command_returns_its_exit_status_and_output() -> None:
    """It runs without a shell."""
    result = RealRun()([sys.executable, "-c", "import sys; print(sys.stdin.read(), file=sys.stderr); print('out'); sys.exit(3)"], 30, "in")
    assert (result.code, result.stdout, result.stderr) == (3, "out\n", "in\n")


@pytest.mark.world("subprocess")
def test_command_does_not_run_in_the_current_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Commands of Ceph would read a `ceph.conf` there."""
    monkeypatch.chdir(tmp_path)
    assert RealRun()(["pwd"], 30).stdout == "/\n"


@pytest.mark.world("subprocess")
def test_command_is_killed_with_its_children_after_the_timeout() -> None:
    result = RealRun()(["sh", "-c", "sleep 3600 & echo $!; wait"], 0.3)
    assert result.code == 124
    assert "timed out" in result.stderr
    while _is_running(Path("/proc") / result.stdout.strip() / "stat"):
        """The kernel needs a moment to end the process. If it was not killed, this test times out."""


def _is_running(stat: Path) -> bool:
    try:
        return stat.read_text().split()[2] not in "ZX"
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.mark.world("subprocess")
def test_missing_command_returns_status_127() -> None:
    assert RealRun()(["/no/such/rbd"], 5).code == 127


def test_failed_task_does_not_hide_the_results_of_the_others() -> None:
    def fail() -> None:
        raise NoKubeconfig("x")

    first, second, third = RealTasks().run_all([("a", lambda: 1), ("b", fail), ("c", lambda: 3)])
    assert (first, third) == (1, 3)
    assert isinstance(second, MigrateError)
    assert RealTasks().run_all([]) == []


def test_ids_have_the_requested_length_and_times_have_a_time_zone() -> None:
    assert [len(RealIds().hex(n)) for n in (4, 5, 16)] == [4, 5, 16]
    assert RealClock().now().utcoffset() is not None
    assert RealIds().pid() == os.getpid()


# ---- settings ----


@dataclass(frozen=True)
class Options:
    source_context: str = ""
    target_context: str = ""
    kubeconfig: str = ""


def write_settings(home: Path, text: str) -> Path:
    path = home / ".config" / "portkey-migrate" / "portkey.yaml"
    path.parent.mkdir(parents=True)
    path.write_text(text, encoding="utf-8")
    return path


def kubeconfig(path: Path, *names: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(
        "contexts: [" + ", ".join(f"{{name: {name}}}" for name in names) + "]\nusers: [{name: u, user: {token: canary}}]\n", encoding="utf-8"
    )
    path.chmod(0o600)
    return path


def test_settings_name_both_clusters(tmp_path: Path) -> None:
    """Manual commands contain the path of the kubeconfig."""
    kubeconfig(tmp_path / ".kube/k3s", "default")
    kubeconfig(tmp_path / ".kube/talos", "admin@portkey")
    write_settings(tmp_path, "source: {kubeconfig: ~/.kube/k3s, context: default}\ntarget: {kubeconfig: ~/.kube/talos, context: admin@portkey}\n")
    contexts = load_settings("portkey", Options(), environ={"HOME": str(tmp_path)}).contexts()
    assert contexts["source"].kubectl == ("kubectl", "--kubeconfig", str(tmp_path / ".kube/k3s"), "--context", "default")
    assert contexts["target"].name == "admin@portkey"


def test_options_override_the_environment_which_overrides_the_settings(tmp_path: Path) -> None:
    """KUBECONFIG can contain several files."""
    a, b = kubeconfig(tmp_path / "a", "k3s"), kubeconfig(tmp_path / "b", "talos", "other")
    write_settings(tmp_path, "source: {kubeconfig: /nowhere, context: k3s}\ntarget: {context: talos}\n")
    environ = {"HOME": str(tmp_path), "KUBECONFIG": f"{a}{os.pathsep}{b}"}
    contexts = load_settings("portkey", Options(target_context="other"), environ=environ).contexts()
    assert {side: context.name for side, context in contexts.items()} == {"source": "k3s", "target": "other"}
    assert contexts["source"].kubectl == ("kubectl", "--context", "k3s")


def test_exported_kubeconfig_of_k3s_does_not_hide_that_of_talos(tmp_path: Path) -> None:
    k3s = kubeconfig(tmp_path / "k3s", "default")
    talos = kubeconfig(tmp_path / "talos", "admin@home")
    write_settings(tmp_path, f"source: {{context: default}}\ntarget: {{kubeconfig: {talos}, context: admin@home}}\n")
    contexts = load_settings("portkey", Options(), environ={"HOME": str(tmp_path), "KUBECONFIG": str(k3s)}).contexts()
    assert contexts["source"].kubectl == ("kubectl", "--context", "default")
    assert contexts["target"].kubectl == ("kubectl", "--kubeconfig", str(talos), "--context", "admin@home")
    with pytest.raises(NoKubeconfig, match="admin@home of the target does not exist"):
        load_settings("portkey", Options(kubeconfig=str(k3s)), environ={"HOME": str(tmp_path)}).contexts()


def test_manual_commands_use_the_same_kubeconfig(tmp_path: Path) -> None:
    """Kubectl does not know the option of `migrate`, and its own accepts only one file."""
    a, b = kubeconfig(tmp_path / "a", "s", "t"), kubeconfig(tmp_path / "b", "other")
    environ = {"HOME": str(tmp_path), "KUBECONFIG": str(b)}
    for option, words in (
        (f"{a}", ("kubectl", "--kubeconfig", f"{a}")),
        (f"{a}{os.pathsep}{b}", ("env", f"KUBECONFIG={a}{os.pathsep}{b}", "kubectl")),
    ):
        contexts = load_settings("portkey", Options("s", "t", option), environ=environ).contexts()
        assert contexts["target"].kubectl == (*words, "--context", "t")


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("{}", ("rbd",)),
        ("ceph: {rbd: [ssh, shire, rbd]}", ("ssh", "shire", "rbd")),
        ("ceph: {rbd: [ssh, -p, 22, shire, rbd]}", ("ssh", "-p", "22", "shire", "rbd")),
    ],
)
def test_command_for_rbd_is_a_list_of_words(tmp_path: Path, settings: str, expected: tuple[str, ...]) -> None:
    """The port of ssh can be a number."""
    write_settings(tmp_path, settings)
    assert load_settings("portkey", Options(), environ={"HOME": str(tmp_path)}).words("ceph", "rbd") == expected


@pytest.mark.parametrize("settings", ["ceph: {rbd: ssh shire rbd}", "ceph: [ssh, shire]", "ceph: {rbd: [ssh, {shire: rbd}]}", "ceph: ssh"])
def test_command_that_is_not_a_list_of_words_is_rejected(tmp_path: Path, settings: str) -> None:
    write_settings(tmp_path, settings)
    with pytest.raises(Usage, match=r"ceph\.rbd should be a list of words"):
        load_settings("portkey", Options(), environ={"HOME": str(tmp_path)}).words("ceph", "rbd")


def test_settings_can_say_how_restic_is_run(tmp_path: Path) -> None:
    write_settings(tmp_path, "exports: {restic: [nice, restic]}")
    assert load_settings("portkey", Options(), environ={"HOME": str(tmp_path)}).words("exports", "restic") == ("nice", "restic")


def test_settings_of_a_lab_override_the_environment(tmp_path: Path) -> None:
    """KUBECONFIG names the real clusters of the operator."""
    lab, real = kubeconfig(tmp_path / "lab", "s", "t"), kubeconfig(tmp_path / "real", "s", "t")
    file = tmp_path / "settings.yaml"
    file.write_text(f"source: {{kubeconfig: {lab}, context: s}}\ntarget: {{kubeconfig: {lab}, context: t}}\n", encoding="utf-8")
    contexts = load_settings("portkey", Options(), file=file, environ={"HOME": str(tmp_path), "KUBECONFIG": str(real)}).contexts()
    assert {context.kubeconfig for context in contexts.values()} == {str(lab)}


@pytest.mark.parametrize(
    ("file", "config", "error", "message"),
    [
        ("", None, NoKubeconfig, "no kubeconfig found"),
        ("source: {kubeconfig: /nowhere, context: a}\n", None, NoKubeconfig, "no kubeconfig at /nowhere"),
        ("source: {context: a}\n", "contexts: []", NoKubeconfig, "context a of the source does not exist"),
        ("", "contexts: [{name: a}]", NoKubeconfig, "no context is set for the source"),
        ("", "canary: [", NoKubeconfig, "is not a kubeconfig"),
        ("", "just words canary", NoKubeconfig, "is not a kubeconfig"),
        ("sourse: {context: a}\n", None, Usage, "unknown key sourse"),
        ("source: {contxt: a}\n", None, Usage, r"unknown key source\.contxt"),
        ("source: [a]\n", None, Usage, "source and target should be mappings"),
        ("source: {context: 'canary\n", None, Usage, r"portkey\.yaml:2:1: invalid YAML"),
    ],
)
def test_invalid_settings_are_reported_without_secrets(
    tmp_path: Path, file: str, config: str | None, error: type[MigrateError], message: str
) -> None:
    if file:
        write_settings(tmp_path, file)
    if config is not None:
        (tmp_path / ".kube").mkdir()
        (tmp_path / ".kube" / "config").write_text(config, encoding="utf-8")
        (tmp_path / ".kube" / "config").chmod(0o600)
    with pytest.raises(error, match=message) as caught:
        load_settings("portkey", Options(), environ={"HOME": str(tmp_path)}).contexts()
    assert caught.value.exit == 2
    assert "canary" not in caught.value.what + caught.value.why
