"""`migrate doctor` finds each problem on the operator's machine, and prints the command that corrects it."""

import json
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

from portkey_migrate.commands.report.doctor import Doctor
from portkey_migrate.commands.report.drawing.pages import Line
from portkey_migrate.commands.session import doctor
from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.commands.session.doctor import Examination, Finding, first_on_path, folder_fits, helm_fits, kubectl_fits, same_clock
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.core.model.results import block, ok, warn
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.core.model.ways import VolumeSettings
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.systems.settings import Settings
from tests.support.lab_operator import lab_operator
from tests.support.manifests import plan

NOW = datetime(2026, 1, 10, 8, tzinfo=UTC)
K3S = {"K3s": "v1.33.4+k3s1", "Talos": "v1.35.0"}


@pytest.mark.world("fork", "subprocess", "sleep")
def test_lab_is_examined_before_the_new_cluster_exists(tmp_path: Path) -> None:
    with lab_operator(tmp_path, "portkey-start") as operator:
        healthy = operator.run_command("doctor", "-o", "json")
        found = {one["topic"]: one["verdict"] for one in json.loads(healthy.out)["findings"]}
        assert (healthy.code, json.loads(healthy.out)["problems"]) == (0, []), healthy
        assert found["Talos kubeconfig"] == "skip"
        assert {found[topic] for topic in ("K3s API", "clock of K3s", "Proxmox", "talosctl", "kubectl", "helm", "machine metal2")} == {"ok"}
        assert not list(operator.state.glob("journal*"))
        operator.lab.ask("scenario", name="talosctl-of-another-version", app="metal2")
        kubeconfig = Path(operator.lab.path).with_name("kubeconfig")
        kubeconfig.chmod(0o644)
        broken = operator.run_command("doctor")
    assert broken.code == 3, broken
    assert f"chmod 600 {kubeconfig}" in broken.out
    assert "chmod +x talosctl" in broken.out
    assert "machines of K3s" in broken.out


def examination(tmp_path: Path, repo: Path, **systems: Any) -> Examination:
    """Of the shipped plan, with these systems."""
    ports: Any = SimpleNamespace(tasks=SimpleNamespace(run_all=lambda jobs: [caught(job) for _, job in jobs]))
    connections = Connections("real", ports, Settings(str(tmp_path / "portkey.yaml")), load_plan(repo))
    connections._systems.update(systems)
    return Examination(connections.plan, connections, tmp_path)


def caught(job: Callable[[], Any]) -> Any:
    try:
        return job()
    except Exception as error:  # noqa: BLE001 (as `Tasks.run_all` does)
        return error


def test_missing_privileges_of_the_token_are_named(tmp_path: Path, repo: Path) -> None:
    """A privilege counts only on its own path."""
    proxmox = SimpleNamespace(privileges=lambda: {"/vms": ["VM.Audit", "SDN.Use"], "/storage": ["Datastore.AllocateSpace", "VM.Snapshot"]})
    (found,) = examination(tmp_path, repo, proxmox=proxmox)._proxmox()
    assert (found.result.verdict, found.result.fix) == ("block", "migrate roles")
    assert {"SDN.Use", "VM.Snapshot"} <= set(found.result.message.removeprefix("the token may not: ").split(", "))
    assert "VM.Audit" not in found.result.message


def test_usb_device_of_an_app_needs_its_mapping(tmp_path: Path, repo: Path) -> None:
    """A rule on `/` applies to every path."""
    proxmox = SimpleNamespace(privileges=lambda: {"/": ["VM.Audit", "SDN.Use"]})
    (found,) = examination(tmp_path, repo, proxmox=proxmox)._proxmox()
    assert ("Mapping.Use" in found.result.message, "SDN.Use" in found.result.message) == (True, False)


def test_machine_with_an_unknown_host_key_gets_the_command_that_shows_it(tmp_path: Path, repo: Path) -> None:
    hosts = SimpleNamespace(obstacle=lambda *_, **__: ("Host key verification failed.", "ssh root@192.168.0.13 true"))
    result = examination(tmp_path, repo, hosts=hosts)._machine("metal2", "192.168.0.13", "server")
    assert (result.verdict, result.fix) == ("block", "ssh root@192.168.0.13 true")
    assert "Host key verification failed" in result.message


@pytest.mark.parametrize(("way", "verdict", "machines"), [("copy", "skip", []), ("disk", "block", ["machines of K3s"])])
def test_data_disk_needs_talosctl_and_the_machines(tmp_path: Path, repo: Path, way: str, verdict: str, machines: list[str]) -> None:
    shipped = examination(tmp_path, repo, talos=SimpleNamespace(version=lambda: "v1.9.0", secrets=lambda: {"exists": False}))
    shipped.connections.ports = MagicMock()
    own = replace(shipped, plan=replace(plan({"player": {"volumes": {"/mnt/films": VolumeSettings(way)}}}), target=shipped.plan.target))
    assert (own._talosctl()[0].result.verdict, [*own._machines()]) == (verdict, machines)


