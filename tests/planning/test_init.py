"""The command `migrate init`, in the lab and without a cluster."""

import json
import os
import re
import subprocess
import sys
import zipfile
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.rehearsal import lab_session
from portkey_migrate.commands.report.drawing.pages import Command
from portkey_migrate.commands.report.init import InitPage
from portkey_migrate.commands.session import init, plan_folder
from portkey_migrate.commands.session.prompts import Options
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core import soaks
from portkey_migrate.core.errors import Usage, WrongCluster
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.planning.home import Home, changes
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.systems.kube.helm_values import ChartValues
from portkey_migrate.systems.settings import KubeContext, Settings, load_settings
from tests.support.homes import answer, home_with_objects, load, write
from tests.support.lab_operator import canary, lab_operator
from tests.support.manifests import manifest, workload

MAX_CALLS = len(KINDS) + 5  # for each cluster: one for each kind, and a few for the list of kinds


@pytest.mark.world("fork", "subprocess", "sleep")
def test_plan_is_written_without_changing_the_clusters(tmp_path: Path) -> None:
    folder = tmp_path / "Our Home"
    folder.mkdir()
    with lab_operator(tmp_path, "attic", folder) as operator:
        before, calls = operator.lab.ask("fingerprint"), operator.lab.ask("stats")["api_calls"]
        missing = operator.run_command("preflight")
        assert (missing.code, "migrate init" in missing.err) == (2, True), missing
        first = operator.run_command("init")
        assert first.code == 0, first
        assert operator.lab.ask("stats")["api_calls"] - calls <= 2 * MAX_CALLS
        written = {file: file.read_text() for file in folder.rglob("*.yaml")}
        assert {"phases/migration.yaml", "phases/apps.yaml", "phases/0-ready.yaml"} <= {str(file.relative_to(folder)) for file in written}
        assert "\n  trial: run #" in written[folder / "phases" / "apps.yaml"]
        assert "name: our-home" in written[folder / "phases" / "migration.yaml"]
        again = operator.run_command("init", "-o", "json")
        assert {file: file.read_text() for file in folder.rglob("*.yaml")} == written
        assert json.loads(again.out)["changes"] == []
        assert operator.lab.ask("fingerprint") == before
        secret = canary("attic")
        assert not operator.leaks(secret)
        assert not any(secret in text for text in written.values())


@pytest.mark.world("fork", "subprocess", "sleep")
def test_owner_of_one_machine_is_led_to_the_plan_for_an_evening(tmp_path):
    folder = tmp_path / "home"
    folder.mkdir()
    evening = ("init", "--strategy", "all-at-once")
    with lab_operator(tmp_path, "solo", folder) as operator:
        for command in (("init",), evening):
            assert "migrate init --replan --strategy all-at-once" in operator.run_command(*command).out
        assert operator.run_command(*evening, "--replan").code == 0
        for command in (("init",), evening, ("init", "--replan")):
            result = operator.run_command(*command)
            assert result.code == 0
            assert "--strategy" not in result.out
    assert (folder / "phases" / "1-all-at-once.yaml").exists()


@pytest.mark.world("fork", "subprocess", "sleep")
def test_duration_is_that_of_the_written_plan(tmp_path: Path) -> None:
    """`init` counts its waves, because a plan with open questions cannot be loaded."""
    (folder := tmp_path / "home").mkdir()
    with lab_operator(tmp_path, "attic", folder) as operator:
        announced = json.loads(operator.run_command("init", "-o", "json").out)["durationSeconds"]
    answer(folder)
    assert 0 < announced == soaks.seconds_left(soaks.timeline(load(folder)), {}, datetime.fromtimestamp(0, UTC))


