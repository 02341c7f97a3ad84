"""What a cluster gets only if it has Cilium. `tests/e2e/test_waiting.py` shows why."""

import base64

import pytest

from portkey_migrate.core.model import Observation
from portkey_migrate.traffic.relays import haproxy
from portkey_migrate.traffic.relays.entrance import SIDES, MakeEntranceSecret
from portkey_migrate.traffic.relays.open_connections import keep_connections
from tests.support.manifests import website, workload
from tests.support.two_clusters import TwoClusters, controller


@pytest.fixture
def context():
    cilium = workload("DaemonSet/kube-system/agent", image="quay.io/cilium/cilium")
    clusters = TwoClusters([*website("wiki", "wiki"), *controller("traefik", "192.0.2.10")], [cilium, *controller("traefik", "192.0.2.20")])
    return clusters.context(clusters.inventory())


def test_only_the_entrance_beside_cilium_pauses_by_itself(context):
    texts = {side: base64.b64decode(MakeEntranceSecret(side).sent_only(context)["plain-data"][haproxy.CONFIGURATION]) for side in SIDES}
    assert [side for side, text in texts.items() if b"server pause" in text] == ["target"]


def test_a_service_selects_the_relay_and_another_the_app_in_every_state(context):
    (relay,) = context.inventory.relays
    created = [step for side in SIDES for step in keep_connections(side, relay) if step.desired(Observation(None), context)]
    assert {(step.side, step.ref(context).name): step.sent_only(context)["spec"]["selector"] for step in created} == {
        ("target", "pm-relay-wiki"): {"portkey-migrate.io/relay": "wiki"},
        ("target", "pm-app-wiki"): {"app": "wiki"},
    }
