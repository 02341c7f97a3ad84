"""The lab follows relays. The objects are those that `migrate` creates, with the users of speedtest behind K3s' ingress."""

import pickle

import pytest

from portkey_migrate.core.model import unflatten
from portkey_migrate.core.model.relays import ACTIVE, Relay, RelayPort
from portkey_migrate.lab.machines.nodes import freeze, thaw
from portkey_migrate.lab.verdict.fingerprint import differences
from portkey_migrate.lab.verdict.judge import users, verdict
from portkey_migrate.traffic.relays import objects

APP, ENTRANCE = "speedtest", "pm-entrance"


def create(operator, cluster, kind, namespace, name, fields):
    manifest = unflatten(fields)
    operator.create(cluster, {**manifest, "kind": kind, "metadata": {**manifest.get("metadata", {}), "namespace": namespace, "name": name}})


def secret(fields, authority="YQ=="):
    return {"data": {**fields["plain-data"], "ca.crt": authority}}


def relay_of(operator):
    template = operator.get("source", "Deployment", APP, APP)["spec"]["template"]
    ports = tuple(RelayPort(number=port["containerPort"], name=port["name"]) for port in template["spec"]["containers"][0]["ports"])
    return Relay(namespace=APP, name=APP, labels=template["metadata"]["labels"], selector=template["metadata"]["labels"], ports=ports)


def lead(operator, near, far, *, authority="YQ==", port_offset=0, key="pm-1a2b-1"):
    """An active relay on one cluster, and an entrance with an open `pm-to` on the other."""
    relay, node_port = relay_of(operator), objects.NODE_PORTS[far]
    addresses = [node["status"]["addresses"][0]["address"] for node in operator.world.store.list(far, "Node")]
    operator.create(far, {"kind": "Namespace", "metadata": {"name": ENTRANCE}})
    create(operator, far, "Secret", ENTRANCE, ENTRANCE, secret(objects.entrance_secret(far, 30)))
    create(operator, far, "Service", ENTRANCE, ENTRANCE, objects.entrance_service(node_port))
    create(operator, far, "Deployment", ENTRANCE, ENTRANCE, objects.entrance_deployment("haproxy", key))
    create(operator, far, "Service", APP, f"pm-to-{APP}", objects.to_service(relay, is_open=True))
    settings = objects.relay_secret(relay, near, addresses, node_port + port_offset)
    create(operator, near, "Secret", APP, f"pm-relay-{APP}", secret(settings, authority))
    create(operator, near, "ReplicaSet", APP, f"pm-relay-{APP}", objects.relay_replica_set(relay, ACTIVE, "haproxy", key))


def serves(operator, after=90):
    operator.world.run_until(operator.world.now + after)
    return users(operator.world)[APP]["serves"]


@pytest.fixture
def moved(operator):
    """The app runs only on Talos, and nothing leads there."""
    deployment = operator.get("source", "Deployment", APP, APP)
    operator.create("target", {"kind": "Namespace", "metadata": {"name": APP}})
    create(operator, "target", "Deployment", APP, APP, {"spec": deployment["spec"]})
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    assert serves(operator) == "none"
    return operator


def test_users_reach_the_other_cluster_while_its_service_is_open(moved):
    lead(moved, "source", "target")
    assert serves(moved) == "target"
    moved.patch("target", "Service", APP, f"pm-to-{APP}", {"spec": {"selector": {"portkey-migrate.io/closed": "true"}}})
    assert serves(moved) == "none"
    assert len(moved.pods("source", APP, ready=True)) == 2


@pytest.mark.parametrize("mistake", [{"authority": "Yg=="}, {"port_offset": 1}], ids=str)
def test_relay_that_does_not_fit_the_entrance_is_not_ready(moved, mistake):
    lead(moved, "source", "target", **mistake)
    assert serves(moved) == "none"
    assert (len(moved.pods("source", APP)), moved.pods("source", APP, ready=True)) == (2, [])


def test_relay_is_not_ready_while_the_nodes_of_the_entrance_are_frozen(moved):
    lead(moved, "source", "target")
    assert serves(moved) == "target"
    nodes = [node["metadata"]["name"] for node in moved.world.store.list("target", "Node")]
    for node in nodes:
        freeze(moved.world, "target", node)
    assert (serves(moved, after=5), moved.pods("source", APP, ready=True)) == ("none", [])
    for node in nodes:
        thaw(moved.world, "target", node)
    assert serves(moved, after=15) == "target"


def test_circle_fails_the_requests_and_is_reported(moved):
    lead(moved, "source", "target")
    lead(moved, "target", "source")
    moved.scale("target", APP, 0)
    assert serves(moved) == "none"
    assert [reason for reason in verdict(moved.world, {})["reasons"] if "could loop" in reason] == [
        f"connections could loop: {APP}/pm-to-{APP} has pointed to both relays"
    ]


def test_two_runs_are_equal_although_their_keys_differ(moved):
    other = type(moved)(pickle.loads(pickle.dumps(moved.world)))  # noqa: S301 (its own data)
    lead(moved, "source", "target")
    lead(other, "source", "target", key="pm-3c4d-2")
    assert serves(moved) == serves(other) == "target"
    assert differences(moved.world, other.world) == []
