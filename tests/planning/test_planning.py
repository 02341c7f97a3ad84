"""Small homes, each with one trait of a real cluster that its plan has to respect. tests/data/disks has the tests of the data disk."""

import pytest

from portkey_migrate.data.volumes.definitions import claims_fit_their_definitions
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.platform import copied
from tests.moves.order.homes import Planned
from tests.support.homes import context_of, home_with_objects, planning_case


@pytest.fixture
def planned(tmp_path):
    return lambda name, **strategy: Planned(tmp_path / str(len(strategy)), *planning_case("_three-machines", name), **strategy)


def test_pods_that_need_all_machines_can_only_move_at_once(planned):
    rolling = planned("first-machine-is-too-small").proof()
    assert (rolling.verdict, "has no capacity for Deployment farm/" in rolling.message, "all-at-once" in str(rolling.fix)) == ("block", True, True)
    assert planned("first-machine-is-too-small", all_at_once=True).proof().verdict == "ok"


def test_machine_with_the_label_is_converted_before_its_app(planned):
    found = planned("labelled-machine-comes-last")
    assert (found.order[:2], found.proof().verdict) == (["strong", "encoder"], "ok")
    assert "accept-waiting: { decide:" in found.written


def test_parts_that_read_one_config_map_are_one_app(planned):
    (app,) = (app for app in planned("one-env-splits-the-app").home.apps if "gallery" in app.name)
    assert (len(app.workloads), app.calls) == (4, ())


def test_pinned_app_is_asked_for_neither_a_device_nor_a_node_that_does_not_exist():
    written = files(home_with_objects(planning_case("pinned-to-the-only-machine")))
    assert "while-stopped" not in written["phases/apps.yaml"]
    assert "node-names" not in written["phases/migration.yaml"]


@pytest.mark.parametrize(
    ("case", "names"), [("class-in-git-is-missing", {"two-copies"}), ("platform-settings-are-lost", {"acme", "nightly", "coredns-custom"})]
)
def test_settings_of_the_owner_are_copied(planned, case, names):
    assert names <= {key.name for key in copied.missing(planned(case).home)}


def test_folder_for_talos_has_what_a_kustomization_depends_on(planned):
    root = planned("flux-depends-on").folder / "git" / "clusters" / "talos" / "kustomization.yaml"
    assert all(f"flux-system/{name}.yaml" in root.read_text() for name in ("notes", "storage"))


def test_copy_that_will_differ_from_git_is_named_before_the_move(planned):
    found = planned("volume-by-hand-in-git")
    result = claims_fit_their_definitions(context_of(found.home, found.plan, "diary"))
    assert (result.verdict, "volumeName" in result.message) == ("warn", True)