@pytest.mark.world("fork", "subprocess", "sleep")
def test_later_run_compares_with_the_plan_and_changes_nothing(tmp_path: Path) -> None:
    folder = tmp_path / "home"
    folder.mkdir()
    with lab_operator(tmp_path, "attic", folder) as operator:
        assert operator.run_command("init").code == 0
        apps, seen = folder / "phases" / "apps.yaml", operator.state / "seen.json"
        complete = apps.read_text()
        apps.write_text(re.sub(r"^  notes:.*?(?=^  photos:)", "", complete, flags=re.DOTALL | re.MULTILINE))  # as if notes had been installed later
        result = operator.run_command("init")
        assert "new app notes" in result.out, result
        assert "    method: copy" in result.out
        assert "notes:" not in apps.read_text()
        apps.write_text(complete)
        assert json.loads(operator.run_command("init", "-o", "json").out)["changes"] == []
        seen.unlink()  # as in another checkout of the plan
        apps.write_text(re.sub(r"^  notes:", "  diary:", complete, flags=re.MULTILINE))
        without = json.loads(operator.run_command("init", "-o", "json").out)
        assert without["changes"] == ["new app notes", "app diary is gone"]


@pytest.fixture
def init_with_a_chart_in_git(tmp_path, monkeypatch):
    """Runs `init` for a K3s whose Application `devices` has its chart in the checkout. Returns the phases and the `repo` of the settings."""
    node = manifest("Node//box", status={"nodeInfo": {"kubeletVersion": "v1.34.3+k3s1"}})
    application = manifest("Application/argocd/devices", {"source": {"path": "devices"}})
    agent = workload("DaemonSet/devices/agent", image="longhornio/longhorn-manager", labels={"argocd.argoproj.io/instance": "devices"})
    home = replace(home_with_objects([node, application, agent]), values_on_k3s=lambda _: ChartValues({}))
    (tmp_path / "checkout/devices").mkdir(parents=True)
    (tmp_path / "checkout/devices/Chart.yaml").write_text("name: devices")
    monkeypatch.setattr(init, "_read", lambda *_: home)
    monkeypatch.setattr(init, "_notice_other_migration", lambda *_: None)

    def run(repo="", settings=None):
        file, context = tmp_path / "settings.yaml", SimpleNamespace(name="k3s", kubeconfig="config")
        kube = SimpleNamespace(kubectl=lambda: ["kubectl", "--context", "k3s"])
        connections = SimpleNamespace(plan=home, settings=Settings(str(file), settings or {}), context=lambda _: context, kube=lambda _: kube)
        monkeypatch.setattr(init, "_connect", lambda *_: connections)
        init.init(tmp_path, tmp_path / "state", Options(), init.Request("home", repo))
        return "".join(phase.read_text() for phase in tmp_path.glob("phases/*")), yaml.safe_load(file.read_text()).get("repo")

    return run


def test_first_run_gets_the_checkout_and_remembers_it(init_with_a_chart_in_git, tmp_path):
    checkout = str(tmp_path / "checkout")
    phases, remembered = init_with_a_chart_in_git(checkout)
    assert ("{repo}/devices" in phases, remembered) == (True, checkout)


@pytest.mark.parametrize(("folder", "error"), [("typo", "is not a directory"), ("checkout", "name another checkout")])
def test_wrong_checkout_is_refused_before_anything_is_written(init_with_a_chart_in_git, tmp_path, folder, error):
    with pytest.raises(Usage, match=error):
        init_with_a_chart_in_git(str(tmp_path / folder), settings={"repo": "/other"})
    assert not (tmp_path / "phases").exists()


def test_app_is_found_in_the_plan_as_a_part_of_another(home_of: Callable[[str], Home], tmp_path: Path) -> None:
    (tmp_path / "phases").mkdir()
    (tmp_path / "phases" / "apps.yaml").write_text(
        "apps: {writing: {select: [{namespace: notes}, {namespace: feeds}]}, blog: {}, photos: {method: {decide: [copy]}}}"
    )
    result = init._compare(home_of("attic"), tmp_path, tmp_path / "state", "")
    assert (result.changes, result.entries, result.compares_apps_only) == ([], [], True)


