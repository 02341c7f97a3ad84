"""Apps with several workloads, hosts and volumes, and apps that work only together."""

from typing import Any

import pytest

from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation

Operator = Any


def judge(world: Simulation, app: str, state: str = "planned", budget: float = 0) -> dict[str, Any]:
    return verdict(world, {"apps": [{"name": app, "method": "", "state": state, "outage_budget_seconds": budget}]})


def test_all_apps_are_in_sync_and_healthy(world: Simulation) -> None:
    applications = world.store.list("source", "Application")
    assert {one["metadata"]["name"] for one in applications} == set(world.environment.facts["apps"])
    assert {(one["status"]["sync"]["status"], one["status"]["health"]["status"]) for one in applications} == {("Synced", "Healthy")}


def test_all_apps_are_clean_after_a_day(world: Simulation) -> None:
    """A day includes the backups."""
    world.run_until(world.now + 86400)
    apps = [{"name": name, "method": "", "state": "planned"} for name in (*world.environment.facts["apps"], "home-automation")]
    result = verdict(world, {"apps": apps})
    assert result["reasons"] == []
    with_users = {app["name"] for app in result["apps"] if world.environment.users.of(app["name"])}
    assert {app["name"] for app in result["apps"] if app["acknowledged"]["source"]} == with_users


def test_one_host_without_an_answer_is_an_outage_of_the_app(operator: Operator, world: Simulation) -> None:
    operator.pause_sync("source", "jellyfin")
    operator.patch("source", "Deployment", "jellyfin", "jellyfin-radarr", {"spec": {"replicas": 0}})
    operator.wait(60)
    result = judge(world, "jellyfin")
    assert 45 < result["apps"][0]["outage_seconds"] < 60
    assert result["apps"][0]["serves"] == "none"


def test_an_outage_of_a_folder_is_one_of_its_group(operator: Operator, world: Simulation) -> None:
    operator.stop("source", "zigbee2mqtt")
    operator.wait(60)
    assert judge(world, "home-automation")["apps"][0]["outage_seconds"] == judge(world, "zigbee2mqtt")["apps"][0]["outage_seconds"] > 45


def test_writes_are_lost_if_the_volume_is_mounted_at_another_folder(operator: Operator, world: Simulation) -> None:
    operator.pause_sync("source", "zigbee2mqtt")
    containers = operator.get("source", "Deployment", "zigbee2mqtt", "zigbee2mqtt")["spec"]["template"]["spec"]["containers"]
    moved = [{**one, "volumeMounts": [{**mount, "mountPath": "/data"} for mount in one.get("volumeMounts", ())]} for one in containers]
    operator.patch("source", "Deployment", "zigbee2mqtt", "zigbee2mqtt", {"spec": {"template": {"spec": {"containers": moved}}}})
    operator.wait(120)
    assert judge(world, "zigbee2mqtt")["apps"][0]["lost_writes"] > 30


def test_nfs_folder_written_by_both_clusters_has_two_writers(operator: Operator, world: Simulation) -> None:
    """Eight Pods of one cluster write to it together, and one of another app only reads."""
    operator.wait(60)
    assert judge(world, "jellyfin")["apps"][0]["double_writer_seconds"] == 0
    operator.deploy("navidrome")
    operator.wait(60)
    assert judge(world, "jellyfin")["apps"][0]["double_writer_seconds"] == 0
    operator.deploy("jellyfin")
    operator.wait(100)
    assert 60 < judge(world, "jellyfin")["apps"][0]["double_writer_seconds"] < 100


def test_nfs_app_can_move_without_two_writers(operator: Operator, world: Simulation) -> None:
    operator.stop("source", "jellyfin")
    operator.wait(30)
    operator.deploy("jellyfin")
    operator.wait(100)
    assert [pod["status"]["phase"] for pod in operator.pods("target", "jellyfin", ready=True)] == ["Running"] * 8
    assert judge(world, "jellyfin")["apps"][0]["double_writer_seconds"] == 0


def test_photo_is_lost_if_the_database_does_not_know_it(operator: Operator, world: Simulation) -> None:
    """Each write of an app with two volumes must be in both."""
    operator.wait(10)
    image = next(one for one in world.ceph.images.values() if one.item == "immich/immich")
    snapshot = world.ceph.snapshot(world, image, "then")
    operator.wait(20)
    assert data_audit.lost_writes(world, "immich", world.started) == 0
    image.base = snapshot.content
    image.since = world.now
    assert data_audit.lost_writes(world, "immich", world.started) == 20


def test_two_hosts_of_one_volume_have_different_writes(operator: Operator, world: Simulation) -> None:
    operator.wait(100)
    users = world.environment.users
    by_host = [sum(high - low for low, high in users.records_of(client.name, world.started, world.now)) for client in users.of("homeassistant")]
    assert sum(high - low for low, high in users.acknowledged_records("homeassistant", world.started, world.now)) == sum(by_host) == 120


def test_stateful_set_gets_a_claim_for_each_pod(operator: Operator) -> None:
    claim = operator.get("source", "PersistentVolumeClaim", "kanidm", "data-kanidm-0")
    assert claim["status"]["phase"] == "Bound"
    operator.stop("source", "kanidm")
    operator.wait(30)
    assert operator.get("source", "PersistentVolumeClaim", "kanidm", "data-kanidm-0")["status"]["phase"] == "Bound"


@pytest.mark.parametrize(("app", "kind"), [("zigbee2mqtt", "Deployment"), ("homeassistant", "StatefulSet")])
def test_talos_refuses_pods_that_use_the_node(operator: Operator, app: str, kind: str) -> None:
    """Unless their Namespace allows it. K3s starts them."""
    operator.deploy(app)
    operator.wait(60)
    assert operator.get("target", kind, app, app) is not None
    assert operator.pods("target", app) == []
    operator.patch("target", "Namespace", "", app, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}})
    operator.wait(400)
    assert len(operator.pods("target", app)) == 1


def test_broker_does_not_answer_http(world: Simulation) -> None:
    from portkey_migrate.lab.network.traffic import fetch

    assert fetch(world, "192.168.0.224", "mqtt.themainfreak.com", "/")["status"] == 502
