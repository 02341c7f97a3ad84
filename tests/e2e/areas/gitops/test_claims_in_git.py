"""Claims whose copies differ from their definitions, with the real kustomize-controller and Helm, and the usual setups of VolSync."""

import json
import re

import pytest
import yaml

from tests.e2e import programs
from tests.e2e.areas.rollbacks.test_vaultwarden import BACKUP, backups, snapshots
from tests.e2e.case import CASES
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site import volsync
from tests.e2e.site.flux import API, Flux, is_ready
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

__all__ = ["backups"]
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


def policies(cluster):
    volumes = (volume["spec"] for volume in cluster.get(VOLUMES)["items"])
    return {spec["claimRef"]["name"]: spec["persistentVolumeReclaimPolicy"] for spec in volumes if "claimRef" in spec}


@pytest.fixture
def two_copies(case):
    """A StorageClass that only K3s has."""
    case.source.kubectl("apply", "--filename=-", stdin=TWO_COPIES)
    yield
    for cluster in case.clusters:
        cluster.kubectl("delete", "storageclass/two-copies", "--ignore-not-found")


@pytest.fixture
def flux(case):
    flux = Flux(case.site, case.source, case.target, {"notes": f"{yaml.safe_dump_all(with_claims('notes', IN_GIT).values())}---{BY_HAND}"})
    flux.git.commit({"k3s/notes.yaml": flux.git.files["k3s/notes.yaml"].replace("prune: true", "prune: true, force: true, wait: true")})
    wait_for("Flux on K3s", lambda: is_ready(found := case.source.get(f"{API}/notes")) and found["spec"].get("force"))
    yield flux
    flux.remove()


@pytest.mark.usefixtures("two_copies", "flux")
def test_no_controller_destroys_a_copied_claim(case):
    talos = case.target
    case.start_users()
    case.init(notes={"volumes": {"notes/larger": {"size": "2Gi"}}})
    prepared = case.migrate("advance app notes --to prepared -y")
    assert "claims-fit-their-definitions" in prepared
    assert set(re.findall(r"Flux will not update claim notes/(\S+)", prepared)) == {"notes", "by-hand", "larger"}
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
    assert "Talos, retained volume" in case.migrate(f"finish -o wide --confirm {PLAN_NAME}")
    assert policies(talos) == dict.fromkeys(IN_GIT, "Delete") | {"larger": "Retain"}


@pytest.mark.usefixtures("two_copies")
def test_usual_setups_of_volsync(case, backups):
    """The app has had one backup, a cache with its own class, a private folder, a ReplicationDestination, and a claim with the mover rclone."""
    manifests = with_claims("vaultwarden", {"vaultwarden": {"dataSourceRef": RESTORE}, "icons": {}})
    manifests["Namespace"]["metadata"]["annotations"] = {volsync.PRIVILEGED: "true"}
    manifests["ReplicationSource"]["spec"]["restic"]["cacheStorageClassName"] = "two-copies"
    case.source.kubectl("apply", "--filename=-", stdin=f"{yaml.safe_dump_all(manifests.values())}---{MORE_OF_VOLSYNC}")
    case.target.kubectl("create", "namespace", "vaultwarden")
    case.start_users()
    private = "import os; os.mkdir('/data/private', 0o700); os.chown('/data/private', 1000, 1000)"
    case.source.kubectl("exec", "--namespace=vaultwarden", "deployment/vaultwarden", "--", "python3", "-c", private)
    icons = f"{BACKUP.rpartition('/')[0]}/icons"
    for backup in (BACKUP, icons):
        backups.wait_for_backup(backup)
    wait_for("the claim of the restore", lambda: "volsync-restore-dest" in policies(case.source))
    case.init()
    assert not [file.name for file in (case.folder / "phases").glob("*.yaml") if "volsync-restore-dest" in file.read_text()]

    refusal = case.migrate("preflight app vaultwarden", status=3)
    assert "backups-can-continue" in refusal
    assert "has the cacheStorageClassName two-copies, which Talos lacks" in refusal
    case.target.kubectl("apply", "--filename=-", stdin=TWO_COPIES)
    assert "vaultwarden/icons does not use restic" in case.migrate("advance app vaultwarden --to protected -y")
    assert len(snapshots("vaultwarden-talos")) == 1
    assert ["manual" in cluster.get(icons)["spec"]["trigger"] for cluster in case.clusters] == [True, False]
    assert "volsync-restore-dest" not in policies(case.target)
    assert case.faults() == []


@pytest.mark.usefixtures("two_copies")
def test_claim_of_a_chart_is_refused_until_its_copy_can_be_equal(case, tmp_path):
    def helm(cluster, *words):
        run(programs.find("helm"), *words, "notes", tmp_path, "--namespace=notes", f"--kubeconfig={cluster.kubeconfig}")

    manifests = with_claims("notes", {"notes": {"storageClassName": "two-copies"}, "equal": {}})
    del manifests["Namespace"]
    (tmp_path / "templates").mkdir()
    (tmp_path / "templates" / "all.yaml").write_text(yaml.safe_dump_all(manifests.values()))
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: notes, version: 1.0.0}")
    helm(case.source, "install", "--create-namespace")
    case.start_users()
    case.init()
    assert re.findall(r"could not apply claim (\S+)", case.migrate("advance app notes -y", status=3))[-1:] == ["notes/notes"]
    assert not policies(case.target)

    case.target.kubectl("apply", "--filename=-", stdin=TWO_COPIES)
    case.migrate("advance app notes --to protected -y")
    assert case.faults() == []
    helm(case.target, "upgrade")
    assert policies(case.target) == {"notes": "Retain", "equal": "Retain"}
