"""After `migrate refresh`, a relay has its new Pods, and not the old ones."""

import pytest

from portkey_migrate.core.cluster.names import RELAY_LABEL
from portkey_migrate.core.model import Change, Ref, unflatten
from portkey_migrate.traffic.refresh.discovery import has_kept_old_pods
from portkey_migrate.traffic.refresh.steps import COST, StartNewPods
from tests.support.speedtest import make_object, pod

NEW_TEMPLATE = {f"spec.template.{COST}": "2"}


def relay_pod(generation):
    found = pod(f"pm-relay-web-{generation}")
    found["metadata"] |= {"labels": {RELAY_LABEL: "web"}, **unflatten({COST: generation})["metadata"]}
    return found


@pytest.mark.parametrize(("counted", "verdict"), [(1, "not-yet"), (2, "ok")])
def test_replica_set_shrinks_only_after_it_has_seen_the_new_pod_ready(clusters, counted, verdict):
    clusters.source.put(make_object("ReplicaSet", "pm-relay-web", status={"readyReplicas": counted}), relay_pod("1"), relay_pod("2"))
    ref = Ref("source", "ReplicaSet", "speedtest", "pm-relay-web")
    assert StartNewPods(ref, NEW_TEMPLATE, pods=1).verify(Change(ref, {}, NEW_TEMPLATE), clusters.context()).verdict == verdict


@pytest.mark.parametrize(("generations", "is_outdated"), [(["1"], True), (["1", "2"], False), (["2"], False), ([], False)])
def test_relay_that_has_ended_its_new_pod_is_still_out_of_date(generations, is_outdated):
    assert has_kept_old_pods(unflatten({**NEW_TEMPLATE, "spec.replicas": 1}), [*map(relay_pod, generations)]) == is_outdated
