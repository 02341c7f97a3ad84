"""The commit of an app that GitOps deploys with a tag, in the lab."""

import re
import shutil
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from portkey_migrate.apps.gitops.pins.in_git import DIGESTS_IN_GIT
from portkey_migrate.lab import copies
from portkey_migrate.lab.commands import in_containers
from portkey_migrate.lab.controllers.kubelet import Kubelets
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.scenarios import catalog
from portkey_migrate.lab.scenarios.changes import commit_change, with_containers
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.systems.kube.api import Kube
from tests.long.moves.owner import TALOS, owner_of
from tests.support.lab_operator import LabOperator, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")

TAG, DIGEST = "ghcr.io/home/photos:2.0.1", "sha256:" + "2b" * 32
PINNED = f"{TAG}@{DIGEST}"


@dataclass
class Photos:
    """The app `photos` of the world `attic`."""

    operator: LabOperator
    folder: Path

    def migrate(self, command, status=0):
        result = self.operator.run_command(*command.split())
        assert result.code == status, result.err
        return " ".join(f"{result.out} {result.err}".split())

    def on_talos(self, kind, namespace="photos"):
        self.operator.lab.ask("save", path=str(self.folder / "saved"), state=False)
        return [found for found in copies.load(self.folder / "saved").store.list("target", kind, namespace) if "pm-relay" not in str(found)]

    def images(self):
        return [pod["spec"]["containers"][0]["image"] for pod in self.on_talos("Pod")]

    def strategy(self):
        return self.on_talos("Deployment")[0]["spec"]["strategy"]["type"]

    def is_suspended(self):
        return any(found["spec"].get("suspend") for found in self.on_talos("Kustomization", "flux-system") if found["metadata"]["name"] == "photos")

    def second_writers(self):
        app = {"name": "photos", "method": "copy", "state": self.operator.states()["app/photos"]}
        return [reason for reason in self.operator.lab.ask("verdict", request={"apps": [app]})["reasons"] if "two writers" in reason]


@scenario(after="protected")
def tag_moves(world, _app):
    """The registry has a newer image for the tag."""
    world.environment.images[TAG] = "sha256:" + "9f" * 32


@scenario(after="protected")
def tag_returns(world, _app):
    """The tag points to its first image again."""
    world.environment.images[TAG] = DIGEST


@contextmanager
def after_its_soak(folder, monkeypatch, before="", **facts):
    """Its Deployment has the strategy that Kubernetes gives by default. `before`: a scenario that precedes the move."""
    for change in (tag_moves, tag_returns):
        monkeypatch.setitem(catalog.registry(), change.name, change)
    home, world = folder / "home", folder / "world.yaml"
    home.mkdir()
    photos = {"strategy": "RollingUpdate", "volume": {"files": 100, "bytes": 4000000}, **facts}
    world.write_text(yaml.safe_dump({"like": "attic", "apps": {**dict.fromkeys(("notes", "blog", "feeds")), "photos": photos}}))
    with lab_operator(folder, str(world), home) as operator:
        app = Photos(operator, folder)
        app.migrate("init")
        operator.change_plan("soak: 48h", "soak: 1s")
        app.migrate("pin --replace --confirm home")
        if before:
            operator.lab.ask("scenario", name=before)
        app.migrate("advance app photos --to protected -y")
        operator.wait(5)
        yield app


def test_moved_tag_is_refused_and_an_unmoved_one_restarts_with_one_writer(tmp_path, monkeypatch):
    with after_its_soak(tmp_path, monkeypatch) as photos:
        pods = photos.on_talos("Pod")
        photos.operator.lab.ask("scenario", name="tag-moves")

        said = photos.migrate("advance app photos -y", status=3)

        assert "the commit would upgrade Deployment photos" in said
        assert f"image: {PINNED}" in said
        assert photos.on_talos("Pod") == pods
        assert photos.is_suspended()

        photos.operator.lab.ask("scenario", name="tag-returns")
        photos.migrate("advance app photos -y")

        assert (photos.images(), photos.strategy(), photos.is_suspended()) == ([TAG], "RollingUpdate", False)
        assert photos.second_writers() == []


def test_restart_is_refused_until_the_plan_leaves_the_data_of_its_pod_behind(tmp_path, monkeypatch):
    act = in_containers.act

    def with_a_database(world, cluster, pod, container, action):
        if (cluster, action) == ("target", "list_files"):
            return {"stdout": "file 8192 4000000000 /srv/albums/albums.sqlite\nlisted\n"}
        return act(world, cluster, pod, container, action)

    monkeypatch.setattr(in_containers, "act", with_a_database)
    with after_its_soak(tmp_path, monkeypatch) as photos:
        pods = photos.on_talos("Pod")

        said = photos.migrate("advance app photos -y", status=3)

        assert "would be lost with its Pod: photos/photos:/srv/albums" in said
        assert f"image: {PINNED}" in said
        assert photos.on_talos("Pod") == pods

        with (photos.operator.home / "phases/migration.yaml").open("a") as plan:
            plan.write("leave-behind: {pod-files: [photos/photos:/srv/albums]}\n")
        photos.migrate("advance app photos -y")
        assert photos.images() == [TAG]


