"""A small portkey goes from `migrate init` to `migrate finish` with plain `migrate advance`, while users write."""

import re
from contextlib import ExitStack

import pytest

from tests.e2e.portkey_home import APPS, BACKUP, SPARE_HOST, STICK, PortkeyHome
from tests.e2e.site import argocd

pytestmark = pytest.mark.for_releases

NEW_VM = {"vm": 114, "becomes": "worker", "new": {"host": SPARE_HOST, "ip": "192.168.1.14", "cpu": 2, "memory": 8192}}
VAULTWARDEN = "http://vaultwarden.home.arpa/"
ZIGBEE = "http://zigbee2mqtt.home.arpa/"
BLOCKED = 3


@pytest.fixture
def portkey(tmp_path, installed, site):
    with ExitStack() as stack:
        home = PortkeyHome(tmp_path, installed, site, stack)
        home.start_users()
        yield home


def write_plan(home):
    """The owner adds a VM, and answers the questions. The token then has only the privileges that `migrate roles` prints."""
    home.write_plan(apps_as_written=True)
    home.edit("migration.yaml", {"nodes": {"metal3": NEW_VM}})
    home.migrate("init --replan")
    iso = "local:iso/talos-v1.14.1-nocloud-amd64.iso"
    home.edit("migration.yaml", {"target": {"machines": {"iso": iso}}, "components": {"cephcsi": "carry"}})
    home.edit("apps.yaml", {"apps": {"zigbee2mqtt": {"usb": {"node": "metal1", "mapping": STICK}}}})
    home.keep_apps_as_written()
    home.proxmox.privileges.intersection_update(re.findall(r"[A-Z]\w+(?:\.\w+)+", home.migrate("roles")))


def advance_until(home, is_reached):
    for _ in range(12):
        if is_reached():
            return
        home.do("advance --once")
        home.let_soaks_pass()
    raise AssertionError("`migrate advance` does not get there")


def close_phase(home, name):
    """The report for the team tells when that has happened."""
    advance_until(home, lambda: f"| ✔ | {name} | closed |" in home.migrate("report"))


def follow_the_first_preflight(home):
    assert "jsonPointers: [/spec/syncPolicy]" in home.migrate("preflight")
    home.source.patch(f"{argocd.API}/applicationsets/root", {"spec": {"ignoreApplicationDifferences": [{"jsonPointers": ["/spec/syncPolicy"]}]}})


def build_talos(home):
    for phase in ("0-ready", "1-bootstrap-talos"):
        close_phase(home, phase)
    assert nodes_of(home.target) == {"metal1", "metal3"}
    assert nodes_of(home.source) == {"metal0"}
    for phase in ("2-platform", "3-first-app"):
        close_phase(home, phase)


def nodes_of(cluster):
    return {node["metadata"]["name"] for node in cluster.get("/api/v1/nodes")["items"]}


def move_vaultwarden_there_and_back(home):
    with home.backups.missed(BACKUP):
        assert "backup-is-fresh" in home.do("advance --once", status=BLOCKED)
    advance_until(home, lambda: home.reports.apps()["vaultwarden"]["state"] == "protected")
    assert home.served_by(VAULTWARDEN) in ("metal1", "metal3")
    home.judge.wait_for_requests()
    home.do("rollback app vaultwarden")
    assert home.served_by(VAULTWARDEN) == "metal0"


def move_the_stick_there_and_back(home):
    advance_until(home, lambda: home.reports.apps()["zigbee2mqtt"]["state"] == "protected")
    assert (home.served_by(ZIGBEE), nodes_with_the_stick(home)) == ("metal1", ["metal1"])
    home.do("rollback app zigbee2mqtt")
    assert (home.served_by(ZIGBEE), nodes_with_the_stick(home)) == ("metal0", ["metal0"])
    assert STICK not in str(home.proxmox.vms[107].config)


def nodes_with_the_stick(home):
    return [name for name in ("metal0", "metal1") if home.proxmox.usb.reaches(name, STICK)]


def move_all_apps(home):
    close_phase(home, "4-apps")
    assert nodes_with_the_stick(home) == ["metal1"]


def end_k3s(home):
    home.migrate("git")
    home.commit(home.folder / "git")
    close_phase(home, "5-end-of-k3s")
    assert nodes_of(home.target) == {"metal0", "metal1", "metal3"}


def roll_back_the_last_vm(home):
    """The VM starts from its K3s disk again, and is converted once more."""
    home.do("rollback node metal0")
    assert (nodes_of(home.source), nodes_of(home.target)) == ({"metal0"}, {"metal1", "metal3"})
    close_phase(home, "5-end-of-k3s")


def finish(home):
    home.do("finish")
    assert {home.served_by(f"http://{app}.home.arpa/") for app in APPS} <= nodes_of(home.target)
    assert argocd.applications(home.target)["vaultwarden"]["spec"]["source"]["targetRevision"] == "talos"
    assert home.judge.users[VAULTWARDEN].saved_ids()


STAGES = (
    write_plan,
    follow_the_first_preflight,
    build_talos,
    move_vaultwarden_there_and_back,
    move_the_stick_there_and_back,
    move_all_apps,
    end_k3s,
    roll_back_the_last_vm,
    finish,
)


def test_vms_become_talos_and_no_write_is_lost(portkey):
    for stage in STAGES:
        stage(portkey)
        assert portkey.faults() == [], stage.__name__
