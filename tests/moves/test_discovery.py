"""The parts of an app are read from the source. An app that cannot be moved completely is rejected with the reason."""

from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.core.errors import Blocked, NotServed
from portkey_migrate.core.model import App, AppInventory, Member
from portkey_migrate.moves.inventory import read_inventory
from tests.support.fake_cluster import all_objects
from tests.support.speedtest import APP, HOST, INVENTORY, Clusters, make_object

DEPLOYMENT, INGRESS, SERVICE = ("Deployment", "speedtest", "speedtest"), ("Ingress", "speedtest", "speedtest"), ("Service", "speedtest", "speedtest")


def _as_recorded_by_hand(inventory: AppInventory) -> AppInventory:
    assert [relay.name for relay in inventory.relays] == ["speedtest"]
    assert set(inventory.owned) == {*INVENTORY.owned, "EndpointSlice/speedtest/speedtest-x1"}
    assert inventory.platforms == {"source": {}, "target": {}}
    hosts = tuple(replace(host, source_address="", target_address="") for host in inventory.hosts)
    fenced = replace(inventory, own_name=INVENTORY.own_name, fences=INVENTORY.fences)  # as `with_fences` does
    return replace(fenced, owned=INVENTORY.owned, versions=(), platforms={}, hosts=hosts, relays=INVENTORY.relays)


def test_inventory_is_read_from_the_source(clusters: Clusters) -> None:
    """It contains members, host, Service, Secrets and both addresses."""
    found = read_inventory(APP, clusters.context(), "none")
    assert _as_recorded_by_hand(found) == INVENTORY
    assert (found.hosts[0].source_address, found.hosts[0].target_address) == (INVENTORY.source_address, INVENTORY.target_address)
    assert {"Deployment/speedtest/speedtest", "Ingress/speedtest/speedtest", "Secret/speedtest/keys"} <= set(found.owned)


def test_namespace_comes_from_the_argo_cd_application(clusters: Clusters) -> None:
    clusters.source.objects["Application", "argocd", "speedtest"]["spec"]["destination"] = {"namespace": "elsewhere"}
    for kind, namespace, name in [key for key in clusters.source.objects if key[1] == "speedtest"]:
        obj = clusters.source.objects.pop((kind, namespace, name))
        obj["metadata"]["namespace"] = "elsewhere"
        clusters.source.put(obj)
    assert read_inventory(APP, clusters.context(), "none").namespaces == ("elsewhere",)


def test_source_without_argo_cd_can_be_planned(clusters: Clusters) -> None:
    """The namespace is then the name of the app. The checks report the missing API."""
    clusters.source.unserved = {"Application"}
    assert _as_recorded_by_hand(read_inventory(APP, clusters.context(), "none")) == INVENTORY


def test_app_with_data_is_rejected_if_the_volsync_api_is_missing(clusters: Clusters) -> None:
    """Otherwise the move would omit the safety backup. The definition shows that the cluster has VolSync."""
    clusters.source.unserved = {"ReplicationSource"}
    clusters.source.put(make_object("CustomResourceDefinition", "replicationsources.volsync.backube", ""))
    with pytest.raises(NotServed, match="ReplicationSource"):
        read_inventory(replace(APP, method="handover"), clusters.context(), "same-volume")


@pytest.mark.parametrize(("folder", "moves"), [("/srv/books", False), ("/etc/pihole", False), ("/etc/localtime", True), ("/dev/dri", True)])
def test_folder_of_a_node_is_rejected_unless_the_plan_leaves_it_behind(clusters: Clusters, folder: str, *, moves: bool) -> None:
    """Nothing copies it, so Talos would start the app without its files."""
    clusters.source.objects[DEPLOYMENT]["spec"]["template"]["spec"]["volumes"] = [{"name": "a", "hostPath": {"path": folder}}]
    read_inventory(replace(APP, method="handover", leave_behind=(folder,)), clusters.context(), "same-volume")
    if moves:
        read_inventory(APP, clusters.context(), "same-volume")
        return
    with pytest.raises(Blocked, match=f"speedtest uses the directory {folder}") as error:
        read_inventory(APP, clusters.context(), "same-volume")
    assert "method: copy" in error.value.why
    assert "leave-behind" not in error.value.why


