"""A rollback deletes the relays of an app, and waits once for their Pods."""

from dataclasses import replace

from portkey_migrate.core.cluster.names import MADE_BY_FIELD, RELAY_LABEL
from portkey_migrate.core.model import Change
from portkey_migrate.traffic.relays.steps import MakeRelay
from tests.support.vaultwarden import INVENTORY, KEY, Clusters, make_object


def test_only_the_last_relay_waits_and_for_the_pods_of_all():
    (first,) = INVENTORY.relays
    last = replace(first, name="admin")
    clusters = Clusters(inventory=replace(INVENTORY, relays=(first, last)))
    replica_set = MakeRelay("target", last).ref(clusters.context()).name
    clusters.target.put(make_object("ReplicaSet", replica_set), make_object("Pod", "ending", meta={"labels": {RELAY_LABEL: first.name}}))

    def after_deleting(relay):
        step, context = MakeRelay("target", relay), clusters.context()
        return step.verify(Change(step.ref(context), {MADE_BY_FIELD: KEY}, None), context).verdict

    assert after_deleting(first) == "ok"
    clusters.target.remove("ReplicaSet", replica_set)
    assert after_deleting(last) == "not-yet"
    clusters.target.remove("Pod", "ending")
    assert after_deleting(last) == "ok"
