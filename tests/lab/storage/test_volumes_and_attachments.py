"""Binding, provisioning, attaching and mapping of volumes, with measured durations."""

from typing import Any

import pytest

from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds
from tests.lab.storage.conftest import OPERATOR

Operator = Any
APP = "vaultwarden"


def claim_ref() -> dict[str, str]:
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": APP, "name": APP}


def volume_spec_for_target(operator: Operator) -> dict[str, Any]:
    return {**operator.volume["spec"], "claimRef": claim_ref(), "persistentVolumeReclaimPolicy": "Retain"}


def phase_on_target(operator: Operator, kind: str, name: str, namespace: str = APP) -> str:
    obj = operator.get("target", kind, name, namespace)
    return str(obj["status"]["phase"]) if obj is not None else ""


def create_namespace(operator: Operator) -> None:
    operator.world.store.create("target", "Namespace", {"metadata": {"name": APP}}, OPERATOR)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_claim_created_after_an_available_volume_is_bound_at_once(seed: int, operator: Operator) -> None:
    """The volume is available 0.3-16 s after its creation. Binding takes 0.07 s (facts/kubernetes#volume-before-claim)."""
    operator = type(operator)(worlds.make("portkey", seed))
    name = operator.volume["metadata"]["name"]
    create_namespace(operator)
    operator.create("target", "PersistentVolume", name, volume_spec_for_target(operator), "")
    took = operator.wait_until(lambda: phase_on_target(operator, "PersistentVolume", name, "") == "Available")
    assert 0.3 <= took <= 16.1
    claim = operator.create("target", "PersistentVolumeClaim", APP, {**operator.get("source", "PersistentVolumeClaim", APP)["spec"]})
    assert operator.wait_until(lambda: phase_on_target(operator, "PersistentVolumeClaim", APP) == "Bound") <= 0.07
    assert operator.get("target", "PersistentVolume", name, "")["spec"]["claimRef"]["uid"] == claim["metadata"]["uid"]
    assert operator.get("target", "PersistentVolumeClaim", APP)["metadata"]["annotations"] == {"pv.kubernetes.io/bind-completed": "yes"}


def test_claim_created_before_its_volume_waits_for_the_next_resync(operator: Operator) -> None:
    """This took 0.6-29.7 s and would add to the downtime (facts/kubernetes#volume-before-claim)."""
    name = operator.volume["metadata"]["name"]
    create_namespace(operator)
    operator.create("target", "PersistentVolumeClaim", APP, {**operator.get("source", "PersistentVolumeClaim", APP)["spec"]})
    operator.wait(1)
    assert phase_on_target(operator, "PersistentVolumeClaim", APP) == "Pending"
    operator.create("target", "PersistentVolume", name, volume_spec_for_target(operator), "")
    operator.wait_until(lambda: phase_on_target(operator, "PersistentVolume", name, "") == "Available")
    assert 0.6 <= operator.wait_until(lambda: phase_on_target(operator, "PersistentVolumeClaim", APP) == "Bound") <= 30.1


def test_reserved_volume_does_not_bind_to_a_claim_of_another_name(operator: Operator) -> None:
    """A `claimRef` without a UID is enough to reserve it."""
    name = operator.volume["metadata"]["name"]
    create_namespace(operator)
    operator.create("target", "PersistentVolume", name, volume_spec_for_target(operator), "")
    operator.wait_until(lambda: phase_on_target(operator, "PersistentVolume", name, "") == "Available")
    operator.create("target", "PersistentVolumeClaim", "other", {**operator.get("source", "PersistentVolumeClaim", APP)["spec"]})
    operator.wait(60)
    assert phase_on_target(operator, "PersistentVolumeClaim", "other") == "Pending"


