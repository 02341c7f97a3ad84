"""One app with volumes of two ways, and with a folder of its node: with each strategy, to Talos and back."""

import json
import shutil
from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.journal import read
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.moves.recipes import stop_and_start
from tests.long.moves.test_rollbacks_end import switch_off
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")
PLANS = Path(__file__).parents[2] / "plans"
SHARE = {"size": "4Ti", "server": "192.168.1.5", "share": "/films", "mode": "ReadWriteMany", "mount": "/films"}
IMAGE = {"size": "1Gi", "class": "ceph-block", "mount": "/index"}
CEPH = {"storage-class": "ceph-block"}
WORLDS = {
    "share": {"apps": {"notes": {"second-volume": SHARE}}},
    "image": {"apps": {"notes": {"second-volume": IMAGE}}, "clusters": {"source": CEPH, "target": CEPH}},
    "folder": {"apps": {"notes": {"volume": {"folder": "/srv/notes"}}}},
}
SETTINGS = {"image": {"volumes": {"notes/notes-second": "rebind"}}}


def home_and_world(folder, like, world, **apps):
    home = shutil.copytree(PLANS / like, folder / "home")
    plan = yaml.safe_load((home / "phases" / "apps.yaml").read_text())
    for name, settings in apps.items():
        plan["apps"][name] = {**plan["apps"].get(name, {}), **settings}
    (home / "phases" / "apps.yaml").write_text(yaml.safe_dump(plan))
    (folder / "world.yaml").write_text(yaml.safe_dump({"like": like, **world}))
    return {"home": home, "world": str(folder / "world.yaml")}


def rehearsed(folder, subject, like, case, **options):
    """The names of the steps that a rehearsal has run, after the lab has found nothing wrong."""
    places = home_and_world(folder, like, WORLDS[case], notes={"method": "copy", **SETTINGS.get(case, {})})
    document = rehearse(subject, seed=1, folder=folder / "run", **places, **options)
    assert (document["reasons"], document["blocked_by"]) == ([], [])
    with read.reading(folder / "run" / "state" / "journal.db") as db:
        return {name for (name,) in db.execute("SELECT name FROM rows WHERE done_at IS NOT NULL")}


@pytest.mark.parametrize("case", ["share", "image"])
def test_only_the_local_volume_is_copied_there_and_back(tmp_path, case):
    steps = rehearsed(tmp_path, "app/notes", "attic", case, rollback_at="committed")
    assert {name for name in steps if name.startswith("copy-last")} == {"copy-last:source/notes", "copy-last:target/notes"}
    assert "volume:target/notes-second" in steps
    assert ("volume-has-no-writer" in steps) == (case == "image")


def test_folder_of_a_node_is_copied_to_a_claim_and_back(tmp_path):
    steps = rehearsed(tmp_path, "app/notes", "attic", "folder", rollback_at="committed")
    assert {"copy-last:source/notes-srv-notes", "copy-last:target/notes-srv-notes"} <= steps


@pytest.mark.parametrize("state", ["prepared", "committed"])
def test_copied_folder_has_its_fence_until_the_rollback(tmp_path, state):
    def fences():
        verdict = operator.lab.ask("verdict", request={"apps": [{"name": "notes", "state": "planned"}]})
        return [name for name in verdict["leftovers"] if "host-path-fence" in name]

    places = home_and_world(tmp_path, "attic", WORLDS["folder"], notes={"method": "copy", "soak": "1s"})
    with lab_operator(tmp_path, places["world"], places["home"]) as operator:
        assert operator.run_command("advance", "app", "notes", "--to", "prepared", "-y").code == 0
        if state == "committed":
            assert operator.run_command("advance", "app", "notes", "--to", "protected", "-y").code == 0
            operator.wait(300)
            assert operator.run_command("advance", "app", "notes", "-y").code == 0
        assert len(fences()) == 2
        rolled_back = operator.run_command("rollback", "app", "notes", "--to", "planned", "-y")
        assert rolled_back.code == 0, rolled_back
        assert fences() == []


def test_repair_gives_a_committed_app_the_fence_that_it_lacks(tmp_path, monkeypatch):
    def repair(*options, status=0):
        result = operator.run_command("doctor", "--repair", *options, "-o", "json")
        assert result.code == status, result
        return json.loads(result.out)

    places = home_and_world(tmp_path, "attic", WORLDS["folder"], notes={"method": "copy", "soak": "1s"})
    with lab_operator(tmp_path, places["world"], places["home"]) as operator:
        with monkeypatch.context() as like_0_5_0:
            like_0_5_0.setattr(stop_and_start, "fence_host_paths", lambda _: [])
            assert operator.run_command("advance", "app", "notes", "--to", "protected", "-y").code == 0
            assert repair()["toRepair"] == []
            operator.wait(300)
            assert operator.run_command("advance", "app", "notes", "-y").code == 0
        missing = repair(status=2)["toRepair"]
        assert [place["name"] for place in missing] == ["host-path-fence-notes.notes"] * 2

        assert repair("-y")["repaired"] == missing
        assert repair()["toRepair"] == []


