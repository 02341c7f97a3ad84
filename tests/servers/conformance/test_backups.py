"""`migrate preflight` reads the backups of Longhorn and Velero from a real server, with the role that it prints. The test writes their status."""

import json
import re
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml

from portkey_migrate.data.backup_tools.longhorn import LONGHORN
from portkey_migrate.data.backup_tools.velero import VELERO
from tests.servers.conformance.cluster import WEAK, Cluster
from tests.servers.conformance.conftest import ENV
from tests.servers.conformance.crds import definition_of
from tests.support import backups
from tests.support.homes import answer
from tests.support.manifests import manifest

MACHINE = Path(__file__).parents[2] / "homes" / "cases" / "one-machine.yaml"
VERSIONS = {**dict.fromkeys(LONGHORN.kinds, "v1beta2"), **dict.fromkeys(VELERO.kinds, "v1"), "DataUpload.velero.io": "v2alpha1"}
DEFINITIONS = tuple(definition_of(*kind.split(".", 1), version, status=kind in LONGHORN.kinds) for kind, version in VERSIONS.items())
CONTAINERS = [{"name": "main", "image": "registry.invalid/notes:1"}]


class Owner:
    def __init__(self, cluster, folder):
        self.cluster = cluster
        self.folder = folder

    def run(self, line, text=None, statuses=(0,), kubeconfig=None):
        path = f"{Path(sys.executable).parent}:{ENV['PATH']}"
        env = {"PATH": path, "HOME": str(self.folder), "KUBECONFIG": str(kubeconfig or self.cluster.kubeconfig)}
        result = subprocess.run(["/bin/sh", "-c", line], input=text, cwd=self.folder, env=env, capture_output=True, text=True, check=False)
        assert result.returncode in statuses, result.stdout + result.stderr
        return result.stdout

    def create(self, found):
        """Returns the uid of the new object."""
        group = found["apiVersion"].rpartition("/")[0]
        if version := VERSIONS.get(f"{found['kind']}.{group}"):
            found["apiVersion"] = f"{group}/{version}"
        created = json.loads(self.run("kubectl create -o json -f -", json.dumps(found)))
        if "status" in found and group != "velero.io":
            self.run("kubectl replace --subresource=status -f -", json.dumps(created | {"status": found["status"]}))
        return created["metadata"]["uid"]

    def check(self):
        checks = json.loads(self.run("migrate preflight app notes -o json", statuses=(0, 3), kubeconfig=self.folder / "limited"))["checks"]
        return {check["check"]: check for check in checks}["backup-is-fresh"]

    def back_up_with_velero(self, name, days):
        claim = self.run("kubectl -n notes get pvc data -o jsonpath={.metadata.uid}")
        self.create(backups.velero_upload(ago(days), self.create(backups.velero_backup(ago(days), name)), claim))


def ago(days):
    return f"{datetime.now(UTC) - timedelta(days=days):%FT%TZ}"


def home():
    node, *platform = yaml.safe_load_all(MACHINE.read_text())
    node["status"]["addresses"][0]["address"] = "127.0.0.9"
    yield from (node, *platform)
    yield from (manifest(f"Namespace//{name}") for name in ("notes", "longhorn-system", "velero"))
    access = {"accessModes": ["ReadWriteOnce"]}
    size = {"storage": "1Gi"}
    yield manifest("PersistentVolume//data", {**access, "capacity": size, "csi": backups.VOLUME, "claimRef": {"namespace": "notes", "name": "data"}})
    yield manifest("PersistentVolumeClaim/notes/data", {**access, "resources": {"requests": size}, "volumeName": "data"}, status={"phase": "Bound"})
    pods = {"containers": CONTAINERS, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    labels = {"app": "notes"}
    yield manifest("Deployment/notes/notes", {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pods}})
    yield from (backups.longhorn_volume(), backups.longhorn_job(), backups.longhorn_backup(ago(5)), backups.velero_schedule())


@pytest.fixture
def owner(supervisor, programs, tmp_path):
    cluster = Cluster.start(supervisor, programs, "attic", controllers=False)
    cluster.define(DEFINITIONS)
    owner = Owner(cluster, tmp_path)
    for found in home():
        owner.create(found)
    (tmp_path / "limited").write_text(cluster.kubeconfig.read_text().replace(cluster.admin_token, cluster.weak_token))
    (tmp_path / "limited").chmod(0o600)
    yield owner
    cluster.stop()


def test_stale_backup_blocks_until_either_tool_has_made_a_new_one(owner):
    owner.back_up_with_velero("old", 4)
    assert "No backup was found" not in owner.run("migrate init --source-context attic --strategy all-at-once")
    answer(owner.folder)
    owner.run("migrate roles source | kubectl apply -f -")
    owner.run(f"kubectl create clusterrolebinding migrate --clusterrole=portkey-migrate --user={WEAK}")
    owner.run("kubectl -n longhorn-system create cronjob nightly --image=longhornio/longhorn-manager --schedule=@daily")

    for _ in range(2):  # the first Job may fail
        refusal = owner.check()
        assert refusal["verdict"] == "block"
        owner.run(re.search(r"kubectl .*\n.*", refusal["fix"])[0])
    assert len(owner.run("kubectl -n longhorn-system get jobs -o name").split()) == 2
    owner.create(backups.longhorn_backup(ago(0), "new"))
    assert owner.check()["verdict"] == "ok"

    owner.run("kubectl -n longhorn-system delete backups.longhorn.io/new recurringjobs/nightly")
    refusal = owner.check()
    assert (refusal["verdict"], refusal["why"].partition("'")[0]) == ("block", "Velero")
    owner.back_up_with_velero("new", 0)
    assert owner.check()["verdict"] == "ok"
