"""Whole moves in the lab: who is told what, and what `migrate guard` finds afterwards."""

import json
import multiprocessing
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.commands.session import session
from portkey_migrate.core.cluster.names import fence_label
from portkey_migrate.core.model import Change, Fields, Ref
from portkey_migrate.journal import guard_file
from portkey_migrate.lab.worlds import catalog as worlds
from tests.support.lab_operator import REPO, LabOperator, canary, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")

NOTIFY = """
notify:
  family: [announcement, downtime, rollback]
  operator: [question, soak, problem]
"""
DAY = 86400.0
APP = ("app", "vaultwarden")
DEPLOYMENT = Ref("target", "Deployment", "vaultwarden", "vaultwarden")
CONTAINER = {"name": "vaultwarden", "ports": [{"name": "http", "containerPort": 8080}]}


@pytest.fixture
def lab(tmp_path: Path, server: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., LabOperator]]:
    """Starts a lab with notifications. The address of the channel `family` contains the lab's canary, as a token."""
    home = tmp_path / "home"
    shutil.copytree(REPO / "phases", home / "phases")
    shutil.copytree(REPO / "talos", home / "talos")
    with (home / "phases" / "migration.yaml").open("a") as file:
        file.write(NOTIFY)
    secret = tmp_path / "address"
    secret.write_text(f"ntfy://tk_{canary('portkey')}@{server.address}/family")
    secret.chmod(0o600)
    monkeypatch.setenv("OPERATOR_CHANNEL", f"ntfy://{server.address}/operator")
    with ExitStack() as stack:

        def start(world: str = "portkey") -> LabOperator:
            running = stack.enter_context(lab_operator(tmp_path, world, home=home))
            path = Path(running.lab.path).with_name("settings.yaml")
            settings = yaml.safe_load(path.read_text())
            settings["notify"] = {"family": f"file:{secret}", "operator": "env:OPERATOR_CHANNEL"}
            settings["alertmanager"] = {"url": f"http://{server.address}", "matchers": ["namespace={namespace}", "pod=~{app}-.*"]}
            path.write_text(yaml.safe_dump(settings))
            return running

        yield start


@pytest.fixture
def operator(lab: Callable[..., LabOperator]) -> LabOperator:
    return prepared(lab())


def run(operator: LabOperator, *argv: str, code: int = 0) -> str:
    result = operator.run_command(*argv)
    assert result.code == code, result.err
    return result.out


def prepared(operator: LabOperator) -> LabOperator:
    run(operator, "advance", "task", "vm-snapshots", "-y", "--confirm", "portkey")
    run(operator, "advance", *APP, "-y")
    return operator


def change(operator: LabOperator, ref: Ref, after: Fields) -> None:
    """Changes an object as another person would. In a process of its own, because the lab's time stands still while a client is connected."""

    def send() -> None:
        os.environ[session.LAB] = operator.lab.path
        with session.view(operator.home, operator.state, session.Options()) as viewer:
            cluster = viewer.connections.connect()[0][ref.system]
            cluster.send(Change(ref, {}, after), cluster.read(ref), f"test-{ref.kind}-{len(operator.results)}")

    process = multiprocessing.get_context("fork").Process(target=send)
    process.start()
    process.join()
    assert process.exitcode == 0


def test_users_are_told_about_a_move_and_its_rollback(operator: LabOperator, server: Any) -> None:
    run(operator, "advance", *APP, "-y")
    server.status = 403
    run(operator, "rollback", *APP, "-y")
    problem = "Not sent to family: '[simulation] vaultwarden is not available': the service refused the message or did not answer"
    assert problem.replace("[simulation] ", "") in operator.results[-1].err
    assert problem.replace("[simulation] ", "") in (operator.state / "log.jsonl").read_text()
    run(operator, "rollback", *APP, "--to", "planned", "-y")  # nothing that users notice
    assert server.titles == [
        "[simulation] vaultwarden is not available",
        "[simulation] vaultwarden is available again",
        "[simulation] vaultwarden is not available",
        "[simulation] vaultwarden is available again",
        "[simulation] The move of vaultwarden was undone",
    ]
    assert {message["topic"] for message in server.messages} == {"family"}
    assert server.messages[0]["message"] == (
        "The downtime began at 17:36. It should be back by 17:40. You can read passwords in the phone app, but not save new ones for about 3 minutes."
    )
    assert not any(word in str(server.messages) for word in ("K3s", "Talos", "cluster", "Pod", "quiesced"))
    silence, extended, *_ = server.silences
    assert [(matcher["name"], matcher["value"], matcher["isRegex"]) for matcher in silence["matchers"]] == [
        ("namespace", "vaultwarden", False),
        ("pod", "vaultwarden-.*", True),
    ]
    assert extended["id"] == "silence-1"
    for argv in (["report", "-o", "html"], ["announce"], ["guard"], ["status", *APP]):
        run(operator, *argv)
    secret = canary("portkey")
    assert f"Bearer tk_{secret}" in server.logins  # it was used
    assert operator.leaks(secret) == []
    assert secret not in json.dumps([server.messages, server.silences])


