"""`migrate rehearse` simulates the home that `migrate init` has read."""

import copy
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.rehearsal import subjects
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.core.errors import Usage
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.planning.for_the_lab.simulation import simulation
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.homes.conftest import CASES
from tests.planning.test_simulation import home_with_a_shop
from tests.support.homes import answer, home_with_objects, write
from tests.support.homes import home as lab_home
from tests.support.lab_operator import canary, encodings, lab_operator
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, workload


@pytest.mark.world("fork", "subprocess", "sleep")
@pytest.mark.parametrize("world", ["attic", "rack"])
def test_whole_plan_is_rehearsed_on_the_own_home(world: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = tmp_path / "home"
    folder.mkdir()
    with lab_operator(tmp_path, world, folder) as operator:
        result = operator.run_command("init")
        assert result.code == 0, result
    text = (tmp_path / "state" / "home.yaml").read_bytes()
    assert not any(secret in text for secret in encodings(canary(world)))
    answer(folder)
    code = main(["rehearse", "all", "-C", str(folder), "--state", str(tmp_path / "state"), "-o", "json"])
    document = json.loads(capsys.readouterr().out)
    assert (code, document["verdict"], document["reasons"]) == (0, "clean", []), document
    assert {app["name"] for app in document["apps"]} == set(yaml.safe_load(text)["apps"])
    assert (Path(document["world"]).name, {*document["not_simulated"]} - {"task/git-takes-over"}) == ("home.yaml", set())
    assert document["simplified"]


def test_app_that_is_not_simulated_is_refused_with_the_reason(home: Path, tmp_path: Path) -> None:
    content = {**worlds.facts("attic"), "simplified": [], "not-simulated": {"app/speedtest": "it has 0 replicas"}}
    (tmp_path / "home.yaml").write_text(yaml.safe_dump(content))
    with pytest.raises(Usage, match="app/speedtest is not simulated") as error:
        rehearse("app/speedtest", home=home, home_state=tmp_path, folder=tmp_path / "run")
    assert error.value.why == "it has 0 replicas"


def test_plan_without_a_simulated_app_is_refused(home: Path, tmp_path: Path) -> None:
    """A rehearsal of nothing would be clean."""
    with pytest.raises(Usage, match="have no app of this plan"):
        rehearse("all", home=home, world="rack", folder=tmp_path)


def own(home: Home, folder: Path) -> Path:
    """The plan that `migrate init` writes for a home, and beside it what it writes for the lab."""
    home_plan = write(home, folder / "plan")
    answer(home_plan)
    (folder / "home.yaml").write_text(simulation(home)[0])
    return home_plan


@pytest.mark.world("fork")
def test_home_with_argocd_and_ceph_is_rehearsed(tmp_path: Path) -> None:
    plan = own(lab_home("portkey"), tmp_path)
    document = rehearse("app/vaultwarden", home=plan, home_state=tmp_path, folder=tmp_path / "run")
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")
    assert "There are no ApplicationSets" in " ".join(document["simplified"])


@pytest.mark.world("fork")
def test_home_with_longhorn_is_rehearsed(tmp_path: Path) -> None:
    attic = lab_home("attic")
    objects: Any = copy.deepcopy(attic.source.objects)
    for volume in objects["PersistentVolume"]:
        del volume["spec"]["local"], volume["spec"]["nodeAffinity"]
        volume["spec"]["csi"] = {"driver": "driver.longhorn.io"}
    objects["StorageClass"].append(manifest("StorageClass//longhorn", provisioner="driver.longhorn.io"))
    home = replace(attic, source=Contents(objects))
    assert home.products[0].volumes == "longhorn"
    document = rehearse("app/notes", home=own(home, tmp_path), home_state=tmp_path, folder=tmp_path / "run")
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")


@pytest.mark.world("fork")
@pytest.mark.parametrize("app", ["shop", "relay"])
def test_app_beside_another_one_is_rehearsed_with_all_its_workloads(tmp_path: Path, app: str) -> None:
    document = rehearse(f"app/{app}", home=own(home_with_a_shop(), tmp_path), home_state=tmp_path, folder=tmp_path / "run")
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")


@pytest.mark.world("fork")
def test_workloads_and_claims_of_one_name_move_and_return(tmp_path: Path) -> None:
    document = rehearse("app/pair", home=own(home_with_a_shop(), tmp_path), home_state=tmp_path, rollback_at="routed", folder=tmp_path / "run")
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")
    assert document["apps"][0]["acknowledged"]["target"]


@pytest.mark.world("fork")
def test_app_with_data_is_rehearsed_although_the_plan_creates_a_vm(tmp_path):
    plan = own(lab_home("portkey-start-apps"), tmp_path)
    file = plan / "phases" / "migration.yaml"
    new_vm = "  loft: { vm: 114, becomes: worker, new: { host: pve, ip: 192.168.0.14, cpu: 4, memory: 8192 } }\n"
    file.write_text(file.read_text().replace("which they are converted\n", f"which they are converted\n{new_vm}"))
    document = rehearse("app/grocy", to="prepared", home=plan, home_state=tmp_path, folder=tmp_path / "run")
    assert (document["verdict"], document["blocked_by"], "node/loft" in document["not_simulated"]) == ("clean", [], True)


def test_apps_that_move_together_are_simulated() -> None:
    facts = {"name": "home", "apps": {"mosquitto": {}, "homeassistant": {}}, "together": {"home-automation": ["mosquitto", "homeassistant"]}}
    assert subjects.left_out(facts, ["home-automation", "mosquitto"]) == {}


@pytest.mark.world("fork")
@pytest.mark.parametrize("way", ["copy", "disk"])
@pytest.mark.parametrize("at_once", [False, True])
def test_app_with_nested_folders_is_rehearsed_unless_it_takes_its_disk(tmp_path: Path, way: str, *, at_once: bool) -> None:
    cases = Path(__file__).parents[2] / "homes" / "cases"
    objects = yaml.safe_load_all("\n---\n".join((cases / f"{name}.yaml").read_text() for name in ("one-machine", "shared-folder")))
    home = home_with_objects([*objects, workload("Deployment/blog/blog", spec={"selector": {"matchLabels": {"app": "blog"}}})])
    plan = own(replace(home, all_at_once=at_once), tmp_path)
    apps = plan / "phases" / "apps.yaml"
    apps.write_text(apps.read_text().replace("way: copy", f"way: {way}"))
    document = rehearse("all", home=plan, home_state=tmp_path, folder=tmp_path / "run")
    assert (document["verdict"], document["reasons"], document["refused"]) == ("clean", [], [])
    assert ("app/media" in document["not_simulated"]) == (way == "disk")


@pytest.mark.world("fork")
def test_home_is_rehearsed_with_a_talos_that_has_no_platform_yet(tmp_path):
    objects = yaml.safe_load_all((Path(__file__).parents[2] / "homes/cases/one-machine.yaml").read_text())
    blog = workload("Deployment/blog/blog", spec={"selector": {"matchLabels": {"app": "blog"}}})
    plan = own(home_with_objects([*objects, blog], fresh_talos()), tmp_path)
    document = rehearse("all", home=plan, home_state=tmp_path, folder=tmp_path / "run")
    assert (document["verdict"], document["reasons"], document["refused"]) == ("clean", [], [])


@pytest.mark.world("fork")
def test_app_with_data_and_init_containers_moves_and_returns(tmp_path):
    text = "\n---\n".join((CASES / f"{case}.yaml").read_text() for case in ("three-machines", "init-containers"))
    plan = own(home_with_objects(list(yaml.safe_load_all(text)), fresh_talos()), tmp_path)
    document = rehearse("app/diary", home=plan, home_state=tmp_path, folder=tmp_path / "run", rollback_at="protected")
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")
