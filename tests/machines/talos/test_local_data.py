"""What counts as data on the Talos disk of a machine, and what the undo of that disk does with the answer."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.model import Observation, Ref
from portkey_migrate.core.model.results import ok, warn
from portkey_migrate.data.copy.empty_claims import MakeEmptyClaim
from portkey_migrate.machines.proxmox.steps import AttachNewDisk, DetachDisk
from portkey_migrate.machines.talos.disks import talos_disk_has_no_data
from tests.machines.proxmox.fake_vms import FakeVms
from tests.machines.proxmox.test_machine_steps import context_for, run

CONFIGURED = {"apply-config:metal2": None}


def local_volume(node, phase="Bound", policy="Delete"):
    terms = [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}]
    spec = {
        "local": {"path": "/var/mnt/local-path-provisioner/notes"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
        "claimRef": {"namespace": "notes", "name": "data"},
        "persistentVolumeReclaimPolicy": policy,
    }
    return {"PersistentVolume": [{"metadata": {"name": "pvc-1"}, "spec": spec, "status": {"phase": phase}}]}


def pod_with_folder(path, node):
    return {"Pod": [{"metadata": {"namespace": "a", "name": "b"}, "spec": {"nodeName": node, "volumes": [{"hostPath": {"path": path}}]}}]}


def context_with(list_objects):
    context = context_for(FakeVms())
    context.systems, context.changes = {"target": SimpleNamespace(list=list_objects)}, CONFIGURED
    return context


@pytest.mark.parametrize("nodes", [("metal1", "metal2"), ("metal1",)], ids=["with its Node", "Node deleted"])
@pytest.mark.parametrize(
    ("objects", "verdict"),
    [
        (local_volume("metal2"), "warn"),
        (local_volume("metal2", "Released", "Retain"), "warn"),
        (pod_with_folder("/var/mnt/music", "metal1"), "warn"),  # it can have run on metal2 before
        (local_volume("metal2", "Released"), "ok"),
        (local_volume("metal1"), "ok"),
        (pod_with_folder("/system/secrets/kubernetes/kube-apiserver", "metal2"), "ok"),
        (pod_with_folder("/var/log/audit/kube", "metal2"), "ok"),
    ],
)
def test_data_is_found_by_the_objects_of_the_new_cluster(objects, verdict, nodes):
    objects = {**objects, "Node": [{"metadata": {"name": name}} for name in nodes]}
    assert talos_disk_has_no_data(context_with(lambda kind, _: (objects.get(kind, []), ""))).verdict == verdict


def test_silent_cluster_can_have_data():
    def silent(*_):
        raise Unreachable("the target cluster does not answer")

    assert talos_disk_has_no_data(context_with(silent)).verdict == "warn"


@pytest.mark.parametrize(
    ("changes", "result", "is_kept"),
    [({}, None, False), (CONFIGURED, ok(), False), (CONFIGURED, warn("it has data"), True), (CONFIGURED, None, True)],
)
def test_undo_destroys_only_a_disk_that_is_known_to_have_no_data(changes, result, is_kept):
    fake, step = FakeVms(), AttachNewDisk(104)
    context = context_for(fake)
    recorded, _ = run([DetachDisk(104), step], context)
    context.changes, context.results = changes, {"talos-disk-has-no-data": result} if result else {}
    seen = context.get(recorded.ref)
    undo = step.undo_to_send(recorded, seen, context)
    context.systems["proxmox"].send(undo, seen, "undo")
    assert fake.destroyed == ([] if is_kept else ["local-lvm:vm-104-disk-1"])
    assert step.verify(undo, context).verdict == ("warn" if is_kept else "ok")
    assert step.undo_to_send(undo, context.get(undo.ref), context) == undo  # a repeated command still knows the volume


def test_claim_of_the_operator_is_not_taken_for_a_copy(monkeypatch):
    monkeypatch.setattr(MakeEmptyClaim, "ref", lambda *_: Ref("target", "PersistentVolumeClaim", "notes", "data"))
    with pytest.raises(Blocked, match="PVC notes/data exists on Talos"):
        MakeEmptyClaim("data").desired(Observation({"metadata": {"name": "data"}}), context_for(FakeVms()))
