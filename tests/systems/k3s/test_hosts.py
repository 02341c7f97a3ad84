"""The commands on the machines of K3s. Each runs in a real shell, with the folders of a test instead of /var, /etc and /run."""

import hashlib
import json
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.commands.session import connections
from portkey_migrate.commands.session.connections import Connections, Systems
from portkey_migrate.core.errors import Blocked, NoReply, SendRefused, Unreachable, Usage
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.systems.k3s.hosts import Hosts, over_guest_agent, over_ssh
from portkey_migrate.systems.k3s.snapshot_copies import SnapshotCopies
from portkey_migrate.systems.settings import Settings

MACHINE, KEY = "metal2@192.168.0.13", "pm-1a2b-7"
UNIT, DATABASE = Ref("hosts", "Unit", MACHINE, "k3s.service"), Ref("hosts", "Database", MACHINE, KEY)
SNAPSHOT, COPY = Ref("hosts", "EtcdSnapshot", MACHINE, KEY), Ref("hosts", "SnapshotCopy", MACHINE, KEY)
JOIN = Change(DATABASE, None, {"aside": True}, {"server": "192.168.0.12", "service": {}})
SSH = ("ssh", "root@{address}")

#: Imitates `systemctl` with one file for each property, and `k3s etcd-snapshot`.
SYSTEMCTL = """#!/bin/sh
echo "$*" >>"$STATE/calls"
case $1 in
  is-active) cat "$STATE/active" ;;
  list-unit-files) echo 'k3s.service enabled enabled' ;;
  show) [ "$2" = k3s.service ] || { for unit; do case $unit in *.*) printf 'Id=%s\\nLoadState=not-found\\n\\n' "$unit" ;; esac; done; exit; }
        printf 'Id=k3s.service\\nLoadState=loaded\\nActiveState=%s\\nUnitFileState=enabled\\nRestart=always\\n' "$(cat "$STATE/active")"
        echo 'ExecStart={ path=k3s ; argv[]=k3s server ; ignore_errors=no ; pid=0 }' ;;
esac
"""
K3S = """#!/bin/sh
folder="$STATE/var/lib/rancher/k3s/server/db/snapshots"
case $2 in
  save) mkdir -p "$folder" && printf %s "a database" >"$folder/$4-metal2-1768032000" ;;
  list) cat "$STATE/list.json" ;;
esac
"""


@dataclass
class Machine:
    """Runs the last word of an ssh command in a shell."""

    folder: Path
    commands: list[Sequence[str]] = field(default_factory=list)
    code: int | None = None  # instead of running the command

    def __post_init__(self) -> None:
        (self.folder / "bin").mkdir()
        for name, text in (("systemctl", SYSTEMCTL), ("k3s", K3S)):
            (self.folder / "bin" / name).write_text(text)
            (self.folder / "bin" / name).chmod(0o755)
        self.server = self.folder / "var/lib/rancher/k3s/server"
        (self.server / "db").mkdir(parents=True)
        (self.server / "db" / "state").write_text("old member")
        (self.server / "token").write_text("K10canary::server:secret\n")
        (self.folder / "active").write_text("inactive\n")

    def __call__(self, argv: Sequence[str], timeout: float, stdin: str = "") -> CommandResult:
        self.commands.append(argv)
        if self.code is not None:
            return CommandResult(self.code, "", "reason")
        line = argv[-1]
        for folder in ("/var/lib", "/etc/rancher", "/run/systemd"):
            line = (
                line.replace(f" {folder}", f" {self.folder}{folder}")
                .replace(f">{folder}", f">{self.folder}{folder}")
                .replace(f"={folder}", f"={self.folder}{folder}")
            )
        env = {"PATH": f"{self.folder}/bin:/usr/bin:/bin", "STATE": str(self.folder)}
        ran = subprocess.run(["sh", "-c", line], capture_output=True, text=True, env=env, check=False)
        return CommandResult(ran.returncode, ran.stdout, ran.stderr)

    def hosts(self) -> Hosts:
        return Hosts(over_ssh(self, SSH), lambda _: None, SnapshotCopies(self.folder / "copies"))


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


