"""A program that exits with 0 and prints something changed, empty or cut off turns no guard off."""

import shutil
import subprocess
from unittest.mock import Mock

import pytest

from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.model import Ref
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.data.cloudnative_pg.system import PostgresClusters
from portkey_migrate.data.databases.servers import Databases
from portkey_migrate.data.exports.repository import Exports
from portkey_migrate.systems.ceph import Ceph
from portkey_migrate.systems.k3s import mounts
from portkey_migrate.systems.k3s.hosts import Hosts
from portkey_migrate.systems.proxmox.http_client import HttpClient
from portkey_migrate.systems.talos.talosctl import Talosctl

ADDRESS, MACHINE = "192.0.2.1", "attic@192.0.2.1"
POD = Ref("source", "Pod", "photos", "db-1")
MOUNT = Ref("hosts", "Mount", MACHINE, "77aa/srv/photos")
SERVER = {"side": "source", "namespace": "photos", "pod": "db-1", "engine": "postgres"}
MEMBERS = "ID   HOSTNAME   PEER URLS   LEARNER\n"
UNIT = "Id=k3s.service\nLoadState=loaded\nActiveState=active\n"
CONTROL = "Database system identifier: 7\nDatabase cluster state: shut down\nLatest checkpoint location: 0/30"


def printing(output, code=0, error=""):
    return lambda *_: CommandResult(code, output, error)


def talosctl(run):
    client = Talosctl(run, ["talosctl"], Mock(nodes={}), Mock(digest=lambda _: ""))
    client.run = run
    return client


def ceph(run):
    return Ceph(run, ["rbd"], ["ceph"])


def hosts(run):
    return Hosts(run, None, None)


def database(run):
    return Databases(run, lambda _: ["kubectl"], None, None)


def postgres(run):
    return PostgresClusters({}, None, run, lambda _: ["kubectl"])


#: Each question, and answers that are not to be believed.
QUESTIONS = {
    "etcd data": (lambda run: talosctl(run).has_etcd_data(ADDRESS), ["", "NODE   NAME\n"]),
    "etcd members": (lambda run: talosctl(run).members(ADDRESS), ["", MEMBERS, f"{MEMBERS}1a   attic      https://x   tr"]),
    "services": (lambda run: talosctl(run).etcd_service(ADDRESS), ["", "SERVICE   STATUS\netcd      Failed\n"]),
    "mounts of Talos": (lambda run: talosctl(run).is_mounted(ADDRESS, "77aa"), ["", "/dev/sda3 /var xfs rw 0 0\n/dev/sdb1 /var/m"]),
    "configuration": (lambda run: talosctl(run).running_configuration(ADDRESS), ["", '{"spec": "canary"}', '{"spec": "machine: canary']),
    "system disk": (lambda run: talosctl(run).system_disk(ADDRESS), ['{"spec": {}}']),
    "card of a board": (lambda run: talosctl(run).started_from(ADDRESS), ['{"spec": {}}']),
    "release": (lambda run: talosctl(run).release(ADDRESS), ['{"spec": {}}']),
    "content of disks": (lambda run: talosctl(run).disks(ADDRESS), ['{"spec": {"dev_path": "/dev/sda", "size": 9, "filesystem": "xfs"}}']),
    "stage": (lambda run: talosctl(run).machine(ADDRESS), ['{"spec": {}}']),
    "unit": (
        lambda run: hosts(run).read(Ref("hosts", "Unit", MACHINE, "k3s.service")),
        [f"{UNIT}Restart=always\n", f"{UNIT}UnitFileState=enabled\n"],
    ),
    "update timers": (lambda run: hosts(run).list("Unit", MACHINE), [""]),
    "mount on K3s": (lambda run: hosts(run).read(MOUNT), ["", "device=/dev/sdb1\n"]),
    "watchers": (lambda run: ceph(run).watchers("pool", "image"), ["", '{"clients": [{"address": "192.0.2.1:0/1"}]}']),
    "image": (lambda run: ceph(run).image_id("pool", "image"), ["{}"]),
    "written bytes": (lambda run: ceph(run).changed_bytes("pool", "image", since="move"), ["", '[{"len']),
    "snapshots of an image": (lambda run: ceph(run).read(Ref("ceph", "Snapshot", "pool", "image@move")), [""]),
    "blocklist": (lambda run: ceph(run).read(Ref("ceph", "Blocklist", "", "192.0.2.1:0/1")), [""]),
    "rows": (lambda run: database(run).rows(SERVER), ["", "photos/public.album|12\n"]),
    "login": (lambda run: database(run).login(SERVER), ["", "user|postgres\n"]),
    "position": (lambda run: postgres(run).position(POD), ["", "t|0/30"]),
    "checkpoint": (lambda run: postgres(run).last_checkpoint(POD), ["", CONTROL]),
    "exports": (lambda run: Exports({}, None, run, ["restic"], "/exports", Mock(), None, None).sizes(), ["", '[{"host']),
}


