"""The requests that switch the ReplicaSet and the Pods of a relay."""

from __future__ import annotations

import copy
from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.workloads import is_pod_of
from portkey_migrate.core.model import Change, Ref, unflatten
from portkey_migrate.core.model.relays import ACTIVE, STANDBY, Relay, RelayPort
from portkey_migrate.systems.kube import relay
from portkey_migrate.traffic.relays.objects import relay_replica_set
from portkey_migrate.traffic.relays.steps import ActivateRelay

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
