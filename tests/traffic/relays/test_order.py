"""The order in which recipes switch relays: wherever a move or its rollback stops, no connection can circle."""

from dataclasses import replace
from itertools import chain
from types import SimpleNamespace

import pytest

from portkey_migrate.core import recipes
from portkey_migrate.core.items import Undo, step_of
from portkey_migrate.core.model import App, Ref, Volume
from portkey_migrate.core.model.relays import BY_RELAYS, Relay, RelayPort
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.core.steps import Step
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves import methods
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback.without_talos import needs_talos, waits_for_talos
from portkey_migrate.traffic.relays.beside_apps import EndBridge
from portkey_migrate.traffic.relays.selections import RestoreSelector, SelectOnlyRelays
from portkey_migrate.traffic.relays.steps import (
    ActivateRelay,
    CloseTo,
    EndLeadBack,
    LeadBack,
    OpenTo,
    Settle,
    StandByRelay,
)
from tests.support.inventories import make_inventory

RELAYS = tuple(
    Relay("shop", name, {"app": name}, {"app": name}, (RelayPort(8080, "http"),), workload=name, services=(name,)) for name in ("web", "api", "cache")
)
SIDES = (("source", "target"), ("target", "source"))
METHODS = {"stateless": (), "copy": (Volume("shop", "shop", "pvc-1", "1Gi", "local-path", way=COPY),)}
PREPARED = frozenset(
    {*(("open", "source", relay.name) for relay in RELAYS), *(("active", "target", relay.name) for relay in RELAYS), ("runs", "source")}
)


def recipe(method, relays=RELAYS, ingress="traefik"):
    """The items from `prepared` on, and those of the rollback to it. Only web has a route."""
    inventory, app = (
        replace(make_inventory("shop", *METHODS[method]), traffic=BY_RELAYS, relays=relays, owned=("Service/shop/web",)),
        App("shop", method, (), 60.0, 0.0),
    )
    inventory = replace(
        inventory,
        hosts=tuple(replace(host, service="web") for host in inventory.hosts),
        platforms={side: {"gitops": "none", "ingress": ingress} for side, _ in SIDES},
    )
    if method == "copy":
        members = tuple(replace(inventory.members[0], name=relay.name) for relay in reversed(relays))
        inventory = replace(inventory, members=members, owned=tuple(f"Service/shop/{relay.name}" for relay in relays))
    forward, back = (part(app, inventory) for part in (methods.METHODS[method].forward, methods.METHODS[method].back))
    return list(chain.from_iterable(part for state, part in forward.items() if state != "prepared")), back["prepared"]


def states(sequence, state=PREPARED):
    """What is open, is active and runs after each item."""
    found = [state]
    for item in (item for item in sequence if isinstance(item, (Step, Undo))):
        step, (what, _, where) = step_of(item), stored_items.effect_of(item).partition(":")
        if isinstance(step, (OpenTo, ActivateRelay)):
            fact = "open" if isinstance(step, OpenTo) else "active", step.side, step.relay.name
            holds = isinstance(step, (CloseTo, StandByRelay)) == isinstance(item, Undo)
        elif isinstance(step, LeadBack):
            fact, holds = ("leads back", step.side, step.relay.name), not isinstance(item, (Undo, EndLeadBack))
        elif isinstance(step, SelectOnlyRelays):
            fact, holds = ("only relays", step.side, step.service), not isinstance(item, (Undo, RestoreSelector))
        elif what in ("starts", "stops"):
            fact, holds = ("runs", where), what == "starts"
        else:
            continue
        found.append(found[-1] | {fact} if holds else found[-1] - {fact})
    return found


def rollbacks(method):
    """For a move that has stopped after each of its items: the state, and the items of its rollback."""
    forward, back = recipe(method)
    for length in range(len(forward) + 1):
        begun = [item for item in forward[:length] if isinstance(item, Step)]
        changes = dict.fromkeys((step.name for step in begun), SimpleNamespace(is_noop=False, ref=Ref("source", "Deployment", "shop", "web")))
        yield states(begun)[-1], list(recipes.applicable(back, changes, switchover_attempted=any(step.switchover for step in begun)))


def all_states(method):
    return {state for start, back in rollbacks(method) for state in states(back, start)}


def row_of(item):
    return NewRow(item.name, stored_items.to_data(item))


