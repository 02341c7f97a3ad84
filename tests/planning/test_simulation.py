"""The description of a home for the lab says what it leaves out, and contains no secret."""

import copy
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.lab.initial_objects import make
from portkey_migrate.lab.network.traffic import request
from portkey_migrate.lab.verdict.judge import users
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.planning.for_the_lab.simulation import simulation
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.support.homes import clusters_of
from tests.support.lab_operator import canary, encodings
from tests.support.lab_worlds import new_world

GATEWAY = "gateway.networking.k8s.io/v1"
HomeOf = Callable[[str], Home]


def changed(home: Home, change: Callable[[dict[str, Any]], None]) -> dict[str, Any]:
    """The description after a change to the objects of K3s, by kind and name."""
    objects: Any = copy.deepcopy(home.source.objects)
    change({f"{kind}/{one['metadata']['name']}": one for kind, found in objects.items() for one in found} | {"all": objects})
    text, _ = simulation(Home(home.name, home.timezone, Contents(objects), home.target))
    content: dict[str, Any] = yaml.safe_load(text)
    return content


@pytest.mark.parametrize("world", ["attic", "rack"])
def test_home_without_special_apps_is_simulated_completely(home_of: HomeOf, world: str) -> None:
    text, left_out = simulation(home_of(world))
    assert not any(secret in text.encode() for secret in encodings(canary(world)))
    content = yaml.safe_load(text)
    assert (set(content["apps"]), content["not-simulated"], left_out) == ({one.name for one in home_of(world).apps}, {}, [])


@cache
def home_with_a_shop() -> Home:
    """The world `attic` with the apps of shop.yaml."""
    world = new_world("attic", 1)
    for manifest in yaml.safe_load(Path(__file__).with_name("shop.yaml").read_text()):
        make(world, "source", copy.deepcopy(manifest))
    world.run_until(world.now + 300)
    return Home("attic", "UTC", *clusters_of(world))


def test_lab_gets_the_objects_that_discovery_assigns_to_each_app(tmp_path: Path) -> None:
    home = home_with_a_shop()
    (tmp_path / "home.yaml").write_text(simulation(home)[0])
    simulated = Home("attic", "UTC", *clusters_of(worlds.make(str(tmp_path / "home.yaml"), 1)))
    for name in ("shop", "relay"):
        assert simulated.assignment.apps[name].owned == home.assignment.apps[name].owned
    assert [app.calls for app in simulated.apps if app.name == "relay"] == [("shop",)]


def test_values_of_variables_arguments_annotations_and_config_maps_stay_out() -> None:
    assert "hunter2" not in simulation(home_with_a_shop())[0]


def test_storage_that_the_lab_does_not_have_is_simulated_as_the_disk_of_a_node(home_of: HomeOf) -> None:
    def change(objects: dict[str, Any]) -> None:
        for volume in objects["all"]["PersistentVolume"]:
            volume["spec"] = {"claimRef": volume["spec"]["claimRef"], "capacity": volume["spec"]["capacity"], "csi": {"driver": "iscsi.example"}}

    notes = changed(home_of("attic"), change)["apps"]["notes"]
    assert [claim["spec"]["storageClassName"] for claim in notes["manifests"] if claim["kind"] == "PersistentVolumeClaim"] == ["local-path"]


def test_what_the_lab_lacks_is_named(home_of: HomeOf) -> None:
    def change(objects: dict[str, Any]) -> None:
        scaler = {"scaleTargetRef": {"kind": "Deployment", "name": "feeds"}}
        route = {"rules": [{"backendRefs": [{"name": "notes"}]}]}
        for version, kind, name, spec in (("autoscaling/v2", "HorizontalPodAutoscaler", "feeds", scaler), (GATEWAY, "HTTPRoute", "notes", route)):
            objects["all"][kind] = [{"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": name}, "spec": spec}]

    content = changed(home_of("attic"), change)
    assert content["not-simulated"] == {"app/notes": "the lab has no HTTPRoute.gateway.networking.k8s.io"}
    assert "feeds is simulated without HorizontalPodAutoscaler feeds." in content["simplified"]
    assert content["apps"]["feeds"]["calls"] == []  # it called notes


def test_tasks_that_create_talos_are_left_out(home_of: HomeOf) -> None:
    home = home_of("rack")
    content = yaml.safe_load(simulation(Home(home.name, home.timezone, home.source))[0])
    assert {"node/rack1", "task/bootstrap-etcd", "task/copy-platform"} <= set(content["not-simulated"])
    addresses = [one["ip"] for side in content["clusters"].values() for one in side["nodes"].values()]
    addresses += [side["ingress"] for side in content["clusters"].values()]
    assert len(addresses) == len(set(addresses))


def test_lab_builds_a_home_with_an_agent_and_an_app_in_the_default_namespace(home_of: HomeOf, tmp_path: Path) -> None:
    def change(objects: dict[str, Any]) -> None:
        objects["Node/rack3"]["metadata"]["labels"] = {}
        for kind in ("Deployment", "Service", "Ingress", "PersistentVolumeClaim"):
            objects[f"{kind}/wiki"]["metadata"]["namespace"] = "default"
        volume = next(one for one in objects["all"]["PersistentVolume"] if one["spec"]["claimRef"]["name"] == "wiki")
        volume["spec"]["claimRef"]["namespace"] = "default"

    content = changed(home_of("rack"), change)
    (tmp_path / "home.yaml").write_text(yaml.safe_dump(content))
    world = worlds.make(str(tmp_path / "home.yaml"), 1)
    pods = {one["metadata"]["namespace"]: one["status"]["phase"] for one in world.store.list("source", "Pod")}
    assert (pods["default"], pods["media"]) == ("Running", "Running")
    assert request(world, "10.1.0.200", "wiki.rack.example", "/any/path").status == 200


@pytest.mark.parametrize("world", ["attic", "rack", "portkey-apps"])
def test_users_of_each_simulated_host_are_served_however_its_app_is_deployed(home_of: HomeOf, tmp_path: Path, world: str) -> None:
    (tmp_path / "home.yaml").write_text(simulation(home_of(world))[0])
    served = {app: seen["serves"] for app, seen in users(worlds.make(str(tmp_path / "home.yaml"), 1)).items()}
    assert set(served.values()) == {"source"}, served


def test_images_of_a_stateful_set_have_digests_because_the_lab_does_not_roll_it_out(home_of: HomeOf) -> None:
    def change(objects: dict[str, Any]) -> None:
        for kind in ("Deployment", "ReplicaSet", "Pod"):
            objects["all"][kind] = [found for found in objects["all"].get(kind, ()) if found["metadata"]["namespace"] != "notes"]
        objects["all"].setdefault("StatefulSet", []).append({**objects["Deployment/notes"], "kind": "StatefulSet"})

    apps = changed(home_of("attic"), change)["apps"]
    workloads = [found for app in ("notes", "feeds") for found in apps[app]["manifests"] if found["kind"] in ("StatefulSet", "Deployment")]
    assert ["@sha256:" in found["spec"]["template"]["spec"]["containers"][0]["image"] for found in workloads] == [True, False]
