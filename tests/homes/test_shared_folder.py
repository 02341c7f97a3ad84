"""Two workloads, of which one mounts a folder inside that of the other. The folder is on Btrfs."""

import pytest

from portkey_migrate.systems.k3s.mounts import Location
from tests.support.manifests import manifest, workload

ON_BTRFS = Location("/pool/media", "/pool", "btrfs", "/", "0b9c", "disk", "0:0 755", "defaults", "", "")


def planned(load, way, *more):
    home = load("one-machine", "shared-folder", *more)
    home.ssh = lambda _, line: "\n".join(ON_BTRFS) + "\n" if line.startswith("path=$(realpath") else None
    home.screen = home.init(all_at_once=True, decides=False)
    home.decide()
    if way == "disk":  # `init` does not offer it for Btrfs
        home.edit("phases/apps.yaml", "way: copy", "way: disk")
        home.edit("phases/apps.yaml", "method: copy", "method: handover")
    return home


def user_of(folder, namespace):
    return workload(f"Deployment/{namespace}/tagger", pods={"volumes": [{"name": "films", "hostPath": {"path": folder}}]})


def remedy(home):
    return " ".join(check["fix"] for check in home.preflight() if check["verdict"] == "block")


def test_both_become_one_app_with_one_copy(load):
    home = planned(load, "copy")
    assert [*home.plan.apps] == ["media"]
    assert "refused" not in home.screen
    assert "block" not in home.findings().values()
    assert ("task/begin-downtime", "data-on-machines-is-in-the-plan") not in home.findings("task", "begin-downtime")


def test_later_user_has_to_join_the_app(load):
    home = planned(load, "copy")
    home.k3s.put(user_of("/pool/media/music", "media"))
    home.edit("phases/apps.yaml", "    method:", "    select: [{namespace: media, names: [Deployment/fetcher, Deployment/player]}]\n    method:")
    assert "combine it and Deployment media/tagger" in remedy(home)
    home.edit("phases/apps.yaml", "Deployment/player]", "Deployment/player, Deployment/tagger]")
    assert remedy(home) == ""


def test_refusal_of_the_disk_leads_to_a_copy(load):
    home = planned(load, "disk")
    assert "give it the way `copy`" in remedy(home)
    home.edit("phases/apps.yaml", "way: disk", "way: copy")
    assert "method: copy" in remedy(home)
    home.edit("phases/apps.yaml", "method: handover", "method: copy")
    assert remedy(home) == ""


@pytest.mark.parametrize("way", ["copy", "disk"])
def test_both_ways_have_the_same_remedy_for_two_namespaces(load, way):
    said = remedy(planned(load, way, manifest("Namespace//tagger"), user_of("/pool/media/music", "tagger")))
    assert "bring its users into one namespace" in said
    assert "give it the way `copy`" not in said


def test_rehearsal_names_its_limit_for_a_disk(load):
    home = planned(load, "disk")
    for subject in (["all"], ["app", "media"]):
        assert "the lab has no data disks" in home.migrate("rehearse", *subject).text


def test_question_names_what_the_own_manifest_has_to_mount(load):
    checks = planned(load, "copy").preflight("app", "media")
    [result] = (check for check in checks if check["check"] == "host-paths-exist-on-talos")
    assert "the PVC media-pool-media in place of the hostPath /pool/media, its subPath" in str(result)