@pytest.mark.parametrize(("case", "exported"), [("share", "notes"), ("folder", "notes-srv-notes")])
def test_only_what_is_on_the_machine_is_exported(tmp_path, case, exported):
    steps = rehearsed(tmp_path, "all", "solo", case)
    assert {name for name in steps if name.startswith("restore-volume:notes/")} == {f"restore-volume:notes/{exported}"}
    assert ("host-path-binding:target/notes" in steps) == (case == "folder")


def test_begun_app_keeps_its_recorded_strategy(tmp_path):
    places = home_and_world(tmp_path, "solo", {})
    with lab_operator(tmp_path, places["world"], places["home"]) as operator:
        assert operator.run_command("advance", "app", "notes", "-y").code == 0
        with read.reading(operator.state / "journal.db") as db:
            recorded = db.execute("SELECT method, json_extract(found, '$.strategy') FROM transitions WHERE subject = 'app/notes'").fetchall()
        assert recorded == [("copy", "all-at-once")]
        shutil.copytree(PLANS / "attic" / "phases", places["home"] / "rolling")
        shutil.rmtree(places["home"] / "phases")
        (places["home"] / "rolling").rename(places["home"] / "phases")
        migration = places["home"] / "phases" / "migration.yaml"
        migration.write_text(migration.read_text().replace("name: attic", "name: solo"))
        assert "which keeps copy (all-at-once) until" in " ".join(operator.run_command("lint").out.split())
        shown = json.loads(operator.run_command("status", "-o", "json").out)
        assert [(app["method"], app["strategy"]) for app in shown["apps"] if app["subject"] == "app/notes"] == [("copy", "all-at-once")]


@pytest.mark.parametrize("case", ["share", "folder"])
def test_exported_app_returns_to_k3s(tmp_path, case):
    assert "undo-scale-to-0:source/notes" in rehearsed(tmp_path, "app/notes", "solo", case, rollback_at="transferred")


def test_apps_on_one_share_move_one_at_a_time_only_if_the_plan_says_so(tmp_path):
    world = {"apps": {"notes": {"second-volume": SHARE}, "photos": {"second-volume": SHARE}}}
    places = home_and_world(tmp_path, "attic", world, notes={"method": "copy"})
    with lab_operator(tmp_path, places["world"], places["home"]) as operator:
        refused = operator.run_command("advance", "app", "notes", "-y")
        assert refused.code == 3
        assert "concurrent-shares: [192.168.1.5:/films]" in " ".join(refused.err.split())
        apps = places["home"] / "phases" / "apps.yaml"
        apps.write_text(apps.read_text().replace("method: copy", "method: copy\n    concurrent-shares: [192.168.1.5:/films]"))
        moved = operator.run_command("advance", "app", "notes", "--to", "routed", "-y")
        assert moved.code == 0, moved
        assert operator.apps_down() == []
        with read.reading(operator.state / "journal.db") as db:
            (recorded,) = db.execute("SELECT json_extract(found, '$.concurrent_shares') FROM transitions ORDER BY id DESC").fetchone()
        assert recorded == '["192.168.1.5:/films"]'


def test_rollback_without_talos_warns_of_the_share_beside_a_copy(tmp_path, monkeypatch):
    monkeypatch.setattr(scenarios, "apply", lambda world, _name, app: switch_off(world, app, "talos"))
    places = home_and_world(tmp_path, "attic", WORLDS["share"], notes={"method": "copy"})
    with lab_operator(tmp_path, places["world"], places["home"]) as operator:
        assert operator.run_command("advance", "app", "notes", "--to", "routed", "-y").code == 0
        operator.lab.ask("scenario", name="switch-off", app="notes")
        operator.wait(60)
        result = operator.run_command("rollback", "app", "notes", "--talos-is-off", "-y", "--confirm", "attic")
        assert "deny its nodes access to the storage" in " ".join(f"{result.out} {result.err}".split()), result


def test_argo_cd_is_not_resumed_while_git_mounts_the_folder(tmp_path):
    products = {"source": ["k3s", "servicelb"], "target": ["talos", "metallb"]}
    clusters = {
        side: {"products": [*own, "traefik", "local-path", "argocd"], "flux": None, "applications": ["notes"]} for side, own in products.items()
    }
    notes = {"deployed": "argocd", "image": f"ghcr.io/home/notes:1.4.2@sha256:{'1a' * 32}", "volume": {"folder": "/srv/notes"}}
    apps = {"notes": notes, "photos": None, "blog": None, "feeds": None}
    places = home_and_world(tmp_path, "attic", {"clusters": clusters, "apps": apps}, notes={"method": "copy", "soak": "1s"})
    migration = places["home"] / "phases" / "migration.yaml"
    migration.write_text(migration.read_text().replace("flux", "argocd"))
    with lab_operator(tmp_path, places["world"], places["home"]) as operator:
        moved = operator.run_command("advance", "app", "notes", "--to", "protected", "-y")
        assert moved.code == 0, moved
        operator.wait(300)
        refused = operator.run_command("advance", "app", "notes", "-y")
        assert "Argo CD would change Deployment notes" in " ".join(refused.err.split()), refused
        assert operator.apps_down() == []
