"""The names that a result has for the addresses which a trial has called."""

import pytest

from portkey_migrate.moves.trial.calls import called_old_pods, calls_outside
from tests.support.inventories import inventory_with
from tests.support.manifests import manifest, service
from tests.support.two_clusters import TwoClusters

BROKER = {"containers": [{"name": "main", "ports": [{"name": "mqtt", "containerPort": 1883}]}]}
ON_TALOS = [
    manifest("Pod/mqtt/server-0", BROKER, labels={"app": "server"}, status={"podIP": "10.244.0.7"}),
    service("mqtt", "pm-to", selector={"app": "server"}, ports=[{"port": 1883}]),
    service("mqtt", "server", clusterIP="10.96.0.7", ports=[{"port": 80, "targetPort": "mqtt"}]),
    service("pm-try-wiki", "db", clusterIP="10.96.0.8"),
]


@pytest.mark.parametrize(
    ("call", "names"),
    [
        ("10.96.0.7:80", ["Service mqtt/server"]),
        ("10.244.0.7:1883", ["Service mqtt/server"]),
        ("10.244.0.7:9000", ["port 9000 of Pod mqtt/server-0"]),
        ("192.0.2.1:6443", ["the API server on Talos"]),
        ("192.0.2.5:25", ["192.0.2.5:25"]),
        ("10.96.0.8:5432", []),
        ("127.0.0.1:27017", []),
    ],
)
def test_call_is_named_as_the_owner_knows_it(call, names):
    context = TwoClusters([], ON_TALOS).context(inventory_with())
    assert calls_outside(context, "pm-try-wiki", [call], {"192.0.2.1:6443": "the API server on Talos"}) == names


@pytest.mark.parametrize(
    ("call", "names"),
    [("10.42.0.5:16379", ["10.42.0.5 (Pod a)"]), ("10.42.0.6:16379", []), ("10.244.0.7:16379", ["10.244.0.7 (Pod b)"]), ("10.244.0.7:1883", [])],
)
def test_call_is_for_an_old_pod_unless_a_service_on_talos_leads_there(call, names):
    context = TwoClusters([], ON_TALOS).context()
    assert called_old_pods(context, [call], {"10.42.0.5": "a", "10.244.0.7": "b"}) == names
