"""A server without TLS verification gets no credentials, unless the operator accepted it and the journal records that."""

import json
import os
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.core.errors import NoKubeconfig, Usage
from portkey_migrate.journal.read import load
from portkey_migrate.systems.kube.http_client import HttpClient
from portkey_migrate.systems.local import credential_files
from portkey_migrate.systems.local.real import RealRun, RealTransport
from portkey_migrate.systems.settings import load_settings, resolve_secret
from tests.support.fake_clock import FakeClock
from tests.systems.api_servers import PEM, Server

PLAN = Path(__file__).resolve().parents[2] / "plans" / "two-apps"
FLAG = "--insecure-skip-tls-verify"


class Result(NamedTuple):
    status: int
    out: str
    err: str


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder with a plan. It is the current folder."""
    folder = tmp_path / "home"
    shutil.copytree(PLAN, folder)
    monkeypatch.chdir(folder)
    monkeypatch.setattr(sys, "argv", ["migrate"])
    return folder


@pytest.fixture
def migrate(server: Server, home: Path, capsys: pytest.CaptureFixture[str]) -> Callable[..., Result]:
    """Run a command against a K3s and a Talos cluster, both on a server without TLS verification."""
    nodes = {"items": [{"status": {"nodeInfo": {"osImage": "Talos (v1.12.3)", "kubeletVersion": "v1.35.0"}}}], "metadata": {}}
    for side, release in (("source", "v1.33.1+k3s1"), ("target", "v1.35.0")):
        server.replies |= {
            f"/{side}/api/v1/namespaces/kube-system": {"metadata": {"uid": f"uid-{side}", "name": "kube-system"}},
            f"/{side}/version": {"gitVersion": release},
            f"/{side}/api/v1/nodes": nodes,
        }
    config = {
        "clusters": [
            {"name": side, "cluster": {"server": f"https://127.0.0.1:{server.port}/{side}", "insecure-skip-tls-verify": True}}
            for side in ("source", "target")
        ],
        "users": [{"name": "u", "user": {"token": "canary"}}],
        "contexts": [{"name": side, "context": {"cluster": side, "user": "u"}} for side in ("source", "target")],
    }
    (home / "kubeconfig").write_text(json.dumps(config), encoding="utf-8")
    (home / "kubeconfig").chmod(0o600)

    def run(*words: str) -> Result:
        capsys.readouterr()
        connection_options = ["--kubeconfig", "kubeconfig", "--source-context", "source", "--target-context", "target"]
        return Result(
            main([*words, *([] if words[0] in ("status", "report", "history", "lint", "graph", "trust") else connection_options)]),
            *capsys.readouterr(),
        )

    return run


@pytest.mark.parametrize(
    "words", [("preflight", "app", "alpha"), ("advance", "app", "alpha", "--confirm", "two-apps"), ("pin", "--replace", "--confirm", "two-apps")]
)
def test_command_sends_no_credentials_to_an_unverified_server(
    server: Server, migrate: Callable[..., Result], home: Path, words: tuple[str, ...]
) -> None:
    """It ends with status 2, shows the command that accepts the server, and writes no state."""
    result = migrate(*words)
    assert (result.status, server.tokens) == (2, [])
    assert "the identity of the server of context source is not verified: insecure-skip-tls-verify is set" in result.err
    assert f"migrate pin --replace {FLAG}" in result.err
    assert not (home / "state").exists()


def test_accepted_server_is_recorded_and_shown_on_every_screen(server: Server, migrate: Callable[..., Result], home: Path) -> None:
    """Later commands need no flag."""
    result = migrate("pin", "--replace", FLAG)
    assert result.status == 2
    assert "K3s v1.33.1, TLS not verified" in result.err
    assert f"migrate pin --replace {FLAG} --confirm two-apps" in result.err
    assert migrate("pin", "--replace", FLAG, "--confirm", "two-apps").status == 0
    snapshot = load(home / "state")
    assert snapshot is not None
    assert {side: (pin.verified, pin.ca_sha256) for side, pin in snapshot.pins.items()} == {"source": (False, ""), "target": (False, "")}
    for screen in (("status",), ("report",), ("status", "-o", "json")):
        assert "TLS of the source cluster is not verified" in migrate(*screen).out
    requests_before = len(server.tokens)
    assert "is not verified: insecure-skip-tls-verify" not in migrate("preflight", "app", "alpha").err
    assert len(server.tokens) > requests_before
    for screen in (("plan",), ("history",), ("lint",), ("graph", "app", "alpha"), ("trust",)):
        assert "TLS of the source cluster is not verified" in " ".join(migrate(*screen).err.split())


@pytest.mark.parametrize(
    "cluster", [{"server": "http://127.0.0.1:9"}, {"server": "127.0.0.1:9"}, {"server": "https://127.0.0.1:9", "insecure-skip-tls-verify": True}]
)
def test_server_without_tls_verification_is_rejected(tmp_path: Path, cluster: dict[str, Any]) -> None:
    path = tmp_path / "kubeconfig"
    user = {"name": "u", "user": {"token": "canary"}}
    path.write_text(
        json.dumps(
            {"clusters": [{"name": "c", "cluster": cluster}], "users": [user], "contexts": [{"name": "k", "context": {"cluster": "c", "user": "u"}}]}
        )
    )
    with pytest.raises(NoKubeconfig, match="the identity of the server of context k is not verified") as caught:
        HttpClient(str(path), "k", RealTransport(), FakeClock())
    assert "canary" not in f"{caught.value.what}{caught.value.why}"


# ---- files that others can read ----


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o666])
def test_kubeconfig_that_others_can_read_is_rejected(tmp_path: Path, mode: int) -> None:
    """The error contains the command that fixes it."""
    real, link = tmp_path / "real config", tmp_path / "link"
    real.write_text("contexts: [{name: a}]\nusers: [{name: a, user: {token: example}}]\n", encoding="utf-8")
    real.chmod(mode)
    link.symlink_to(real)

    class Options:
        source_context = target_context = "a"
        kubeconfig = str(link)

    with pytest.raises(Usage, match="other users of this computer can read it") as caught:
        load_settings("two-apps", Options(), environ={"HOME": str(tmp_path)}).contexts()
    assert caught.value.hint == f"chmod 600 {link}"
    real.chmod(0o600)
    assert load_settings("two-apps", Options(), environ={"HOME": str(tmp_path)}).contexts()["source"].name == "a"


def test_proxmox_token_file_that_others_can_read_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "token"
    path.write_text("canary", encoding="utf-8")
    path.chmod(0o644)
    with pytest.raises(Usage, match=r"mode 0644") as caught:
        resolve_secret(f"file:{path}", RealRun(), "portkey.yaml: proxmox.token")
    assert caught.value.hint == f"chmod 600 {path}"


@pytest.mark.parametrize("name", ["client-key", "tokenFile"])
def test_key_file_that_others_can_read_is_rejected(server: Server, tmp_path: Path, name: str) -> None:
    """A private kubeconfig can refer to it."""
    shutil.copy(PEM, tmp_path / "own.pem")
    (tmp_path / "own.pem").chmod(0o644)
    with pytest.raises(Usage, match=r"own\.pem contains credentials"):
        HttpClient(str(server.kubeconfig(tmp_path, {name: "own.pem"})), "k3s", RealTransport(), FakeClock())


@pytest.mark.parametrize(("owner", "mode", "refused"), [(0, 0o640, False), (0, 0o440, False), (0, 0o644, True), (0, 0o660, True), (500, 0o640, True)])
def test_file_of_root_can_be_shared_with_a_group(monkeypatch: pytest.MonkeyPatch, owner: int, mode: int, refused: bool) -> None:  # noqa: FBT001 - parametrised
    """K3s does this with `--write-kubeconfig-group`, and Kubernetes does it with mounted Secrets."""
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(Path, "stat", lambda _: os.stat_result((0o100000 | mode, 0, 0, 1, owner, 0, 0, 0, 0, 0)))
    if not refused:
        credential_files.require_private(Path("/etc/k3s.yaml"))
        return
    with pytest.raises(Usage) as caught:
        credential_files.require_private(Path("/etc/k3s.yaml"))
    assert caught.value.hint == "mkdir -p ~/.kube && install -m 600 -o 1000 /etc/k3s.yaml ~/.kube/k3s.yaml"
