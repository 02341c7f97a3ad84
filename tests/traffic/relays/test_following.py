"""How long a move waits for Cilium and for the entrances, and what it then says."""

import json
from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from portkey_migrate.core.cluster.names import ENTRANCE_LABEL
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change
from portkey_migrate.core.model.results import not_yet, ok
from portkey_migrate.core.model.shown_details import ConnectionCount
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.journal import waits
from portkey_migrate.moves.subjects.waiting import repeat_until_final
from portkey_migrate.traffic.recipe import Traffic
from portkey_migrate.traffic.relays.cilium_rules import LONGEST_LAG, once_cilium_follows
from portkey_migrate.traffic.relays.steps import LeadBack, Settle
from tests.support.manifests import manifest
from tests.traffic.relays.test_ingress_switch import home, pod

PAUSE = 3
WAIT = 30
NOT_COUNTED = {"waited": None, "longest_wait": None, "given_up": None, "still_waiting": None}


@pytest.fixture
def context():
    context = home()
    context.migration = SimpleNamespace(start_of_downtime=context.now, end_of_row={}.get)
    way_back = LeadBack("source", context.inventory.relays[0])
    context.changes = {way_back.name: Change(way_back.ref(context), {}, {"spec.selector.relay": "wiki"})}
    for system in context.systems.values():
        entrance = pod("pm-entrance/first", {ENTRANCE_LABEL: "true"})
        entrance["metadata"]["uid"] = "1"
        system.put(entrance)
        system.proxy = lambda **_: says()
        system.log_since = lambda **_: {"text": "", "problem": ""}
    return context


def says(**tally):
    return {"status": 200, "body": json.dumps({"held": 0, **tally})}


def result_of(step, context):
    change = Change(step.ref(context), {}, {})
    result = repeat_until_final(context, lambda: step.verify(change, context), step.seconds_to_verify(context))
    assert result.passes
    return result


def count(context):
    return result_of(Traffic(context.inventory).after_downtime("target")[0], context)


@pytest.mark.parametrize("busy", [{"held": 2}, {"quiet": 0.1}], ids=["holds", "gets-more"])
@pytest.mark.parametrize(("until", "expected"), [(0, PAUSE), (11, 11), (999, PAUSE + WAIT)])
def test_connections_are_led_back_until_the_entrance_has_none_or_the_wait_is_over(context, busy, until, expected):
    context.systems["source"].proxy = lambda **_: says(**busy) if context.clock.at < until else says()
    count(context)
    assert context.clock.at == pytest.approx(expected)


@pytest.mark.parametrize(("ago", "expected"), [(2, 1), (60, 0), (-60, PAUSE)], ids=["in-the-move", "resumed", "clock-set-back"])
def test_pause_counts_from_the_moment_at_which_the_relay_has_left_the_services(context, ago, expected):
    context.migration.end_of_row = {"stand-by-relay:target/wiki/wiki": context.now() - timedelta(seconds=ago)}.get
    count(context)
    assert context.clock.at == pytest.approx(expected)


def test_counts_of_both_entrances_are_added(context):
    context.systems["source"].proxy = lambda **_: says(waited=2, longest=6.5, given_up=1)
    context.systems["target"].proxy = lambda **_: says(waited=40, longest=4.0, given_up=3, quiet=0.0)
    result = count(context)
    assert (result.verdict, result.message) == ("warn", "42 connections got through within 6.5s; 4 others were turned away")
    assert context.clock.at == PAUSE


@pytest.mark.parametrize(("status", "why"), [(200, "migrate refresh"), (501, "no Lua"), (403, "cannot be queried (403)"), (None, "is silent")])
def test_an_entrance_that_does_not_say_leads_back_for_the_whole_wait_and_is_not_counted_as_zero(context, status, why):
    def proxy(**_):
        if status is None:
            raise Unreachable("K3s is silent")
        return {"status": status, "body": ""}

    context.systems["source"].proxy = proxy
    result = count(context)
    assert why in result.message
    assert (result.values, context.clock.at) == (NOT_COUNTED, PAUSE + WAIT)


@pytest.mark.parametrize(("problem", "given_up"), [("", 2), ("forbidden", None)])
def test_connections_that_reach_no_entrance_are_given_up(context, problem, given_up):
    lines = (f"connection to port 80 through entrance-1: state {state} after 15 retries" for state in ("SC", "--", "sC", "CD"))
    context.systems["source"].log_since = lambda **_: {"text": "\n".join(lines), "problem": problem}
    assert count(context).values["given_up"] == given_up


