"""`migrate finish` ends what an earlier release has moved: with converted machines and the address of K3s, and with RBD and VM snapshots."""

import json

import pytest
import yaml

from tests.long.moves.test_finish import said
from tests.releases import replay

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
POINTS = {str(point): point for point in replay.points()}


def finish(operator, *options):
    """Returns what it has removed, by place and kind."""
    result = operator.run_command("finish", *options)
    assert result.code == 0, said(result)
    assert [name for name in operator.lab.ask("verdict", request={"apps": []})["leftovers"] if name.startswith("target") and "/pm-" in name] == []
    for command in ("guard", "status", "report", "doctor"):
        result = operator.run_command(command)
        assert result.code == 0, said(result)
    return {(listed["place"], listed["what"]) for listed in json.loads(operator.run_command("finish", "--dry-run", "-o", "json").out)["removed"]}


def test_talos_takes_over_the_address_of_k3s(tmp_path, monkeypatch):
    with replay.operator_at(POINTS["d6c8758a/all-at-once/committed"], tmp_path, monkeypatch) as operator:
        file = operator.home / "phases" / "migration.yaml"
        plan = yaml.safe_load(file.read_text())
        plan["target"]["takes-over-vip"] = "192.168.1.100"
        file.write_text(yaml.safe_dump(plan, sort_keys=False))
        assert {("Proxmox", "disk of K3s"), ("Proxmox", "Snapshot")} <= finish(operator)
        assert "has taken over 192.168.1.100" in (operator.state / "closing-report.md").read_text()
        assert "No object needs a repair" in said(operator.run_command("doctor", "--repair"))


def test_snapshots_are_removed_without_the_kubeconfig_of_k3s(tmp_path, monkeypatch):
    with replay.operator_at(POINTS["d6c8758a/ceph/committed"], tmp_path, monkeypatch) as operator:
        file = operator.home / "phases" / "migration.yaml"
        plan = yaml.safe_load(file.read_text())
        plan["source"]["vms"] = {name: node["vm"] for name, node in plan.pop("nodes").items()}
        file.write_text(yaml.safe_dump(plan, sort_keys=False))
        operator.lab.ask("point", host="vaultwarden.themainfreak.com", address="192.168.0.160")
        assert "K3s cannot be reached, so it was not checked" in said(operator.run_command("finish", "--dry-run", "--source-context", "deleted"))
        assert {("Ceph", "Snapshot"), ("Proxmox", "Snapshot")} <= finish(operator, "--source-context", "deleted")
        assert "kubeconfig of an administrator" in said(operator.run_command("doctor", "--repair"))  # Talos has only the printed role
