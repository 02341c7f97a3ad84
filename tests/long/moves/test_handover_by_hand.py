"""The commands of a rollback runbook, run by an operator after `migrate` ended during the outage."""

import json
import os
import re
import shlex
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
import yaml

from portkey_migrate.commands.rehearsal import lab_session, processes
from portkey_migrate.lab.connection.client import Lab
from portkey_migrate.lab.objects.kinds import KINDS
from tests.releases import outcomes, replay

pytestmark = [pytest.mark.world("subprocess"), pytest.mark.world("fork")]
HOME = Path(__file__).parents[3]
SEED = 11
RESOURCES = {f"{kind.resource}.{kind.group}" if "." in kind.group else kind.resource: kind for kind in KINDS.values()}


@pytest.fixture
def lab_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A folder with the plan and a running lab. The environment variables of the lab are set."""
    (tmp_path / "phases").symlink_to(HOME / "phases")
    for name, value in lab_session.up(world="portkey", seed=SEED, folder=tmp_path).items():
        monkeypatch.setenv(name, value)
    processes.import_modules()
    yield tmp_path
    lab_session.down()


def run_migrate(lab_folder: Path, *argv: str) -> processes.CommandResult:
    return processes.start((*argv, "-y", "--no-input"), lab_folder, _state(), os.environ["PORTKEY_MIGRATE_LAB"], folder=lab_folder / "said").wait()


def _state() -> Path:
    return Path(os.environ["PORTKEY_MIGRATE_STATE"])


def _move_to(lab_folder: Path, to: str) -> None:
    """Move the app to a state inside the outage. After that, no `migrate` process runs."""
    assert run_migrate(lab_folder, "advance", "task", "vm-snapshots", "--confirm", "portkey").code == 0
    assert run_migrate(lab_folder, "advance", "app", "vaultwarden").code == 0
    assert run_migrate(lab_folder, "advance", "app", "vaultwarden", "--to", to).code == 0


def _commands(runbook: str) -> list[list[str]]:
    """The commands of the steps, from top to bottom. Their script needs the real kubectl, and runs in tests/e2e/areas/rollbacks/test_runbook.py."""
    lines = [line for block in re.findall(r"   ```\n(.*?)```", runbook, re.DOTALL) for line in block.splitlines() if line.strip()]
    lines = [line.removesuffix(" &&") for line in lines if not line.startswith("   sh rollback-")]
    return [shlex.split(command) for line in lines for command in line.split(" && ")]


def _run_command(argv: list[str]) -> str:
    """Run a command of the runbook against the lab."""
    lab = Lab(os.environ["PORTKEY_MIGRATE_LAB"])
    try:
        if argv[0] != "kubectl":
            result = lab.run(argv, 60.0)
            assert result.code == 0, f"{shlex.join(argv)}: {result.stderr}"
            return str(result.stdout)
        return _kubectl(lab, argv)
    finally:
        lab.connection.tell({"do": "bye"})
        lab.connection.close()


def _kubectl(lab: Lab, argv: list[str]) -> str:
    """Send the request that kubectl would send. Only the commands of the runbook are supported."""
    words, options = [], {}
    rest = iter(argv[1:])
    for word in rest:
        if word in ("--overwrite", "--"):
            continue
        if word.startswith("-"):
            name, has_value, value = word.partition("=")
            options[name] = value if has_value else next(rest)
        else:
            words.append(word)
    verb, resource, *names = words
    argument, _, named = resource.partition("/")
    kind = RESOURCES[argument]
    path = (f"/apis/{kind.group}/{kind.version}" if kind.group else f"/api/{kind.version}") + (
        f"/namespaces/{options['-n']}" if kind.namespaced else ""
    )
    if selector := options.get("--selector"):
        found = _send(lab, options["--context"], "GET", f"{path}/{kind.resource}?labelSelector={quote(selector)}")
        labels = dict(name.split("=") if "=" in name else (name.removesuffix("-"), None) for name in names)
        for item in json.loads(found)["items"] if verb == "label" else ():
            _send(lab, options["--context"], "PATCH", f"{path}/{kind.resource}/{item['metadata']['name']}", {"metadata": {"labels": labels}})
        return found
    path += f"/{kind.resource}/{quote(named or names[0])}"
    match verb:
        case "get":
            return _send(lab, options["--context"], "GET", path)
        case "scale":
            return _send(lab, options["--context"], "PATCH", path + "/scale", {"spec": {"replicas": int(options["--replicas"])}})
        case "patch":
            return _send(lab, options["--context"], "PATCH", path, json.loads(options["-p"]))
        case "delete":
            return _send(lab, options["--context"], "DELETE", path)
    raise AssertionError(f"this test does not support kubectl {verb}")


def _send(lab: Lab, context: str, method: str, path: str, body: Any = None) -> str:
    config = yaml.safe_load(Path(os.environ["PORTKEY_MIGRATE_LAB"]).with_name("kubeconfig").read_text())
    users = {entry["name"]: entry["user"]["token"] for entry in config["users"]}
    token = users[next(entry["context"]["user"] for entry in config["contexts"] if entry["name"] == context)]
    connection = HTTPConnection(f"{context}.lab")
    connection.sock = lab.transport.connect(f"{context}.lab", 6443, 10.0)
    headers = {"Authorization": f"Bearer {token}", "User-Agent": "kubectl/v1.35.0", "Content-Type": "application/merge-patch+json"}
    connection.request(method, path, json.dumps(body) if body is not None else None, headers)
    response = connection.getresponse()
    text = response.read().decode()
    assert response.status < 300 or (method == "GET" and response.status == 404), f"{method} {path}: {text[:300]}"
    return text


def _run_runbook(runbook: str) -> None:
    for argv in _commands(runbook):
        _run_command(argv)
        lab_session.wait(1)
    lab_session.wait(90)


def _is_served_by(side: str) -> bool:
    return any(line.startswith("vaultwarden") and side in line for line in lab_session.users())


@pytest.mark.parametrize(("verb", "code"), [("advance", 6), ("rollback", 0)])
def test_runbook_from_the_outage_restores_the_source(lab_folder: Path, verb: str, code: int) -> None:
    """No write is lost. The next command finds the state `prepared`."""
    _move_to(lab_folder, "transferred")
    runbook = (_state() / "undo" / "app-vaultwarden.md").read_text()
    lab_session.wait(30)
    _run_runbook(runbook)
    assert _is_served_by("K3s")
    result = run_migrate(lab_folder, verb, "app", "vaultwarden")
    assert result.code == code, result.err
    app = next(candidate for candidate in lab_session.verdict()["apps"] if candidate["name"] == "vaultwarden")
    assert (app["state"], app["serves"], app["lost_writes"], app["double_writer_seconds"]) == ("prepared", "source", 0, 0)


def test_partly_followed_runbook_is_completed_by_a_rollback(lab_folder: Path) -> None:
    """Only the fence on K3s was opened by hand. To continue the move would start the app on both clusters."""
    _move_to(lab_folder, "transferred")
    commands = _commands((_state() / "undo" / "app-vaultwarden.md").read_text())
    _run_command(next(argv for argv in commands if "patch" in argv and any("fence" in word for word in argv)))
    result = run_migrate(lab_folder, "advance", "app", "vaultwarden")
    assert result.code == 6, result.err
    assert "was undone outside of `migrate`" in result.err
    app = next(candidate for candidate in lab_session.verdict()["apps"] if candidate["name"] == "vaultwarden")
    assert (app["state"], app["serves"], app["lost_writes"], app["double_writer_seconds"]) == ("prepared", "source", 0, 0)


def test_runbook_after_the_switchover_keeps_the_writes_on_the_target(lab_folder: Path) -> None:
    _move_to(lab_folder, "routed")
    lab_session.wait(60)
    for argv in _commands((_state() / "undo" / "app-vaultwarden.md").read_text()):
        _run_command(argv)
        lab_session.wait(20)  # the operator checks the result before the next command
    lab_session.wait(90)
    assert _is_served_by("K3s")
    app = next(candidate for candidate in lab_session.verdict()["apps"] if candidate["name"] == "vaultwarden")
    assert (app["serves"], app["lost_writes"], app["double_writer_seconds"]) == ("source", 0, 0)
    refusal = run_migrate(lab_folder, "advance", "app", "vaultwarden")
    assert (refusal.code, "runs on K3s again" in refusal.err) == (3, True)


def test_app_without_data_is_not_committed_after_its_runbook(lab_folder: Path) -> None:
    assert run_migrate(lab_folder, "advance", "app", "speedtest", "--to", "protected", "--confirm", "portkey").code == 0
    for argv in _commands((_state() / "undo" / "app-speedtest.md").read_text()):
        _run_command(argv)
        lab_session.wait(20)
    lab_session.wait(3 * 24 * 3600)
    refusal = run_migrate(lab_folder, "advance", "app", "speedtest")
    assert (refusal.code, "runs on K3s again" in refusal.err) == (3, True)
    assert run_migrate(lab_folder, "rollback", "app", "speedtest").code == 0


def test_copy_of_a_release_gets_a_new_runbook_and_is_not_copied_over_afterwards(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The lab has no `kubectl exec`, so the operator only stops the app on Talos and starts it on K3s."""
    with replay.operator_at(replay.Point("1ea84a22", "copy", "protected"), tmp_path, monkeypatch) as operator:
        monkeypatch.setenv("PORTKEY_MIGRATE_LAB", str(operator.lab.path))
        assert "an earlier release" in outcomes.run(operator, "rollback", "app", "notes", "--dry-run").out
        outcomes.run(operator, "advance", "app", "notes", "--to", "protected", "-y")
        runbook = (operator.state / "undo" / "app-notes.md").read_text()
        assert "sh rollback-app-notes.sh copy-back notes notes" in runbook

        for argv in _commands(runbook):
            if {"patch", "scale", "label"}.intersection(argv):
                _run_command(argv)
                operator.wait(20)

        advice = " ".join(operator.run_command("guard").out.split())
        assert "rolled it back by hand, record that with `migrate rollback app notes --without-copy`" in advice
        refusal = operator.run_command("rollback", "app", "notes", "-y")
        assert (refusal.code, "--without-copy" in refusal.err) == (3, True), refusal.err
        recorded = outcomes.run(operator, "rollback", "app", "notes", "--without-copy", "--confirm", "attic")
        assert "pm-to-notes@source stays" not in recorded.out + recorded.err
        assert operator.states()["app/notes"] == "prepared"
        assert "Unless you have done that by hand" in outcomes.run(operator, "status", "app", "notes", "-o", "json").out
