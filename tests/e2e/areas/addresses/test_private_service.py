"""A Service of another load balancer, such as that of Tailscale, gets neither an address nor a node port of the home network."""

import json
import re

from tests.e2e.site.waiting import Repeated
from tests.support.manifests import service

PATH = "/api/v1/namespaces/beacon/services/private"
PORTS = [{"port": 81, "targetPort": 8080}]
PRIVATE = {"type": "LoadBalancer", "loadBalancerClass": "tailscale", "allocateLoadBalancerNodePorts": False}


def open_services(case):
    """The Services with the private port that the home network can reach."""
    found = set()
    for cluster in case.clusters:
        for listed in cluster.get("/api/v1/services")["items"]:
            spec = listed["spec"]
            is_balanced = spec["type"] == "LoadBalancer" and not spec.get("loadBalancerClass")
            if any(port["port"] == 81 for port in spec.get("ports", ())) and (
                is_balanced or any("nodePort" in port for port in spec.get("ports", ()))
            ):
                found.add(listed["metadata"]["name"])
    return found


def test_private_service_stays_private(case):
    case.deploy("beacon.yaml")
    case.source.kubectl("apply", "--filename=-", stdin=json.dumps(service("beacon", "private", selector={"app": "beacon"}, ports=PORTS, **PRIVATE)))
    case.source.patch(f"{PATH}/status", {"status": {"loadBalancer": {"ingress": [{"ip": "100.64.0.9"}]}}})
    case.init_as_written()

    # The copy loses its class.
    case.migrate("advance app beacon --to prepared -y")
    for kind in ("ClusterIP", "LoadBalancer"):
        case.target.patch(PATH, {"spec": {"type": kind, "loadBalancerClass": None}})
    refusal = case.migrate("advance app beacon --to protected -y", status=3)
    assert "lacks its `loadBalancerClass` on Talos" in refusal
    case.migrate(f"{re.search('migrate (rollback app beacon --to planned)', refusal)[1]} -y")

    opened = set()
    watcher = Repeated(lambda: opened.update(open_services(case)), 0.5)
    try:
        assert "no IP address from tailscale" in case.migrate("advance app beacon --to protected -y")
        assert PRIVATE.items() < case.target.get(PATH)["spec"].items()
        case.migrate("rollback app beacon -y")
    finally:
        watcher.stop()
    assert opened == set()
    assert case.faults() == []
