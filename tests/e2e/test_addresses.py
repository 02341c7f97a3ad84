"""Node ports and addresses of load balancers follow their app, and `preflight` names what cannot."""

import socket

import pytest

from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.site import platforms
from tests.e2e.site.address_pools import API, AddressPools, addresses_of, balanced_services
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for

ADDRESS = "192.168.1.200"
URL = f"http://{ADDRESS}:8000/"


@pytest.fixture
def pools(clusters, monkeypatch):
    pools = AddressPools(dict(zip(clusters, ("192.168.1.200/30", "192.168.1.220/30"), strict=True)))
    with monkeypatch.context() as patched:
        patched.setattr(platforms, "assign_load_balancers", pools.reconcile)
        yield pools
    pools.remove()


def by_udp():
    """The node that answers at the address, and the client that the app sees."""
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(1)
        client.sendto(b"?", (ADDRESS, 53))
        return client.recv(64).decode().split()


def holders(case):
    return [cluster.machine.name for cluster in case.clusters if any(ADDRESS in addresses_of(found) for found in balanced_services(cluster))]


def assert_served_by(case, node, guest):
    assert (holders(case), case.served_by(URL), wait_for("an answer by UDP", by_udp)) == ([node], node, [node, COMPUTER])
    assert [case.served_by(f"http://{cluster.machine.address}:30081/") for cluster in case.clusters] == [node, node]
    assert guest.call(ask, "GET", URL, patience=1).status == 0


def test_address_moves_with_its_app_and_never_has_two_holders(pools, case, guest):
    case.deploy("hub.yaml", users={URL: "hub", "http://192.168.1.10:30081/": "hub"})
    assert guest.call(ask, "GET", URL, patience=1).status == 0
    case.init()
    case.migrate("advance app hub --to prepared -y")
    assert_served_by(case, "attic", guest)

    case.kill_after("advance app hub --to protected -y", "release-service-address:")
    # The released address returns to the pool of K3s, where another Service can get it.
    late = {"type": "LoadBalancer", "loadBalancerIP": ADDRESS, "ports": [{"port": 81}]}
    metadata = {"name": "late", "annotations": {"metallb.io/allow-shared-ip": "hub"}}
    case.source.request("POST", "/api/v1/namespaces/default/services", {"metadata": metadata, "spec": late}).raise_for_status()
    wait_for("its address", lambda: addresses_of(case.source.get("/api/v1/namespaces/default/services/late")))
    output, held_by = case.migrate("advance app hub --to protected -y", status=None), holders(case)
    case.source.kubectl("delete", "service", "late", "--namespace=default")
    assert (f"default/late still has {ADDRESS} on K3s" in output, held_by) == (True, ["attic"]), "address-is-free has to wait"
    case.migrate("advance app hub --to protected -y")
    assert_served_by(case, "cellar", guest)

    case.kill_after("rollback app hub -y", "undo-take-service-address:")
    case.migrate("rollback app hub --to planned -y")
    assert (holders(case), case.served_by(URL), wait_for("an answer by UDP", by_udp)) == (["attic"], "attic", ["attic", COMPUTER])
    assert guest.call(ask, "GET", URL, patience=1).status == 0
    assert (pools.conflicts, pools.names(case.target), case.faults()) == ([], ["lan", "lan"], [])


def test_preflight_names_what_keeps_an_app_from_its_users(pools, case):
    case.source.kubectl("apply", f"--filename={CASES / 'tangled.yaml'}")
    case.target.kubectl("create", "namespace", "other")
    case.target.kubectl("create", "service", "nodeport", "other", "--namespace=other", "--tcp=80", "--node-port=30077")
    case.target.patch(f"{API}/ipaddresspools/lan", {"spec": {"addresses": ["192.168.1.200/30"]}})
    wait_for("the address", lambda: addresses_of(case.source.get("/api/v1/namespaces/tangled/services/web")))
    case.init()
    try:
        output = case.migrate("preflight app tangled", status=3)
    finally:
        case.source.kubectl("delete", "ingressclass", "tangled")
    for check, sentence in {
        "routes-are-served": "Talos has no IngressClass tangled for Ingress tangled/tangled",
        "node-ports-are-free": "node port 30077 of tangled/game belongs to other/other on Talos",
        "addresses-can-move": "the pool lan of Talos contains 192.168.1.201",
        "app-needs-no-udp-relay": "K3s no longer answers UDP at node port 30077",
        "app-needs-no-peer-address": "tangled/game has externalTrafficPolicy Local",
        "app-needs-no-cluster-ip": "10.43.0.10 (Service kube-system/kube-dns)",
        "target-enforces-policies": "tangled/closed would keep nobody out",
    }.items():
        assert sentence in output, f"{check} has not found it"
