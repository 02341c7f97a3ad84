"""DaemonSets, workloads that are switched off, workloads of one name, and apps on a cluster without an ingress controller."""

import copy
from dataclasses import replace

import pytest

from portkey_migrate.apps.pods.helper_pods import place_of_app
from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.core.cluster.workloads import ON_NO_NODE, STOPPED_LABEL
from portkey_migrate.core.model import Change, Member, Selector, Volume
from portkey_migrate.core.steps import Step
from portkey_migrate.data.volumes.claims import Retain
from portkey_migrate.moves import methods, registry
from portkey_migrate.moves.inventory import read_inventory
from tests.support.speedtest import APP, make_object, node

DEPLOYMENT, INGRESS = ("Deployment", "speedtest", "speedtest"), ("Ingress", "speedtest", "speedtest")
WHOLE = replace(APP, members=(), select=(Selector("speedtest"),))


def add_daemon_set(cluster, name="agent", **status):
    spec = {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": []}}}
    daemon_set = make_object("DaemonSet", name, spec=spec, status={"observedGeneration": 1, "desiredNumberScheduled": 2, **status})
    daemon_set["metadata"]["generation"] = 1
    cluster.put(daemon_set)


def step_names(inventory, method="singleton"):
    """Without those with which the commit returns the fields a second time."""
    steps = (item for items in methods.METHODS[method].forward(WHOLE, inventory).values() for item in items if isinstance(item, Step))
    return [step.name for step in steps if not getattr(step, "at_commit", False)]


def test_daemon_set_is_a_member(clusters):
    add_daemon_set(clusters.source)
    assert Member("DaemonSet", "agent", 1, "speedtest", {ON_NO_NODE: None}) in read_inventory(WHOLE, clusters.context(), "none").members


@pytest.mark.parametrize(
    ("status", "verdict"),
    [
        ({"numberReady": 2}, "ok"),
        ({"numberReady": 1}, "not-yet"),
        ({"observedGeneration": 0, "desiredNumberScheduled": 0}, "not-yet"),
        ({"desiredNumberScheduled": 0}, "block"),
    ],
)
def test_daemon_set_has_started_when_it_is_ready_on_all_its_nodes_and_has_one(clusters, status, verdict):
    add_daemon_set(clusters.source)
    add_daemon_set(clusters.target, **status)
    clusters.inventory = read_inventory(WHOLE, clusters.context(), "none")
    (start,) = (step for step in scale("target", clusters.inventory, up=True) if step.workload == "DaemonSet")
    context = clusters.context()
    assert start.verify(Change(start.ref(context), {ON_NO_NODE: "true"}, {ON_NO_NODE: None}), context).verdict == verdict


@pytest.mark.parametrize(
    ("wanted", "nodes", "verdict"),
    [(0, (), "warn"), (1, ("dead",), "warn"), (1, ("deleted",), "warn"), (1, ("metal0",), "not-yet"), (2, ("metal0", "dead"), "not-yet")],
)
def test_rollback_of_a_daemon_set_waits_only_for_nodes_that_k3s_still_has(clusters, wanted, nodes, verdict):
    add_daemon_set(clusters.source)
    clusters.inventory = read_inventory(WHOLE, clusters.context(), "none")
    add_daemon_set(clusters.source, desiredNumberScheduled=wanted)
    pods = (make_object("Pod", f"agent-{name}", owner=("DaemonSet", "agent"), spec={"nodeName": name, "containers": []}) for name in nodes)
    clusters.source.put(node("dead", "Unknown"), *pods)
    (stop,) = (step for step in scale("source", clusters.inventory, up=False) if step.workload == "DaemonSet")
    context = clusters.context()
    context.rolling_back = True
    assert stop.verify(Change(stop.ref(context), {ON_NO_NODE: "true"}, {ON_NO_NODE: None}), context).verdict == verdict
    assert registry.check_by_id("app-runs-on-source").run(context).verdict == verdict


def test_copy_for_a_stopped_daemon_set_runs_where_its_pods_will(clusters):
    """With the selector that stops it, the Pod that receives the files would get no node."""
    for cluster in (clusters.source, clusters.target):
        add_daemon_set(cluster)
    clusters.inventory = read_inventory(WHOLE, clusters.context(), "none")
    clusters.target.objects["DaemonSet", "speedtest", "agent"]["spec"]["template"]["spec"] |= {
        "nodeSelector": {STOPPED_LABEL: "true", "disk": "fast"},
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    }
    assert place_of_app(clusters.context(), "target", "speedtest", "data")["nodeSelector"] == {"disk": "fast"}


def test_app_that_is_switched_off_is_not_started_and_not_asked(clusters):
    clusters.source.objects[DEPLOYMENT]["spec"]["replicas"] = 0
    clusters.inventory = read_inventory(WHOLE, clusters.context(), "none")
    assert [host.path for host in clusters.inventory.hosts] == [""]
    assert "keep-off:target/Deployment/speedtest" in step_names(clusters.inventory)
    result = registry.check_by_id("source-is-serving").run(clusters.context())
    assert (result.verdict, result.message) == ("warn", "switched off on K3s, and not started on Talos: Deployment speedtest")


def test_app_that_was_switched_on_after_its_preparation_is_blocked(clusters):
    """The move would stop it on K3s, and not start it on Talos."""
    clusters.inventory = replace(clusters.inventory, members=(Member("Deployment", "speedtest", 0, "speedtest"),))
    result = registry.check_by_id("source-is-serving").run(clusters.context())
    assert (result.verdict, result.message) == ("block", "Deployment speedtest was switched on after the app was prepared")


def test_only_workloads_of_one_name_get_longer_step_names(clusters):
    """Moves that have begun have recorded the short ones."""
    assert "scale-up:target/speedtest" in step_names(read_inventory(WHOLE, clusters.context(), "none"))
    clusters.source.put({**copy.deepcopy(clusters.source.objects[DEPLOYMENT]), "kind": "StatefulSet"})
    names = step_names(read_inventory(WHOLE, clusters.context(), "none"))
    assert {"scale-up:target/Deployment/speedtest/speedtest", "scale-up:target/StatefulSet/speedtest/speedtest"} <= set(names)
    assert len(set(names)) == len(names)


def test_app_without_a_route_needs_no_ingress_controller(clusters):
    del clusters.source.objects["Service", "ingress-nginx", "ingress-nginx-controller"]
    del clusters.source.objects[INGRESS]
    inventory = read_inventory(WHOLE, clusters.context(), "none")
    without = replace(inventory, platforms={side: {"ingress": "none"} for side in ("source", "target")})
    assert step_names(without) == step_names(inventory)


@pytest.mark.parametrize(("method", "way"), [("copy", "copy"), ("handover", "rebind")])
def test_claims_of_one_name_have_steps_of_their_own(clusters, method, way):
    volumes = tuple(Volume(namespace, "data", f"pv-{namespace}", "1Gi", "", way=way, qualified=True) for namespace in ("east", "west"))
    clusters.inventory = replace(clusters.inventory, volumes=volumes)
    names = step_names(clusters.inventory, method)
    assert len(names) == len(set(names))
    assert Retain("west/data").ref(clusters.context()).name == "pv-west"