def test_system_that_does_not_answer_hides_no_other_finding(tmp_path: Path, repo: Path) -> None:
    def fail() -> list[Finding]:
        raise Unreachable("Proxmox does not answer", why="timed out", hint="ping pve")

    found = examination(tmp_path, repo)._side_by_side({"Proxmox": fail, "helm": lambda: [Finding("helm", ok())]})
    assert [(one.topic, one.result.verdict, one.result.fix) for one in found] == [("Proxmox", "block", "ping pve"), ("helm", "ok", "")]


def test_no_command_runs_longer_than_the_limit() -> None:
    timeouts = []
    run = doctor._limited(lambda _argv, timeout, *_: timeouts.append(timeout))  # type: ignore[arg-type]  # only the timeout matters
    run(["talosctl"], 60.0)
    run(["ssh"], 1.0)
    assert timeouts == [doctor.LIMIT, 1.0]


@pytest.mark.parametrize(
    ("kubectl", "servers", "verdict", "fix"),
    [
        ("v1.34.2", K3S, "ok", ""),
        ("v1.35.0", K3S, "warn", "v1.34.0"),
        ("v1.33.0", K3S, "warn", "v1.34.0"),
        ("", K3S, "block", "v1.34.0"),
        ("v1.34.0", {"K3s": "v1.32.0", "Talos": "v1.35.0"}, "warn", ""),
        ("Usage: kubectl", {"K3s": "v1.32.0", "Talos": "v1.35.0"}, "block", "v1.33.0"),
        ("v1.34.0", {}, "unknown", ""),
    ],
)
def test_kubectl_has_to_work_with_both_clusters(kubectl: str, servers: dict[str, str], verdict: str, fix: str) -> None:
    result = kubectl_fits(kubectl, servers)
    assert (result.verdict, fix in result.fix) == (verdict, True), result


def test_versions_of_kubernetes_are_not_taken_for_those_of_talos() -> None:
    assert kubectl_fits("v1.34.2", K3S).message == "v1.34.2 works with Kubernetes v1.33.4+k3s1 (K3s) and v1.35.0 (Talos)"


def test_fix_for_a_missing_context_is_a_line_of_the_settings(tmp_path: Path, repo: Path) -> None:
    """Their folder may not exist yet."""
    kubeconfig, path = tmp_path / "config", tmp_path / "new" / "portkey.yaml"
    kubeconfig.write_text("contexts: [{name: k3s}, {name: other}]")
    kubeconfig.chmod(0o600)
    examined = examination(tmp_path, repo)
    examined.connections.settings = Settings(str(path), default_kubeconfig=str(kubeconfig))
    (found,) = examined._side_by_side({"K3s kubeconfig": lambda: examined._cluster("source")})
    assert "k3s, other" in found.result.message
    assert found.result.fix.split("\n") == [f"mkdir -p {path.parent}", f"$EDITOR {path}", "with the line: source: {context: NAME}"]


def test_channel_without_an_address_is_a_warning(tmp_path: Path, repo: Path) -> None:
    examined = examination(tmp_path, repo)
    assert examined._notifications().verdict == "skip"
    examined.plan = replace(examined.plan, notify={"family": ("downtime",), "operator": ("problem",)})
    examined.connections.settings = Settings(str(tmp_path / "portkey.yaml"), {"notify": {"operator": "env:CHANNEL"}})
    result = examined._notifications()
    assert (result.verdict, result.message) == ("warn", "the settings have no URL for family")
    assert result.fix.endswith('notify: {family: "env:NAME"}')


@pytest.mark.parametrize(("helm", "verdict"), [("v3.17.0+g301108e", "ok"), ("v4.0.0", "ok"), ("v3.9.1", "block"), ("", "block")])
def test_helm_needs_the_version_of_the_plans_options(helm: str, verdict: str) -> None:
    assert helm_fits(helm, (3, 17)).verdict == verdict


@pytest.mark.parametrize(
    ("date", "verdict", "message"),
    [
        ("Sat, 10 Jan 2026 08:00:04 GMT", "ok", "the same"),
        ("Sat, 10 Jan 2026 08:01:00 GMT", "block", "60 s behind"),
        ("Sat, 10 Jan 2026 07:59:00 GMT", "block", "60 s ahead"),
        ("", "unknown", "did not report"),
    ],
)
def test_clock_is_compared_with_the_server(date: str, verdict: str, message: str) -> None:
    result = same_clock(NOW, date)
    assert (result.verdict, message in result.message) == (verdict, True), result