@pytest.mark.parametrize(("policy", "kept"), [("Delete", False), ("Retain", True)])
def test_reclaim_policy_decides_whether_the_image_is_deleted(policy: str, kept: bool, operator: Operator) -> None:  # noqa: FBT001 (a parameter of the test)
    """With `Delete`, the image is deleted as soon as no client uses it (facts/kubernetes#reclaim-policy)."""
    operator.pause_sync("source")
    operator.patch("source", "PersistentVolume", operator.volume["metadata"]["name"], {"spec": {"persistentVolumeReclaimPolicy": policy}}, "")
    name, image = operator.volume["metadata"]["name"], operator.image
    operator.scale("source", 0)
    operator.delete("source", "PersistentVolumeClaim", APP)
    operator.wait(60)
    assert (operator.world.ceph.images.get((image.pool, image.name)) is not None) is kept
    assert (operator.get("source", "PersistentVolume", name, "") is not None) is kept


def test_released_volume_is_available_again_after_its_claim_uid_was_removed(operator: Operator) -> None:
    """The volume stays reserved for a claim of the same name."""
    operator.pause_sync("source")
    volume = operator.volume["metadata"]["name"]
    operator.patch("source", "PersistentVolume", volume, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}}, "")
    operator.scale("source", 0)
    operator.delete("source", "PersistentVolumeClaim", APP)
    operator.wait_until(lambda: operator.get("source", "PersistentVolume", volume, "")["status"]["phase"] == "Released")
    operator.patch("source", "PersistentVolume", volume, {"spec": {"claimRef": {"uid": None}}}, "")
    assert operator.wait_until(lambda: operator.get("source", "PersistentVolume", volume, "")["status"]["phase"] == "Available") <= 0.05


def test_volume_is_removed_if_it_is_deleted_right_after_its_claim(operator: Operator) -> None:
    """Its finalizer is removed as soon as the volume is no longer bound."""
    operator.prepare_target()
    operator.delete("target", "PersistentVolumeClaim", APP)
    operator.delete("target", "PersistentVolume", operator.volume["metadata"]["name"], "")
    operator.wait_until(lambda: not operator.objects("target", "PersistentVolume"), within=1)
    assert operator.image.name  # the policy is Retain, so the image still exists


def test_watcher_is_removed_after_the_pod_and_the_attachment_after_the_next_report(operator: Operator) -> None:
    """The node unmaps the image within 0.7 s, and reports that within 10 s (facts/kubernetes#volumes-in-use)."""
    node = operator.pods("source")[0]["spec"]["nodeName"]
    (in_use,) = operator.get("source", "Node", node, "")["status"]["volumesInUse"]
    assert in_use.endswith(operator.volume["spec"]["csi"]["volumeHandle"])
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: not operator.pods("source"))
    assert operator.watchers()
    assert 0.4 <= operator.wait_until(lambda: not operator.watchers()) <= 0.7
    assert operator.objects("source", "VolumeAttachment")
    assert operator.wait_until(lambda: "volumesInUse" not in operator.get("source", "Node", node, "")["status"]) <= 10
    assert operator.objects("source", "VolumeAttachment")
    assert operator.wait_until(lambda: not operator.objects("source", "VolumeAttachment")) <= 0.2


def test_image_is_mapped_only_after_its_node_has_reported_the_volume(operator: Operator) -> None:
    """See facts/kubernetes#volumes-in-use."""
    operator.prepare_target()
    operator.fence("target", "10")
    operator.scale("target", 1)
    operator.wait_until(lambda: any("volumesInUse" in node["status"] for node in operator.objects("target", "Node")))
    assert len(operator.watchers()) == 1
    operator.wait_until(lambda: len(operator.watchers()) == 2)


def test_second_node_of_the_same_cluster_waits_for_the_volume(operator: Operator, world: Simulation) -> None:
    """The volume is ReadWriteOnce. The Pod stays in `ContainerCreating` (facts/kubernetes#detaching-volumes)."""
    node = operator.pods("source")[0]["spec"]["nodeName"]
    other = next(candidate["metadata"]["name"] for candidate in operator.objects("source", "Node") if candidate["metadata"]["name"] != node)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": APP}}]
    image = next(iter(world.environment.images))
    spec = {"nodeSelector": {"kubernetes.io/hostname": other}, "containers": [{"name": "x", "image": image}], "volumes": volumes}
    operator.create("source", "Pod", "second", spec)
    operator.wait(120)
    assert operator.get("source", "Pod", "second")["status"]["phase"] == "Pending"
    assert len(operator.objects("source", "VolumeAttachment")) == 1