def test_plan_that_is_not_complete_is_linted_next(home_of: Callable[[str], Home], tmp_path: Path) -> None:
    write(home_of("attic"), tmp_path)
    apps = tmp_path / "phases" / "apps.yaml"
    apps.write_text(apps.read_text().replace("method: copy", "method: { decide: [copy, stateless] }", 1))
    result = init._compare(home_of("attic"), tmp_path, tmp_path / "state", "")
    assert (result.changes, result.undecided) == ([], 1)
    assert InitPage(result).blocks(wide=False)[-1] == Command("migrate preflight", "lists 1 value for you to decide")


@pytest.mark.parametrize(("before", "found"), [({"folders": []}, ["photos: new directory /srv/photos"]), ({}, [])])
def test_new_folder_of_an_app_is_a_change(before: dict[str, list[str]], found: list[str]) -> None:
    """`{}`: an earlier version did not record them."""
    app = {"hosts": [], "workloads": [], "volumes": {}, "folders": ["/srv/photos"]}
    old = {name: value for name, value in app.items() if name != "folders"} | before
    assert list(changes({"machines": [], "apps": {"photos": old}}, {"machines": [], "apps": {"photos": app}})) == found


def test_later_run_says_that_talos_runs_now(home_of: Callable[[str], Home], tmp_path: Path) -> None:
    """The plan was written before, so it creates Talos."""
    home = home_of("attic")
    write(replace(home, target=None), tmp_path)
    found = init._compare(home, tmp_path, tmp_path / "state", "").changes or ()
    assert [change.partition(".")[0] for change in found] == ["Talos is running now"]


@pytest.mark.parametrize("name", ["../evil", "My Home", "a" * 64])
def test_name_that_no_plan_can_have_is_refused_before_anything_is_written(tmp_path: Path, name: str) -> None:
    with pytest.raises(Usage, match="cannot be the name of a plan"):
        init.init(tmp_path, tmp_path / "state", Options(), init.Request(name))
    assert not list(tmp_path.iterdir())


def test_example_is_the_shipped_plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, repo: Path, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["init", "--example"]) == 0
    assert "migrate lab up" in capsys.readouterr().out.splitlines()[-1]
    assert load_plan(tmp_path).hash == load_plan(repo).hash
    assert main(["init", "--example"]) == 2
    assert "already has a plan" in capsys.readouterr().err


def test_example_for_one_evening_has_the_same_apps_and_machines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, repo: Path) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["init", "--example", "all-at-once"]) == 0
    plan, shipped = load_plan(tmp_path), load_plan(repo)
    assert plan.all_at_once is not None
    assert (plan.apps.keys(), plan.nodes.keys()) == (shipped.apps.keys(), shipped.nodes.keys())
    assert all(plan.phase_of(subject) for subject in [*(f"app/{name}" for name in plan.apps), *(f"node/{name}" for name in plan.nodes)])


def test_phases_with_other_files_are_not_overwritten(tmp_path: Path) -> None:
    (tmp_path / "phases").mkdir()
    (tmp_path / "phases" / "notes.md").write_text("Begin on Saturday")
    with pytest.raises(Usage, match="has files, but no plan"):
        plan_folder.write_new(tmp_path, {"phases/apps.yaml": "", "talos/namespaces.yaml": ""})
    assert [path.name for path in tmp_path.rglob("*")] == ["phases", "notes.md"]


@pytest.mark.world("subprocess")
def test_installed_package_contains_the_example(tmp_path: Path, repo: Path) -> None:
    environment = {**os.environ, "PYTHONWARNINGS": "ignore"}
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(tmp_path)], cwd=repo, env=environment, check=True)
    names = zipfile.ZipFile(next(tmp_path.glob("*.whl"))).namelist()
    shipped = [f"{folder}/{file.name}" for folder in ("phases", "talos") for file in (repo / folder).iterdir()]
    assert {f"portkey_migrate/example/{name}" for name in shipped} <= set(names)