def test_a_restarted_entrance_is_not_counted_as_zero(context):
    context.systems["target"].proxy = lambda **_: says(gap="an entrance has restarted")
    assert (count(context).values, context.clock.at) == (NOT_COUNTED, PAUSE)


def test_a_cluster_that_has_not_led_back_is_not_waited_for(context):
    assert (count(replace(context, changes={}, systems={})).values, context.clock.at) == (NOT_COUNTED, PAUSE)


@pytest.mark.parametrize(
    ("direction", "begun", "waited"), [("forward", 30, 0), ("back", 15, 0), ("back", 30, None)], ids=["move", "automatic", "by-hand"]
)
def test_a_rollback_by_hand_does_not_get_the_count_of_the_move(context, direction, begun, waited):
    def at(second):
        return context.now() + timedelta(seconds=second - 60)

    stop = SimpleNamespace(direction="forward", reaches="quiesced", down_from=at(10), down_to=at(20))
    latest = SimpleNamespace(direction=direction, begun=at(begun), down_from=None, down_to=None)
    context.migration.start_of_downtime = lambda: waits.start_of_count([stop, latest])
    assert count(context).values["waited"] == waited


def test_a_downtime_does_not_get_the_count_of_the_next_one():
    moves = [SimpleNamespace(id=n, down_from=since) for n, since in enumerate(("noon", None, "evening", None))]
    rows = [SimpleNamespace(transition=3, name=f"{waits.COUNT}target/wiki/wiki", result=ok("2 given up", details=ConnectionCount(0, 0.0, 2, 0)))]
    counts = [waits.counted(move, moves, rows) for move in moves[1:3]]
    assert [(one.message, one.values["given_up"]) for one in counts] == [("connections not counted", None), ("2 given up", 2)]


def table(backend):
    return CommandResult(0, json.dumps({"10.43.0.7:80/TCP (1)": [f"{backend}:8080/TCP (4) (1)"]}), "")


def add_cilium(context, run):
    """The Service selects the relay. `run` answers for the agent."""
    agent = {"nodeName": "cellar", "containers": [{"name": "cilium-agent"}]}
    context.systems["target"].put(
        manifest("DaemonSet/kube-system/cilium", {"template": {"spec": agent}}),
        manifest("Pod/kube-system/cilium-a", agent, status={"conditions": [{"type": "Ready", "status": "True"}]}),
        manifest("Service/wiki/wiki", {"clusterIP": "10.43.0.7", "selector": {"is": "relay"}}),
        pod("wiki/app", {"is": "app"}, "10.42.0.1"),
        pod("wiki/relay", {"is": "relay"}, "10.42.0.2"),
    )
    context.runner = run


@pytest.mark.parametrize(
    ("lag", "seconds", "words"),
    [
        (0, PAUSE, "has followed"),
        (2.9, PAUSE, "has followed"),
        (8, 8, "has followed"),
        (999, PAUSE + LONGEST_LAG, "can fail"),
        (None, PAUSE, "not be asked"),
    ],
)
def test_an_app_stops_when_cilium_no_longer_leads_to_it(context, lag, seconds, words):
    def run(*_):
        if lag is None:
            return CommandResult(1, "", "forbidden")
        return table("10.42.0.1" if context.clock.at < lag else "10.42.0.2")

    add_cilium(context, run)
    assert words in result_of(Settle("target", context.inventory.relays[0], PAUSE, "stop"), context).message
    assert context.clock.at == pytest.approx(seconds)


def test_reading_the_table_of_cilium_does_not_prolong_a_pause(context):
    def answer_slowly(*_):
        context.clock.sleep(0.25)
        return table("10.42.0.2")

    add_cilium(context, answer_slowly)
    assert result_of(Settle("target", context.inventory.relays[0], PAUSE, "stop"), context).message == "Cilium has followed"
    assert context.clock.at == pytest.approx(PAUSE)


def test_table_of_cilium_is_not_read_before_the_switch_has_happened(context):
    agent = Mock(return_value=table("10.42.0.2"))
    add_cilium(context, agent)
    unseen = not_yet("the EndpointSlice still exists")
    step = Settle("target", context.inventory.relays[0], PAUSE, "stop")
    assert step._settled(PAUSE, Change(step.ref(context), {}, None), context, unseen) == unseen
    agent.assert_not_called()


def test_one_lost_reply_does_not_end_the_search_for_cilium(context, monkeypatch):
    listing = Mock(side_effect=[Unreachable("Talos is silent"), []])
    monkeypatch.setattr(type(context), "list", listing)
    for _ in range(3):
        once_cilium_follows(ok(), "target", "settle", context)
    assert listing.call_count == 2
