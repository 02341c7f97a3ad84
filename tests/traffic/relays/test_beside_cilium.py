"""What a cluster gets only if it has Cilium. `tests/e2e/areas/traffic/test_waiting.py` shows why."""

import base64
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.core.model import Observation
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.planning.platform.cilium import VALUES
from portkey_migrate.traffic.recipe import Traffic
from portkey_migrate.traffic.relays import haproxy
from portkey_migrate.traffic.relays.entrance import SIDES, MakeEntranceSecret
from portkey_migrate.traffic.relays.open_connections import KeepConnections
from portkey_migrate.traffic.relays.policies import MakeToPolicy
from tests.support.manifests import manifest, website, workload
from tests.support.two_clusters import TwoClusters, controller

SETTINGS_OF_INIT = yaml.safe_load(VALUES.read_text())["extraConfig"]
ONE_POD = {"app": "wiki", "statefulset.kubernetes.io/pod-name": "wiki-0"}


@pytest.fixture
def context():
    cilium = workload("DaemonSet/kube-system/agent", image="quay.io/cilium/cilium")
    clusters = TwoClusters([*website("wiki", "wiki"), *controller("traefik", "192.0.2.10")], [cilium, *controller("traefik", "192.0.2.20")])
    return clusters.context(clusters.inventory())


def test_only_the_entrance_beside_cilium_pauses_by_itself(context):
    texts = {side: base64.b64decode(MakeEntranceSecret(side).sent_only(context)["plain-data"][haproxy.CONFIGURATION]) for side in SIDES}
    assert [side for side, text in texts.items() if b"server pause" in text] == ["target"]


def test_a_service_selects_the_relay_and_another_the_app_in_every_state(context):
    preparation = Traffic(context.inventory).prepare()
    created = [step for step in preparation if isinstance(step, KeepConnections) and step.desired(Observation(None), context)]
    assert {(step.side, step.ref(context).name): step.sent_only(context)["spec"]["selector"] for step in created} == {
        ("target", "pm-relay-wiki"): {"portkey-migrate.io/relay": "wiki"},
        ("target", "pm-app-wiki"): {"app": "wiki"},
    }


def test_the_entrance_is_admitted_by_labels_that_cilium_sees(context):
    relay = replace(context.inventory.relays[0], selector=ONE_POD)
    assert [MakeToPolicy(side, relay).sent_only(context)["spec"]["podSelector"]["matchLabels"] for side in SIDES] == [ONE_POD, {"app": "wiki"}]


@pytest.mark.parametrize(("labels", "verdict"), [(ONE_POD, "block"), ({"app.kubernetes.io/name": "wiki"}, "ok")])
def test_a_policy_with_a_label_that_cilium_does_not_see_is_named(context, labels, verdict):
    context.systems["source"].put(manifest("NetworkPolicy/wiki/closed", {"podSelector": {"matchLabels": labels}}))
    context.inventory = replace(context.inventory, owned=("NetworkPolicy/wiki/closed",))
    result = check_by_id("target-enforces-policies").run(context)
    assert (result.verdict, "wiki/closed selects Pods by statefulset" in result.message) == (verdict, verdict == "block")


@pytest.mark.parametrize(
    ("called", "settings", "verdict"),
    [({"app": "wiki"}, {}, "warn"), ({"app": "wiki"}, SETTINGS_OF_INIT, "ok"), ({"app": "blog"}, {}, "ok"), ({}, {}, "ok")],
)
def test_the_delay_of_new_labels_is_named_if_a_caller_depends_on_them(context, called, settings, verdict):
    egress = [{"to": [{"namespaceSelector": {}, "podSelector": {"matchLabels": called}}]}]
    context.systems["source"].put(manifest("NetworkPolicy/board/calls", {"podSelector": {}, "egress": egress}))
    context.systems["target"].put(manifest("ConfigMap/kube-system/cilium-config", data=settings))
    result = check_by_id("target-enforces-policies").run(context)
    assert (result.verdict, "identity-max-jitter" in result.fix) == (verdict, verdict == "warn")
