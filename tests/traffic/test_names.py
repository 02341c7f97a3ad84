"""`migrate` says which DNS record to change, and lets nothing end that a name still leads to."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Cluster, Node, NodeInventory, Task
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic import name_servers
from tests.support.speedtest import HOST, make_object, node
from tests.traffic.home_on_loopback import ADDRESSES, Home

K3S, TALOS = ADDRESSES["source"], ADDRESSES["target"]
TUNNEL, NODE_OF_K3S = "192.0.2.7", "192.0.2.10"


@pytest.fixture
def home(clusters):
    new = Home(clusters)
    clusters.source.put({**node("attic"), "status": {"addresses": [{"type": "InternalIP", "address": NODE_OF_K3S}]}})
    yield new
    new.stop()


def check(home, id_, tasks=(), **settings):
    nodes = {"attic": Node("attic", 0, "controlplane")}
    plan = SimpleNamespace(
        apps={"speedtest": None}, nodes=nodes, source=Cluster("k3s"), target=Cluster("talos"), platforms=home.clusters.inventory.platforms
    )
    plan.tasks = {name: Task(name, name) for name in tasks}
    return home.check(id_, **{"plan": plan, "has_begun": True, **settings})


@pytest.mark.parametrize(("rolling_back", "here", "there"), [(False, TALOS, K3S), (True, K3S, TALOS)])
def test_record_to_change_is_named_after_a_move_and_after_a_rollback(home, rolling_back, here, there):
    home.dns[HOST] = (there,)
    result = check(home, "names-lead-to-the-app", rolling_back=rolling_back)
    assert (result.verdict, result.message.endswith(f"change these DNS records: {HOST} from {there} to {here}")) == ("warn", True)
    home.dns[HOST] = (here,)
    assert check(home, "names-lead-to-the-app", rolling_back=rolling_back).verdict == "ok"


@pytest.mark.parametrize(
    ("id_", "rolling_back"), [("names-lead-to-the-app", False), ("names-lead-to-the-app", True), ("app-has-its-addresses", False)]
)
def test_name_that_has_lost_its_address_stops_a_move_and_no_rollback(home, monkeypatch, id_, rolling_back):
    monkeypatch.setattr(name_servers, "resolved_before", lambda _: [HOST])
    result = check_by_id(id_).weigh(home.check(id_, has_begun=True, rolling_back=rolling_back))
    assert f"{HOST} had an IP address before the move" in result.message
    assert (result.passes, f"- app/speedtest:dns-name:{HOST}" in result.fix) == (rolling_back, not rolling_back)


@pytest.mark.parametrize(("address", "verdict"), [(TALOS, "block"), (K3S, "ok"), (TUNNEL, "ok")])
def test_routes_on_talos_stay_while_a_name_leads_there(home, address, verdict):
    home.dns[HOST] = (address,)
    assert check(home, "no-name-needs-talos").verdict == verdict


@pytest.mark.parametrize("addresses", [(K3S,), (NODE_OF_K3S,), (K3S, TALOS)])
def test_k3s_does_not_end_while_a_name_leads_to_it(home, addresses):
    home.dns[HOST] = addresses
    result = check(home, "no-name-ends-with-k3s")
    assert result.verdict == "block"
    assert result.fix.startswith(f"change the DNS record of {HOST} from {addresses[0]} to {TALOS}\n")
    assert f"{HOST} from {addresses[0]} to {TALOS}" in check(home, "names-lead-to-talos").message


@pytest.mark.parametrize("address", [K3S, NODE_OF_K3S])
def test_address_of_k3s_is_known_after_its_end(home, address):
    """The machine has kept its address, but the ingress controller of Talos has another one."""
    home.dns[HOST], home.clusters.source.has_ended = (address,), True
    home.clusters.target.put(home.clusters.source.objects["Node", "", "attic"])
    assert check(home, "no-name-ends-with-k3s").verdict == "block"


def test_host_that_is_an_address_has_no_record_and_is_confirmed(home):
    home.serve({}, {"name": NODE_OF_K3S})
    home.dns |= {HOST: (TALOS,), NODE_OF_K3S: (NODE_OF_K3S,)}
    result = check(home, "no-name-ends-with-k3s")
    assert (result.verdict, f"addresses: {NODE_OF_K3S}." in result.for_the_question) == ("ok", True)
    assert "DNS" not in check(home, "names-lead-to-talos").message


def test_address_that_has_moved_to_talos_does_not_end(home):
    home.dns[HOST] = (K3S,)
    for cluster, published in ((home.clusters.source, []), (home.clusters.target, [{"ip": K3S}])):
        cluster.objects["Service", "ingress-nginx", "ingress-nginx-controller"]["status"]["loadBalancer"]["ingress"] = published
    result = check(home, "no-name-ends-with-k3s")
    assert (result.verdict, bool(result.for_the_question)) == ("ok", False)


def test_operator_confirms_each_name_that_leads_to_neither_cluster(home):
    home.serve({}, {"name": "*.apps.example.org"}, {"name": "lan.example.org"}, {"name": "*"})
    home.dns |= {HOST: (TUNNEL,), "portkey-migrate.apps.example.org": (TALOS,)}
    result = check(home, "no-name-ends-with-k3s")
    assert result.verdict == "ok"
    assert result.for_the_question == (
        f"These names point to neither cluster: {HOST} ({TUNNEL}), lan.example.org (no IP address). "
        "Their tunnel or proxy has to send users to Talos. "
        "These routes have no host name: speedtest/speedtest. Their clients have to use a Talos IP address."
    )


@pytest.mark.parametrize(("address", "verdict"), [(NODE_OF_K3S, "block"), (K3S, "ok")])
def test_machine_is_not_converted_while_a_name_leads_to_it(home, address, verdict):
    """K3s goes on running, so its other addresses stay."""
    home.dns[HOST] = (address,)
    machine = NodeInventory("attic", NODE_OF_K3S, server=True, other_servers=("192.0.2.11",))
    assert check(home, "no-name-ends-with-k3s", machine=machine).verdict == verdict
    assert check(home, "no-name-ends-with-k3s", machine=replace(machine, other_servers=())).verdict == "block"


@pytest.mark.parametrize(
    ("others", "address", "instead"),
    [(("192.0.2.11",), TUNNEL, "a node that stays in K3s"), (("192.0.2.11",), TALOS, "Talos"), ((), TUNNEL, "Talos")],
)
@pytest.mark.parametrize("is_load_balancer", [True, False])
def test_question_names_the_ports_that_end_with_the_machine(home, others, address, instead, is_load_balancer):
    home.dns[HOST] = (address,)
    machine = NodeInventory("attic", NODE_OF_K3S, server=True, other_servers=others)
    assert "ports" not in check(home, "no-name-ends-with-k3s", machine=machine).for_the_question
    spec = {"ports": [{"port": 443}, {"port": 51820, "protocol": "UDP"}], "externalIPs": [] if is_load_balancer else [NODE_OF_K3S]}
    status = {"loadBalancer": {"ingress": [{"ip": NODE_OF_K3S}] if is_load_balancer else []}}
    home.clusters.source.put(make_object("Service", "gate", "vpn", spec=spec, status=status))
    statement = check(home, "no-name-ends-with-k3s", machine=machine).for_the_question
    assert f"these ports at {NODE_OF_K3S}: 443/TCP, 51820/UDP of vpn/gate. If your router" in statement
    assert statement.endswith(f"point it to {instead} first.")


@pytest.mark.parametrize(("is_done", "verdict"), [(False, "ok"), (True, "warn")])
def test_record_that_a_later_task_lists_is_no_warning(home, is_done, verdict):
    home.dns[HOST] = (K3S,)
    assert check(home, "names-lead-to-the-app", ["names-lead-to-talos"], has_begun=is_done).verdict == verdict


def test_no_record_has_to_change_if_the_plan_moves_the_address(home):
    home.dns[HOST], tasks = (K3S,), ["move-ingress-address"]
    assert check(home, "names-lead-to-the-app", tasks, has_begun=False).verdict == "ok"
    assert check(home, "names-lead-to-the-app", tasks, rolling_back=True).verdict == "ok"
    assert check(home, "names-lead-to-talos", tasks).verdict == "ok"
    assert check(home, "no-name-ends-with-k3s", tasks).fix == "migrate advance task move-ingress-address\nthen run the command again"


def test_routes_on_talos_stay_while_the_address_of_the_ingress_is_there(home):
    home.dns[HOST] = (K3S,)
    result = check(home, "no-name-needs-talos", ["move-ingress-address"])
    assert (result.verdict, result.fix.partition("\n")[0]) == ("block", "migrate rollback task move-ingress-address")