def assert_no_circle(state):
    for name in (relay.name for relay in RELAYS):
        assert not {("open", "source", name), ("open", "target", name)} <= state
        assert not any({("open", side, name), ("active", side, name)} <= state for side in ("source", "target"))
        assert all(("open", other, name) in state for side, other in SIDES if ("leads back", side, name) in state)


@pytest.mark.parametrize("method", METHODS)
def test_no_connection_can_circle_after_any_step(method):
    found = all_states(method)
    assert len(found) > 4 * len(RELAYS)
    for state in found:
        assert_no_circle(state)


@pytest.mark.parametrize("method", METHODS)
def test_each_rollback_leads_both_clusters_to_k3s(method):
    assert {states(back, start)[-1] for start, back in rollbacks(method)} == {PREPARED}


@pytest.mark.parametrize("method", METHODS)
def test_a_rollback_without_talos_serves_on_k3s_and_does_not_circle_when_talos_returns(method):
    for start, back in rollbacks(method):
        steps = [item for item in back if isinstance(item, (Step, Undo))]
        switches = [item for item in steps if isinstance(step_of(item), (OpenTo, ActivateRelay))]
        postponed = [item for item in steps if (waits_for_talos(row_of(item), None) if item in switches else ":target/" in item.name)]
        without_talos = states([item for item in steps if item not in postponed], start)
        assert ("runs", "source") in without_talos[-1]
        assert not any(("active", "source", relay.name) in without_talos[-1] for relay in RELAYS)
        completed = states(postponed, without_talos[-1])
        assert completed[-1] == PREPARED
        for state in (*without_talos, *completed):
            assert_no_circle(state)


def test_an_app_that_has_not_started_on_talos_returns_without_it():
    """Talos may stop answering while the app is down. The operator must not have to state that it is off."""
    stopped = {("active", side, relay.name) for side, _ in SIDES for relay in RELAYS}
    backs = [back for start, back in rollbacks("copy") if stopped <= start]
    switches = [item for back in backs for item in back if isinstance(step_of(item), (OpenTo, ActivateRelay, LeadBack, SelectOnlyRelays, Settle))]
    assert switches
    assert all(isinstance(item, LeadBack) for item in switches if needs_talos(row_of(item), None))  # these pass if Talos is silent


def test_both_clusters_serve_an_app_without_data_after_any_step():
    for state in all_states("stateless"):
        for side, other in (("source", "target"), ("target", "source")):
            for name in (relay.name for relay in RELAYS):
                needs = {("open", other, name), ("runs", other)} if ("active", side, name) in state else {("runs", side)}
                assert needs <= state


def test_an_app_without_data_stops_only_while_its_service_selects_the_relays():
    forward, _ = recipe("stateless")
    for side, sequence in (("source", forward), *(("target", back) for start, back in rollbacks("stateless") if ("open", "target", "web") in start)):
        events = [stored_items.effect_of(item) or item.name.partition("/")[0] for item in sequence]
        wanted = [f"select-only-relays:{side}", f"stops:{side}", f"restore-selector:{side}"]
        assert [event for event in events if event in wanted] == wanted


def test_a_service_selects_its_app_again_before_a_rollback_asks_it():
    """A move can stop while the Service on K3s selects only the relays."""
    names = [[item.name for item in back] for _, back in rollbacks("stateless")]
    with_selector = [back for back in names if "undo-select-only-relays:source/shop/web" in back]
    assert with_selector
    for back in with_selector:
        assert back.index("undo-select-only-relays:source/shop/web") < back.index("source-answers")


def seconds_unlisted(sequence, side):
    """How long the relays of a side still lead to the app after they have left their Services, and how long the app still runs there."""
    now, left, seconds = 0.0, {}, []
    for item in (item for item in sequence if isinstance(item, (Step, Undo))):
        step, is_undo = step_of(item), isinstance(item, Undo)
        if isinstance(step, EndBridge) or (isinstance(step, ActivateRelay) and isinstance(step, StandByRelay) != is_undo):
            left[step.side, "relay"] = now
        elif item.name.startswith("select-only-relays:"):
            left[step.side, "app"] = now
        elif isinstance(step, OpenTo) and isinstance(step, CloseTo) != is_undo:
            seconds += [now - left.pop((side, "relay"))] if step.side != side and (side, "relay") in left else []
            continue  # closing does not wait
        elif stored_items.effect_of(item) == f"stops:{side}":
            seconds.append(now - left[side, "app"])
        now += getattr(step, "settle", 0.0)
    return seconds