def test_second_cluster_can_map_and_write_the_same_image(operator: Operator, world: Simulation) -> None:
    """Kubernetes does not prevent it, because the clusters do not know each other (facts/ceph#two-writers)."""
    operator.prepare_target()
    operator.fence("target", "10")
    operator.scale("target", 1)
    operator.wait_until(lambda: len(operator.watchers()) == 2)
    operator.wait(30)
    double_writes = data_audit.two_writer_seconds(world, APP, world.started)
    assert double_writes.same_image == pytest.approx(30.0)
    assert double_writes.split_brain == 0.0


def test_image_is_not_mapped_without_the_secret_of_the_driver(operator: Operator) -> None:
    """The Pod stays in `ContainerCreating` until the Secret exists (facts/ceph#driver-secrets)."""
    operator.prepare_target()
    secret = operator.get("target", "Secret", "rook-csi-rbd-node", "rook-ceph")
    operator.delete("target", "Secret", "rook-csi-rbd-node", "rook-ceph")
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: not operator.watchers())
    operator.fence("target", "10")
    operator.scale("target", 1)
    operator.wait(120)
    assert operator.pods("target")[0]["status"]["phase"] == "Pending"
    assert not operator.watchers()
    metadata = {"name": "rook-csi-rbd-node", "namespace": "rook-ceph"}
    operator.world.store.create("target", "Secret", {"metadata": metadata, "data": secret["data"]}, OPERATOR)
    operator.wait_until(lambda: operator.pods("target")[0]["status"]["phase"] == "Running")
    assert operator.watchers()


def test_disruption_budget_blocks_evictions_but_not_scaling(operator: Operator) -> None:
    """See facts/kubernetes#drains-and-disruption-budgets."""
    status = operator.get("source", "PodDisruptionBudget", APP)["status"]
    assert (status["currentHealthy"], status["desiredHealthy"], status["disruptionsAllowed"]) == (1, 1, 0)
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: not operator.pods("source"))
    operator.wait(1)
    assert operator.get("source", "PodDisruptionBudget", APP)["status"]["expectedPods"] == 0


def test_stateful_set_keeps_the_claims_of_deleted_pods(operator: Operator, world: Simulation) -> None:
    """See facts/kubernetes#claims-of-a-statefulset."""
    image = next(iter(world.environment.images))
    labels = {"app": "db"}
    claim_spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "ceph-block", "resources": {"requests": {"storage": "1Gi"}}}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "db", "image": image}]}}
    spec = {"replicas": 2, "serviceName": "db", "selector": {"matchLabels": labels}, "template": template}
    operator.create("source", "StatefulSet", "db", {**spec, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim_spec}]})
    operator.wait_until(lambda: operator.get("source", "StatefulSet", "db").get("status", {}).get("readyReplicas") == 2, within=120)
    assert [operator.get("source", "PersistentVolumeClaim", f"data-db-{n}")["status"]["phase"] for n in (0, 1)] == ["Bound", "Bound"]
    operator.patch("source", "StatefulSet", "db", {"spec": {"replicas": 0}})
    operator.wait_until(lambda: operator.get("source", "Pod", "db-0") is None, within=120)
    assert operator.get("source", "Pod", "db-1") is None
    assert operator.get("source", "PersistentVolumeClaim", "data-db-1") is not None


def test_pod_runs_on_the_node_that_its_affinity_requires(operator: Operator, world: Simulation) -> None:
    image = next(iter(world.environment.images))
    for node in [one["metadata"]["name"] for one in operator.objects("source", "Node")]:
        term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
        affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
        operator.create("source", "Pod", f"on-{node}", {"affinity": affinity, "containers": [{"name": "x", "image": image}]})
        operator.wait(5)
        assert operator.get("source", "Pod", f"on-{node}")["spec"]["nodeName"] == node
