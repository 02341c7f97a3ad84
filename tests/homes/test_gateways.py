"""Homes in which Cilium serves the Gateways."""

import pytest
import yaml

from portkey_migrate.planning.platform.cilium import VALUES
from tests.homes.remedies import copies
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, workload

API = "gateway.networking.k8s.io"
GATEWAY = "Gateway/gateway/home"
STRATEGIES = pytest.mark.parametrize(("machines", "all_at_once"), [("one-machine", True), ("three-machines", False)])
LISTENERS = [{"name": "https", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "wildcard"}]}}]


def gateway_with(**spec):
    """The Gateway, its certificate, and the Service that Cilium creates for it."""
    gateway = manifest(f"Gateway.{API}/gateway/home", {"gatewayClassName": "cilium", "listeners": LISTENERS, **spec})
    status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.200"}]}}
    service = manifest("Service/gateway/cilium-gateway-home", {"type": "LoadBalancer", "ports": [{"port": 443}]}, owner=gateway, status=status)
    return [gateway, service, manifest("Secret/gateway/wildcard")]


def definition(name, version, channel="standard"):
    return manifest(f"CustomResourceDefinition//{name}.{API}", annotations={f"{API}/bundle-version": version, f"{API}/channel": channel})


def values(home):
    return yaml.safe_load(home.read("talos/cilium.yaml"))


@STRATEGIES
def test_cilium_of_talos_serves_the_gateway(load, machines, all_at_once):
    home = load(machines, "cilium-gateway")
    assert "Left behind" not in home.init(all_at_once=all_at_once)
    tasks = ["task/bootstrap-etcd", "task/install-gateway-api", "task/install-cilium", "task/copy-platform"]
    assert [subject for subject in home.order if subject in tasks] == tasks
    assert "copy-gateway-api" not in home.plan.tasks
    assert values(home)["gatewayAPI"]["enabled"]
    assert copies(home) == {GATEWAY, "GatewayClass/cilium"}
    assert home.findings() == {}


@STRATEGIES
def test_certificate_from_another_namespace_comes_with_its_grant(load, machines, all_at_once):
    listener = {**LISTENERS[0], "tls": {"certificateRefs": [{"name": "wildcard", "namespace": "certs"}]}}
    allowed = {"from": [{"group": API, "kind": "Gateway", "namespace": "gateway"}], "to": [{"group": "", "kind": "Secret"}]}
    grant = f"ReferenceGrant.{API}/certs/for-gateway"
    home = load(machines, "cilium-gateway", *gateway_with(listeners=[listener]), manifest("Secret/certs/wildcard"), manifest(grant, allowed))
    assert "for-gateway" not in home.init(all_at_once=all_at_once)
    assert {"ReferenceGrant/certs/for-gateway", "Secret/certs/wildcard"} < copies(home)


def test_definitions_that_are_new_enough_are_copied_before_cilium(load):
    names = ("backendtlspolicies", "gatewayclasses", "gateways", "grpcroutes", "httproutes", "referencegrants", "tlsroutes")
    home = load("three-machines", "cilium-gateway", *(definition(name, "v1.6.1") for name in names))
    home.init()
    assert home.order.index("task/copy-gateway-api") < home.order.index("task/install-cilium")
    assert "install-gateway-api" not in home.plan.tasks


def test_each_definition_keeps_its_channel(load):
    home = load("three-machines", "cilium-gateway", definition("tlsroutes", "v1.3.0", "experimental"))
    home.init()
    files = [address.partition("/crd/")[2] for address in yaml.safe_load(home.read("talos/gateway-api/kustomization.yaml"))["resources"]]
    assert {f"experimental/{API}_tlsroutes.yaml", f"standard/{API}_gateways.yaml"} < set(files)


def test_gateway_treats_its_clients_as_on_k3s(load):
    settings = {"enable-gateway-api-proxy-protocol": "true", "gateway-api-xff-num-trusted-hops": "1"}
    private = "CiliumGatewayClassConfig.cilium.io/kube-system/private"
    more = [manifest("ConfigMap/kube-system/cilium-config", data=settings), manifest(private, {"service": {"loadBalancerClass": "tailscale"}})]
    home = load("three-machines", "cilium-gateway", *more)
    home.init()
    assert {"enableProxyProtocol": True, "xffNumTrustedHops": 1}.items() < values(home)["gatewayAPI"].items()
    assert "CiliumGatewayClassConfig/kube-system/private" in copies(home)


def test_gateway_keeps_its_address_in_one_evening(load):
    home = load("one-machine", "cilium-gateway", *gateway_with(addresses=[{"type": "IPAddress", "value": "192.0.2.200"}]))
    home.init(all_at_once=True)
    assert {GATEWAY, "Secret/gateway/wildcard"} < copies(home)
    assert "gateway.cilium-gateway-home" in home.read("talos/load-balancer.yaml")
    assert home.findings() == {}


@pytest.mark.parametrize(
    "asking", [{"addresses": [{"value": "192.0.2.200"}]}, {"infrastructure": {"annotations": {"io.cilium/lb-ipam-ips": "192.0.2.200"}}}]
)
def test_gateway_does_not_ask_for_the_address_of_a_running_k3s(load, asking):
    home = load("three-machines", "cilium-gateway", *gateway_with(**asking))
    assert "Gateway gateway/home requests an IP address that K3s uses, but its copy does not" in home.init()
    assert copies(home) == {GATEWAY, "GatewayClass/cilium", "Secret/gateway/wildcard"}
    assert home.order.index("task/copy-platform") < home.order.index("app/notes") < home.order.index("task/names-lead-to-talos")
    assert home.findings() == {}


def test_evening_is_blocked_while_cilium_would_ignore_the_copy(load):
    home = load("one-machine", "cilium-gateway")
    home.init(all_at_once=True)
    home.edit("talos/cilium.yaml", "\n  enabled: true", "\n  enabled: false")
    assert home.findings() == {("app/notes", "routes-are-served"): "block"}
    home.edit("talos/cilium.yaml", "\n  enabled: false", "\n  enabled: true")
    assert home.findings() == {}


def test_home_without_gateways_and_vpn_gets_the_usual_values(load):
    home = load("three-machines", workload("Deployment/default/notes"))
    home.init()
    assert home.read("talos/cilium.yaml") == VALUES.read_text()


def test_existing_talos_without_cilium_would_not_serve_its_gateways(load):
    home = load("three-machines", "cilium-gateway", talos=fresh_talos())
    assert "Cilium serves the Gateways home on K3s" in home.init()
    home.talos.put(*(found for key, found in home.k3s.objects.items() if key.kind.startswith("Gateway")))
    home.edit(next(home.folder.glob("phases/*platform.yaml")), "- task: copy-platform", "# - task: copy-platform")  # as if it had run
    assert "Talos has no Cilium that serves Gateways" in home.migrate("preflight", "app", "notes").text
