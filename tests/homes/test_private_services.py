"""A Service that the network of the home cannot reach on K3s gets no address of that network on Talos."""

import pytest

from portkey_migrate.inspection.objects.object_rules import cleaned
from portkey_migrate.systems import cilium
from tests.homes.remedies import copies
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, service, workload
from tests.support.one_machine import ingress_at

TRAEFIK = workload("Deployment/kube-system/traefik", image="traefik:3.5.1")
OF_METALLB = {"metallb.io/ip-allocated-from-pool": "home"}


def of_class(name, annotations):
    spec = {"selector": {"app": "traefik"}, "ports": [{"port": 80}], "type": "LoadBalancer", "loadBalancerClass": name}
    return manifest("Service/kube-system/traefik", spec, annotations=annotations)


def test_rolling_plan_carries_the_operator_and_names_the_address(load):
    home = load("three-machines", "tailscale-service")
    home.init()
    assert "tailscale-operator" in home.plan.carried_components
    assert home.order.index("task/copy-platform") < home.order.index("app/admin")
    assert "admin (100.64.0.9)" in home.plan.tasks["clients-use-new-addresses"].text
    assert cilium.planned_values(home.plan)["socketLB"] == {"hostNamespaceOnly": True}
    assert home.findings() == {}


def test_evening_offers_no_address_of_the_lan_and_sees_no_shared_port(load):
    home = load("one-machine", "tailscale-service", *ingress_at("192.0.2.11"))
    home.init(all_at_once=True)
    (refusal,) = (check for check in home.preflight() if check["verdict"] == "block")
    assert "The loadBalancerClass tailscale stays" in refusal["why"]
    assert refusal["fix"].startswith("accept this")
    home.edit("phases/migration.yaml", "accept-losses:", f"accept-losses:\n{refusal['fix'].splitlines()[-1]}")
    assert home.findings() == {}


@pytest.mark.parametrize(
    ("name", "annotations", "is_kept"),
    [
        ("tailscale", {}, True),
        ("tailscale", OF_METALLB, True),
        ("example.org/tunnel", {}, True),
        ("upstairs", OF_METALLB, False),
        ("io.cilium/l2-announcer", {}, False),
        ("kube-vip.io/kube-vip-class", {}, False),
    ],
)
def test_copy_loses_only_a_class_that_talos_replaces(load, name, annotations, is_kept):
    assert cleaned("Service", of_class(name, annotations)).get("spec.loadBalancerClass") == (name if is_kept else None)
    screen = load("three-machines", TRAEFIK, of_class(name, annotations)).init()
    assert ("Service kube-system/traefik requests an IP address that K3s uses, but its copy does not" in screen) != is_kept


@pytest.mark.parametrize(
    ("field", "value"), [("loadBalancerClass", "tailscale"), ("loadBalancerSourceRanges", ["192.0.2.64/28"]), ("type", "ClusterIP")]
)
def test_copy_of_the_ingress_is_no_more_open_than_on_k3s(load, field, value):
    original = service("kube-system", "traefik", **{"type": "LoadBalancer", field: value})
    home = load("three-machines", TRAEFIK, original)
    assert "asks for an address" not in home.init()
    assert "Service/kube-system/traefik" in copies(home)
    assert cleaned("Service", original)[f"spec.{field}"] == value


def test_owner_of_a_talos_is_told_what_its_cilium_lacks(load):
    settings = manifest("ConfigMap/kube-system/cilium-config", data={"kube-proxy-replacement": "true"})
    assert "socketLB.hostNamespaceOnly" in load("one-machine", "tailscale-service", talos=[*fresh_talos(), settings]).init()
