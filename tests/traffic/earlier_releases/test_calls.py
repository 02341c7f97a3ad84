"""Calls between apps, of which one moves without relays."""

from dataclasses import replace

import pytest

from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Observation
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.moves.methods import method_for
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic.earlier_releases.calls import StopLeadingCalls, prepare_called_services, with_led_callers
from portkey_migrate.traffic.earlier_releases.inventory import CalledService
from tests.data.test_claim_guards import context_of as context_with
from tests.support.earlier_releases import of_the_first_release
from tests.support.inventories import make_inventory
from tests.support.speedtest import INVENTORY
from tests.traffic.test_stand_ins import context_of, home, let_speedtest_name_shop

__all__ = ["home"]

WITHOUT_RELAYS = of_the_first_release(INVENTORY)
STORE = replace(of_the_first_release(make_inventory("store")), called=(CalledService("store", "api", {"http": 80}, ("Deployment front/front",)),))


def test_app_that_an_earlier_release_has_prepared_is_named(home):
    let_speedtest_name_shop(home)
    context = context_of(home)
    context.migration.reached, context.migration.recorded = (
        lambda subject, state: (subject, state) == ("app/shop", "prepared"),
        lambda _: WITHOUT_RELAYS,
    )
    assert "(an earlier release prepared it" in check_by_id("callers-still-reach-the-app").run(context).message


def test_relays_of_a_new_move_replace_the_way_of_an_earlier_release(home):
    called, context = CalledService("shop", "shop", {"": 80}, ()), context_of(home, "shop")
    context.migration.reached, context.migration.recorded = (
        lambda subject, _: subject == "app/speedtest",
        lambda _: replace(WITHOUT_RELAYS, calls=(called,)),
    )
    inventory = with_led_callers(make_inventory("shop"), context)
    method, stop = method_for("singleton", ROLLING), StopLeadingCalls("target", "shop", "shop")
    assert method.forward(context.app, inventory)["prepared"][-1] == stop
    assert method.back(context.app, inventory)["planned"][0] == Undo(stop)


@pytest.mark.parametrize(("addresses", "later"), [([{"ip": "192.0.2.9"}], {}), ([], {"spec.allocateLoadBalancerNodePorts": True})])
def test_opened_service_gets_node_ports_only_without_an_address(addresses, later):
    """`loadBalancerSourceRanges` does not cover node ports."""
    opened = {"spec": {"ports": [{"port": 80}]}, "status": {"loadBalancer": {"ingress": addresses}}}
    context = context_with(STORE, {("source", "Service"): {"spec": {"ports": [{"port": 80}]}}, ("target", "Service"): opened})
    create, add_node_ports = prepare_called_services(STORE)
    assert create.sent_only(context)["spec.allocateLoadBalancerNodePorts"] is False
    assert add_node_ports.desired(Observation(opened), context) == later


def test_node_port_of_an_opened_service_is_a_warning():
    context = context_with(STORE, {("target", "Service"): {"spec": {"ports": [{"port": 80, "nodePort": 30080}]}}})
    result = check_by_id("only-nodes-reach-called-services").run(context)
    assert (result.verdict, "store/api at port 30080 of each Talos node" in result.message) == ("warn", True)