@pytest.mark.world("subprocess")
def test_database_is_moved_aside_and_k3s_joins_through_another_server(machine: Machine) -> None:
    """The same command again changes nothing, also after K3s has made a new database."""
    hosts = machine.hosts()
    assert hosts.read(DATABASE) == Observation(None)
    hosts.send(JOIN, Observation(None), "9.1#1")
    assert JOIN.compare(hosts.read(DATABASE)) == "after"
    config = (machine.folder / "etc/rancher/k3s/config.yaml.d/zz-portkey-migrate.yaml").read_text()
    assert config.splitlines() == [
        "server: https://192.168.0.12:6443",
        f"token-file: {machine.folder}/var/lib/rancher/k3s/server/token",
        "cluster-init: false",
    ]
    (machine.server / "db").mkdir()
    (machine.server / "db" / "state").write_text("new member")
    hosts.send(JOIN, Observation(None), "9.1#2")
    assert (machine.server / "db" / "state").read_text() == "new member"
    assert (machine.server / f"db.{KEY}" / "state").read_text() == "old member"


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("state", ["active", "activating", "deactivating"])
def test_database_of_a_running_k3s_is_not_touched(machine: Machine, state: str) -> None:
    """A delayed duplicate could arrive after K3s was started."""
    (machine.folder / "active").write_text(state)
    with pytest.raises(SendRefused, match="K3s is running"):
        machine.hosts().send(JOIN, Observation(None), "9.1#1")
    assert (machine.server / "db" / "state").read_text() == "old member"
    assert not (machine.folder / "etc").exists()


@pytest.mark.world("subprocess")
def test_unit_is_read_and_changed(machine: Machine) -> None:
    hosts = machine.hosts()
    assert hosts.read(UNIT).object == {"enabled": True, "active": False, "restarts": True, "state": "inactive"}
    assert hosts.read(Ref("hosts", "Unit", MACHINE, "k3s-agent.service")) == Observation(None)
    for field_, value in (("enabled", False), ("enabled", True), ("active", False), ("active", True)):
        hosts.send(Change(UNIT, {}, {field_: value}), Observation(None), f"9.{field_}{value}")
    calls = (machine.folder / "calls").read_text().splitlines()
    assert [call for call in calls if not call.startswith("show")] == [
        "disable k3s.service", "enable k3s.service", "stop k3s.service", "start --no-block k3s.service",
    ]  # fmt: skip


@pytest.mark.world("subprocess")
def test_systemd_is_told_not_to_restart_k3s_until_the_next_boot(machine: Machine) -> None:
    """The file is in /run, which a reboot empties."""
    hosts, drop_in = machine.hosts(), machine.folder / "run/systemd/system/k3s.service.d/zz-portkey-migrate.conf"
    change = Change(UNIT, {"restarts": True}, {"restarts": False})
    hosts.send(change, Observation({}), "9.1#1")
    assert drop_in.read_text() == "[Service]\nRestart=no\n"
    hosts.send(change.inverse, Observation({}), "9.2#1")
    assert not drop_in.exists()
    assert (machine.folder / "calls").read_text().splitlines() == ["daemon-reload"] * 2


# ---- snapshots ----


def list_snapshots(machine: Machine, **spec: Any) -> None:
    name = f"{KEY}-metal2-1768032000"
    path = machine.server / "db/snapshots" / name
    one = {"snapshotName": name, "nodeName": "metal2", "location": f"file://{path}", **spec}
    items = [{"spec": one, "status": {"size": "10", "creationTime": "2026-01-10T08:00:00Z", "readyToUse": True}}]
    (machine.folder / "list.json").write_text(json.dumps({"items": items}))


@pytest.mark.world("subprocess")
def test_snapshot_is_copied_with_the_server_token(machine: Machine) -> None:
    """Only the operator can read the copy, because it contains every Secret of the cluster."""
    hosts = machine.hosts()
    hosts.send(Change(SNAPSHOT, None, {}), Observation(None), "9.1#1")
    list_snapshots(machine)
    assert (hosts.read(SNAPSHOT).object or {})["file"] == f"{KEY}-metal2-1768032000"
    hosts.send(Change(COPY, None, {}), Observation(None), "9.2#1")
    copies = {file.name.removeprefix(f"{KEY}-metal2-1768032000"): file for file in (machine.folder / "copies").iterdir()}
    assert copies[""].read_text() == "a database"
    assert copies[".token"].read_text() == "K10canary::server:secret\n"
    assert {file.stat().st_mode & 0o777 for file in copies.values()} == {0o600}
    assert (machine.folder / "copies").stat().st_mode & 0o777 == 0o700
    assert hosts.read(COPY).uid == f"{KEY}-metal2-1768032000"
    copies[""].write_text("another database")
    assert hosts.read(COPY) == Observation(None)
    assert [one["intact"] for one in hosts.list("SnapshotCopy")[0]] == [False]


