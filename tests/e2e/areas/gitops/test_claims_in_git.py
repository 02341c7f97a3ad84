"""Claims whose copies differ from their definitions, with the real kustomize-controller and Helm, and the usual setups of VolSync."""

import json
import re

import pytest
import yaml

from tests.e2e.areas.gitops.parts import platform
from tests.e2e.areas.rollbacks.test_vaultwarden import BACKUP, snapshots
from tests.e2e.case import CASES
from tests.e2e.operating import PLAN_NAME
from tests.e2e.releases import helm
from tests.e2e.shared_home import in_home
from tests.e2e.site import volsync
from tests.e2e.site.flux import API, Flux, is_ready
from tests.e2e.site.waiting import wait_for

ICONS = f"{volsync.API}/namespaces/vaultwarden/replicationsources/icons"
CLAIMS, VOLUMES = "/api/v1/namespaces/notes/persistentvolumeclaims", "/api/v1/persistentvolumes"
RESTORE = {"apiGroup": "volsync.backube", "kind": "ReplicationDestination", "name": "restore"}
#: What Git says of each claim of the app, besides its size. The plan enlarges `larger`.
IN_GIT = {
    "notes": {"dataSourceRef": RESTORE, "storageClassName": "two-copies"},
    "by-hand": {"storageClassName": "", "volumeName": "by-hand"},
    "larger": {},
    "equal": {},
}
BY_HAND = """
apiVersion: v1
kind: PersistentVolume
metadata: {name: by-hand}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /var/by-hand, type: DirectoryOrCreate}}
"""
TWO_COPIES = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: two-copies}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
"""
MORE_OF_VOLSYNC = """
apiVersion: volsync.backube/v1alpha1
kind: ReplicationDestination
metadata: {name: restore, namespace: vaultwarden}
spec: {trigger: {manual: once}, restic: {repository: vaultwarden-restic, copyMethod: Direct}}
---
apiVersion: v1
kind: Secret
metadata: {name: rclone, namespace: vaultwarden}
stringData: {rclone.conf: "[nas]"}
---
apiVersion: volsync.backube/v1alpha1
kind: ReplicationSource
metadata: {name: icons, namespace: vaultwarden}
spec: {sourcePVC: icons, trigger: {schedule: "0 3 * * *"}, rclone: {rcloneConfig: rclone, copyMethod: Direct}}
"""


def claim(namespace, name, **spec):
    spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def with_claims(app, specs):
    """The manifests of a case by their kinds, with these claims by their names."""
    manifests = {manifest["kind"]: manifest for manifest in yaml.safe_load_all((CASES / f"{app}.yaml").read_text())}
    del manifests["PersistentVolumeClaim"]
    pod = manifests["Deployment"]["spec"]["template"]["spec"]
    for name in sorted(specs.keys() - {app}):
        pod["volumes"].append({"name": name, "persistentVolumeClaim": {"claimName": name}})
        pod["containers"][0]["volumeMounts"].append({"name": name, "mountPath": f"/{name}"})
    return manifests | {name: claim(app, name, **spec) for name, spec in specs.items()}


def policies(cluster, namespace=None):
    volumes = (volume["spec"] for volume in cluster.get(VOLUMES)["items"] if "claimRef" in volume["spec"])
    return {spec["claimRef"]["name"]: spec["persistentVolumeReclaimPolicy"] for spec in volumes if namespace in (None, spec["claimRef"]["namespace"])}


def class_of_k3s(case):
    case.source.kubectl("apply", "--filename=-", stdin=TWO_COPIES)
    case.cleanups.callback(case.source.kubectl, "delete", "storageclass/two-copies")


@pytest.fixture
def removes_class_from_talos(case):
    """Each test begins with a Talos that lacks the StorageClass."""
    yield
    case.target.kubectl("delete", "storageclass/two-copies", "--ignore-not-found")


@pytest.fixture
def flux(case):
    class_of_k3s(case)
    flux = Flux(case.site, case.source, case.target, {"notes": f"{yaml.safe_dump_all(with_claims('notes', IN_GIT).values())}---{BY_HAND}"})
    flux.git.commit({"k3s/notes.yaml": flux.git.files["k3s/notes.yaml"].replace("prune: true", "prune: true, force: true, wait: true")})
    wait_for("Flux on K3s", lambda: is_ready(found := case.source.get(f"{API}/notes")) and found["spec"].get("force"))
    yield flux
    flux.remove()


@pytest.mark.usefixtures("removes_class_from_talos", "flux")
def test_no_controller_destroys_a_copied_claim(case):
    talos = case.target
    case.start_users()
    case.init(notes={"volumes": {"notes/larger": {"size": "2Gi"}}})
    prepared = case.migrate("advance app notes --to prepared -y")
    assert "claims-fit-their-definitions" in prepared
    assert set(re.findall(r"Flux will not update PVC notes/(\S+)", prepared)) == {"notes", "by-hand", "larger"}
    assert policies(talos) == dict.fromkeys(IN_GIT, "Retain")
    case.migrate("rollback app notes --to planned -y")
    wait_for("the end of the copies", lambda: not policies(talos))

    case.migrate("advance app notes --to protected -y")
    assert case.faults() == []
    case.stop_users()
    volume = talos.get(f"{CLAIMS}/notes")["spec"]["volumeName"]
    talos.request("DELETE", f"{CLAIMS}/notes")
    refusal = case.migrate("advance app notes -y", status=None)
    assert re.search(rf"gitops-keeps-the-claims: .*notes/notes .*deleted .*{volume}", refusal)

    # As docs/reference/volumes.md says. Like the claim of an earlier release, the new one has no annotation for Flux.
    talos.kubectl("delete", "pods", "--namespace=notes", "--selector=app=notes")
    wait_for("the end of the claim", lambda: talos.get(f"{CLAIMS}/notes") is None)
    talos.patch(f"{VOLUMES}/{volume}", {"spec": {"claimRef": {"uid": None}}})
    talos.kubectl("create", "--filename=-", stdin=json.dumps(claim("notes", "notes", volumeName=volume)))
    talos.wait_for_workloads("notes")
    assert "Flux would fail or delete it" in case.migrate("advance app notes -y", status=None)
    talos.kubectl("annotate", "--namespace=notes", "pvc/notes", "kustomize.toolkit.fluxcd.io/reconcile=disabled")

    uids = [found["metadata"]["uid"] for found in talos.get(CLAIMS)["items"]]
    case.migrate("advance app notes --to committed -y")
    assert is_ready(talos.get(f"{API}/notes"))
    claims = [found["metadata"] for found in talos.get(CLAIMS)["items"]]
    assert [found["uid"] for found in claims if "deletionTimestamp" not in found] == uids
    assert [found["name"] for found in claims if "kustomize.toolkit.fluxcd.io/name" in found.get("labels", {})] == ["equal"]
    talos.wait_for_workloads("notes")

    case.site.set_addresses({"notes.home.arpa"}, talos.machine.address)
    talos.request("DELETE", f"{CLAIMS}/larger")
    assert "Talos, retained PV" in case.migrate(f"finish -o wide --confirm {PLAN_NAME}")
    assert policies(talos) == dict.fromkeys(IN_GIT, "Delete") | {"larger": "Retain"}


def usual_setups_of_volsync(case):
    """The app has had one backup, a cache with its own class, a private folder, a ReplicationDestination, and a claim with the mover rclone."""
    manifests = with_claims("vaultwarden", {"vaultwarden": {"dataSourceRef": RESTORE}, "icons": {}})
    manifests["Namespace"]["metadata"]["annotations"] = {volsync.PRIVILEGED: "true"}
    manifests["ReplicationSource"]["spec"]["restic"]["cacheStorageClassName"] = "two-copies"
    case.source.kubectl("apply", "--filename=-", stdin=f"{yaml.safe_dump_all(manifests.values())}---{MORE_OF_VOLSYNC}")
    case.target.kubectl("create", "namespace", "vaultwarden")
    case.source.wait_for_workloads("vaultwarden")
    private = "import os; os.mkdir('/data/private', 0o700); os.chown('/data/private', 1000, 1000)"
    case.source.kubectl("exec", "--namespace=vaultwarden", "deployment/vaultwarden", "--", "python3", "-c", private)
    for backup in (BACKUP, ICONS):
        case.backups.wait_for_backup(backup)
    wait_for("the claim of the restore", lambda: "volsync-restore-dest" in policies(case.source))


@in_home("git", platform, class_of_k3s, usual_setups_of_volsync)
@pytest.mark.usefixtures("removes_class_from_talos")
def test_usual_setups_of_volsync(case):
    assert not [file.name for file in (case.folder / "phases").glob("*.yaml") if "volsync-restore-dest" in file.read_text()]

    refusal = case.migrate("preflight app vaultwarden", status=3)
    assert "backups-can-continue" in refusal
    assert "has the cacheStorageClassName two-copies, which Talos lacks" in refusal
    case.target.kubectl("apply", "--filename=-", stdin=TWO_COPIES)
    assert "its mover is not restic" in case.migrate("advance app vaultwarden --to protected -y")
    assert len(snapshots("vaultwarden-talos")) == 1
    assert ["manual" in cluster.get(ICONS)["spec"]["trigger"] for cluster in case.clusters] == [True, False]
    assert "volsync-restore-dest" not in policies(case.target)
    assert case.faults() == []


def chart_of_ledger(case):
    manifests = with_claims("notes", {"notes": {"storageClassName": "two-copies"}, "equal": {}})
    del manifests["Namespace"]
    chart = case.folder.parent / "ledger"
    (chart / "templates").mkdir(parents=True)
    (chart / "templates" / "all.yaml").write_text(yaml.safe_dump_all(manifests.values()).replace("notes", "ledger"))
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: ledger, version: 1.0.0}")
    helm(case.source, "install", "ledger", chart, "--namespace=ledger", "--create-namespace")


@in_home("git", class_of_k3s, chart_of_ledger)
@pytest.mark.usefixtures("removes_class_from_talos")
def test_claim_of_a_chart_is_refused_until_its_copy_can_be_equal(case):
    assert re.findall(r"could not apply PVC (\S+)", case.migrate("advance app ledger -y", status=3))[-1:] == ["ledger/ledger"]
    assert not policies(case.target, "ledger")

    case.target.kubectl("apply", "--filename=-", stdin=TWO_COPIES)
    case.migrate("advance app ledger --to protected -y")
    assert case.faults() == []
    helm(case.target, "upgrade", "ledger", case.folder.parent / "ledger", "--namespace=ledger")
    assert policies(case.target, "ledger") == {"ledger": "Retain", "equal": "Retain"}
