"""The Pods that copy volumes: they outlast the passes, their loss is reported, and they manage with full disks."""

import contextlib
import hashlib
import json
import os
import random
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from tests.e2e.operating import PLAN_NAME
from tests.e2e.shared_home import in_home
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

ALBUM, NOTES = "http://album.home.arpa/", "http://notes.home.arpa/"
MIB = 1024 * 1024
DISK, FILM = 200, 180  # MiB
SPARE_CLAIM = """
apiVersion: v1
kind: PersistentVolume
metadata: {name: spare}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /var/spare, type: DirectoryOrCreate}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: spare, namespace: notes}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: "", volumeName: spare}
"""


def processes(*words):
    """The folders in /proc of the processes that have all these arguments."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has ended
            found += [process] if {*words} <= {*(process / "cmdline").read_text().split("\0")} else []
    return found


def copy_pods(cluster, namespace):
    """By the claim that they copy."""
    pods = cluster.get(f"/api/v1/namespaces/{namespace}/pods?labelSelector=portkey-migrate.io/copy")["items"]
    return {
        next((volume["persistentVolumeClaim"]["claimName"] for volume in pod["spec"].get("volumes", ()) if volume["name"] == "volume"), ""): pod
        for pod in pods
    }


def program_of(pod, command):
    (process,) = (
        found for found in processes("volume_copy", command) if (found / "root/etc/hostname").read_text().strip() == pod["metadata"]["name"]
    )
    return int(process.name)


def asked_pass(pod):
    return json.loads(pod["metadata"]["annotations"]["portkey-migrate.io/pass"])["id"].split()[1]


def started_copy_pods(case):
    """How many Pods of copies each cluster has given a node so far."""
    events = (cluster.get("/api/v1/namespaces/album/events?fieldSelector=reason=Scheduled")["items"] for cluster in case.clusters)
    return [len({event["involvedObject"]["uid"] for event in found if event["involvedObject"]["name"].startswith("pm-copy-")}) for found in events]


@in_home("copies", "album.yaml")
def test_copy_pods_outlast_the_passes_and_a_killed_one_is_reported(case, request):
    source, target = case.clusters
    (source.volume_folder("album", "pictures") / "first.jpg").write_text("a picture")
    plan = case.folder / "phases" / "migration.yaml"
    request.addfinalizer(partial(plan.write_text, plan.read_text()))
    case.edit("migration.yaml", {"helper-images": {"copy": "mirror.example/python:3"}})
    case.migrate("advance app album --to prepared -y")

    senders, receivers = copy_pods(source, "album"), copy_pods(target, "album")
    assert {*senders} == {*receivers} == {"index", "pictures"}
    for pod in (*senders.values(), *receivers.values()):
        (container,) = pod["spec"]["containers"]
        assert (container["image"], {*container["resources"]["requests"]}) == ("mirror.example/python:3", {"cpu", "memory"})
    wait_for("the app's image on Talos", lambda: "registry.example/album" in str(target.get("/api/v1/nodes/cellar")["status"]["images"]))

    # The first volume cannot end its pass. The second one is copied meanwhile, and its loss is noticed.
    for receiver in receivers.values():
        os.kill(program_of(receiver, "receive"), signal.SIGSTOP)
    with ThreadPoolExecutor() as threads:
        move = threads.submit(case.migrate, "advance app album --to protected -y")
        wait_for("the next pass of both volumes", lambda: {*map(asked_pass, copy_pods(source, "album").values())} == {"again"})
        os.kill(program_of(senders["pictures"], "serve"), signal.SIGKILL)
        killed = senders["pictures"]["metadata"]["uid"]
        wait_for("a new sender", lambda: copy_pods(source, "album").get("pictures", senders["pictures"])["metadata"]["uid"] != killed)
        os.kill(program_of(receivers["index"], "receive"), signal.SIGCONT)
        said = move.result()

    assert "copy-again:source/pictures: its Pod on K3s was killed by signal 9" in said
    assert "s, copy " in said
    assert started_copy_pods(case) == [3, 3]
    assert (target.volume_folder("album", "pictures") / "first.jpg").read_text() == "a picture"
    assert (copy_pods(source, "album"), copy_pods(target, "album"), case.served_by(ALBUM)) == ({}, {}, "cellar")

    case.migrate("rollback app album -y")
    assert started_copy_pods(case) == [5, 5]
    assert (copy_pods(source, "album"), copy_pods(target, "album"), case.served_by(ALBUM)) == ({}, {}, "attic")

    case.edit("apps.yaml", {"apps": {"album": {"outage": "6s"}}})
    refusal = case.migrate("advance app album -y", status=3)
    assert re.search(r"-fits-the-limit: .*\b6s\b.*\b3s\b", refusal)
    assert "scale-to-0" not in refusal
    assert case.faults() == []


class SmallDisk:
    """A file system of a given size for the volumes of a cluster. Only its node sees it."""

    def __init__(self, cluster, mebibytes):
        (self._kubelet,) = processes("kubelet", "--hostname-override", cluster.machine.name)
        self._folder = cluster.distribution.storage_folder
        self._on_node("mkdir", "-p", self._folder)
        self._on_node("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", self._folder)

    def _on_node(self, *command):
        run("nsenter", f"--target={self._kubelet.name}", "--mount", "--pid", *command)

    def resize(self, mebibytes):
        self._on_node("mount", "-o", f"remount,size={mebibytes}m", self._folder)

    @property
    def film(self):
        (volume,) = Path(f"{self._kubelet}/root{self._folder}").glob("*_notes_notes")
        return volume / "film"

    def rewrite(self, mebibytes, seed):
        with self.film.open("r+b") as film:
            film.write(random.Random(seed).randbytes(mebibytes * MIB))  # noqa: S311 - any content will do

    def checksum(self):
        return hashlib.sha256(self.film.read_bytes()).hexdigest()

    def remove(self):
        self._on_node("umount", "--lazy", self._folder)


@pytest.fixture
def small_disks(case):
    disks = SmallDisk(case.source, DISK), SmallDisk(case.target, DISK // 2)
    yield disks
    for disk in disks:
        disk.remove()


def test_volume_that_is_90_percent_full_moves_and_comes_back(case, small_disks):
    k3s, talos = small_disks
    case.deploy("notes.yaml")
    k3s.film.touch()
    k3s.rewrite(FILM, seed=1)
    case.init()
    assert "give the copy another size" in case.migrate("advance app notes --to prepared -y", status=6)
    talos.resize(DISK)

    case.migrate("advance app notes --to prepared -y")
    k3s.rewrite(FILM // 2, seed=2)
    case.migrate("advance app notes --to protected -y")
    assert talos.checksum() == k3s.checksum()
    talos.rewrite(1, seed=3)
    case.migrate("rollback app notes -y")
    assert (k3s.checksum(), case.served_by(NOTES)) == (talos.checksum(), "attic")

    # K3s has no room for what the next copies back replace.
    case.migrate("advance app notes --to protected -y")
    talos.rewrite(FILM // 3, seed=4)
    before = k3s.checksum()
    refusal = case.migrate("rollback app notes -y", status=7)
    assert "keep-replaced-in" in refusal
    assert "migrate rollback app notes --overwrite" in refusal
    assert (k3s.checksum(), case.served_by(NOTES)) == (before, "cellar")
    assert "saves nothing of what it replaces" in case.migrate("rollback app notes --overwrite -y", status=2)
    case.migrate(f"rollback app notes --overwrite --confirm {PLAN_NAME}")
    assert (k3s.checksum(), case.served_by(NOTES)) == (talos.checksum(), "attic")

    case.migrate("advance app notes --to protected -y")
    talos.rewrite(FILM // 3, seed=5)
    case.migrate("rollback app notes -y", status=7)
    case.source.kubectl("apply", "--filename=-", stdin=SPARE_CLAIM)
    case.edit("apps.yaml", {"apps": {"notes": {"keep-replaced-in": "spare"}}})
    assert "of PVC notes/spare on K3s" in case.migrate("rollback app notes -y")
    assert sum(file.stat().st_size for file in (case.source.machine.var / "spare").rglob("*")) > FILM // 3 * MIB
    assert (k3s.checksum(), case.served_by(NOTES)) == (talos.checksum(), "attic")
    assert case.faults() == []