@pytest.mark.parametrize(("blocks", "size"), [([b"a data"], 10), ([b"a databasX"], 10)])
def test_incomplete_copy_is_refused_and_deleted(tmp_path: Path, blocks: list[bytes], size: int) -> None:
    copies = SnapshotCopies(tmp_path / "copies")
    digest = "b5a2f6b3" * 8
    with pytest.raises(SendRefused, match="arrived"):
        copies.write(f"{KEY}-metal2-1768032000", size, digest, blocks, b"token")
    assert list((tmp_path / "copies").iterdir()) == []
    assert list(copies) == []


@pytest.mark.world("subprocess")
def test_snapshot_commands_name_the_port_of_the_server(machine: Machine) -> None:
    (machine.folder / "etc/rancher/k3s").mkdir(parents=True)
    (machine.folder / "etc/rancher/k3s/config.yaml").write_text("https-listen-port: 7443\n")
    machine.hosts().send(Change(SNAPSHOT, None, {}), Observation(None), "9.1#1")
    list_snapshots(machine)
    assert machine.hosts().read(SNAPSHOT).object is not None
    options = [command[-1].partition(" --etcd-server ")[2] for command in machine.commands if "etcd-snapshot" in command[-1]]
    assert options == ["https://127.0.0.1:7443"] * 2


@pytest.mark.world("subprocess")
def test_snapshot_of_another_server_is_not_read_here(machine: Machine) -> None:
    """K3s lists the snapshots of all servers."""
    list_snapshots(machine, nodeName="metal1")
    assert machine.hosts().read(SNAPSHOT) == Observation(None)


def test_copies_need_a_folder_in_the_plan() -> None:
    with pytest.raises(Blocked, match="no directory for etcd snapshots"):
        list(SnapshotCopies(None))


