"""Pods that call other apps by the name of their Service, also from the other cluster."""

from typing import Any

import pytest

from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation

Operator = Any
APP = "grocy"


def failed_calls(world: Simulation, app: str = APP) -> int:
    return int(verdict(world, {"apps": [{"name": app, "method": "", "state": ""}]})["apps"][0]["failed_calls"])


def move(operator: Operator, **service: Any) -> None:
    """Moves the app to the target with an empty volume, where a second Service is open to the home's network."""
    operator.stop("source", APP)
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "ceph-block", "resources": {"requests": {"storage": "1Gi"}}}
    operator.create("target", {"kind": "Namespace", "metadata": {"name": APP}})
    operator.create("target", {"kind": "PersistentVolumeClaim", "metadata": {"name": APP, "namespace": APP}, "spec": spec})
    operator.wait(20)
    operator.deploy(APP)
    metadata = {"name": "grocy-outside", "namespace": APP}
    service_spec = {"selector": {"app.kubernetes.io/name": APP}, "ports": [{"port": 8099, "targetPort": 80}], **service}
    operator.wait(60)
    operator.create("target", {"kind": "Service", "metadata": metadata, "spec": service_spec})
    operator.wait(60)


def lead_to(operator: Operator, address: str, port: int) -> None:
    """The Service on the source loses its selector, and leads to an address."""
    operator.patch("source", "Service", APP, APP, {"spec": {"selector": None}})
    for one in operator.world.store.list("source", "EndpointSlice", APP):
        operator.delete("source", "EndpointSlice", APP, one["metadata"]["name"])
    labels = {"kubernetes.io/service-name": APP}
    slice_ = {"metadata": {"name": "grocy-there", "namespace": APP, "labels": labels}, "addressType": "IPv4"}
    ports = [{"name": "http", "port": port}]
    operator.create("source", {"kind": "EndpointSlice", **slice_, "endpoints": [{"addresses": [address]}], "ports": ports})


def test_calls_are_counted_while_the_caller_runs(operator: Operator, world: Simulation) -> None:
    operator.wait(60)
    assert failed_calls(world) == 0
    operator.stop("source", APP)
    operator.wait(60)
    assert 100 <= failed_calls(world) <= 120
    operator.stop("source", "homepage")
    operator.wait(20)
    before = failed_calls(world)
    operator.wait(60)
    assert failed_calls(world) == before


def test_calls_reach_the_other_cluster_through_a_load_balancer(operator: Operator, world: Simulation) -> None:
    move(operator, type="LoadBalancer")
    address = operator.get("target", "Service", APP, "grocy-outside")["status"]["loadBalancer"]["ingress"][0]["ip"]
    before = failed_calls(world)
    operator.wait(10)
    assert failed_calls(world) == before + 20
    lead_to(operator, address, 8099)
    before = failed_calls(world)
    operator.wait(60)
    assert failed_calls(world) == before


def test_calls_reach_the_other_cluster_through_a_node(operator: Operator, world: Simulation) -> None:
    move(operator, type="NodePort")
    port = operator.get("target", "Service", APP, "grocy-outside")["spec"]["ports"][0]["nodePort"]
    lead_to(operator, "192.168.0.14", port)
    before = failed_calls(world)
    operator.wait(60)
    assert failed_calls(world) == before


@pytest.mark.parametrize(("nodes", "failed"), [(["192.168.0.11/32", "192.168.0.12/32"], 0), (["192.168.0.13/32"], 20)])
def test_load_balancer_can_admit_only_some_nodes(operator: Operator, world: Simulation, nodes: list[str], failed: int) -> None:
    move(operator, type="LoadBalancer", loadBalancerSourceRanges=nodes)
    address = operator.get("target", "Service", APP, "grocy-outside")["status"]["loadBalancer"]["ingress"][0]["ip"]
    lead_to(operator, address, 8099)
    before = failed_calls(world)
    operator.wait(10)
    assert failed_calls(world) == before + failed


def test_pods_of_the_other_cluster_cannot_be_reached(operator: Operator, world: Simulation) -> None:
    move(operator, type="ClusterIP")
    lead_to(operator, operator.pods("target", APP)[0]["status"]["podIP"], 80)
    before = failed_calls(world)
    operator.wait(10)
    assert failed_calls(world) == before + 20


def test_messages_are_writes_of_the_broker(operator: Operator, world: Simulation) -> None:
    """Two programs write to it, and no user."""
    operator.wait(60)
    records = world.environment.users.acknowledged_records("mosquitto", world.started, world.now)
    assert sum(high - low for low, high in records) == 240


def test_calls_inside_a_group_are_not_those_of_other_apps(operator: Operator, world: Simulation) -> None:
    operator.stop("source", "mosquitto")
    operator.wait(60)
    assert failed_calls(world, "mosquitto") > 100
    assert failed_calls(world, "home-automation") == 0


def test_forgotten_address_of_an_ended_pod_breaks_calls(operator: Operator, world: Simulation) -> None:
    """Kubernetes no longer updates the slices of a Service that has lost its selector."""
    operator.pause_sync("source", APP)
    operator.patch("source", "Service", APP, APP, {"spec": {"selector": None}})
    operator.delete("source", "Pod", APP, operator.pods("source", APP)[0]["metadata"]["name"])
    operator.wait(120)
    before = failed_calls(world)
    operator.wait(10)
    assert failed_calls(world) == before + 20
