"""Node ports keep their number, addresses from a pool move with their app, and what cannot follow it is said before the move."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Change, Ref, escape_key, value_at
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.moves.state_machines.app import CUTOVER, STOP_AT_ONCE
from portkey_migrate.traffic.addresses.steps import AdvertiseAddress, KeepNodePorts, ReleaseServiceAddress, ServiceAddressPool, TakeServiceAddress
from portkey_migrate.traffic.relays.discovery import read_relays
from portkey_migrate.traffic.relays.steps import MakeRelay
from tests.support.fake_clock import clock_of_checks
from tests.support.manifests import manifest, service, workload
from tests.support.two_clusters import TwoClusters, balanced

ADDRESS = "192.0.2.53"
PORTS = [{"name": "dns", "port": 53, "protocol": "UDP", "nodePort": 30053}, {"name": "web", "port": 80, "nodePort": 30080}]
FLUX = ("Kustomization/flux-system/wiki",)
WIKI = workload("Deployment/wiki/wiki")


def node(address, pods):
    return manifest("Node//first", {"podCIDR": pods}, status={"addresses": [{"type": "InternalIP", "address": address}]})


def metallb(addresses):
    advertisement = manifest("L2Advertisement.metallb.io/metallb/lan", {"ipAddressPools": ["lan"], "interfaces": ["eth1"]})
    return [manifest("IPAddressPool/metallb/lan", {"addresses": [addresses]}), advertisement]


def cilium(block):
    return [manifest("CiliumLoadBalancerIPPool//lan", {"blocks": [block]})]


K3S_POOL, TALOS_POOL = metallb("192.0.2.2-192.0.2.99"), metallb("192.0.2.128/25")


def clusters_with(*objects, target=TALOS_POOL):
    return TwoClusters([WIKI, node("192.0.2.10", "10.42.0.0/24"), *K3S_POOL, *objects], [node("192.0.2.20", "10.244.0.0/24"), *target])


def own(address=ADDRESS, name="wiki", **spec):
    return balanced("wiki", name, address, **{"ports": PORTS, "selector": {"app": "wiki"}, **spec})


def change_of(step, clusters, **changes):
    context = clusters.context(clusters.inventory())
    context.changes = {change.name: recorded for change, recorded in changes.values()}
    seen = context.get(step.ref(context))
    after = step.desired(seen, context)
    return Change(step.ref(context), seen.fields(list(after or ())), after), context


@pytest.mark.parametrize(
    ("objects", "target", "moves"),
    [
        ([own()], TALOS_POOL, True),
        ([own()], cilium({"cidr": "192.0.2.128/25"}), True),
        ([own(), own(name="second")], TALOS_POOL, True),
        ([own()], [], False),
        ([own("192.0.2.10")], TALOS_POOL, False),
        ([own("192.0.2.100")], TALOS_POOL, False),
        ([own(), workload("Deployment/mail/mail"), balanced("mail", "mail", ADDRESS)], TALOS_POOL, False),
    ],
)
def test_only_an_address_of_a_pool_that_the_app_has_alone_moves(objects, target, moves):
    clusters = clusters_with(*objects, target=target)
    assert {port.moves for port in clusters.inventory().open_ports} == {moves}
    assert clusters.check("clients-know-the-address").verdict == ("ok" if moves else "warn")
    assert [port.is_forwarded for port in clusters.inventory().open_ports[:2]] == [not moves, False]


@pytest.mark.parametrize(
    ("objects", "target", "message"),
    [
        ([own()], K3S_POOL, "the pool lan on Talos contains 192.0.2.53"),
        ([own()], cilium({"start": ADDRESS}), "the pool lan on Talos contains 192.0.2.53"),
        ([own()], [*TALOS_POOL, balanced("mail", "mail", ADDRESS)], "mail/mail already has 192.0.2.53 on Talos"),
        ([own()], TALOS_POOL[:1], "MetalLB on Talos announces no IP address"),
        ([own(annotations={"metallb.io/address-pool": "lan"})], TALOS_POOL, "asks for a pool by its name"),
        ([own(), balanced("mail", "mail", "")], TALOS_POOL, "mail/mail waits for an IP address on K3s"),
    ],
)
def test_address_that_another_service_could_get_blocks_the_move(objects, target, message):
    result = clusters_with(*objects, target=target).check("addresses-can-move")
    assert (result.verdict, message in result.message, bool(result.fix)) == ("block", True, True), result.message
    assert clusters_with(own()).check("addresses-can-move").verdict == "ok"


@pytest.mark.parametrize(
    ("on_source", "verdict"), [(own(), "not-yet"), (own(""), "not-yet"), (own(type="NodePort"), "not-yet"), (own("", type="NodePort"), "ok")]
)
def test_address_is_free_once_the_other_cluster_neither_has_nor_wants_it(on_source, verdict):
    context = clusters_with(on_source).context(clusters_with(own()).inventory())
    context.changing = Ref("target", "Service", "wiki", "wiki")
    context.clock = clock_of_checks()
    assert check_by_id("address-is-free").run(context).verdict == "not-yet"
    context.clock.at = 1.0
    assert check_by_id("address-is-free").run(context).verdict == verdict


def test_service_on_talos_gets_what_k3s_had_to_give_up_with_the_address():
    limited = {"loadBalancerSourceRanges": ["192.0.2.0/24"], "loadBalancerClass": "metallb", "externalTrafficPolicy": "Local"}
    clusters = clusters_with(own(**limited), target=[*TALOS_POOL, own("", type="NodePort")])
    release = ReleaseServiceAddress("wiki", "wiki", ADDRESS)
    released, context = change_of(release, clusters)
    assert {path: value for path, value in released.after.items() if value} == {"spec.type": "NodePort", "spec.loadBalancerIP": ADDRESS}
    assert "spec.loadBalancerIP" not in release.rollback(released, context)[0].after
    clusters.systems["source"].objects["Service", "wiki", "wiki"] = own(externalTrafficPolicy="Local")
    taken, _ = change_of(TakeServiceAddress("wiki", "wiki", ADDRESS), clusters, release=(release, released))
    assert taken.after == {f"spec.{key}": value for key, value in {**limited, "type": "LoadBalancer", "loadBalancerIP": ADDRESS}.items()}


@pytest.mark.parametrize(
    ("target", "paths"),
    [
        (TALOS_POOL, {r"metadata.annotations.metallb\.io/loadBalancerIPs", r"metadata.annotations.metallb\.universe\.tf/allow-shared-ip"}),
        (cilium({"cidr": "192.0.2.128/25"}), {"spec.loadBalancerIP", r"metadata.annotations.lbipam\.cilium\.io/sharing-key"}),
    ],
)
def test_service_asks_in_one_way_that_the_product_of_talos_reads(target, paths):
    clusters = clusters_with(own(annotations={"metallb.io/loadBalancerIPs": ADDRESS}), own(name="second"), target=[*target, own("")])
    assert change_of(TakeServiceAddress("wiki", "wiki", ADDRESS), clusters)[0].after.keys() == {"spec.type", *paths}


def test_pool_of_a_move_gives_its_address_to_no_other_service():
    clusters = clusters_with(own())
    pool, advertisement = (change_of(step(ADDRESS), clusters)[0] for step in (ServiceAddressPool, AdvertiseAddress))
    assert (pool.ref.namespace, pool.after["spec.addresses"], pool.after["spec.autoAssign"]) == ("metallb", ["192.0.2.53/32"], False)
    assert (advertisement.after["spec.ipAddressPools"], advertisement.after["spec.interfaces"]) == ([pool.ref.name], ["eth1"])
    pool, _ = change_of(ServiceAddressPool(ADDRESS), clusters_with(own(), target=cilium({"cidr": "192.0.2.128/25"})))
    assert [term["values"] for term in pool.after["spec.serviceSelector.matchExpressions"]] == [["wiki"], ["wiki"]]


def test_address_is_given_up_after_k3s_has_ended_if_talos_has_no_load_balancer():
    inventory, step = clusters_with(own()).inventory(), TakeServiceAddress("wiki", "wiki", ADDRESS, k3s_has_ended=True)
    context = clusters_with(own(), target=[own("")]).context(inventory)
    after = step.desired(context.get(step.ref(context)), context)
    assert (after, step.verify(Change(step.ref(context), {}, after), context).verdict) == ({}, "warn")


@pytest.mark.parametrize(("original", "verdict"), [(own("", type="NodePort"), "block"), (own("192.0.2.10"), "warn")])
def test_node_port_keeps_its_number_unless_another_service_has_it(original, verdict):
    copy = own("", ports=[{**port, "nodePort": 31000 + number} for number, port in enumerate(PORTS)])
    clusters = clusters_with(original, target=[copy, service("mail", "mail", ports=[{"port": 25, "nodePort": 30080}])])
    result = clusters.check("node-ports-are-free")
    assert (result.verdict, result.message) == (verdict, "node port 30080 of wiki/wiki belongs to mail/mail on Talos")
    assert [port["nodePort"] for port in change_of(KeepNodePorts("wiki", "wiki"), clusters)[0].after["spec.ports"]] == [30053, 31001]


def test_copy_is_created_with_the_node_ports_that_talos_can_give():
    original = own(ports=[*PORTS, {"name": "low", "port": 22, "nodePort": 2222}])
    clusters = clusters_with(original, target=[service("mail", "mail", ports=[{"port": 25, "nodePort": 30080}])])
    sent = CopyObject("Service", "wiki", "wiki").sent_only(clusters.context(clusters.inventory()))
    assert [port.get("nodePort") for port in sent["spec.ports"]] == [30053, None, None]


@pytest.mark.parametrize("step", [KeepNodePorts("wiki", "wiki"), CopyObject("Service", "wiki", "wiki")])
def test_only_a_reserved_node_port_is_worth_a_later_attempt(step):
    assert "Try again then" in step.fix_for(SendRefused(422, "Invalid", "Invalid value: 30053: provided port is already allocated"))
    assert not step.fix_for(SendRefused(422, "Invalid", "Invalid value: 70000: must be between 1 and 65535, inclusive"))


@pytest.mark.parametrize(("number", "wider"), [(5678, "5678-32767"), (40000, "30000-40000")])
def test_node_port_outside_the_range_gets_the_patch_that_widens_it(number, wider):
    refusal = SendRefused(
        422, "Invalid", f"Invalid value: {number}: provided port is not in the valid range. The range of valid ports is 30000-32767"
    )
    _, *lines = KeepNodePorts("wiki", "wiki").fix_for(refusal)
    assert yaml.safe_load("\n".join(line.to_copy for line in lines)) == {"cluster": {"apiServer": {"extraArgs": {"service-node-port-range": wider}}}}
    assert f"`service-node-port-range: {wider}`" in CopyObject("Service", "wiki", "wiki").fix_for(refusal)


@pytest.mark.parametrize(
    ("pool", "policy", "more_nodes", "verdict"),
    [
        (cilium({"start": "192.0.2.130"}), "Local", [manifest("Node//second")], "block"),
        (cilium({"start": "192.0.2.130"}), "Local", [manifest("Node//second"), manifest("CiliumBGPClusterConfig.cilium.io//home")], "ok"),
        (cilium({"start": "192.0.2.130"}), "Local", [], "ok"),
        (cilium({"start": "192.0.2.130"}), "Cluster", [manifest("Node//second")], "ok"),
        (TALOS_POOL, "Local", [manifest("Node//second")], "ok"),
    ],
)
def test_cilium_can_announce_an_address_from_a_node_without_its_pod(pool, policy, more_nodes, verdict):
    assert clusters_with(own(externalTrafficPolicy=policy), target=[*pool, *more_nodes]).check("addresses-can-move").verdict == verdict


@pytest.mark.parametrize(("selector", "verdict"), [({}, "ok"), ({"disk": "large"}, "block")])
def test_daemon_set_has_a_pod_on_each_announcing_node(selector, verdict):
    clusters = clusters_with(own(externalTrafficPolicy="Local"), target=[*cilium({"start": "192.0.2.130"}), manifest("Node//second")])
    inventory = clusters.inventory()
    clusters.systems["source"].put(workload("DaemonSet/wiki/wiki", pods={"nodeSelector": selector}))
    assert check_by_id("addresses-can-move").run(clusters.context(inventory)).verdict == verdict


def test_local_policy_is_refused_before_several_machines_get_talos_at_once():
    clusters = clusters_with(own(externalTrafficPolicy="Local"))
    context = clusters.context(replace(clusters.inventory(), strategy="all-at-once"))
    context = replace(context, systems={"source": clusters.systems["source"]}, plan=replace(clusters.plan, nodes=dict.fromkeys(("first", "second"))))
    assert "- app/wiki:local-traffic:" in check_by_id("app-needs-no-peer-address").run(context).fix


@pytest.mark.parametrize("prefix", ["external-dns.alpha.kubernetes.io", "external-dns.kubernetes.io"])
def test_name_of_a_parked_service_stays_at_its_address(prefix):
    named, target = {f"{prefix}/hostname": "wiki.example.org"}, f"metadata.annotations.{escape_key(prefix)}/target"
    clusters = clusters_with(own(annotations=named), target=[*TALOS_POOL, own("", annotations=named)])
    for step in (KeepNodePorts("wiki", "wiki", parks=True), ReleaseServiceAddress("wiki", "wiki", ADDRESS)):
        parked, context = change_of(step, clusters)
        assert (parked.after[target], step.rollback(parked, context)[0].after[target]) == (ADDRESS, None)
    assert change_of(TakeServiceAddress("wiki", "wiki", ADDRESS), clusters, release=(step, parked))[0].after[target] is None
    assert target not in change_of(step, clusters_with(own(annotations={**named, f"{prefix}/target": "home.example.org"})))[0].after


API_SERVER = service("default", "kubernetes", clusterIP="10.43.0.1")


@pytest.mark.parametrize(
    ("check", "objects", "message"),
    [
        ("app-needs-no-udp-relay", [service("wiki", "wiki", ports=PORTS[:1])], ""),
        ("app-needs-no-udp-relay", [own("192.0.2.100", ports=[{"port": 53, "protocol": "UDP"}])], "no longer answers UDP at 192.0.2.100:53"),
        ("app-needs-no-udp-relay", [own("192.0.2.100", externalTrafficPolicy="Local")], ""),
        ("app-needs-no-peer-address", [own("192.0.2.10", externalTrafficPolicy="Local")], "externalTrafficPolicy Local of wiki/wiki"),
        ("app-needs-no-cluster-ip", [API_SERVER, workload("Deployment/wiki/wiki", env=["https://10.43.0.1:443"])], "10.43.0.1 (Service default/"),
        ("app-needs-no-cluster-ip", [API_SERVER, workload("Deployment/wiki/wiki", env=["1.10.43.0.1 10.43.0.12"])], ""),
        ("app-needs-no-cluster-ip", [API_SERVER, service("wiki", "wiki", clusterIP="10.43.0.53")], "10.43.0.53 (Service wiki/wiki)"),
        ("app-needs-no-cluster-ip", [API_SERVER, service("wiki", "wiki", clusterIP="10.43.7.53")], ""),
        ("target-enforces-policies", [manifest("NetworkPolicy/wiki/closed", {"podSelector": {}})], "wiki/closed would keep nobody out"),
        ("app-needs-no-host-port", [workload("Deployment/wiki/wiki", pods={"hostNetwork": True})], "a hostPort, clients of Deployment wiki"),
        ("app-needs-no-host-port", [workload("Deployment/wiki/wiki", image="favonia/cloudflare-ddns:1", pods={"hostNetwork": True})], ""),
        ("app-needs-no-host-port", [workload("Deployment/wiki/wiki", image="fosrl/newt:1", pods={"hostNetwork": True})], ""),
    ],
)
def test_what_cannot_be_carried_is_said_with_a_way_on(check, objects, message):
    result = clusters_with(*objects).check(check)
    assert bool(result.fix) == bool(message)
    assert (result.verdict, message in result.message) == ("block" if message else "ok", True), result.message


def test_cluster_ip_that_is_set_after_the_preparation_is_found_before_the_downtime():
    prepared = clusters_with(API_SERVER).inventory()
    changed = clusters_with(API_SERVER, workload("Deployment/wiki/wiki", env=["https://10.43.0.1:443"]))
    result = check_by_id("app-needs-no-cluster-ip").run(changed.context(prepared))
    assert (result.verdict, result.fix.splitlines()[-1]) == ("block", "- app/wiki:cluster-ip:default/kubernetes")
    assert "app-needs-no-cluster-ip" in set(CUTOVER) & set(STOP_AT_ONCE)


@pytest.mark.parametrize(("is_announced", "deployed_by", "verdict"), [(False, FLUX, "ok"), (True, (), "block"), (True, FLUX, "block")])
def test_cilium_must_not_announce_the_external_address_of_a_service(is_announced, deployed_by, verdict):
    policy = manifest("CiliumL2AnnouncementPolicy.cilium.io//all", {"externalIPs": is_announced, "loadBalancerIPs": True})
    clusters = clusters_with(service("wiki", "wiki", externalIPs=["192.0.2.10"]), target=[policy])
    result = check_by_id("addresses-can-move").run(clusters.context(replace(clusters.inventory(), deployed_by=deployed_by)))
    assert (result.verdict, "192.0.2.10 (Service wiki/wiki)" in result.message) == (verdict, is_announced)


@pytest.mark.parametrize(
    ("original", "copy", "problem"),
    [
        (own(), own(), ""),
        (own(), own("192.0.2.130"), "had 192.0.2.53 on K3s, and has 192.0.2.130 on Talos"),
        (own("192.0.2.10"), own("192.0.2.130"), ""),
        (own("192.0.2.10"), own(""), "had 192.0.2.10 on K3s, and has no IP address on Talos"),
        (own(), own("", type="ClusterIP"), ""),
        (own("", type="NodePort"), own("", type="NodePort"), ""),
        (own("", type="NodePort"), own("", ports=[{**PORTS[1], "nodePort": 31000}]), "has node port 30080 on K3s, and 31000 on Talos"),
    ],
)
def test_commit_is_refused_while_a_service_lacks_its_address(original, copy, problem):
    inventory = clusters_with(original).inventory()
    context = clusters_with(original, target=[*TALOS_POOL, copy]).context(inventory)
    result = check_by_id("app-has-its-addresses").run(context)
    assert (result.passes, problem in result.message, "- app/wiki:addresses:wiki/wiki" in result.fix) == (not problem, True, bool(problem))


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "lost"),
    [
        ({"enable-policy": "always"}, {"enable-policy": "default"}, "default-deny"),
        ({"enable-policy": "always"}, {"enable-policy": "always"}, ""),
        ({"enable-ipv4-egress-gateway": "true"}, {}, "egress-gateway"),
        ({"enable-ipv4-egress-gateway": "true"}, {"enable-egress-gateway": "true"}, ""),
    ],
)
def test_restriction_of_cilium_that_talos_lacks_is_a_known_loss(on_k3s, on_talos, lost):
    agent = workload("DaemonSet/kube-system/cilium", image="quay.io/cilium/cilium")
    source, target = (manifest("ConfigMap/kube-system/cilium-config", data={"kube-proxy-replacement": "true", **data}) for data in (on_k3s, on_talos))
    clusters = clusters_with(source, manifest("CiliumEgressGatewayPolicy.cilium.io//vpn"), target=[agent, target])
    clusters.plan = replace(clusters.plan, phases=(SimpleNamespace(id="phase/last"),))
    result = clusters.check("target-enforces-policies")
    assert (result.passes, result.fix.rpartition("cilium-feature:")[2]) == (not lost, lost)


def test_policies_need_a_program_that_enforces_them():
    policy, agent = manifest("NetworkPolicy/wiki/closed", {"podSelector": {}}), workload("DaemonSet/kube-system/agent", image="quay.io/cilium/cilium")
    assert clusters_with(policy, target=[agent]).check("target-enforces-policies").verdict == "ok"


@pytest.mark.parametrize(("tcp_port", "verdict"), [(514, "block"), (80, "ok")])
@pytest.mark.parametrize(("caller", "server"), [("wiki", "logs"), ("logs", "wiki")])
def test_call_is_lost_if_each_port_of_its_service_has_udp(caller, server, tcp_port, verdict):
    called = [workload(f"Deployment/{server}/{server}"), service(server, server, ports=[{"port": 514, "protocol": "UDP"}, {"port": tcp_port}])]
    clusters = clusters_with(*called, workload(f"Deployment/{caller}/{caller}", env=[f"{server}.{server}:{tcp_port}"]))
    clusters.plan = replace(clusters.plan, apps={**clusters.plan.apps, "logs": replace(clusters.app, name="logs")})
    assert clusters.check("app-needs-no-udp-relay").verdict == verdict


@pytest.mark.parametrize(("policy", "nodes"), [("Local", ["first"]), ("Cluster", None)])
def test_relay_of_k3s_prefers_the_nodes_that_clients_must_use(policy, nodes):
    pod = workload("Pod/wiki/wiki-1", owner=WIKI, pods={"nodeName": "first"})
    clusters = clusters_with(own("", type="NodePort", externalTrafficPolicy=policy), pod)
    context = clusters.context()
    assignment = read_assignment(context)
    (relay,) = read_relays(read_workloads(clusters.app, assignment), assignment)
    preferred = "spec.template.spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution"
    on_source, on_target = (value_at(MakeRelay(side, relay).sent_only(context), preferred) for side in ("source", "target"))
    assert (on_source and on_source[0]["preference"]["matchExpressions"][0]["values"], on_target) == (nodes, None)
