"""A running Pod that K3s could not create again blocks its move."""

import pytest

from portkey_migrate.apps.workloads.next_pods import obstacles_to_restart
from portkey_migrate.core.model import Member
from portkey_migrate.moves.registry import check_by_id
from tests.support.inventories import inventory_with
from tests.support.manifests import manifest, workload
from tests.support.two_clusters import TwoClusters

READY = {"conditions": [{"type": "Ready", "status": "True"}], "allocatable": {"pods": "110", "cpu": "2", "memory": "1Gi"}}
STUCK = {"replicas": 2, "updatedReplicas": 1, "currentNumberScheduled": 1}
SETTINGS = manifest("ConfigMap/wiki/conf", data={"a": "1"})
MOUNT = {"volumeMounts": [{"name": "conf", "mountPath": "/conf"}]}


def result_for(kind="Deployment", *objects, status=None, spec=None, container=None, pods=None, refusal="", node=None):
    app = workload(f"{kind}/wiki/wiki", spec=spec, pods=pods, status=status or {"replicas": 1, "updatedReplicas": 1})
    app["spec"]["template"]["spec"]["containers"][0] |= container or {}
    owner = manifest("ReplicaSet/wiki/wiki-old", annotations={"deployment.kubernetes.io/revision": "3"})
    pod = workload("Pod/wiki/wiki-0", owner=owner if kind == "Deployment" else app, labels={"controller-revision-hash": "old"}, status=READY)
    pod["metadata"]["ownerReferences"][0]["controller"] = True
    clusters = TwoClusters([app, owner, pod, manifest("Node//attic", node, status=READY), *objects], [])
    clusters.systems["source"].dry_run_pod = lambda spec, **_: {"status": 403, "message": refusal, "spec": {} if refusal else spec}
    member = Member(kind, "wiki", 1, "wiki", {"spec.template.spec.nodeSelector.x": None})
    context = clusters.context(inventory_with(member, applications=("wiki",)))
    context.migration.reached = lambda _, state: state == "prepared"
    return check_by_id("workloads-can-start-again").run(context)


@pytest.mark.parametrize(
    ("kind", "revision", "number"),
    [("Deployment", "other", 3), ("StatefulSet", "old", 7), ("DaemonSet", "wiki-old", 7), ("DaemonSet", "other", "NUMBER")],
)
def test_stuck_rollout_is_refused_with_the_revision_that_runs(kind, revision, number):
    result = result_for(kind, manifest(f"ControllerRevision/wiki/{revision}", revision=7), status=STUCK)
    assert (result.verdict, f"rollout of {kind} wiki" in result.message) == ("block", True)
    assert f"{kind.lower()}/wiki --to-revision={number}" in result.fix


@pytest.mark.parametrize(
    ("kind", "spec", "remedy"),
    [
        ("Deployment", {"paused": True}, "rollout resume"),
        ("StatefulSet", {"updateStrategy": {"type": "OnDelete"}}, "delete the old Pods"),
        ("StatefulSet", {"updateStrategy": {"rollingUpdate": {"partition": 1}}}, "`partition`"),
    ],
)
def test_rollout_that_waits_for_its_owner_has_its_own_remedy(kind, spec, remedy):
    assert remedy in result_for(kind, status={"replicas": 1}, spec=spec).fix


@pytest.mark.parametrize(("container", "verdict"), [({}, "ok"), ({"image": "wiki:next"}, "block")])
def test_pending_revision_with_on_delete_blocks_only_if_its_pods_would_differ(container, verdict):
    revision = manifest("ControllerRevision/wiki/old", revision=1, data={"spec": workload("StatefulSet/wiki/wiki")["spec"]})
    spec = {"updateStrategy": {"type": "OnDelete"}}
    assert result_for("StatefulSet", revision, status={"replicas": 1}, spec=spec, container=container).verdict == verdict


@pytest.mark.parametrize(
    ("container", "volume", "lack"),
    [
        ({"envFrom": [{"configMapRef": {"name": "gone"}}]}, {}, "its ConfigMap gone"),
        ({"envFrom": [{"secretRef": {"name": "gone"}}]}, {}, "its Secret gone"),
        ({"env": [{"name": "B", "valueFrom": {"configMapKeyRef": {"name": "conf", "key": "b"}}}]}, {}, "ConfigMap conf lacks the key b"),
        (MOUNT, {"configMap": {"name": "conf", "items": [{"key": "b"}]}}, "ConfigMap conf lacks the key b"),
        (MOUNT, {"projected": {"sources": [{"secret": {"name": "gone"}}]}}, "its Secret gone"),
        (MOUNT, {"secret": {"secretName": "gone"}}, "its Secret gone"),
        (MOUNT, {"configMap": {"name": "conf", "items": [{"key": "a"}]}}, ""),
        (MOUNT, {"configMap": {"name": "gone", "optional": True}}, ""),
        ({}, {"configMap": {"name": "gone"}}, ""),
        ({"env": [{"name": "B", "valueFrom": {"configMapKeyRef": {"name": "conf", "key": "b", "optional": True}}}]}, {}, ""),
    ],
)
def test_only_a_setting_that_the_kubelet_needs_is_missed(container, volume, lack):
    result = result_for("Deployment", SETTINGS, container=container, pods={"volumes": [{"name": "conf", **volume}]})
    assert (result.verdict, lack in result.message) == ("block" if lack else "ok", True)


@pytest.mark.parametrize(("refusal", "verdict"), [('serviceaccount "wiki" not found', "block"), ("exceeded quota: pods", "ok")])
def test_refusal_of_a_new_pod_counts_unless_the_running_one_causes_it(refusal, verdict):
    assert result_for(refusal=refusal).verdict == verdict


@pytest.mark.parametrize(
    "change",
    [{"node": {"unschedulable": True}}, {"node": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}, {"pods": {"nodeSelector": {"a": "b"}}}],
)
def test_pod_that_no_node_would_take_again_is_refused(change):
    assert "no K3s node can run Deployment wiki: attic" in result_for(**change).message


def test_drain_and_relocation_miss_a_setting_only_for_a_pod_that_serves():
    pods = [workload("Pod/wiki/serves", secrets=["gone"], status=READY), workload("Pod/wiki/broken", secrets=["gone"], status={})]
    (refusal,) = obstacles_to_restart(TwoClusters([], []).context(), "source", pods)
    assert refusal.message == "Pod wiki/serves could not start again, because K3s lacks its Secret gone"
