"""Each address of the ingress moves, each pool stays a pool of its own, and Traefik keeps its certificates."""

import pytest
import yaml

from tests.support.loaded_home import fresh_talos
from tests.support.manifests import claim, manifest, of_release, workload
from tests.support.two_clusters import balanced

METALLB = ("three-machines", "ingress-with-metallb")
OF_TRAEFIK = {"app.kubernetes.io/name": "traefik"}
RESOLVER = "--certificatesresolvers.le.acme.storage=/data/acme.json"


def pool(name, addresses, **spec):
    return manifest(f"IPAddressPool/metallb-system/{name}", {"addresses": [addresses], **spec})


def for_guests(address):
    labels = OF_TRAEFIK | {"traefik.io/service-name": "guests"}
    return balanced("kube-system", "traefik-guests", address, labels=labels, selector={"app": "traefik"})


def nginx(namespace, name, address):
    return balanced(namespace, name, address, labels={"app.kubernetes.io/name": "ingress-nginx"})


def tasks_for_names(home):
    return [name for name in home.plan.tasks if name in ("move-ingress-address", "names-lead-to-talos")]


def cilium_pools_for(home, namespace, name):
    """The first address of each pool that selects a Service."""
    fields = {"io.kubernetes.service.namespace": namespace, "io.kubernetes.service.name": name}
    *pools, _ = yaml.safe_load_all(home.read("talos/load-balancer.yaml"))
    found = []
    for spec in (written["spec"] for written in pools):
        terms = spec.get("serviceSelector", {}).get("matchExpressions", ())
        if all((fields[term["key"]] in term["values"]) == (term["operator"] == "In") for term in terms):
            found.append(spec["blocks"][0]["start"])
    return found


def test_second_address_of_the_ingress_moves_too(load):
    home = load(*METALLB, for_guests("192.0.2.201"))
    home.init()
    assert tasks_for_names(home) == ["move-ingress-address"]
    assert "192.0.2.201" not in home.plan.tasks["clients-use-new-addresses"].text
    assert home.findings() == {}


def test_names_are_asked_for_if_one_address_cannot_move(load):
    home = load(*METALLB, for_guests("192.0.2.204"))
    home.init()
    assert tasks_for_names(home) == ["move-ingress-address", "names-lead-to-talos"]


@pytest.mark.parametrize("all_at_once", [False, True])
def test_each_service_is_selected_by_one_pool_in_its_own_network(load, all_at_once):
    networks = [pool("public", "198.51.100.241-198.51.100.250"), pool("family", "203.0.113.150-203.0.113.199")]
    services = [nginx("edge", "public", "198.51.100.241"), nginx("edge", "argocd-server", "203.0.113.150")]
    home = load(*METALLB, *networks, *services)
    home.init(all_at_once=all_at_once)
    places = [("edge", "public"), ("edge", "argocd-server"), ("argocd", "argocd-server"), ("later", "new")]
    rolling = [["198.51.100.231"], ["203.0.113.241"], ["192.0.2.231"], ["192.0.2.241"]]
    at_once = [["198.51.100.241"], ["203.0.113.150"], ["192.0.2.204"], ["192.0.2.241"]]
    assert [cilium_pools_for(home, *place) for place in places] == (at_once if all_at_once else rolling)
    assert ("services-are-in-their-networks" in home.plan.tasks) != all_at_once
    assert "clients-use-new-addresses" not in home.plan.tasks or "198.51.100.241" not in home.plan.tasks["clients-use-new-addresses"].text


def test_metallb_of_talos_gets_each_pool_under_its_name(load):
    pools = [pool("guests", "198.51.100.50-198.51.100.59"), pool("spare", "192.0.2.241-192.0.2.250", autoAssign=False)]
    home = load(*METALLB, *pools, for_guests("198.51.100.50"), talos=fresh_talos())
    home.init()
    *written, advertisement = yaml.safe_load_all(home.read("talos/addresses.yaml"))
    labels = OF_TRAEFIK | {"traefik.io/service-name": "guests"}
    allocation = {"namespaces": ["kube-system"], "serviceSelectors": [{"matchLabels": labels}]}
    assert {found["metadata"]["name"]: found["spec"] for found in written} == {
        "home": {"addresses": ["192.0.2.231-192.0.2.240"]},
        "guests": {"addresses": ["198.51.100.241-198.51.100.250"], "serviceAllocation": allocation},
        "spare": {"addresses": ["192.0.2.221-192.0.2.230"], "autoAssign": False},
    }
    assert advertisement["spec"] == {"ipAddressPools": ["home", "guests", "spare"]}


def traefik_with_a_resolver(**metadata):
    return workload(
        "Deployment/kube-system/traefik", pods={"containers": [{"name": "main", "image": "traefik:v3.7.1", "args": [RESOLVER]}]}, **metadata
    )


@pytest.mark.parametrize("all_at_once", [False, True])
def test_certificates_are_copied_directly_after_traefik(load, all_at_once):
    release = manifest("HelmRelease/kube-system/traefik", {"chart": {"spec": {"chart": "traefik", "version": "40.2.0"}}})
    home = load(*METALLB, release, traefik_with_a_resolver(**of_release("kube-system", "traefik")))
    assert "resolvers" not in home.init(all_at_once=all_at_once)
    assert home.order[home.order.index("task/copy-platform") + 1] == "task/copy-traefik-certificates"


def test_volume_with_the_copied_certificates_is_not_called_lost(load):
    home = load(*METALLB, *claim("kube-system", "acme"), traefik_with_a_resolver(claims=["acme"]))
    screen = home.init()
    assert "A task copies Traefik's certificates. Add its volume to `leave-behind`" in screen
    assert "No app moves this data" not in screen


def test_resolver_that_talos_will_lack_is_named(load):
    home = load(*METALLB, traefik_with_a_resolver(), talos=[*fresh_talos(), workload("Deployment/edge/traefik", image="traefik:v3.7.1")])
    home.init()
    assert "Talos lacks the certificate resolvers of kube-system/traefik (le)" in home.read("phases/migration.yaml")
    assert "copy-traefik-certificates" not in home.plan.tasks
