"""Volumes that are folders: where they are, when they are deleted, and how the lab judges writes to them."""

from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.lab.verdict.fingerprint import normalized

from .conftest import Home


def test_nothing_is_wrong_while_nobody_moves_an_app(home: Home) -> None:
    home.wait(48 * 3600)
    for app in ("notes", "photos", "blog", "feeds"):
        result = home.judge(app, "planned")
        assert (result["serves"], result["reasons"], result["lost_writes"]) == ("source", [], 0)
    assert home.judge("notes")["acknowledged"]["source"] == 2 * 48 * 3600


def test_claim_waits_for_its_first_pod_and_gets_a_folder_on_that_node(home: Home) -> None:
    home.copy("notes", "PersistentVolumeClaim")
    home.wait(60)
    assert home.get("target", "PersistentVolumeClaim", "notes", "notes")["status"]["phase"] == "Pending"
    home.copy("notes", "Deployment")
    home.wait_until(lambda: any(is_ready(pod) for pod in home.pods("target", "notes")), within=90)
    claim = home.get("target", "PersistentVolumeClaim", "notes", "notes")
    volume = home.get("target", "PersistentVolume", "", claim["spec"]["volumeName"])
    assert volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"][0]["values"] == ["cellar"]
    assert volume["spec"]["hostPath"]["path"].startswith("/var/mnt/local-path-provisioner/pvc-")


def test_folder_is_deleted_with_the_claim_unless_the_policy_is_retain(home: Home) -> None:
    for app, policy in (("notes", "Delete"), ("photos", "Retain")):
        volume = home.get("source", "PersistentVolumeClaim", app, app)["spec"]["volumeName"]
        home.patch("source", "PersistentVolume", "", volume, {"spec": {"persistentVolumeReclaimPolicy": policy}})
        home.scale("source", app, 0)
        home.delete("source", "PersistentVolumeClaim", app, app)
    home.wait(60)
    assert list(home.world.folders.items.values()) == ["photos/photos"]
    assert [volume["status"]["phase"] for volume in home.world.store.list("source", "PersistentVolume")] == ["Released"]


def test_two_pods_of_one_node_are_two_writers(home: Home) -> None:
    """ReadWriteOnce allows them."""
    home.scale("source", "photos", 2)
    home.wait(60)
    assert home.judge("photos")["double_writer_seconds"] > 40


def test_app_that_starts_with_an_empty_folder_has_lost_its_writes(home: Home) -> None:
    home.copy("notes", "Deployment", "Service", "Ingress", "PersistentVolumeClaim")
    home.wait(600)
    assert home.judge("notes")["double_writer_seconds"] > 500  # one Pod on each side
    home.scale("source", "notes", 0)
    home.world.environment.dns.point("notes.home.arpa", "192.168.1.60")
    home.wait(60)
    result = home.judge("notes", budget=60)
    assert result["serves"] == "target"
    assert result["lost_writes"] >= 1200


def test_frozen_node_does_not_write(home: Home) -> None:
    from portkey_migrate.lab.machines.nodes import freeze

    home.scale("source", "photos", 2)
    home.wait(60)
    freeze(home.world, "source", "attic")
    before = home.judge("photos")["double_writer_seconds"]
    home.wait(600)
    assert home.judge("photos")["double_writer_seconds"] == before


def test_folders_are_part_of_the_fingerprint(home: Home) -> None:
    assert normalized(home.world)["folder/attic/notes/notes"] == {"folder": "there"}
