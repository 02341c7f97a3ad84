"""Credentials of a cluster stay in memory, and are renewed before they expire."""

import base64
import json
import os
import shutil
import signal
import subprocess
import sys
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.errors import NoKubeconfig
from portkey_migrate.systems.kube.http_client import HttpClient, RequestFailed
from portkey_migrate.systems.local.real import RealTransport
from tests.support.fake_clock import FakeClock
from tests.systems.api_servers import PEM, RENEWED, Server, common_name, embedded_credentials

PLAN = Path(__file__).resolve().parents[2] / "plans" / "two-apps"


def plugin_credentials(folder: Path, *statuses: dict[str, Any]) -> dict[str, Any]:
    """A user whose credentials come from a command. Each call returns the next status, and then the last one again."""
    for n, status in enumerate(statuses):
        credential = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}
        (folder / f"answer-{n}").write_text(json.dumps(credential), encoding="utf-8")
    script = folder / "plugin.sh"
    script.write_text(
        f"n=$(cat calls 2>/dev/null || echo 0); echo $((n + 1)) > calls; test $n -lt {len(statuses)} || n={len(statuses) - 1}; cat answer-$n\n",
        encoding="utf-8",
    )
    return {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "/bin/sh", "args": ["plugin.sh"], "interactiveMode": "Never"}}


def certificate_status(certificate: Path, expires: datetime | None = None) -> dict[str, Any]:
    pem = certificate.read_text(encoding="utf-8")
    expiry = {"expirationTimestamp": expires.isoformat()} if expires else {}
    return {"clientCertificateData": pem, "clientKeyData": pem, **expiry}


def wire(path: Path, clock: FakeClock | None = None) -> HttpClient:
    return HttpClient(str(path), "k3s", RealTransport(), clock or FakeClock())


def files_with_keys(folder: Path) -> list[str]:
    return [str(path) for path in folder.rglob("*") if path.is_file() and b"PRIVATE KEY" in path.read_bytes()]


@pytest.mark.world("subprocess")
@pytest.mark.parametrize(
    ("signal_number", "credentials_from"),
    [(signal.SIGKILL, "kubeconfig"), (signal.SIGKILL, "plugin"), (signal.SIGTERM, "kubeconfig"), (signal.SIGHUP, "kubeconfig")],
)
def test_killed_command_leaves_no_key_in_the_temporary_folder(
    server: Server, tmp_path: Path, signal_number: signal.Signals, credentials_from: str
) -> None:
    """The command is killed after it has loaded the client certificate."""
    home, temporary = tmp_path / "home", tmp_path / "tmp"
    shutil.copytree(PLAN, home)
    temporary.mkdir()
    server.silent = True
    path = server.kubeconfig(
        tmp_path, embedded_credentials(PEM) if credentials_from == "kubeconfig" else plugin_credentials(tmp_path, certificate_status(PEM)), "a", "b"
    )
    command = (
        "import signal, sys; signal.signal(signal.SIGHUP, signal.SIG_DFL); from portkey_migrate.commands.cli.main import main; "
        "sys.exit(main(sys.argv[1:]))"
    )
    argv = [sys.executable, "-c", command, "preflight", "--kubeconfig", str(path), "--source-context", "a", "--target-context", "b"]
    process = subprocess.Popen(argv, cwd=home, env={**os.environ, "TMPDIR": str(temporary)})
    try:
        assert server.requested.wait(60)
        assert files_with_keys(temporary) == []
    finally:
        process.send_signal(signal_number)
        exit_status = process.wait(30)
    assert exit_status == -signal_number
    assert files_with_keys(temporary) == []


def test_certificate_from_the_kubeconfig_is_sent_to_the_server(server: Server, tmp_path: Path) -> None:
    client = wire(server.kubeconfig(tmp_path, embedded_credentials(PEM)))
    assert client.call("GET", "/", timeout=5).json == [common_name(PEM)]
    client.close()


