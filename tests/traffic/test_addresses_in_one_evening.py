"""If everything moves at once, a home keeps its addresses and its DNS, and what it would lose blocks the evening."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.commands.session.init import _demands
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.core.ports import CommandResult, DnsReply
from portkey_migrate.inspection.objects.object_rules import cleaned
from portkey_migrate.moves.recipes.all_at_once import forward
from portkey_migrate.planning.files.files import files
from portkey_migrate.systems import cilium
from portkey_migrate.traffic.addresses.kept import addresses_are_kept
from portkey_migrate.traffic.addresses.steps import KeepNodePorts, without_source
from portkey_migrate.traffic.home_dns import dns_servers, names_outlast_k3s
from portkey_migrate.traffic.routes import routes_are_served
from tests.support.homes import answer, context_of, load, write
from tests.support.manifests import ingress, manifest, service, website, workload
from tests.support.one_machine import MACHINE, home_with, ingress_at
from tests.support.two_clusters import balanced

DNS = [{"port": 53, "protocol": "UDP"}]
POOL = manifest("IPAddressPool/metallb-system/home", {"addresses": ["192.0.2.200-192.0.2.210"]})
NOTES = website("notes", "notes")
ROUTER = "192.0.2.1"


def resolver(*addresses, **settings):
    external = service("resolver", "resolver", ports=DNS, externalIPs=list(addresses), externalTrafficPolicy="Local")
    return [workload("Deployment/resolver/resolver", **settings), external]


def custom_dns(file, text):
    return manifest("ConfigMap/kube-system/coredns-custom", data={file: text})


@pytest.fixture
def planned(tmp_path):
    """The context of an app, with the plan that `migrate init` writes for these objects."""

    def context(*objects, app="notes"):
        home = home_with(*NOTES, *objects)
        answer(write(home, tmp_path))
        return context_of(home, load(tmp_path), app)

    return context


def assert_order(plan, *expected):
    order = []
    for row in plan.phases[-1].items:
        order += [f"{item.subject} {item.to}".removesuffix(" done") for item in row]
    assert [item for item in order if item in expected] == list(expected)


def test_services_at_the_address_of_the_machine_need_no_pool(planned, tmp_path):
    context = planned(*ingress_at(MACHINE))
    assert cilium.serves_at_nodes(context.plan)
    assert not (tmp_path / "talos/load-balancer.yaml").exists()
    assert addresses_are_kept(context).verdict == "ok"


def test_addresses_of_a_pool_stay_with_the_ingress_and_with_an_app(planned):
    context = planned(POOL, *ingress_at("192.0.2.200"), balanced("notes", "sync", "192.0.2.201", selector={"app": "notes"}))
    assert not cilium.serves_at_nodes(context.plan)
    assert addresses_are_kept(context).verdict == "ok"


def test_plan_that_gives_the_ingress_another_address_blocks(planned, tmp_path):
    context = planned(POOL, *ingress_at("192.0.2.200"))
    file = tmp_path / "talos/load-balancer.yaml"
    file.write_text(file.read_text().replace("192.0.2.200", "192.0.2.199"))
    result = addresses_are_kept(context)
    assert result.verdict == "block"
    assert "- node/attic:addresses" in result.fix


@pytest.mark.parametrize(("port", "holder"), [(80, "Service kube-system/traefik"), (50000, "the Talos API")])
def test_service_that_could_take_a_port_of_the_machine_blocks_until_it_has_another_type(planned, port, holder):
    spec = {"selector": {"app": "notes"}, "ports": [{"port": port}]}
    result = addresses_are_kept(planned(*ingress_at(MACHINE), balanced("notes", "second", "", **spec)))
    assert result.verdict == "block"
    assert holder in result.message
    assert addresses_are_kept(planned(*ingress_at(MACHINE), balanced("notes", "second", "", type="NodePort", **spec))).verdict == "ok"


def test_only_the_external_ip_of_a_machine_stays(planned):
    context = planned(*resolver(MACHINE, "192.0.2.77"), app="resolver")
    (step,) = without_source(context.inventory)
    copy = SimpleNamespace(object=service("resolver", "resolver"))
    assert step.desired(copy, context) == {"spec.externalIPs": [MACHINE], "spec.externalTrafficPolicy": "Local"}
    assert context.inventory.serves_dns
    assert "will not answer at 192.0.2.77 (Service resolver/resolver), so" in addresses_are_kept(context).message


def test_app_starts_before_a_node_port_is_changed(planned):
    context = planned(service("notes", "game", type="NodePort", selector={"app": "notes"}, ports=[{"port": 7777, "nodePort": 30777}]))
    steps = [type(item) for item in forward(context.app, context.inventory)["started"] if isinstance(item, (Scale, KeepNodePorts))]
    assert steps == [Scale, Scale, KeepNodePorts]


def test_copy_without_external_ips_has_no_policy_for_them():
    assert not {"spec.externalIPs", "spec.externalTrafficPolicy"} & cleaned("Service", resolver(MACHINE)[1]).keys()


def test_dns_server_stops_last_and_starts_first(planned):
    context = planned(*ingress_at(MACHINE), *resolver(MACHINE), custom_dns("home.server", f"home.example:53 {{ forward . {MACHINE} }}"))
    stops = ("app/notes transferred", "app/resolver transferred")
    assert_order(context.plan, *stops, "task/copy-platform", "app/resolver protected", "app/notes protected", "task/names-lead-to-talos")
    assert names_outlast_k3s(context).verdict == "ok"


def test_pods_send_all_queries_to_the_dns_server_only_when_it_runs(planned):
    plan = planned(*resolver(MACHINE), custom_dns("all.override", f"forward . {MACHINE}")).plan
    assert_order(plan, "app/resolver protected", "task/copy-custom-dns", "task/names-lead-to-talos", "app/notes protected")


def test_custom_dns_that_is_left_behind_blocks_until_a_task_copies_it(planned, tmp_path):
    context = planned(custom_dns("home.server", "home.example:53 { forward . 10.43.0.53 }"))
    result = names_outlast_k3s(context)
    assert result.verdict == "block"
    with (tmp_path / "phases/1-all-at-once.yaml").open("a") as phase:
        phase.writelines(f"  {line.to_copy}\n" for line in result.fixes[1:3])
    assert names_outlast_k3s(replace(context, plan=load(tmp_path))).verdict == "ok"


@pytest.mark.parametrize(
    ("pods", "serves"),
    [({"hostNetwork": True}, True), ({"containers": [{"name": "a", "image": "a", "ports": [{"hostPort": 53}]}]}, True), ({}, False)],
)
def test_dns_server_is_also_found_at_a_port_of_its_node(pods, serves):
    home = home_with(workload("Deployment/dns/dns", image="pihole/pihole:1", pods=pods))
    assert dns_servers(home.assignment) == ({"dns": {MACHINE}} if serves else {})


def use_name_servers(context, servers, *, is_pinned=False):
    network = SimpleNamespace(
        name_servers=lambda: servers, is_in_hosts_file=lambda _: is_pinned, query=lambda *_: DnsReply("NOERROR", has_address=True)
    )
    context.ports = SimpleNamespace(network=network, transport=SimpleNamespace(resolve=lambda _: ["198.51.100.7"]))
    context.ports.tasks = SimpleNamespace(run_all=lambda jobs: [job() for _, job in jobs])
    context.systems["hosts"] = SimpleNamespace(command=lambda *_: ["ssh", "attic"])
    context.runner = lambda *_: CommandResult(0, f"hostname {MACHINE}\n", "")


@pytest.mark.parametrize(("server", "verdict"), [("nas.home.example", "block"), ("192.0.2.9", "ok"), ("[fd00::9]", "ok")])
def test_share_needs_another_name_server_only_if_it_has_a_name(planned, server, verdict):
    share = {"name": "films", "nfs": {"server": server, "path": "/films"}}
    context = planned(*resolver(MACHINE), workload("Deployment/films/films", pods={"volumes": [share]}))
    use_name_servers(context, [MACHINE])
    result = names_outlast_k3s(context)
    assert result.verdict == verdict
    assert (f"198.51.100.7 {server}" in result.fix) == (verdict == "block")


def test_name_of_proxmox_needs_another_name_server(planned):
    context = planned(*resolver(MACHINE))
    use_name_servers(context, [MACHINE])
    (node,) = context.plan.nodes.values()
    context.plan.nodes[node.name] = replace(node, vm=100)
    context.systems["proxmox"] = SimpleNamespace(http=SimpleNamespace(host="pve.home.example"))
    assert "198.51.100.7 pve.home.example" in names_outlast_k3s(context).fix


@pytest.mark.parametrize(
    ("servers", "is_pinned", "verdict"), [([MACHINE], False, "block"), ([MACHINE], True, "ok"), ([MACHINE, ROUTER], False, "ok")]
)
def test_download_in_the_downtime_needs_another_name_server(planned, servers, is_pinned, verdict):
    context = planned(*resolver(MACHINE))
    command = ("kubectl", "--context", "{target}", "apply", "--filename", "https://files.example/all.yaml")
    context.plan.tasks["install-more"] = Task("install-more", "run", commands=Commands((command,)))
    use_name_servers(context, servers, is_pinned=is_pinned)
    result = names_outlast_k3s(context)
    assert result.verdict == verdict
    assert ("198.51.100.7 files.example" in result.fix) == (verdict == "block")
    assert "must not forward to resolver" in result.for_the_question


def test_ingress_of_cilium_blocks_until_its_values_switch_it_on(planned, tmp_path):
    *shop, route = website("shop", "shop")
    route["spec"]["ingressClassName"] = "cilium"
    context = planned(*shop, route, manifest("IngressClass//cilium"), app="shop")
    assert routes_are_served(context).verdict == "block"
    with (tmp_path / "talos/cilium.yaml").open("a") as values:
        yaml.safe_dump({"ingressController": {"enabled": True}}, values)
    assert routes_are_served(context).passes


def test_plain_plan_for_one_machine_names_the_other_strategy_and_the_external_ip_that_ends():
    home = home_with(*resolver(MACHINE), all_at_once=False)
    assert "migrate init --strategy all-at-once" in _demands(home)[0]
    assert any(f"stop working when K3s is decommissioned: resolver ({MACHINE})" in text for text in files(home).values())


@pytest.mark.parametrize(("guarded", "order"), [("resolver", ("sso", "resolver", "notes")), ("notes", ("resolver", "sso", "notes"))])
@pytest.mark.parametrize("url", ["http://sso.sso.svc.cluster.local:9091/verify", "https://sso.example/verify"])
def test_login_server_starts_before_the_routes_that_ask_it(planned, guarded, order, url):
    middleware = manifest("Middleware/sso/login", {"forwardAuth": {"address": url}})
    route = ingress(guarded, "admin", guarded, annotations={"traefik.ingress.kubernetes.io/router.middlewares": "sso-login@kubernetescrd"})
    plan = planned(*resolver(MACHINE), *website("sso", "sso"), middleware, route).plan
    assert_order(plan, *(f"app/{app} protected" for app in order))
