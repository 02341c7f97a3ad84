"""The lines that `migrate` runs on a K3s machine, through `ssh` and through the guest agent (facts/k3s#the-systemd-unit)."""

import base64
import hashlib
import json
from typing import Any

from portkey_migrate.lab.machines import machine
from tests.lab.machines.conftest import METAL2, Home

SERVER = "/var/lib/rancher/k3s/server"
SHOW = "systemctl show k3s.service k3s-agent.service --property=Id,LoadState,ActiveState,UnitFileState,Restart"
DROP_IN = "/run/systemd/system/k3s.service.d/zz-portkey-migrate.conf"
NO_RESTART = rf"mkdir -p /run/systemd/system/k3s.service.d && printf '[Service]\nRestart=no\n' >{DROP_IN} && systemctl daemon-reload"
JOIN = (
    "case $(systemctl is-active k3s.service) in inactive|failed) ;; *) echo 'K3s is running' >&2; exit 1 ;; esac; "
    "mkdir -p /etc/rancher/k3s/config.yaml.d && "
    rf"printf 'server: https://192.168.0.11:6443\ntoken-file: {SERVER}/token\ncluster-init: false\n' "
    ">/etc/rancher/k3s/config.yaml.d/zz-portkey-migrate.yaml && "
    f"{{ [ -e {SERVER}/db.pm-1a2b-17 ] || mv {SERVER}/db {SERVER}/db.pm-1a2b-17; }}"
)


def argv(line: str, address: str = "192.168.0.13") -> list[str]:
    options = ["-o", "StrictHostKeyChecking=yes", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10"]
    return ["ssh", *options, f"root@{address}", line]


def run(home: Home, line: str, *, code: int = 0, address: str = "192.168.0.13") -> str:
    result: dict[str, Any] = home.world.commands["ssh"](home.world, argv(line, address), "")
    assert result["code"] == code, result
    return str(result["stdout"] if code == 0 else result["stderr"])


def unit(home: Home) -> dict[str, str]:
    first, second = run(home, SHOW).split("\n\n")
    assert "LoadState=not-found" in second
    return dict(line.split("=", 1) for line in first.splitlines())


def test_service_is_stopped_disabled_and_started(home: Home) -> None:
    assert unit(home) == {"Id": "k3s.service", "LoadState": "loaded", "ActiveState": "active", "UnitFileState": "enabled", "Restart": "always"}
    for line in ("systemctl disable k3s.service", NO_RESTART, "systemctl stop k3s.service"):
        assert machine.ssh_changes(home.world, argv(line))
        assert run(home, line) == ""
    assert not machine.ssh_changes(home.world, argv(SHOW))
    assert unit(home) == {"Id": "k3s.service", "LoadState": "loaded", "ActiveState": "inactive", "UnitFileState": "disabled", "Restart": "no"}
    run(home, "rm -f /run/systemd/system/k3s.service.d/*-portkey-migrate.conf && systemctl daemon-reload")
    run(home, "systemctl start --no-block k3s.service")
    assert unit(home)["ActiveState"] == "activating"
    home.wait_until(lambda: unit(home)["ActiveState"] == "active")
    assert unit(home)["Restart"] == "always"


def test_drop_in_is_gone_after_a_reboot(home: Home) -> None:
    run(home, NO_RESTART)
    home.power("metal2", "shutdown")
    home.power("metal2", "start")
    home.wait_until(lambda: home.machine("metal2").running)
    assert unit(home)["Restart"] == "always"


def test_removed_first_server_joins_through_another_one(home: Home) -> None:
    """Its database is aside, and its own `cluster-init` is replaced."""
    assert run(home, JOIN, code=1) == "K3s is running\n"
    run(home, "systemctl disable k3s.service")
    home.power("metal2", "shutdown")
    home.delete_node("metal2")
    home.wait_until(lambda: home.node("metal2") is None)
    home.power("metal2", "start")
    home.wait_until(lambda: home.machine("metal2").running)
    for _ in range(2):  # it can be repeated
        run(home, JOIN)
    assert run(home, f"ls {SERVER}").split() == ["cred", "db.pm-1a2b-17", "manifests", "tls", "token"]
    run(home, "systemctl start --no-block k3s.service")
    home.wait_until(lambda: home.is_ready("metal2"), within=200)
    voter = next(one for one in home.node("metal2")["status"]["conditions"] if one["type"] == "EtcdIsVoter")
    assert (home.members(), voter["status"]) == (["metal0", "metal1", "metal2"], "True")


def test_snapshot_is_saved_listed_and_read(home: Home) -> None:
    run(home, "/usr/local/bin/k3s etcd-snapshot save --name pm-1a2b-17")
    (item,) = json.loads(run(home, "/usr/local/bin/k3s etcd-snapshot list --output json", address="192.168.0.11"))["items"]
    path = item["spec"]["location"].removeprefix("file://")
    size, digest, _ = run(home, f"stat -c %s {path} && sha256sum {path}").split()
    blocks = [run(home, f"dd if={path} bs=200000 skip={n} count=1 status=none | base64 -w 0") for n in range(3)]
    content = b"".join(base64.b64decode(block) for block in blocks)
    assert (item["spec"]["nodeName"], int(size), digest) == ("metal2", len(content), hashlib.sha256(content).hexdigest())
    assert base64.b64decode(run(home, f"base64 -w 0 {SERVER}/token")).startswith(b"K10")
    run(home, "systemctl stop k3s.service")
    assert "level=fatal" in run(home, "/usr/local/bin/k3s etcd-snapshot list --output json", code=1)


def test_guest_agent_runs_the_same_lines(home: Home) -> None:
    pid = home.ask("POST", f"{METAL2}/agent/exec", command=["sh", "-c", SHOW])["pid"]
    home.wait(1)
    assert home.ask("GET", f"{METAL2}/agent/exec-status", pid=pid)["out-data"] == run(home, SHOW)


def test_other_commands_and_machines_fail_as_in_reality(home: Home) -> None:
    assert run(home, "kubeadm reset", code=127) == "sh: line 1: kubeadm: command not found\n"
    home.power("metal2", "stop")
    assert "No route to host" in run(home, "true", code=255)


def test_node_has_the_uuid_of_its_vm(home: Home) -> None:
    config = home.ask("GET", f"{METAL2}/config")
    assert config["smbios1"] == f"uuid={home.node('metal2')['status']['nodeInfo']['systemUUID']}"
