"""Deployments, ReplicaSets, Pods, quotas, endpoints and Leases."""

from typing import Any

import pytest

from portkey_migrate.lab.world import Simulation

#: The class in conftest.py.
Operator = Any

APP = "speedtest"


def test_deleted_pod_terminates_for_some_seconds(operator: Operator) -> None:
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait_until(lambda: "deletionTimestamp" in operator.pods("source", APP)[0]["metadata"])
    took = operator.wait_until(lambda: not operator.pods("source", APP))
    assert 1.0 <= took <= 8.1


def test_scale_up_is_ready_within_the_measured_time(operator: Operator) -> None:
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 2)
    took = operator.wait_until(lambda: len(operator.pods("source", APP, ready=True)) == 2)
    assert 2.0 <= took <= 10.5
    operator.wait(1)
    assert operator.get("source", "Deployment", APP, APP)["status"]["readyReplicas"] == 2


def test_init_container_has_ended_and_a_sidecar_runs(operator: Operator) -> None:
    init = [{"name": "setup", "image": "setup:1"}, {"name": "proxy", "image": "proxy:1", "restartPolicy": "Always"}]
    operator.pause_sync("source", APP)
    operator.patch("source", "Deployment", APP, APP, {"spec": {"template": {"spec": {"initContainers": init}}}})
    operator.wait(120)
    (pod,) = operator.pods("source", APP, ready=True)
    setup, proxy = pod["status"]["initContainerStatuses"]
    assert setup["state"]["terminated"]["exitCode"] == 0
    assert "running" in proxy["state"]
    images = operator.get("source", "Node", "", pod["spec"]["nodeName"])["status"]["images"]
    assert [setup["imageID"]] in [image["names"] for image in images]


def test_recreate_ends_the_old_pods_first_even_for_an_earlier_template(operator: Operator) -> None:
    """Its ReplicaSet exists already."""
    app = "vaultwarden"
    operator.pause_sync("source", app)

    def names() -> set[str]:
        return {pod["metadata"]["name"] for pod in operator.pods("source", app)}

    def replace_pod(version: str) -> None:
        old = names()
        operator.patch("source", "Deployment", app, app, {"spec": {"template": {"metadata": {"annotations": {"version": version}}}}})
        operator.wait_until(lambda: bool(names() - old))
        assert not names() & old

    for version in ("1", "2", "1"):
        replace_pod(version)


def test_deployment_condition_contains_the_error_of_the_quota(operator: Operator) -> None:
    operator.pause_sync("source", APP)
    operator.fence("source", APP, "0")
    operator.wait(0.1)
    operator.scale("source", APP, 2)
    operator.wait(1)
    failed = next(
        condition for condition in operator.get("source", "Deployment", APP, APP)["status"]["conditions"] if condition["type"] == "ReplicaFailure"
    )
    assert "exceeded quota: pm-fence, requested: pods=1, used: pods=1, limited: pods=0" in failed["message"]


def seconds_until_pod_starts_after_quota(operator: Operator, blocked_for: float, replicas: int) -> float:
    """Block Pod starts for some seconds, and return how long the next Pod takes to appear after that."""
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait_until(lambda: not operator.pods("source", APP))
    operator.fence("source", APP, "0")
    operator.wait(0.1)
    operator.scale("source", APP, replicas)
    operator.wait(blocked_for)
    operator.fence("source", APP, "1000000")
    operator.scale("source", APP, 1)
    return float(operator.wait_until(lambda: bool(operator.pods("source", APP)), 100))


def test_workload_that_a_quota_blocked_backs_off(operator: Operator) -> None:
    """After 120 s of failed attempts, the next one comes 44 s later (facts/kubernetes#back-off-after-a-quota)."""
    assert seconds_until_pod_starts_after_quota(operator, 120, 1) == pytest.approx(44, abs=1)


def test_workload_with_zero_replicas_has_no_back_off(operator: Operator) -> None:
    assert seconds_until_pod_starts_after_quota(operator, 120, 0) < 0.2


def test_endpoints_are_updated_after_their_pods(operator: Operator) -> None:
    """The delay is 0.1-1 s."""

    def conditions() -> list[dict[str, object]]:
        return [
            endpoint["conditions"]
            for endpoint_slice in operator.world.store.list("source", "EndpointSlice", APP)
            for endpoint in endpoint_slice["endpoints"]
        ]

    assert conditions() == [{"ready": True, "serving": True, "terminating": False}]
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait_until(lambda: "deletionTimestamp" in operator.pods("source", APP)[0]["metadata"])
    took = operator.wait_until(lambda: not any(condition["ready"] for condition in conditions()))
    assert 0.09 <= took <= 1.1


def test_leases_are_computed_on_read_and_need_no_event(world: Simulation) -> None:
    before = (world.store.get("source", "Lease", "kube-node-lease", "metal0") or {})["spec"]["renewTime"]
    world.run_until(world.now + 7 * 86400)
    after = (world.store.get("source", "Lease", "kube-node-lease", "metal0") or {})["spec"]["renewTime"]
    assert before[:10] == "2026-01-10"
    assert after[:10] == "2026-01-17"
    assert world.next_event is not None
    assert world.next_event[3][0] == "source/volsync"  # the next event is a backup


def test_silent_node_renews_no_lease_and_becomes_unready(operator: Operator) -> None:
    """This takes about 50 s (facts/kubernetes#silent-nodes)."""
    environment = operator.world.environment
    environment.silent_nodes["source", "metal0"] = operator.world.now
    operator.patch("source", "Node", "", "metal0", {"metadata": {"labels": {"seen": "yes"}}})

    def ready() -> str:
        return next(
            str(condition["status"])
            for condition in operator.get("source", "Node", "", "metal0")["status"]["conditions"]
            if condition["type"] == "Ready"
        )

    took = operator.wait_until(lambda: ready() == "Unknown")
    assert 50 <= took <= 50.2
    lease = operator.get("source", "Lease", "kube-node-lease", "metal0")["spec"]["renewTime"]
    operator.wait(60)
    assert lease == operator.get("source", "Lease", "kube-node-lease", "metal0")["spec"]["renewTime"]


def test_deleted_namespace_is_removed_with_its_content(operator: Operator) -> None:
    operator.create("target", {"kind": "Namespace", "metadata": {"name": "x"}})
    operator.create("target", {"kind": "ConfigMap", "metadata": {"name": "c", "namespace": "x"}, "data": {"a": "b"}})
    operator.delete("target", "Namespace", "", "x")
    took = operator.wait_until(lambda: operator.get("target", "Namespace", "", "x") is None)
    assert took < 10
    assert operator.get("target", "ConfigMap", "x", "c") is None


def test_each_cluster_chooses_other_node_ports(operator: Operator) -> None:
    ports = [{"name": "http", "port": 80}, {"name": "https", "port": 443}, {"name": "fixed", "port": 8080, "nodePort": 30001}]
    service = {"kind": "Service", "metadata": {"name": "opened", "namespace": "default"}, "spec": {"type": "NodePort", "ports": ports}}
    numbers = [port["nodePort"] for cluster in ("source", "target") for port in operator.create(cluster, service)["spec"]["ports"]]
    assert numbers.count(30001) == 2
    assert len(set(numbers)) == 5
