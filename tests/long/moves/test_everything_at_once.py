"""The other strategy: all apps stop, every machine becomes a Talos machine, and then everything starts there."""

import json
import re
import shutil
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.commands.session.session import Prompter
from portkey_migrate.journal import read
from portkey_migrate.planning.files import example
from tests.long.moves.owner import K3S, owner_of
from tests.long.moves.plans import one_vm
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")
SOLO = Path(__file__).parents[2] / "plans" / "solo"
EVENING = "1-all-at-once"


@pytest.fixture(scope="module")
def evening(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The shipped plan for one evening."""
    home = tmp_path_factory.mktemp("evening")
    for path, text in example.texts(all_at_once=True).items():
        file = home / path
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)
    return home


def serves(document: dict[str, Any]) -> dict[str, str]:
    """Which cluster serves each app, after checking that the lab found nothing wrong."""
    assert document["reasons"] == []
    assert document["blocked_by"] == []
    return {app["name"]: app["serves"] for app in document["apps"]}


def estimated_downtime(state: Path) -> float:
    """What `migrate` has told before the operator agreed."""
    with read.reading(state / "journal.db") as db:
        (result,) = db.execute("SELECT result FROM rows WHERE name = 'downtime-is-within-limit'").fetchone()
    return float(json.loads(result)["values"]["value"])


def test_home_with_one_machine_moves_at_once(tmp_path: Path) -> None:
    """Its only disk is overwritten: the files of two apps are exported before, and restored on Talos."""
    document = rehearse("all", seed=1, world="solo", home=SOLO, folder=tmp_path)
    assert serves(document) == dict.fromkeys(("blog", "feeds", "notes", "photos"), "target")
    assert document["left_behind"] == []
    assert estimated_downtime(tmp_path / "state") == pytest.approx(max(app["outage_seconds"] for app in document["apps"]), rel=0.25)


def test_shipped_cluster_moves_at_once(evening: Path, tmp_path: Path) -> None:
    """With etcd, Proxmox VE and data on Ceph, which is not copied."""
    document = rehearse("all", seed=2, world="portkey-start", home=evening, folder=tmp_path)
    assert set(serves(document).values()) == {"target"}
    assert document["left_behind"] == []


def test_rollback_starts_everything_on_k3s_again(evening: Path, tmp_path: Path) -> None:
    """Also after the apps have run on Talos. Their writes are kept, because both clusters use the same volumes."""
    document = rehearse("all", seed=3, world="portkey-start", home=evening, rollback_at=EVENING, folder=tmp_path)
    assert set(serves(document).values()) == {"source"}
    assert all(one["allowed_by"] for one in document["differences"])


def test_copied_apps_return_to_their_older_files_after_a_warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    confirm_typed = Prompter.confirm_typed

    def record(self: Prompter, question: str, name: str) -> bool:
        with (tmp_path / "typed").open("a") as file:  # commands are forked from this process
            file.write(question)
        return confirm_typed(self, question, name)

    monkeypatch.setattr(Prompter, "confirm_typed", record)
    home, world = one_vm(tmp_path)
    document = rehearse("all", seed=1, world=world, home=home, rollback_at=EVENING, folder=tmp_path / "run")
    assert serves(document) == dict.fromkeys(("blog", "feeds", "notes", "photos"), "source")
    assert {app["name"] for app in document["apps"] if app["lost_writes"]} == {"notes", "photos"}
    assert "what was written on Talos is lost for notes, photos" in (tmp_path / "typed").read_text().partition("These are rolled back")[0]


@pytest.mark.parametrize("state", ["prepared", "quiesced", "transferred"])
def test_app_can_be_rolled_back_before_its_machine_is_touched(state: str, tmp_path: Path) -> None:
    assert serves(rehearse("app/notes", seed=4, world="solo", home=SOLO, rollback_at=state, folder=tmp_path)) == {"notes": "source"}


@pytest.mark.parametrize(
    ("subject", "scenario", "reason"),
    [
        ("app/notes", "export-on-k3s", "exports-are-elsewhere"),
        ("app/notes", "exports-full", "507 Insufficient Storage"),
        ("app/notes", "restore-differs", "try-restore-first"),
        ("app/notes", "claim-still-used", "Pod editor on K3s uses PVC notes"),
        ("app/photos", "flux-resumes-itself", "flux-pause-is-tolerated"),
        ("node/solo", "export-missing", "everything-is-exported"),
        ("node/solo", "export-key-lost", "everything-is-exported"),
        ("node/solo", "talos-configuration-invalid", "talos-configuration-is-valid"),
        ("node/solo", "installer-missing", "installer-image-exists"),
        ("node/solo", "installer-of-another-platform", "installer-fits-the-machine"),
    ],
)
def test_nothing_is_wiped_if_something_is_wrong(subject: str, scenario: str, reason: str, tmp_path: Path) -> None:
    document = rehearse(subject, seed=5, world="solo", home=SOLO, scenario=scenario, folder=tmp_path)
    assert (document["verdict"], document["reasons"]) == ("blocked", [])
    assert reason in document["blocked_by"][0]
    snapshot = read.load(tmp_path / "state")
    assert snapshot is not None
    assert not snapshot.erased


def test_downtime_does_not_begin_while_a_prepared_app_could_not_stop(tmp_path: Path) -> None:
    """Its own checks would refuse it only after other apps have stopped."""
    with owner_of(tmp_path, shutil.copytree(SOLO, tmp_path / "home"), "solo") as owner:
        owner.expect(0, "advance app notes -y --confirm solo")
        owner.delete(K3S, "Secret", "notes-tls")
        said = owner.expect(3, "advance task begin-downtime -y --confirm solo")
        assert re.search(r"plan-can-finish: .*notes \(.*prepared: Secret/notes/", said)


def test_downtime_does_not_begin_while_a_prepared_app_does_not_run(tmp_path: Path) -> None:
    with owner_of(tmp_path, shutil.copytree(SOLO, tmp_path / "home"), "solo") as owner:
        owner.expect(0, "advance app notes -y --confirm solo")
        owner.patch(K3S, "Deployment", "notes", spec={"replicas": 0})
        said = owner.expect(3, "advance task begin-downtime -y --confirm solo")
        assert re.search(r"plan-can-finish: .*notes \(.*switched off after the app was prepared", said)
        owner.patch(K3S, "Deployment", "notes", spec={"replicas": 1})
        owner.operator.wait(120)
        owner.expect(0, "advance task begin-downtime -y --confirm solo")


def test_no_app_stops_before_the_operator_has_agreed(tmp_path: Path) -> None:
    """Also on another evening, after everything was rolled back."""
    home = tmp_path / "home"
    shutil.copytree(SOLO, home)
    with lab_operator(tmp_path, "solo", home) as operator:

        def run(*command: str, code: int = 0) -> str:
            result = operator.run_command(*command, "-y", "--confirm", "solo")
            assert result.code == code, result
            return result.err

        run("advance", "app", "blog")
        for _ in range(2):
            assert "task/begin-downtime asks before that" in run("advance", "app", "blog", code=3)
            run("advance", "task", "begin-downtime")
            run("advance", "app", "blog")
            run("rollback", "app", "blog")


def test_question_names_the_erased_disk_and_a_no_keeps_the_exports(tmp_path, monkeypatch):
    def decline_the_evening(_prompter, question, _name):
        (tmp_path / "question").write_text(question)  # commands are forked from this process
        return "All apps stop now" not in question

    monkeypatch.setattr(Prompter, "confirm_typed", decline_the_evening)
    with lab_operator(tmp_path, "solo", shutil.copytree(SOLO, tmp_path / "home")) as operator:
        assert operator.run_command("advance").code == 0
        refusal = operator.run_command("advance", "-o", "json").error
        assert (refusal["safe"], refusal["next"]) == ("All apps still run, and their exports are kept.", ["migrate advance"])
        assert "of solo, and then no rollback is possible" in (tmp_path / "question").read_text()
        assert operator.states()["app/notes"] == "prepared"


def test_status_says_what_is_down_and_how_to_go_back(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    rehearse("node/solo", seed=5, world="solo", home=SOLO, scenario="export-missing", folder=tmp_path)
    capsys.readouterr()
    assert main(["status", "-C", str(SOLO), "--state", str(tmp_path / "state")]) == 0
    shown = capsys.readouterr().out
    assert "4 apps have been down since" in shown
    assert "until all nodes run Talos" in shown
    assert shown.splitlines()[-2:] == [
        "Next: migrate advance      (continues with all apps and nodes)",
        "or:   migrate rollback all      (starts everything on K3s again)",
    ]
    assert main(["report", "-C", str(SOLO), "--state", str(tmp_path / "state")]) == 0
    assert "**4 apps are not available.**" in capsys.readouterr().out


@pytest.mark.parametrize("subject", ["app/notes", "node/solo"])
def test_repeated_command_continues_after_a_crash(subject: str, tmp_path: Path) -> None:
    """`migrate rehearse SUBJECT --kill all` tries all points. These are spread over the evening."""
    from portkey_migrate.commands.rehearsal.sampling import Sample

    document = rehearse(subject, seed=6, world="solo", home=SOLO, kill="all", sample=Sample("evening"), folder=tmp_path)
    assert document["reasons"] == []
    assert document["crashes"]["recovered"] == document["crashes"]["points"]
