"""Clients of a Service with an address of its own have to learn the new one."""

from __future__ import annotations

from typing import Any

from portkey_migrate.checks import by_id
from portkey_migrate.discovery.inventory import read_inventory

from .conftest import APP, Clusters


def test_both_addresses_of_a_service_are_named(clusters: Clusters) -> None:
    def result() -> Any:
        context = clusters.context()
        context.inventory = read_inventory(APP, context, "none")
        return by_id("clients-know-the-address").run(context)

    assert result().verdict == "ok"
    service = clusters.source.objects["Service", "speedtest", "speedtest"]
    service["spec"]["type"] = "LoadBalancer"
    service["status"] = {"loadBalancer": {"ingress": [{"ip": "10.0.0.7"}]}}
    assert result().verdict == "warn"
    assert "has 10.0.0.7 on K3s, and no address yet on Talos" in result().message
    clusters.target.put({**service, "status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.77"}]}}})
    assert "10.0.0.77 on Talos" in result().message


def test_node_port_that_changes_is_named(clusters):
    service = clusters.source.objects["Service", "speedtest", "speedtest"]
    service["spec"] |= {"type": "NodePort", "ports": [{**service["spec"]["ports"][0], "nodePort": 30565}]}
    clusters.target.put({**service, "spec": {**service["spec"], "ports": [{"port": 80, "nodePort": 31207}]}})
    context = clusters.context()
    context.inventory = read_inventory(APP, context, "none")
    result = by_id("clients-know-the-address").run(context)
    assert result.verdict == "warn"
    assert "speedtest/speedtest has node port 30565 on K3s, and 31207 on Talos" in result.message