def test_users_are_told_which_apps_a_drained_machine_restarts(lab: Callable[..., LabOperator], server: Any) -> None:
    """The same apps that the lab's users could not reach."""
    operator = lab("portkey-start")
    for task in ("k3s-etcd-snapshot", "pause-k3s-reboots", "vm-snapshots"):
        run(operator, "advance", "task", task, "-y", "--confirm", "portkey")
    run(operator, "advance", "node", "metal2", "--to", "drained", "-y")
    down = [app for app in ("speedtest", "pairdrop", "excalidraw", "vaultwarden") if operator.lab.ask("outages", app=app)]
    assert [(message["title"], message["message"]) for message in server.messages] == [
        ("[simulation] excalidraw restarts", "Not available for a moment, usually for less than a minute: excalidraw.")
    ]
    assert down == ["excalidraw"]


def test_rollback_after_an_update_needs_more_than_yes(lab: Callable[..., LabOperator], monkeypatch: pytest.MonkeyPatch) -> None:
    """The old version may not be able to read what the new one has written."""
    make = worlds.make

    def declining(name: str, seed: int) -> Any:
        world = make(name, seed)
        world.operator.confirms_typed = False
        return world

    monkeypatch.setattr(worlds, "make", declining)
    operator = prepared(lab())
    run(operator, "advance", *APP, "-y")
    change(operator, DEPLOYMENT, {"spec.template.spec.containers": [{**CONTAINER, "image": "vaultwarden/server:next"}]})
    assert "the answer was no" in operator.run_command("rollback", *APP, "-y").err
    run(operator, "rollback", *APP, "--confirm", "portkey")


def test_service_that_hangs_does_not_change_the_downtime(operator: LabOperator, server: Any, tmp_path: Path) -> None:
    """The same move in an equal lab, once without notifications and once with a service that accepts requests and never answers."""
    (tmp_path / "plain").mkdir()
    with lab_operator(tmp_path / "plain", home=operator.home) as plain:
        run(plain, "advance", "task", "vm-snapshots", "-y", "--confirm", "portkey")
        run(plain, "advance", *APP, "-y")
        run(plain, "advance", *APP, "-y")
        (expected,) = plain.lab.ask("outages", app="vaultwarden")
    server.answers.clear()
    run(operator, "advance", *APP, "-y")
    assert "Not sent to family" in operator.results[-1].err
    assert "Alerts are not silenced" in operator.results[-1].err
    assert operator.lab.ask("outages", app="vaultwarden") == [expected]
    assert expected["api_calls"] > 0


def test_two_guards_do_not_run_at_once(tmp_path: Path) -> None:
    with guard_file.locked(tmp_path) as first, guard_file.locked(tmp_path) as second:
        assert (first, second) == (True, False)
    with guard_file.locked(tmp_path) as free:
        assert free


def test_guard_tells_each_finding_once(operator: LabOperator, server: Any) -> None:
    operator.wait(6 * DAY)
    run(operator, "guard")
    assert server.titles == ["[simulation] Planned maintenance: Sat 17 Jan, 14:00 to 18:00"]
    assert "vaultwarden: You can read passwords in the phone app" in server.messages[0]["message"]
    assert run(operator, "guard") == ""
    operator.wait(DAY)
    run(operator, "advance", "task", "vm-snapshots", "-y")
    run(operator, "advance", *APP, "-y")
    server.messages.clear()
    assert run(operator, "guard") == ""

    change(operator, DEPLOYMENT, {"spec.replicas": 0})
    operator.wait(60)
    assert "vaultwarden does not work after its move" in run(operator, "guard", code=9)
    assert run(operator, "guard", code=9) == ""  # it is still wrong, but nothing is new
    change(operator, DEPLOYMENT, {"spec.replicas": 1})
    operator.wait(60)
    assert run(operator, "guard") == ""

    assert "A rollback can lose data" not in run(operator, "status", *APP)
    change(operator, DEPLOYMENT, {"spec.template.spec.containers": [{**CONTAINER, "image": "vaultwarden/server:next"}]})
    assert "vaultwarden has a new image on Talos" in run(operator, "guard")
    assert "A rollback can lose data since" in run(operator, "status", *APP)

    change(operator, DEPLOYMENT, {"spec.replicas": 0})  # a finding that returns is told again
    operator.wait(60)
    change(operator, Ref("source", "Application", "argocd", "vaultwarden"), {"spec.syncPolicy.automated": {"selfHeal": True}})
    assert "Automatic sync of vaultwarden is on again on K3s" in run(operator, "guard", code=9)
    change(operator, Ref("source", "Namespace", "", "vaultwarden"), {"metadata.labels": {fence_label("vaultwarden"): "open"}})
    operator.wait(7 * DAY)
    last = run(operator, "guard", code=9)
    assert "vaultwarden runs on K3s again" in last
    assert "The soak of vaultwarden is over" in last
    assert run(operator, "guard", code=9) == ""
    assert [title.removeprefix("[simulation] ") for title in server.titles] == [
        "vaultwarden does not work after its move",
        "vaultwarden has a new image on Talos",
        "vaultwarden does not work after its move",
        "Automatic sync of vaultwarden is on again on K3s",
        "The soak of vaultwarden is over",
        "Pod starts of vaultwarden are allowed again on K3s",
        "vaultwarden runs on K3s again",
    ]
