"""`migrate lab`: start it, run commands on it, and stop it."""

import json
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from portkey_migrate.commands.rehearsal import lab_session, processes
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.lab.connection.client import Lab
from tests.lab.contract.client import Api

pytestmark = [pytest.mark.world("subprocess"), pytest.mark.world("fork")]
CONFIRMED = ("--confirm", "portkey", "-y", "--no-input")


@pytest.fixture
def workspace(home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A folder with the plan, and a running lab whose variables are exported."""
    (tmp_path / "phases").symlink_to(home / "phases")
    exports = lab_session.up(world="portkey", seed=5, folder=tmp_path)
    for name, value in exports.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("PORTKEY_MIGRATE_HOME", str(tmp_path))
    processes.import_modules()
    yield tmp_path
    lab_session.down()


def run(workspace: Path, *argv: str) -> processes.CommandResult:
    state = workspace / "state" / "lab" / "portkey-5"
    return processes.start(argv, workspace, state, _socket(), folder=workspace / "output").wait()


def _socket() -> str:
    import os

    return os.environ["PORTKEY_MIGRATE_LAB"]


def test_operator_moves_an_app_and_gets_a_clean_verdict(workspace: Path) -> None:
    assert lab_session.wait(120).startswith("It is Sat 2026-01-10 13:3")
    result = run(workspace, "advance", "app", "speedtest", *CONFIRMED)
    assert (result.code, result.err) == (0, result.err)
    assert run(workspace, "advance", "app", "speedtest", "-y", "--no-input").code == 0
    assert any(line.startswith("speedtest") and "Talos" in line for line in lab_session.users())
    assert lab_session.verdict()["verdict"] == "clean"


def test_command_without_terminal_and_confirmation_is_refused(workspace: Path) -> None:
    assert run(workspace, "advance", "app", "speedtest", "--no-input").code == 2


def test_next_command_detects_an_applied_scenario(workspace: Path) -> None:
    assert "target-ingress-down" in lab_session.break_("target-ingress-down")
    result = run(workspace, "advance", "app", "speedtest", *CONFIRMED)
    assert result.code == 3
    assert "target-ingress-answers" in result.err


def test_fault_is_described_and_an_unknown_one_is_refused(workspace: Path) -> None:
    """`KIND@N` counts the requests from now on."""
    assert lab_session.break_("reply-lost@2") == "reply-lost will hit the 2nd mutating call from now"
    with pytest.raises(Usage):
        lab_session.break_("gremlin")
    assert workspace.exists()


def test_kubeconfig_of_the_lab_reaches_both_clusters_over_https(workspace: Path) -> None:
    """Also for kubectl, because the address resolves and the CA verifies the server. `migrate` uses the same file."""
    path = Path(_socket()).with_name("kubeconfig")
    for context in ("source", "target"):
        api = Api(path, context=context)
        assert api.get("/api/v1/namespaces/kube-system").status == 200
        api.close()
    assert run(workspace, "preflight", "app", "speedtest").code == 0


def test_commands_that_migrate_runs_reach_the_clusters_of_the_lab(workspace: Path) -> None:
    """They are simulated, and get the same kubeconfig."""
    lab, kubeconfig = Lab(_socket()), Path(_socket()).with_name("kubeconfig")
    for context in ("source", "target"):
        answer = lab.run(["kubectl", "--kubeconfig", str(kubeconfig), "--context", context, "get", "nodes"], 10.0)
        assert (answer.code, answer.stderr) == (0, "")
    lab.connection.close()


def test_settings_from_a_repository_are_ignored(workspace: Path) -> None:
    """They could contain commands, for example to get credentials."""
    credential_plugin = {
        "command": "touch",
        "args": [str(workspace / "ran")],
        "apiVersion": "client.authentication.k8s.io/v1",
        "interactiveMode": "Never",
    }
    sides = ("source", "target")
    config = {
        "clusters": [{"name": side, "cluster": {"server": f"https://{side}.lab:6443"}} for side in sides],
        "users": [{"name": side, "user": {"exec": credential_plugin}} for side in sides],
        "contexts": [{"name": side, "context": {"cluster": side, "user": side}} for side in sides],
    }
    state = workspace / "state" / "lab" / "portkey-5"
    (state / "kubeconfig").write_text(json.dumps(config))
    (state / "settings.yaml").write_text(json.dumps({side: {"kubeconfig": str(state / "kubeconfig"), "context": side} for side in sides}))
    assert run(workspace, "preflight", "app", "speedtest").code == 0
    assert not (workspace / "ran").exists()


def test_lab_imports_no_module_from_the_current_directory(home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It can be a cloned repository."""
    (tmp_path / "phases").symlink_to(home / "phases")
    (tmp_path / "yaml.py").write_text(f"open({str(tmp_path / 'ran')!r}, 'w')")
    monkeypatch.chdir(tmp_path)
    for name, value in lab_session.up(world="portkey", seed=6, folder=tmp_path).items():
        monkeypatch.setenv(name, value)
    lab_session.down()
    assert not (tmp_path / "ran").exists()


def test_missing_lab_is_an_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The error depends on whether the variable is set."""
    monkeypatch.delenv("PORTKEY_MIGRATE_LAB", raising=False)
    with pytest.raises(Usage):
        lab_session.wait(1)
    monkeypatch.setenv("PORTKEY_MIGRATE_LAB", str(tmp_path / "lab.sock"))
    with pytest.raises(Unreachable):
        lab_session.wait(1)


@pytest.mark.parametrize(("world", "command"), [("portkey", "migrate preflight app speedtest"), ("portkey-start", "migrate advance")])
def test_first_command_works_in_a_lab_without_the_new_cluster(world: str, command: str) -> None:
    assert lab_session.first_command(world) == command


def test_what_the_operator_says_on_a_terminal_happens_in_the_lab() -> None:
    """Else nobody could carry a USB device to the other machine."""
    told: list[str] = []
    lab = cast("Lab", SimpleNamespace(connection=SimpleNamespace(ask=lambda request: told.append(request["question"]))))
    assert Lab.hears(lab, lambda _question: "y")("Is it there?") == "y"
    assert Lab.hears(lab, lambda _question: "no")("Is it back?") == "no"
    assert told == ["Is it there?"]