def test_folder_needs_space_and_the_right_mode(tmp_path: Path) -> None:
    folder = tmp_path / "snapshots"
    assert folder_fits(folder, 1, private=True).verdict == "ok"
    assert not folder.exists()
    folder.mkdir(mode=0o755)
    assert folder_fits(folder, 1, private=True).fix == f"chmod 700 {folder}"
    assert folder_fits(folder, 1, private=False).verdict == "ok"
    assert folder_fits(folder, 2**80, private=False).fix == f"df -h {folder}"
    folder.chmod(0o777)
    assert folder_fits(folder, 1, private=False).fix == f"chmod go-w {folder}"


def test_another_program_of_the_same_name_is_found(tmp_path: Path) -> None:
    """golang-migrate installs a command with this name."""
    for name, text in (("other", "\x7fELF"), ("own", "#!/usr/bin/python\nfrom portkey_migrate.commands.cli.main import main\n")):
        (tmp_path / name).mkdir()
        (tmp_path / name / "migrate").write_text(text)
        (tmp_path / name / "migrate").chmod(0o755)
    other, own = tmp_path / "other", tmp_path / "own"
    assert first_on_path(f"{tmp_path}:{own}:{other}").verdict == "ok"
    assert first_on_path(f"{other}:{own}").fix == "portkey-migrate doctor"
    assert first_on_path(str(tmp_path)).verdict == "skip"


def test_warning_is_no_problem() -> None:
    findings = [Finding("a", ok("fine")), Finding("b", warn("only one copy", "cp a b")), Finding("c", block("broken", "mend c"))]
    assert Doctor(findings[:2]).problems == []
    *_, summary, next_command = Doctor(findings[:2]).blocks(wide=False)
    assert summary == Line("1 warning, no problem", prefix="! ")
    assert "migrate preflight" in next_command
    assert "migrate guard" in Doctor(findings[:2], is_finished=True).blocks(wide=False)[-1]
    assert Doctor(findings).problems == Doctor(findings).names() == ["c"]


@pytest.mark.parametrize(
    ("word", "output", "message"),
    [
        ("--set-json", "v3.9.4", "needs 3.10"),
        ("--skip-schema-validation", "v3.15.0", "needs 3.16"),
        ("oci://charts.example/a", "v3.7.0", "needs 3.8"),
        ("--wait", "Client: v2.17.0", "does not report its version: Client: v2.17.0"),
    ],
)
def test_helm_that_cannot_run_the_plan_blocks(tmp_path, repo, word, output, message):
    examined = examination(tmp_path, repo)
    examined.plan = replace(examined.plan, tasks={"a": Task("a", "run", commands=Commands((("helm", "install", word),)))})
    examined.connections.ports.run = lambda *_: CommandResult(0, output, "")
    (found,) = examined._helm()
    assert (found.result.verdict, message in found.result.message) == ("block", True)


@pytest.mark.parametrize(
    ("ran", "verdict"),
    [(CommandResult(127, "", "kubectl: not found"), "warn"), (CommandResult(0, '{"clientVersion": {"gitVersion": "v1.20.2"}}', ""), "ok")],
)
def test_any_kubectl_is_wanted_for_apps_although_no_task_uses_it(tmp_path, repo, ran, verdict):
    examined = examination(tmp_path, repo)
    examined.plan = replace(examined.plan, tasks={})
    examined.connections.ports.run = lambda *_: ran
    (found,) = examined._kubectl()
    assert (found.result.verdict, "dl.k8s.io" in found.result.fix) == (verdict, verdict == "warn")


def test_remedies_fit_a_mac(monkeypatch):
    monkeypatch.setattr("platform.system", lambda: "Darwin")
    monkeypatch.setattr("platform.machine", lambda: "arm64")
    assert kubectl_fits("", K3S).fix.endswith("/darwin/arm64/kubectl")
    assert helm_fits("", (3, 0)).fix.endswith(f"helm-{VERSIONS['helm'].has_run}-darwin-arm64.tar.gz")
    assert "timedatectl" not in same_clock(NOW, "Sat, 10 Jan 2026 08:01:00 GMT").fix


@pytest.mark.parametrize(("on_k3s", "verdicts"), [("v1.99.4+k3s1", ["warn"]), ("v1.33.9+k3s1", []), ("", [])])
def test_plan_with_an_older_kubernetes_than_k3s_is_a_warning(tmp_path, repo, on_k3s, verdicts):
    examined = replace(examination(tmp_path, repo), _versions={"source": on_k3s})
    assert [found.result.verdict for found in examined._kubernetes()] == verdicts