@pytest.mark.parametrize("bridged", [(), ("web",), ("cache",), ("web", "api", "cache")])
@pytest.mark.parametrize(("side", "time_to_live"), [("source", 5), ("target", 30)])
def test_an_address_from_a_headless_service_answers_until_dns_caches_have_expired(side, time_to_live, bridged):
    plain = [replace(relay, bridged_services=(relay.name,) if relay.name in bridged else ()) for relay in RELAYS]
    headless = [replace(relay, is_headless=relay.name == "api") for relay in plain]
    waits, usual = ([*chain.from_iterable(seconds_unlisted(part, side) for part in recipe("stateless", relays))] for relays in (headless, plain))
    assert len(waits) == 2
    assert min(waits) >= 3 + time_to_live
    assert 3 <= min(usual) <= max(usual) <= 6


@pytest.mark.parametrize(("ingress", "lag"), [("traefik", 2.0), ("ingress-nginx", 4.3)])
def test_each_workload_stops_after_its_new_connections_are_led_to_the_relay(ingress, lag):
    """A workload without a route serves the others until it is its own turn."""
    for sequence, side in zip(recipe("copy", ingress=ingress), ("source", "target"), strict=True):
        found = [
            item.seconds if isinstance(item, Settle) else item.name.rpartition("/")[2] + (" waits" if "select-only" in item.name else " stops")
            for item in sequence
            if item.name.startswith(("select-only-relays:", "settle-before-stop:", "await-traefik-"))
            or stored_items.effect_of(item) == f"stops:{side}"
        ]
        assert lag < found.pop(1) <= lag + 0.5
        assert found == ["web waits", "web stops", "api waits", 1.0, "api stops", "cache waits", 1.0, "cache stops"]


def test_the_service_of_a_route_is_never_empty():
    for state in all_states("copy"):
        for side, _ in SIDES:
            assert ("active", side, "web") in state or (("runs", side) in state and ("only relays", side, "web") not in state)


def test_connections_that_wait_on_the_wrong_cluster_are_led_back():
    assert any(("leads back", "source", "web") in state for state in states(recipe("copy")[0]))
    for start, back in rollbacks("copy"):
        for name in (relay.name for relay in RELAYS if ("active", "source", relay.name) in start):
            assert any({("leads back", "target", name), ("active", "target", name), ("runs", "source")} <= state for state in states(back, start))


@pytest.mark.parametrize(
    ("relays", "beside"),
    [
        (RELAYS, ["web"]),
        (RELAYS[1:2], ["api"]),
        ((replace(RELAYS[0], bridged_services=("web",)),), []),
        ((replace(RELAYS[0], services=()),), []),
    ],
    ids=["several workloads", "one workload", "anti-affinity", "peers, or prepared by an earlier release"],
)
def test_an_app_starts_only_beside_relays_that_do_not_hinder_it(relays, beside):
    state = PREPARED
    for sequence, side in zip(recipe("copy", relays), ("target", "source"), strict=True):
        found = states(sequence, state)
        at_start, state = next(state for state in found if ("runs", side) in state), found[-1]
        assert [relay.name for relay in relays if ("active", side, relay.name) in at_start] == beside
    assert state == PREPARED


def test_a_downtime_does_not_wait_for_dns_caches_but_the_way_back_does():
    for sequence, time_to_live in zip(recipe("copy", (replace(RELAYS[0], is_headless=True),)), (30, 5), strict=True):
        end = next(n for n, item in enumerate(sequence) if stored_items.effect_of(item).startswith("serves:"))
        within, after = (sum(item.seconds for item in part if isinstance(item, Settle)) for part in (sequence[:end], sequence[end:]))
        assert within <= 3.5
        assert after == 3 + time_to_live + 1  # the last second is for kube-proxy, before the app is asked again


@pytest.mark.parametrize("method", METHODS)
def test_opening_talos_is_the_switchover(method):
    switchovers = [item.name for item in recipe(method)[0] if isinstance(item, Step) and item.switchover]
    assert switchovers == [f"open-to:target/shop/{relay.name}" for relay in RELAYS]


def test_an_automatic_rollback_keeps_what_users_of_talos_wrote_before_the_switchover():
    """The routes and Services of Talos lead to the app as soon as it is ready there."""
    started = [back for start, back in rollbacks("copy") if ("runs", "target") in start and not any(fact[:2] == ("open", "target") for fact in start)]
    assert started
    assert all("copies:source" in map(stored_items.effect_of, back) for back in started)
