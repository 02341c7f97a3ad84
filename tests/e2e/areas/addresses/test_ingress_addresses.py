"""An ingress has an address for the family and one for guests, from two pools of MetalLB. Both move, and return."""

import json
import time

import pytest

from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.platform import talos_pools
from tests.e2e.judge.users import ask
from tests.e2e.site import load_balancers, traefik
from tests.e2e.site.network import run
from tests.e2e.site.platforms import addresses_of
from tests.e2e.site.waiting import wait_for

INGRESS, FOR_GUESTS, INGRESS_OF_TALOS = "192.168.1.202", "192.168.7.50", "192.168.1.242"
GUESTS = f"{traefik.SERVICE}-guests"
URL = "http://blog.home.arpa/"
TASK = "task move-ingress-address"


@pytest.fixture
def pools(clusters):
    """The operator's computer is also in the network of the guests."""
    run("ip", "address", "add", "192.168.7.1/24", "dev", "lan")
    try:
        with load_balancers.running(dict(zip(clusters, (("192.168.1.200/30", INGRESS), ("192.168.1.240/29", INGRESS_OF_TALOS)), strict=True))):
            try:
                yield
            finally:
                for cluster in clusters:
                    cluster.kubectl("delete", "service", "--ignore-not-found", "--namespace=kube-system", "traefik-guests", "pm-ingress-address-2")
    finally:
        run("ip", "address", "delete", "192.168.7.1/24", "dev", "lan")


def apply(cluster, *manifests):
    cluster.kubectl("apply", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))


def add_service_for_guests(cluster, **annotations):
    """As `additionalServices` of the chart does. Returns its address."""
    main = cluster.get(traefik.SERVICE)
    labels = main["metadata"]["labels"] | {"traefik.io/service-name": "guests"}
    metadata = {"name": "traefik-guests", "namespace": "kube-system", "labels": labels, "annotations": annotations}
    spec = {"type": "LoadBalancer", "selector": main["spec"]["selector"], "ports": [{"name": "web", "port": 80, "targetPort": "web"}]}
    cluster.kubectl("delete", "service", "traefik-guests", "--namespace=kube-system", "--ignore-not-found")
    apply(cluster, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    return wait_for("the address for guests", lambda: addresses_of(cluster.get(GUESTS)))[0]


def add_pool_for_guests(k3s):
    head = {"apiVersion": "metallb.io/v1beta1", "metadata": {"name": "guests", "namespace": load_balancers.NAMESPACE}}
    pool = head | {"kind": "IPAddressPool", "spec": {"addresses": [f"{FOR_GUESTS}-192.168.7.59"], "autoAssign": False}}
    apply(k3s, pool, head | {"kind": "L2Advertisement", "spec": {"ipAddressPools": ["guests"]}})


def give_talos_the_pools_of_init(case):
    """`migrate init` writes them only for a Talos that has none."""
    objects = json.loads(case.source.kubectl("get", "nodes,services,ipaddresspools", "--all-namespaces", "--output=json"))["items"]
    home = Home("home", "UTC", Contents.of(ClusterObjects.from_manifests(objects)))
    if case.target.has_cilium:
        case.target.kubectl("delete", "ciliumloadbalancerippool/lan")
        apply(case.target, *talos_pools.for_cilium(home))
    else:
        case.target.kubectl("delete", "--namespace", load_balancers.NAMESPACE, "l2advertisement/lan", "ipaddresspool/lan")
        apply(case.target, *talos_pools.for_metallb(home, load_balancers.NAMESPACE))


def nodes_at(*addresses):
    return [wait_for(f"an answer at {address}", lambda address=address: ask("GET", URL, at=address, patience=2).node) for address in addresses]


def holders(case):
    return [sorted({INGRESS, FOR_GUESTS}.intersection(load_balancers.addresses(cluster))) for cluster in case.clusters]


def test_each_address_moves_and_stays_in_its_network(pools, case):
    add_pool_for_guests(case.source)
    assert add_service_for_guests(case.source, **{"metallb.io/address-pool": "guests"}) == FOR_GUESTS
    assert add_service_for_guests(case.target).startswith("192.168.1.")
    case.site.set_address("blog.home.arpa", INGRESS)
    case.deploy("blog.yaml", users={URL: "blog"})
    case.init()
    assert "names-lead-to-talos" not in "".join(file.read_text() for file in (case.folder / "phases").glob("*.yaml"))
    case.use_printed_roles()
    refusal = case.migrate("advance task services-are-in-their-networks -y", status=None)
    assert f"kube-system/traefik-guests has {FOR_GUESTS} on K3s" in refusal, "services-keep-their-networks has to block"
    give_talos_the_pools_of_init(case)
    assert add_service_for_guests(case.target).startswith("192.168.7.24")
    wait_for("the address of Traefik", lambda: addresses_of(case.target.get(traefik.SERVICE)) == [INGRESS_OF_TALOS])
    case.migrate("advance task services-are-in-their-networks -y")
    case.migrate("advance app blog --to protected -y")
    case.migrate("advance app blog -y")
    assert case.faults() == []

    start = time.time()
    case.kill_after(f"advance {TASK} -y", "release-address-2")
    assert f"{FOR_GUESTS} accepts connections" in case.migrate(f"advance {TASK} -y")
    assert (holders(case), nodes_at(INGRESS, FOR_GUESTS)) == ([[], [INGRESS, FOR_GUESTS]], ["cellar", "cellar"])
    assert [port["port"] for port in case.target.get("/api/v1/namespaces/kube-system/services/pm-ingress-address-2")["spec"]["ports"]] == [80]
    case.migrate("guard")
    case.migrate(f"rollback {TASK} -y")
    assert (holders(case), nodes_at(INGRESS, FOR_GUESTS)) == ([[INGRESS, FOR_GUESTS], []], ["cellar", "cellar"])
    case.judge.wait_until_served({"blog"})
    case.excused_outages.append((start, time.time()))
    assert case.faults() == []
