"""Checks guard the move of vaultwarden, and a rollback brings it back with its new writes."""

import json
import re

import pytest

from tests.e2e import programs
from tests.e2e.site import cilium, volsync
from tests.e2e.site.network import COMPUTER, run
from tests.e2e.site.proxmox import TOKEN, Proxmox

URL = "http://vaultwarden.home.arpa/"
BACKUP = f"{volsync.API}/namespaces/vaultwarden/replicationsources/vaultwarden"


@pytest.fixture
def proxmox(case, tmp_path):
    proxmox = Proxmox(case.site, tmp_path, {100: {"name": "attic", "host": "pve"}})
    case.environment["PROXMOX_TOKEN"] = TOKEN
    case.edit(case.settings, {"proxmox": proxmox.settings})
    yield proxmox
    proxmox.stop()


def snapshots(repository):
    command = (programs.find("restic"), f"--repo=rest:http://{COMPUTER}:8001/{repository}/", "--no-cache", "snapshots", "--json")
    return json.loads(run(*command, env={"RESTIC_PASSWORD": "not-a-real-password"}))


def objects(case):
    """The app's objects on K3s with their versions, and the namespaces of Talos."""
    kinds = "deployments,services,ingresses,persistentvolumeclaims,resourcequotas,secrets,replicationsources"
    listed = json.loads(case.source.kubectl("get", kinds, "--namespace=vaultwarden", "--output=json"))["items"]
    versions = {(item["kind"], item["metadata"]["name"]): item["metadata"]["resourceVersion"] for item in listed}
    return versions, case.target.kubectl("get", "namespaces", "--output=name")


def assert_report(case, state, side):
    """The report agrees with what a user sees."""
    (app,) = case.json("report")["apps"]
    assert (app["state"], app["serves"], app["downSince"]) == (state, side, None)
    assert case.served_by(URL) == {"source": "attic", "target": "cellar"}[side]
    row = "No date yet" if state == "planned" else rf"{state} \| {'K3s' if side == 'source' else 'Talos'}"
    assert re.search(rf"(No app|none) is down.*\| vaultwarden \| {row} \|", case.migrate("report"))
    return app


def refusal(case):
    """The app is advanced before its phase, so only its own page shows a refusal."""
    assert_report(case, "planned", "source")
    (app,) = case.json("status app vaultwarden")["apps"]
    return app["note"]


def test_vaultwarden_is_guarded_moved_and_rolled_back(case, proxmox, backups):
    case.deploy("vaultwarden.yaml")
    backups.wait_for_backup(BACKUP)
    case.init(trials=True)

    before = objects(case)
    assert case.blocking_checks("app vaultwarden") == ["vm-snapshot-exists"]
    assert objects(case) == before
    assert "vm-snapshot" in refusal(case)
    case.migrate("advance task vm-snapshots -y")
    assert len(proxmox.vms[100].snapshots) == 1

    with backups.missed(BACKUP):
        before = objects(case)
        assert case.blocking_checks("app vaultwarden") == ["backup-is-fresh"]
        assert objects(case) == before
        assert "backup" in refusal(case)
        assert case.accept_losses(case.migrate("preflight app vaultwarden", status=3)) == ["app/vaultwarden:volsync-backup"]
        assert "accepted by the plan: the newest backup is 96h old" in case.migrate("preflight app vaultwarden")

    case.migrate("advance app vaultwarden -y")
    assert_report(case, "prepared", "source")
    backups_of_k3s = len(snapshots("vaultwarden"))
    trial = "was not tried" if cilium.NETWORK == "kube-proxy" else "passed, with a start in"
    assert f"app/vaultwarden {trial}" in case.migrate("advance app vaultwarden -y")
    assert assert_report(case, "protected", "target")["downSeconds"] > 0
    assert (len(snapshots("vaultwarden")), len(snapshots("vaultwarden-talos"))) == (backups_of_k3s + 1, 1)
    assert case.target.get(BACKUP)["spec"]["trigger"] == {"schedule": "0 3 * * *"}
    assert case.faults() == []
    case.migrate("advance app vaultwarden -y")
    assert_report(case, "committed", "target")

    case.migrate("rollback app vaultwarden -y")
    assert_report(case, "prepared", "source")
    assert any(answer.node == "cellar" and "id" in answer.content for answer in case.judge.users[URL].answers)
    assert case.source.get(BACKUP)["spec"]["trigger"] == {"schedule": "0 3 * * *"}
    assert case.target.get(BACKUP) is None
    assert case.faults() == []