@pytest.mark.parametrize(("question", "output"), [(name, output) for name, (_, outputs) in QUESTIONS.items() for output in (*outputs, "Welcome\n")])
def test_answer_is_unknown(question, output):
    ask, _ = QUESTIONS[question]
    with pytest.raises(Unreachable, match="could not be parsed") as refusal:
        ask(printing(output))
    assert "canary" not in refusal.value.why


@pytest.mark.parametrize(
    ("empty", "member"), [("NODE        NAME\n192.0.2.1   .\n", "192.0.2.1   member\n"), (".\n", "member\n")], ids=["1.12", "1.14"]
)
def test_etcd_data_is_found_with_and_without_a_header(empty, member):
    assert [talosctl(printing(output)).has_etcd_data(ADDRESS) for output in (empty, empty + member)] == [False, True]


def test_only_the_absence_of_its_own_folder_means_that_etcd_has_no_data():
    assert not talosctl(printing("", 1, "lstat /var/lib/etcd: no such file or directory")).has_etcd_data(ADDRESS)
    with pytest.raises(Unreachable):
        talosctl(printing("", 1, "open /keys/talosconfig: no such file or directory")).has_etcd_data(ADDRESS)


@pytest.mark.parametrize("body", [b"", b'{"data": {"protec', b"<html>Log in</html>", b'{"data": null}', b"{}"])
def test_reply_of_proxmox_without_data_is_unknown(monkeypatch, body):
    monkeypatch.setattr("requests.Session.send", lambda *_, **__: Mock(status_code=200, content=body))
    client = HttpClient("https://192.0.2.1:8006", "migrate@pve!home=x", Mock(), Mock(), "", patient=False)
    with pytest.raises(Unreachable, match="could not be parsed"):
        client.get("the configuration of VM 104", "config")


@pytest.mark.world("subprocess")
@pytest.mark.parametrize(
    ("line", "program", "nothing_found"), [(mounts.read(MOUNT), "findfs", 1), (mounts.locate("/"), "blkid", 2)], ids=["disk", "clone"]
)
def test_missing_program_does_not_show_that_a_disk_is_absent(line, program, nothing_found):
    def status(of_program):
        script = f"findmnt() {{ :; }}; lsblk() {{ :; }}; {program}() {{ return {of_program}; }}\n{line}"
        return subprocess.run(["/bin/sh", "-c", script], capture_output=True, check=False).returncode

    assert (status(nothing_found), status(127)) == (0, 1)


@pytest.mark.world("subprocess")
@pytest.mark.skipif(not shutil.which("blkid"), reason="needs util-linux")
def test_file_system_without_a_uuid_is_located():
    output = subprocess.run(["/bin/sh", "-c", mounts.locate("/proc")], capture_output=True, check=True, text=True).stdout
    location = mounts.Location.parse(output)
    assert (location.uuid, location.clones) == ("", "")


def test_one_failed_start_of_talosctl_is_no_wrong_version():
    run = Mock(side_effect=[CommandResult(124, "", ""), CommandResult(0, "Client:\n\tTag: v1.14.1\n", "")])
    assert talosctl(run).version() == "v1.14.1"


def test_talosctl_that_never_starts_is_quoted():
    with pytest.raises(Usage, match="Exec format error"):
        talosctl(printing("", 126, "Exec format error")).version()
