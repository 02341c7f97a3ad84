"""Rollbacks after Talos has pulled a newer build of a tag. The lab's nodes remember no tags, so test_registry.py has the restarts."""

import re
import shutil

import pytest
import yaml

from portkey_migrate.apps.workloads import newer_builds
from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.long.moves.plans import attic_with_a_copy

pytestmark = pytest.mark.world("fork")
TAG = "ghcr.io/home/notes:1.4.2"


@pytest.fixture(autouse=True)
def moving_tag(monkeypatch):
    """A scenario with the name of a digest moves the tag to it."""
    monkeypatch.setattr(scenarios, "apply", lambda world, name, _app: world.environment.images.update({TAG: name}))


@pytest.fixture
def owner(tmp_path):
    with owner_of(tmp_path, attic_with_a_copy(tmp_path)) as found:
        yield found


def test_each_rollback_keeps_the_build_that_has_written_last(owner):
    owner.change_container(K3S, image=TAG, imagePullPolicy="IfNotPresent")
    owner.operator.wait(60)
    for digest in (f"sha256:{'a' * 64}", f"sha256:{'b' * 64}"):
        owner.expect(0, "advance app notes --to protected -y --confirm attic")
        owner.operator.lab.ask("scenario", name=digest, app=owner.app)
        owner.change_container(TALOS, image=TAG)
        owner.operator.wait(60)

        assert "It keeps that digest on K3s" in owner.expect(0, "rollback app notes -y")

        assert owner.pod(K3S)["containers"][0]["image"] == f"{TAG}@{digest}"
    owner.expect(0, "rollback app notes --to planned -y --confirm attic")


@pytest.fixture
def owner_with_argo_cd(tmp_path, repo):
    """Talos runs a newer build of the app's tag."""
    world = tmp_path / "world.yaml"
    world.write_text(yaml.safe_dump({"like": "portkey", "apps": {"vaultwarden": {"image": TAG}}}))
    for folder in ("phases", "talos"):
        shutil.copytree(repo / folder, tmp_path / "home" / folder)
    with owner_of(tmp_path, tmp_path / "home", str(world), "vaultwarden") as owner:
        owner.expect(0, "advance task vm-snapshots -y --confirm portkey")
        owner.expect(0, "advance app vaultwarden --to protected -y --confirm portkey")
        owner.operator.lab.ask("scenario", name=f"sha256:{'a' * 64}", app=owner.app)
        owner.change_container(TALOS, image=TAG)
        owner.operator.wait(120)
        yield owner


def test_app_of_argo_cd_gets_its_tag_back_after_the_nodes_have_pulled_it(owner_with_argo_cd):
    said = owner_with_argo_cd.expect(0, "rollback app vaultwarden -y")

    assert said.index("pull-tag:") < said.index("went down")
    assert "K3s has pulled that tag again" in said
    assert owner_with_argo_cd.pod(K3S)["containers"][0]["image"] == TAG


@pytest.mark.parametrize("way_on", ["repair", "accept"])
def test_failed_pull_of_the_tag_stops_the_rollback_before_its_downtime(owner_with_argo_cd, tmp_path, monkeypatch, way_on):
    owner = owner_with_argo_cd
    with monkeypatch.context() as patch:
        patch.setattr(newer_builds, "has_its_images", lambda _: False)
        patch.setattr(newer_builds, "problem_of", lambda *_: "ErrImagePull")
        said = owner.expect(7, "rollback app vaultwarden -y")
        assert "went down" not in said
        if way_on == "accept":
            plan = tmp_path / "home" / "phases" / "migration.yaml"
            settings = yaml.safe_load(plan.read_text())
            settings.setdefault("accept-losses", []).append(re.search(r"app/vaultwarden:older-build:\S+", said)[0])
            plan.write_text(yaml.safe_dump(settings))
            assert "a restart can run the older one" in owner.expect(0, "rollback app vaultwarden -y")
            return
    owner.delete(K3S, "Pod", re.search(r"pm-placeholder-\w+", said.partition("keeps its older image")[2])[0])
    assert "K3s has pulled that tag again" in owner.expect(0, "rollback app vaultwarden -y")
