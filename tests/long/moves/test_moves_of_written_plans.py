"""The homes of the lab move with the plan that `migrate init` has written for them."""

from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from tests.support.homes import HomeOf, answer, write
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")


@pytest.mark.parametrize("world", ["attic", "rack"])
def test_whole_home_moves(home_of: HomeOf, tmp_path: Path, world: str) -> None:
    """`attic` has Flux, Traefik and volumes on the disk of one server; `rack` has plain manifests, a Helm release and NFS."""
    home = write(home_of(world), tmp_path / "home")
    answer(home)
    document = rehearse("all", home=home, folder=tmp_path / "run", world=world)
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")
    assert {app["state"] for app in document["apps"]} == {"reclaimed"}


def test_copied_app_comes_back_with_what_was_written_on_talos(home_of: HomeOf, tmp_path: Path) -> None:
    home = write(home_of("attic"), tmp_path / "home")
    document = rehearse("app/notes", home=home, folder=tmp_path / "run", world="attic", rollback_at="protected")
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    assert document["apps"][-1]["serves"] == "source"


@pytest.mark.world("fork", "subprocess", "sleep")
def test_screens_say_what_is_known_about_copied_files(home_of: HomeOf, tmp_path: Path) -> None:
    with lab_operator(tmp_path, "attic", write(home_of("attic"), tmp_path / "home")) as operator:
        assert operator.run_command("plan", "app", "notes").out.count("switchover: from here") == 1
        steps = operator.run_command("plan", "app", "notes", "-o", "json").out
        assert "create again" not in steps  # the Pods of a copy end for good
        assert "has no API" not in steps
        for command in ("advance app notes -y --confirm attic", "advance app notes -y"):
            assert operator.run_command(*command.split()).code == 0, operator.results[-1]
        assert "copied to Talos, where all files have the same checksums (3 files" in operator.run_command("status", "app", "notes").out


def test_copied_app_without_an_ingress_comes_back_with_its_new_files(home_of: HomeOf, tmp_path: Path) -> None:
    """Only another app sends it requests. Its switchover is the start on Talos."""
    home, world = write(home_of("attic"), tmp_path / "home"), str(Path(__file__).parents[2] / "plans" / "attic" / "called.yaml")
    document = rehearse("app/notes", home=home, folder=tmp_path / "run", world=world, rollback_at="protected")
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    assert document["apps"][-1]["serves"] == "source"


@pytest.mark.world("fork", "subprocess", "sleep")
def test_operator_is_not_told_to_switch_off_k3s_while_an_app_is_in_no_plan(home_of, tmp_path):
    """The plan converts no machine, so no conversion runs the check."""
    home = write(home_of("attic"), tmp_path / "home")
    (last,) = home.glob("phases/*-end-of-k3s.yaml")
    for phase in set(home.glob("phases/[0-9]*.yaml")) - {last}:
        phase.unlink()
    rows = yaml.safe_load(last.read_text())["do"][-2:]
    assert rows[-1]["task"] == "k3s-may-end"
    last.write_text(yaml.safe_dump({"goal": "K3s ends", "do": rows}))
    (home / "phases" / "apps.yaml").write_text("apps: {}\n")
    with lab_operator(tmp_path, "attic", home) as operator:
        preflight = operator.run_command("preflight")
        assert (preflight.code, "would be lost when K3s" in preflight.out) == (0, True), preflight
        refusal = operator.run_command("advance", "-y", "--confirm", "attic")
        assert (refusal.code, "Deployment/notes/notes" in refusal.err) == (3, True), refusal