def test_secrets_are_found_wherever_a_pod_uses_them(clusters: Clusters) -> None:
    """An optional Secret is included only if it exists."""
    spec = clusters.source.objects[DEPLOYMENT]["spec"]["template"]["spec"]
    spec["initContainers"] = [{"name": "i", "env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "init", "key": "a"}}}]}]
    spec["volumes"] = [
        {"name": "a", "secret": {"secretName": "mounted"}},
        {"name": "b", "projected": {"sources": [{"secret": {"name": "projected"}}, {"configMap": {"name": "no"}}]}},
        {"name": "c", "secret": {"secretName": "maybe", "optional": True}},
        {"name": "d", "secret": {"secretName": "speedtest-tls"}},
    ]
    assert read_inventory(APP, clusters.context(), "none").secrets == tuple(f"speedtest/{name}" for name in ("init", "keys", "mounted", "projected"))


def test_members_keep_the_order_of_the_plan(clusters: Clusters) -> None:
    """They start in this order."""
    clusters.source.put(
        make_object("StatefulSet", "cache", spec={"replicas": 2, "selector": {}, "template": {"metadata": {}, "spec": {"containers": []}}})
    )
    members = read_inventory(replace(APP, members=("cache", "speedtest")), clusters.context(), "none").members
    assert members == (Member("StatefulSet", "cache", 2, "speedtest"), Member("Deployment", "speedtest", 1, "speedtest"))


def test_target_without_an_ingress_address_is_accepted(clusters: Clusters) -> None:
    """The check that needs the address reports it."""
    del clusters.target.objects["Service", "ingress-nginx", "ingress-nginx-controller"]
    assert read_inventory(APP, clusters.context(), "none").target_address == ""


def _rules(c: Clusters) -> Any:
    return c.source.objects[INGRESS]["spec"]["rules"]


def test_tls_secret_that_the_listing_lacks_is_looked_up(clusters: Clusters, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise its route would move with the default certificate."""
    listed = [found for found in clusters.source.objects.values() if found["metadata"]["name"] != "speedtest-tls"]
    monkeypatch.setattr(clusters.source, "all_objects", lambda _: all_objects(listed))
    assert [host.tls_secret for host in read_inventory(APP, clusters.context(), "none").hosts] == ["speedtest-tls"]


def test_ingress_can_serve_several_hosts(clusters: Clusters) -> None:
    _rules(clusters).append({**_rules(clusters)[0], "host": "b.example.org"})
    clusters.source.objects[INGRESS]["spec"]["tls"].append({"hosts": ["b.example.org"], "secretName": "b-tls"})
    clusters.source.put(make_object("Secret", "b-tls"))
    found = read_inventory(APP, clusters.context(), "none")
    assert [(host.name, host.service, host.tls_secret) for host in found.hosts] == [
        (HOST, "speedtest", "speedtest-tls"),
        ("b.example.org", "speedtest", "b-tls"),
    ]
    assert [route.name for route in found.routes] == ["speedtest"]


def test_app_without_its_workload_is_rejected(clusters: Clusters) -> None:
    clusters.source.objects.pop(DEPLOYMENT)
    with pytest.raises(Blocked, match="namespace speedtest has no workload named speedtest") as caught:
        read_inventory(APP, clusters.context(), "none")
    assert (caught.value.check, caught.value.exit) == ("app-is-as-planned", 3)


def test_app_without_an_ingress_is_accepted(clusters: Clusters) -> None:
    clusters.source.objects.pop(INGRESS)
    assert read_inventory(APP, clusters.context(), "none").hosts == ()


def test_ingress_of_another_workload_is_left_out(clusters: Clusters) -> None:
    """One that leads to no workload moves with the app beside it, and is not asked."""
    clusters.source.objects[SERVICE]["spec"]["selector"] = {"app": "x"}
    assert [(host.service, host.path) for host in read_inventory(APP, clusters.context(), "none").hosts] == [("", "")]
    template = {"metadata": {"labels": {"app": "x"}}, "spec": {"containers": [{"name": "c"}]}}
    clusters.source.put(make_object("Deployment", "x", spec={"template": template}))
    assert read_inventory(APP, clusters.context(), "none").hosts == ()


def test_app_can_have_several_namespaces(clusters: Clusters) -> None:
    """Each member then has an Application of its own."""
    del clusters.source.objects["Application", "argocd", "speedtest"]
    spec = {"replicas": 1, "selector": {}, "template": {"metadata": {}, "spec": {"containers": []}}}
    for name in ("mosquitto", "zigbee2mqtt"):
        clusters.source.put(make_object("Deployment", name, name, spec=spec), make_object("Application", name, "argocd", spec={}))
    found = read_inventory(App("home", "stateless", ("mosquitto", "zigbee2mqtt"), 300.0, 0.0), clusters.context(), "none")
    assert (found.applications, found.namespaces) == (("mosquitto", "zigbee2mqtt"), ("mosquitto", "zigbee2mqtt"))


def test_member_can_have_the_name_of_the_app_as_a_prefix(clusters: Clusters) -> None:
    """A chart with several workloads names them like this."""
    spec = {"replicas": 1, "selector": {}, "template": {"metadata": {}, "spec": {"containers": []}}}
    clusters.source.put(make_object("Deployment", "speedtest-worker", spec=spec))
    found = read_inventory(replace(APP, members=("speedtest", "worker")), clusters.context(), "none")
    assert [member.name for member in found.members] == ["speedtest", "speedtest-worker"]


def test_operator_that_would_restart_a_member_is_suspended_with_it(clusters: Clusters) -> None:
    spec = {"replicas": 3, "selector": {}, "template": {"metadata": {}, "spec": {"containers": []}}}
    clusters.source.put(make_object("StatefulSet", "db", owner=("MariaDB", "db"), spec=spec), make_object("MariaDB", "db", spec={"replicas": 3}))
    found = read_inventory(replace(APP, members=("db",)), clusters.context(), "none")
    assert found.members == (Member("StatefulSet", "db", 3, "speedtest"), Member("MariaDB", "db", 0, "speedtest", {"spec.suspend": None}))


def test_member_in_another_namespace_is_rejected(clusters: Clusters) -> None:
    clusters.source.put(make_object("Deployment", "mosquitto", "mosquitto", spec={}))
    with pytest.raises(Blocked) as caught:
        read_inventory(replace(APP, members=("speedtest", "mosquitto")), clusters.context(), "none")
    assert caught.value.what == ("speedtest: namespace speedtest has no workload named mosquitto, but mosquitto has one")