def test_copies_of_a_lab_are_not_in_the_operators_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A rehearsal uses the plan of the real migration, which names `~/etcd-snapshots`."""
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    plan: Any = SimpleNamespace(etcd_snapshots="~/etcd-snapshots", nodes={})
    ports: Any = SimpleNamespace(run=None, clock=SimpleNamespace(sleep=None))
    for lab, folder in ((True, tmp_path / "lab/operator/etcd-snapshots"), (False, tmp_path / "home/etcd-snapshots")):
        hosts: Any = connections._hosts(Connections("", ports, Settings(str(tmp_path / "lab/settings.yaml"), lab=lab), plan), Systems())
        hosts._copies.write(f"{KEY}-metal2-1768032000", 1, hashlib.sha256(b"x").hexdigest(), [b"x"], b"token")
        assert len(list(folder.iterdir())) == 3
        assert (tmp_path / "home").exists() is not lab


# ---- connections ----


def test_host_key_is_always_verified(machine: Machine) -> None:
    """Ssh uses the first value of an option, so the settings cannot turn it off."""
    machine.code = 0
    Hosts(over_ssh(machine, ("ssh", "-o", "StrictHostKeyChecking=no", "{name}")), lambda _: None, SnapshotCopies(None)).send(
        JOIN, Observation(None), "9.1#1"
    )
    command = machine.commands[0]
    assert command[:3] == ["ssh", "-o", "StrictHostKeyChecking=yes"]
    assert command[-2] == "metal2"


@pytest.mark.parametrize(("words", "is_repeated"), [("client_loop: send disconnect: Broken pipe", True), ("Connection timed out", False)])
def test_read_is_repeated_only_if_its_connection_was_cut_off(words, is_repeated):
    replies = iter((CommandResult(255, "", words), CommandResult(0, "0\n", "")))
    hosts = Hosts(lambda *_: next(replies), lambda _: None, SnapshotCopies(None), SSH)
    assert hosts.lets_root_in("metal2@192.168.0.13") == is_repeated


@pytest.mark.parametrize("code", [255, 124, -9])
def test_outcome_is_unknown_without_a_connection(machine: Machine, code: int) -> None:
    machine.code = code
    with pytest.raises(NoReply, match="reason"):
        machine.hosts().send(JOIN, Observation(None), "9.1#1")
    with pytest.raises(Unreachable, match="cannot be reached"):
        machine.hosts().read(DATABASE)


@pytest.mark.parametrize("namespace", ["metal2@-oProxyCommand=x", "metal2@192.168.0.13;reboot", "metal2;reboot@192.168.0.13"])
def test_names_and_addresses_cannot_contain_commands(machine: Machine, namespace: str) -> None:
    with pytest.raises((Blocked, ValueError)):
        machine.hosts().read(Ref("hosts", "Database", namespace, KEY))
    assert machine.commands == []


def test_guest_agent_of_a_booting_vm_is_waited_for() -> None:
    """Proxmox refuses the command. For a read this means the same as a machine that ssh does not reach yet."""

    def refuse(*_: Any, **__: Any) -> dict[str, Any]:
        raise SendRefused(500, "Proxmox", "QEMU guest agent is not running")

    hosts = Hosts(over_guest_agent(refuse, {"metal2": 104}), lambda _: None, SnapshotCopies(None), None)
    with pytest.raises(Unreachable, match="metal2 cannot be reached"):
        hosts.read(UNIT)
    assert "start qemu-guest-agent" in hosts.obstacle(MACHINE, timeout=5)[1]


@pytest.mark.parametrize(
    ("ran", "fix"),
    [
        (CommandResult(0, "0\n", ""), ""),
        (CommandResult(0, "1000\n", ""), "add `sudo: true` to `hosts:` in the settings, or log in as root"),
        (CommandResult(1, "", "sudo: a password is required"), "let the user run sudo without a password"),
        (CommandResult(0, "Welcome\n0\n", ""), "let the user's .bashrc print only in interactive shells"),
        (CommandResult(255, "", "Host key verification failed."), "ssh admin@192.168.0.13 true"),
    ],
)
def test_machine_without_root_gets_a_remedy(ran: CommandResult, fix: str) -> None:
    reason, remedy = Hosts(lambda *_: ran, lambda _: None, SnapshotCopies(None), ("ssh", "admin@{address}")).obstacle(MACHINE, timeout=5)
    assert bool(reason) == bool(fix)
    assert str(remedy).startswith(fix)


def test_rollback_runbook_logs_in_as_the_settings_say() -> None:
    hosts = Hosts(lambda *_: CommandResult(0, "", ""), lambda _: None, SnapshotCopies(None), ("ssh", "admin@{name}", "sudo"))
    assert hosts.manual_commands(Change(UNIT, {}, {"enabled": True}))[0] == ["ssh", "admin@metal2", "sudo -n sh -c 'systemctl enable k3s.service'"]


def test_guest_agent_needs_a_vm_in_the_plan() -> None:
    asked: list[dict[str, Any]] = []

    def run_in_vm(vm: int, line: str, **values: Any) -> CommandResult:
        asked.append({"vm": vm, **values})
        return CommandResult(0, "", "")

    run = over_guest_agent(run_in_vm, {"metal2": 104})
    Hosts(run, lambda _: None, SnapshotCopies(None)).send(JOIN, Observation(None), "9.1#1")
    assert (asked[0]["vm"], asked[0]["token"]) == (104, "9.1#1")
    with pytest.raises(Blocked, match="no VM in the plan"):
        Hosts(run, lambda _: None, SnapshotCopies(None)).read(Ref("hosts", "Database", "attic@192.168.0.15", KEY))


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({}, SSH),
        ({"ssh": ["ssh", "-p", 22, "{name}"]}, ("ssh", "-p", "22", "{name}")),
        ({"agent": True}, None),
        ({"ssh": ["ssh", "{name}"], "sudo": True}, ("ssh", "{name}", "sudo")),
        ({"ssh": ["ssh", "{name}", "sudo"]}, ("ssh", "{name}", "sudo")),
        ({"ssh": ["ssh", "{name}", "/usr/bin/sudo", "-n"], "sudo": True}, ("ssh", "{name}", "sudo")),
    ],
)
def test_settings_say_how_machines_are_reached(values: dict[str, Any], expected: tuple[str, ...] | None) -> None:
    assert Settings("x.yaml", {"hosts": values}).hosts() == expected


@pytest.mark.parametrize(
    "values",
    [
        {"ssh": "ssh x"},
        {"ssh": ["ssh", "root@metal2"]},
        {"ssh": ["sudo", "ssh", "{name}"]},
        {"agent": "yes"},
        {"ssh": ["ssh", "{ip}"]},
        {"sudo": "yes"},
        {"agent": True, "sudo": True},
        {"ssh": ["ssh", "{name}", "sudo", "-u", "k3s"]},
    ],
)
def test_wrong_settings_are_refused(values: dict[str, Any]) -> None:
    with pytest.raises(Usage):
        Settings("x.yaml", {"hosts": values}).hosts()
