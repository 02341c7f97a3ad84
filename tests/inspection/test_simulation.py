"""The description of a home for the lab says what it leaves out, and contains no secret."""

from __future__ import annotations

import copy
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.inspection.contents import Contents
from portkey_migrate.inspection.home import Home
from portkey_migrate.inspection.simulation import simulation
from portkey_migrate.lab import worlds
from portkey_migrate.lab.network.traffic import request
from tests.lab_operator import canary, encodings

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


def test_home_with_storage_that_the_lab_does_not_have_gets_no_description(home_of: HomeOf) -> None:
    attic = home_of("attic")
    objects: Any = copy.deepcopy(attic.source.objects)
    for volume in objects["PersistentVolume"]:
        volume["spec"] = {"claimRef": volume["spec"]["claimRef"], "csi": {"driver": "iscsi.example"}}
    for storage_class in objects["StorageClass"]:
        storage_class["provisioner"] = "iscsi.example"
    assert simulation(Home("attic", "UTC", Contents(objects), attic.target)) == ("", ["this home, because the lab has no iscsi.example"])


def test_app_with_data_in_two_workloads_is_left_out_with_the_reason(home_of: HomeOf) -> None:
    def add_database(objects: dict[str, Any]) -> None:
        database = copy.deepcopy(objects["Deployment/notes"])
        database["metadata"]["name"] = "database"
        objects["all"]["Deployment"].append(database)

    content = changed(home_of("attic"), add_database)
    assert content["not-simulated"] == {"app/notes": "several of its workloads have data: notes, database"}
    assert "notes" not in content["apps"]
    assert "calls" not in content["apps"]["feeds"]  # it called notes


def test_workload_without_data_is_left_out_of_its_app(home_of: HomeOf) -> None:
    def add_cache(objects: dict[str, Any]) -> None:
        cache = copy.deepcopy(objects["Deployment/feeds"])
        cache["metadata"] |= {"name": "cache", "namespace": "notes", "labels": {}}
        objects["all"]["Deployment"].append(cache)

    content = changed(home_of("attic"), add_cache)
    assert "notes is simulated without Deployment cache." in content["simplified"]
    assert content["apps"]["notes"]["volume"]["class"] == "local-path"


def test_app_of_a_shared_kustomization_is_left_out(home_of: HomeOf) -> None:
    """`migrate` refuses to move it, and a simulation with a Kustomization for each app would hide that."""

    def share(objects: dict[str, Any]) -> None:
        for name in ("photos", "feeds"):
            objects[f"Deployment/{name}"]["metadata"]["labels"]["kustomize.toolkit.fluxcd.io/name"] = "apps"

    reason = "the Kustomization apps also deploys other apps"
    assert changed(home_of("attic"), share)["not-simulated"] == {"app/feeds": reason, "app/photos": reason}


def test_tasks_that_create_talos_are_left_out(home_of: HomeOf) -> None:
    home = home_of("rack")
    content = yaml.safe_load(simulation(Home(home.name, home.timezone, home.source))[0])
    assert {"node/rack1", "task/bootstrap-etcd", "task/install-ingress-nginx"} <= set(content["not-simulated"])
    addresses = [one["ip"] for side in content["clusters"].values() for one in side["nodes"].values()]
    addresses += [side["ingress"] for side in content["clusters"].values()]
    assert len(addresses) == len(set(addresses))


def test_lab_builds_a_home_with_an_agent_and_names_the_app_that_it_lacks(home_of: HomeOf, tmp_path: Path) -> None:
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
    assert pods["media"] == "Running"
    assert request(world, "10.1.0.200", content["apps"]["media"]["host"], "/any/path").status == 200
    assert "namespace of its own name" in content["not-simulated"]["app/wiki"]
