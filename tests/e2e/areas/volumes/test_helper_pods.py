"""The Pods and the files of a copy never keep an app from running."""

import json
import os
import re
import subprocess

import pytest

from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site.ceph import STORAGE_CLASS, Ceph, CephCsi
from tests.e2e.site.waiting import wait_for

LEDGER = (CASES / "claim-for-one-pod.yaml").read_text()
WITHOUT_PROVISIONER = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "absent"}, "provisioner": "example.com/absent"}


def helpers(cluster, namespace):
    return [pod["metadata"] for pod in cluster.get(f"/api/v1/namespaces/{namespace}/pods")["items"] if pod["metadata"]["name"].startswith("pm-copy-")]


def delete_kept_files(case, said):
    subprocess.run(re.search(r"only these saved files: (sh \S+)", said)[1].split(), env=case.environment, check=True)


def change_access_mode(cluster, mode):
    """The steps of docs/reference/volumes.md#a-pvc-is-readwriteoncepod."""
    volume = cluster.get("/api/v1/namespaces/ledger/persistentvolumeclaims/ledger")["spec"]["volumeName"]
    cluster.kubectl("patch", "pv", volume, "-p", '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}')
    cluster.kubectl("-n", "ledger", "scale", "deployment/ledger", "--replicas=0")
    cluster.kubectl("-n", "ledger", "delete", "pvc", "ledger")
    cluster.kubectl("patch", "pv", volume, "-p", json.dumps({"spec": {"accessModes": [mode], "claimRef": {"uid": None}}}))
    cluster.kubectl("apply", "--filename=-", stdin=LEDGER.replace("ReadWriteOncePod", mode))
    cluster.kubectl("-n", "ledger", "scale", "deployment/ledger", "--replicas=1")


@in_home(
    "copies", "claim-for-one-pod.yaml", "folder-in-data-root.yaml", settings={"ledger": {"called": False}, "queue": {"called": False}}, users=False
)
def test_claim_for_one_pod_and_app_that_allows_no_other_folder(case):
    assert "is ReadWriteOncePod" in case.migrate("advance app ledger --to prepared -y", status=3)
    assert helpers(case.source, "ledger") == []
    change_access_mode(case.source, "ReadWriteOnce")
    case.start_users()
    on_k3s = case.source.volume_folder("queue", "queue")
    os.mknod(on_k3s / "socket", 0o140600)

    case.migrate("advance app queue --to protected -y")
    assert not (case.target.volume_folder("queue", "queue") / "socket").exists()  # its program creates it again
    said = case.migrate("rollback app queue -y")
    assert said.partition(" To move it to Talos:")[0].endswith("K3s serves the users of queue.")
    assert case.served_by("http://queue.home.arpa/") == "attic"
    (kept,) = case.source.volume_folder("queue", "pm-kept-queue").iterdir()
    assert set() < set((kept / "ids").read_text().split()) < set((on_k3s / "ids").read_text().split())
    delete_kept_files(case, said)
    wait_for("the kept files to be deleted", lambda: not kept.exists())
    assert sorted(path.name for path in on_k3s.iterdir()) == ["ids", "orders-0", "socket"]

    case.migrate("advance app ledger --to protected -y")
    case.migrate("rollback app ledger -y")
    assert case.faults() == []


@pytest.fixture
def csi(case, tmp_path):
    """K3s has volumes that any node could attach, and Talos a class that provides none."""
    ceph = Ceph(case.site, tmp_path / "ceph")
    driver = CephCsi(ceph, case.source)
    case.target.kubectl("apply", "--filename=-", stdin=json.dumps(WITHOUT_PROVISIONER))
    yield
    case.stop_users()
    case.source.kubectl("-n", "ledger", "delete", "deployments,pods", "--all")
    wait_for("the volume to be detached", lambda: not case.source.kubectl("get", "volumeattachments", "--output=name"))
    driver.stop()
    ceph.stop()
    case.source.kubectl("delete", "storageclass", STORAGE_CLASS)
    case.target.kubectl("delete", "storageclass", "absent")


@pytest.mark.usefixtures("csi")
def test_sender_ends_with_the_pod_of_the_app_but_not_in_the_downtime(case):
    """The claim is ReadWriteMany, which local-path on Talos does not provide."""
    manifest = LEDGER.replace("[ReadWriteOncePod]", f"[ReadWriteMany]\n  storageClassName: {STORAGE_CLASS}").replace("1Gi", "64Mi")
    case.source.kubectl("apply", "--filename=-", stdin=manifest)
    case.source.wait_for_workloads("ledger")
    case.site.set_address("ledger.home.arpa", case.source.machine.address)
    case.init(ledger={"method": "copy", "called": False, "volumes": {"ledger/ledger": {"storage-class": "absent"}}})
    assert "PVC ledger: ExternalProvisioning" in case.migrate("advance app ledger --to prepared -y", status=3)

    case.edit("apps.yaml", {"apps": {"ledger": {"volumes": {"ledger/ledger": {"storage-class": "local-path"}}}}})
    case.migrate("advance app ledger --to prepared -y")
    (sender,) = helpers(case.source, "ledger")
    case.source.kubectl("-n", "ledger", "delete", "pod", sender["ownerReferences"][0]["name"])
    wait_for("the end of the sender", lambda: not helpers(case.source, "ledger"))

    case.start_users()
    case.migrate("advance app ledger --to protected -y")
    events = case.source.get("/api/v1/namespaces/ledger/events")["items"]
    assert len({event["involvedObject"]["uid"] for event in events if event["involvedObject"]["name"] == sender["name"]}) == 2
    said = case.migrate("rollback app ledger -y")
    assert "PVC ledger/pm-kept-ledger" in said
    delete_kept_files(case, said)
    assert "portkey" not in case.source.kubectl("-n", "ledger", "exec", "deployment/ledger", "--", "ls", "-A", "/data")
    assert case.faults() == []