@pytest.mark.parametrize("is_annotated", [True, False])
def test_only_an_annotated_workload_gets_a_policy_for_its_digests_and_a_rollback_removes_it(tmp_path, monkeypatch, is_annotated):
    """The lab applies admission policies only to Pods."""

    @scenario(after="protected")
    def owner_annotates(world, app):
        """The workload has the annotation of the remedy."""
        world.store.patch("target", "Deployment", app, app, {"metadata": {"annotations": {DIGESTS_IN_GIT: "true"}}}, INITIAL_WRITER)

    def policies():
        kinds = ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding")
        return [found for kind in kinds for found in photos.on_talos(kind, "") if ".digests." in found["metadata"]["name"]]

    monkeypatch.setitem(catalog.registry(), owner_annotates.name, owner_annotates)
    monkeypatch.setattr(Kube, "refusal_of_patch", lambda _kube, _ref, patch, **_: "denied" if f"'{TAG}'" in str(patch) else "")
    with after_its_soak(tmp_path, monkeypatch) as photos:
        if is_annotated:
            photos.operator.lab.ask("scenario", name="owner-annotates", app="photos")
        photos.migrate("advance app photos -y")
        assert len(policies()) == 2 * is_annotated

        photos.migrate("rollback app photos -y --confirm home")
        assert policies() == []


def test_app_that_is_not_ready_with_its_tag_runs_pinned_again_and_can_roll_back(tmp_path, monkeypatch):
    def failure(kubelets, _world, pod):
        container = pod["spec"]["containers"][0]
        return "never-ready" if (kubelets.cluster, container["name"], container["image"]) == ("target", "photos", TAG) else ""

    monkeypatch.setattr(Kubelets, "_failure", failure)
    with after_its_soak(tmp_path, monkeypatch) as photos:
        assert "It runs with its pinned images again" in photos.migrate("advance app photos -y", status=3)

        assert (photos.images(), photos.strategy(), photos.is_suspended()) == ([PINNED], "RollingUpdate", True)
        assert photos.operator.states()["app/photos"] == "protected"
        assert "did not work after its restart" in photos.migrate("status")
        assert photos.second_writers() == []
        photos.migrate("rollback app photos --to planned -y")


def test_commit_stops_for_the_owner_if_no_new_pod_gets_ready(tmp_path, monkeypatch):
    with after_its_soak(tmp_path, monkeypatch) as photos:
        photos.operator.lab.ask("scenario", name="target-never-ready", app="photos")

        assert "is not back yet" in photos.migrate("advance app photos -y", status=7)

        assert (photos.images(), photos.is_suspended()) == ([PINNED], True)
        assert "The commit of app/photos has stopped and needs you" in photos.migrate("status")
        photos.migrate("rollback app photos -y")


def test_app_without_data_is_upgraded_neither_by_its_move_nor_by_its_commit(tmp_path, monkeypatch):
    with after_its_soak(tmp_path, monkeypatch, "tag-moves", volume=None, users={"writes": False}) as photos:
        assert photos.images() == [PINNED]
        assert f"image: {PINNED}" in photos.migrate("advance app photos -y", status=3)

        photos.operator.lab.ask("scenario", name="tag-returns")
        photos.migrate("advance app photos -y")
        assert (photos.images(), photos.operator.lab.ask("outages", app="photos")) == ([TAG], [])


def test_image_line_that_is_printed_for_argo_cd_lets_the_commit_pass_without_a_restart(tmp_path, monkeypatch, repo):
    tag = "ghcr.io/dani-garcia/vaultwarden:1.34.3"
    lines = tmp_path / "line.yaml"

    @scenario(after="protected")
    def its_tag_moves(world, _app):
        """The registry has a newer image for the tag."""
        world.environment.images[tag] = "sha256:" + "9f" * 32

    @scenario(after="protected")
    def line_is_committed(world, app):
        """Git has the line of the refusal."""
        commit_change(world, "target", app, with_containers(lambda _: yaml.safe_load(lines.read_text())))

    for change in (its_tag_moves, line_is_committed):
        monkeypatch.setitem(catalog.registry(), change.name, change)
    world = tmp_path / "world.yaml"
    world.write_text(yaml.safe_dump({"like": "portkey", "apps": {"vaultwarden": {"image": tag}}}))
    for folder in ("phases", "talos"):
        shutil.copytree(repo / folder, tmp_path / "home" / folder)
    apps = tmp_path / "home/phases/apps.yaml"
    apps.write_text(re.sub(r"soak: \w+", "soak: 1s", apps.read_text()))
    with owner_of(tmp_path, tmp_path / "home", str(world), "vaultwarden") as owner:
        owner.expect(0, "advance task vm-snapshots -y --confirm portkey")
        owner.expect(0, "advance app vaultwarden --to protected -y --confirm portkey")
        pod = owner.pod(TALOS)
        owner.operator.lab.ask("scenario", name="its-tag-moves", app=owner.app)

        said = owner.expect(3, "advance app vaultwarden --to committed -y")

        lines.write_text(re.search(r"image: \S+", said)[0])
        owner.operator.lab.ask("scenario", name="line-is-committed", app=owner.app)
        owner.operator.wait(30)
        owner.expect(0, "advance app vaultwarden --to committed -y")
        assert owner.pod(TALOS) == pod
