"""The requests that switch the ReplicaSet and the Pods of a relay."""

import copy
from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.workloads import is_pod_of
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Observation, Ref, unflatten
from portkey_migrate.core.model.relays import ACTIVE, STANDBY, Relay, RelayPort
from portkey_migrate.systems.kube import relay
from portkey_migrate.traffic.relays.beside_apps import BridgeToRelay, EndBridge
from portkey_migrate.traffic.relays.objects import relay_replica_set, to_service
from portkey_migrate.traffic.relays.steps import ActivateRelay, EndLeadBack, LeadBack

LABELS = {"app.kubernetes.io/name": "web", "tier": "front"}
WEB = Relay("shop", "web", LABELS, {"tier": "front"}, (RelayPort(80, "http"),))
STEP = ActivateRelay("source", WEB)
ACTIVATE = Change(STEP.ref(None), {"state": STANDBY}, {"state": ACTIVE}, STEP.sent_only(None))
(STAND_BY,) = STEP.rollback(ACTIVATE, None)


def merged(old, patch):
    if not isinstance(patch, dict):
        return patch
    return {
        key: value
        for key, value in {**(old or {}), **{key: merged((old or {}).get(key), part) for key, part in patch.items()}}.items()
        if value is not None
    }


class Cluster:
    """A relay on standby, beside a Pod of its app."""

    def __init__(self):
        self.objects = {
            "pm-relay-web": unflatten(
                {**relay_replica_set(WEB, STANDBY, "haproxy", "pm-0000-1"), "metadata.uid": "1", "metadata.resourceVersion": "0"}
            )
        }
        self.objects["web"] = {"metadata": {"name": "web", "labels": dict(LABELS), "resourceVersion": "0"}}
        self.sent = 0
        self.start_pod("first")
        self.start_pod("second")

    def start_pod(self, name):
        self.objects[name] = merged(
            copy.deepcopy(self.objects["pm-relay-web"]["spec"]["template"]), {"metadata": {"name": name, "resourceVersion": "0"}}
        )

    def read(self):
        pods = [found for name, found in self.objects.items() if name != "pm-relay-web"]
        return relay.read(SimpleNamespace(raw=lambda *place: self.objects[place[-1]], list=lambda *_: (pods, "")), ACTIVATE.ref)

    def next_request(self, change):
        self.sent += 1
        return relay.request(change, self.read(), f"1.1#{self.sent}")[1:]

    def receive(self, name, patch):
        """False: a conflict."""
        version = self.objects[name]["metadata"]["resourceVersion"]
        if patch["metadata"]["resourceVersion"] == version:
            self.objects[name] = merged(merged(self.objects[name], patch), {"metadata": {"resourceVersion": f"{version}+"}})
        return patch["metadata"]["resourceVersion"] == version

    def switch(self, change):
        while change.compare(self.read()) != "after":
            assert self.receive(*self.next_request(change))

    def selected(self):
        return {name for name, found in self.objects.items() if LABELS.items() & found["metadata"]["labels"].items()}


@pytest.mark.parametrize("requests_before", range(4))
def test_a_pod_that_starts_during_a_switch_gets_the_labels_too(requests_before):
    cluster = Cluster()
    for _ in range(requests_before):
        assert cluster.receive(*cluster.next_request(ACTIVATE))
    cluster.start_pod("third")
    cluster.switch(ACTIVATE)
    assert cluster.selected() == {"web", "first", "second", "third"}
    cluster.switch(STAND_BY)
    cluster.start_pod("fourth")
    assert cluster.selected() == {"web"}


@pytest.mark.parametrize("requests_before", [1, 2])
def test_a_delayed_request_for_a_pod_fails_after_the_undo(requests_before):
    cluster = Cluster()
    for _ in range(requests_before):
        assert cluster.receive(*cluster.next_request(ACTIVATE))
    delayed = cluster.next_request(ACTIVATE)
    cluster.switch(STAND_BY)
    assert not cluster.receive(*delayed)


def test_an_active_relay_is_no_pod_of_a_workload_that_is_found_by_its_labels():
    cluster, workload = Cluster(), Ref("source", "Alertmanager", "shop", "web")
    cluster.switch(ACTIVATE)
    assert [is_pod_of(workload, [LABELS], cluster.objects[name]) for name in ("web", "first")] == [True, False]


def test_pm_to_leads_back_through_the_active_relay_alone_and_is_closed_afterwards():
    """A relay lacks the labels of the workload's selector that no Service asks for."""
    web = replace(WEB, selector={"tier": "front", "release": "a"})
    closed = unflatten(to_service(web, is_open=False))
    leading = merged(closed, unflatten(LeadBack("source", web).desired(Observation(closed), None)))
    pods = {state: relay_replica_set(web, state, "haproxy", "key")["spec"]["template"]["metadata"]["labels"] for state in (ACTIVE, STANDBY)}
    pods["app"] = {**LABELS, **web.selector}
    assert [name for name, labels in pods.items() if leading["spec"]["selector"].items() <= labels.items()] == [ACTIVE]
    assert merged(leading, unflatten(EndLeadBack("source", web).desired(Observation(leading), None))) == closed


def test_bridge_is_named_for_ingress_nginx_and_one_of_an_earlier_release_still_ends():
    bridge, earlier = BridgeToRelay("target", WEB, "front"), Ref("target", "EndpointSlice", "shop", "pm-bridge-web-0a1b2c3d")
    assert bridge.ref(SimpleNamespace(changes={})).name.startswith("front-")
    assert EndBridge("target", WEB, "front").ref(SimpleNamespace(changes={bridge.name: Change(earlier, None, {})})) == earlier


def test_automatic_rollback_passes_a_silent_talos_unless_it_has_opened_the_way_back():
    def get(_ref):
        raise Unreachable("Talos does not answer")

    context, opening, closing = SimpleNamespace(get=get, changes={}), LeadBack("target", WEB), EndLeadBack("target", WEB)
    for step in (opening, closing):
        change = context.changes[step.name] = step.first_change(step.observe(step.ref(context), context, attempted=False), context)
        assert (change.is_noop, step.verify(change, context).verdict) == (True, "warn")
    context.changes[opening.name] = closing.manual_change({}).inverse
    with pytest.raises(Unreachable):
        closing.observe(closing.ref(context), context, attempted=False)