def test_cluster_that_is_not_k3s_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class Connections:
        plan = SimpleNamespace(name="home")

        def context(self, side: str) -> Any:
            return type("Context", (), {"name": "admin@talos"})

    talos = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "cellar"}, "status": {"nodeInfo": {"kubeletVersion": "v1.35.0"}}}
    monkeypatch.setattr(init, "_connect", lambda *_: Connections())
    monkeypatch.setattr(init, "_read", lambda *_: Home("home", "UTC", Contents({"Node": [talos]})))
    with pytest.raises(WrongCluster, match="admin@talos is not K3s") as error:
        init.init(tmp_path, tmp_path / "state", Options(), init.Request())
    assert error.value.hint == "kubectl config get-contexts"
    assert not list(tmp_path.iterdir())


def test_lab_starts_without_a_plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    """So that `migrate init` can be tried in an empty folder."""
    folders = []

    def up(*, world: str, seed: int, folder: Path) -> dict[str, str]:
        folders.append(folder)
        return {"PORTKEY_MIGRATE_LAB": "/tmp/lab.sock"}  # noqa: S108 (nothing opens it)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(lab_session, "up", up)
    assert main(["lab", "up", "--world", "attic"]) == 0
    assert folders == [tmp_path]
    assert "Next: migrate init" in capsys.readouterr().err  # as with `eval`
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    assert main(["lab", "up", "--world", "attic"]) == 0
    assert "Run the two export lines, then:" in capsys.readouterr().err


def test_contexts_are_remembered_for_the_next_commands(tmp_path: Path) -> None:
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text("current-context: home\ncontexts: [{name: home}, {name: talos}]\n")
    kubeconfig.chmod(0o600)
    environment = {"HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)}
    settings = load_settings("home", Options(), environ=environment)
    assert settings.current_context == "home"
    contexts = load_settings("home", Options(source_context="home", target_context="talos"), environ=environment).contexts()
    assert settings.remember(contexts)
    del environment["KUBECONFIG"]
    again = load_settings("home", Options(), environ=environment)
    assert {side: context.name for side, context in again.contexts().items()} == {"source": "home", "target": "talos"}
    assert Path(again.path).stat().st_mode & 0o077 == 0
    assert not again.remember(contexts)


def test_contexts_are_added_to_settings_that_exist(tmp_path: Path) -> None:
    """`proxmox` is often written before the first `migrate init`, and the context of Talos is known later than that of K3s."""
    file = tmp_path / ".config" / "portkey-migrate" / "home.yaml"
    file.parent.mkdir(parents=True)
    contexts = {side: KubeContext("/kubeconfig", side) for side in ("source", "target")}

    def remember(text: str) -> str:
        file.write_text(text)
        load_settings("home", Options(), environ={"HOME": str(tmp_path)}).remember(contexts)
        return file.read_text()

    own = "# mine\nrepo: ~/cluster\nsource: {context: old}"
    assert remember(own) == f"{own}\ntarget:\n  kubeconfig: /kubeconfig\n  context: target\n"
    for complete in ("{repo: ~/cluster}\n", "source: {context: a}\ntarget: {context: b}\n"):
        assert remember(complete) == complete


@pytest.mark.world("fork", "subprocess", "sleep")
def test_written_tasks_install_what_talos_lacks(tmp_path: Path) -> None:
    """Here Talos has nothing but itself."""
    world, folder = tmp_path / "bare.yaml", tmp_path / "bare"
    world.write_text("like: attic\nname: bare\nclusters: {target: {products: [talos], flux: null}}\n")
    folder.mkdir()
    with lab_operator(tmp_path, str(world), folder) as operator:
        assert operator.run_command("init").code == 0
        tasks = [name for name, task in load(folder).tasks.items() if task.commands.run]
        assert tasks[0] == "allow-host-access"
        assert {"install-metallb", "install-local-path-provisioner"} < set(tasks)
        assert "copy-platform" in load(folder).tasks
        for name in tasks:
            result = operator.run_command("advance", "task", name, "-y", "--confirm", "bare")
            assert result.code == 0, result