def test_relative_paths_start_at_the_kubeconfig_that_contains_them(server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """One kubeconfig defines the cluster, another one the user."""
    for folder in ("clusters", "users", "elsewhere"):
        (tmp_path / folder).mkdir()
    shutil.copy(PEM, tmp_path / "clusters" / "ca.pem")
    shutil.copy(RENEWED, tmp_path / "users" / "own.pem")
    (tmp_path / "users" / "own.pem").chmod(0o600)
    cluster = {"server": f"https://127.0.0.1:{server.port}", "certificate-authority": "ca.pem"}
    first = {"clusters": [{"name": "c", "cluster": cluster}], "contexts": [{"name": "k3s", "context": {"cluster": "c", "user": "u"}}]}
    second = {"users": [{"name": "u", "user": {"client-certificate": "own.pem", "client-key": "own.pem"}}]}
    (tmp_path / "clusters" / "config").write_text(json.dumps(first), encoding="utf-8")
    (tmp_path / "users" / "config").write_text(json.dumps(second), encoding="utf-8")
    monkeypatch.chdir(tmp_path / "elsewhere")
    client = HttpClient(f"{tmp_path}/clusters/config{os.pathsep}{tmp_path}/users/config", "k3s", RealTransport(), FakeClock())
    assert client.call("GET", "/", timeout=5).json == [common_name(RENEWED)]
    client.close()


@pytest.mark.world("subprocess")
def test_certificate_from_a_plugin_is_renewed_before_it_expires(server: Server, tmp_path: Path) -> None:
    """Until then, the plugin runs once."""
    clock = FakeClock()
    user = plugin_credentials(
        tmp_path, certificate_status(PEM, clock.now() + timedelta(minutes=10)), certificate_status(RENEWED, clock.now() + timedelta(days=1))
    )
    client = wire(server.kubeconfig(tmp_path, user), clock)
    assert [client.call("GET", "/", timeout=5).json for _ in range(3)] == [[common_name(PEM)]] * 3
    assert (tmp_path / "calls").read_text().strip() == "1"
    clock.sleep(6 * 60)
    assert [client.call("GET", "/", timeout=5).json for _ in range(3)] == [[common_name(RENEWED)]] * 3
    assert (tmp_path / "calls").read_text().strip() == "2"
    client.close()


@pytest.mark.world("subprocess")
def test_credentials_without_an_expiry_are_renewed_after_status_401(server: Server, tmp_path: Path) -> None:
    client = wire(server.kubeconfig(tmp_path, plugin_credentials(tmp_path, {"token": "first"}, {"token": "second"})))
    server.status = 401
    assert client.call("GET", "/", timeout=5).status == 401
    server.status = 200
    assert client.call("GET", "/", timeout=5).ok
    assert server.tokens == ["Bearer first", "Bearer second"]
    client.close()


@pytest.mark.world("subprocess")
def test_failing_plugin_has_no_effect_until_the_old_credentials_expire(server: Server, tmp_path: Path) -> None:
    clock = FakeClock()
    client = wire(
        server.kubeconfig(
            tmp_path, plugin_credentials(tmp_path, {"token": "t", "expirationTimestamp": (clock.now() + timedelta(minutes=10)).isoformat()})
        ),
        clock,
    )
    (tmp_path / "plugin.sh").write_text("echo the issuer is away >&2; exit 3\n", encoding="utf-8")
    clock.sleep(6 * 60)
    assert client.call("GET", "/", timeout=5).ok
    clock.sleep(5 * 60)
    with pytest.raises(RequestFailed, match="the issuer is away"):
        client.call("GET", "/", timeout=5)
    client.close()


def test_token_file_is_read_again(server: Server, tmp_path: Path) -> None:
    """Its owner replaces the token before it expires."""
    clock, token = FakeClock(), tmp_path / "token"
    token.write_text("first\n", encoding="utf-8")
    token.chmod(0o600)
    client = wire(server.kubeconfig(tmp_path, {"tokenFile": "token"}), clock)
    client.call("GET", "/", timeout=5)
    token.write_text("second\n", encoding="utf-8")
    clock.sleep(61)
    client.call("GET", "/", timeout=5)
    assert server.tokens == ["Bearer first", "Bearer second"]
    client.close()


def test_token_file_that_others_can_read_is_not_read_again(server: Server, tmp_path: Path) -> None:
    """The old token is used until it expires. After that, the cluster does not answer."""
    clock, token = FakeClock(), tmp_path / "token"
    token.touch(mode=0o600)
    token.write_text("first", encoding="utf-8")
    client = wire(server.kubeconfig(tmp_path, {"tokenFile": "token"}), clock)
    token.chmod(0o644)
    clock.sleep(61)
    assert client.call("GET", "/", timeout=5).ok
    clock.sleep(6 * 60)
    with pytest.raises(RequestFailed, match="other users of this computer can read it"):
        client.call("GET", "/", timeout=5)
    client.close()


@pytest.mark.world("subprocess")
def test_renewed_certificate_that_is_invalid_is_no_answer(server: Server, tmp_path: Path) -> None:
    """Only an invalid first certificate is an error of the kubeconfig."""
    clock = FakeClock()
    broken = {"clientCertificateData": "broken", "clientKeyData": "broken"}
    client = wire(
        server.kubeconfig(tmp_path, plugin_credentials(tmp_path, certificate_status(PEM, clock.now() + timedelta(minutes=10)), broken)), clock
    )
    assert client.call("GET", "/", timeout=5).ok
    clock.sleep(6 * 60)
    with pytest.raises(RequestFailed, match="a certificate or key of context k3s"):
        client.call("GET", "/", timeout=5)
    client.close()


def test_chain_that_is_larger_than_a_pipe_is_loaded(server, tmp_path):
    (tmp_path / "long.pem").write_text("a comment\n" * 20_000 + PEM.read_text())
    client = wire(server.kubeconfig(tmp_path, embedded_credentials(tmp_path / "long.pem")))
    assert client.call("GET", "/", timeout=5).json == [common_name(PEM)]
    client.close()


@pytest.mark.parametrize(
    ("user", "message"),
    [
        ({"client-certificate-data": "bm8=", "client-key-data": "bm8="}, "a certificate or key of context k3s"),
        ({"client-certificate": "/nowhere/canary"}, "client-certificate of context k3s .* cannot be read"),
        ({"auth-provider": {"name": "oidc", "config": {"id-token": "canary"}}}, "auth-provider of context k3s .* is not supported"),
    ],
)
def test_unusable_credentials_are_reported_with_their_context(server: Server, tmp_path: Path, user: dict[str, Any], message: str) -> None:
    with pytest.raises(NoKubeconfig, match=message):
        wire(server.kubeconfig(tmp_path, user)).call("GET", "/", timeout=5)
    assert server.tokens == []


@pytest.mark.world("subprocess")
def test_encrypted_key_is_an_error_and_causes_no_prompt(server: Server, tmp_path: Path) -> None:
    """OpenSSL would ask for the passphrase on the terminal."""
    key = subprocess.run(["openssl", "ec", "-in", PEM, "-aes128", "-passout", "pass:x"], capture_output=True, check=True).stdout
    certificate = PEM.read_bytes()[PEM.read_bytes().index(b"-----BEGIN CERTIFICATE") :]
    user = {"client-certificate-data": base64.b64encode(certificate).decode(), "client-key-data": base64.b64encode(key).decode()}
    with pytest.raises(NoKubeconfig, match="a certificate or key of context k3s"):
        wire(server.kubeconfig(tmp_path, user)).call("GET", "/", timeout=5)
