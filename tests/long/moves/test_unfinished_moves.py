"""An interrupted move is completed before anything else begins, above all if its app is down."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from portkey_migrate.commands.cli import journal_status
from portkey_migrate.journal.read import history
from tests.support.lab_operator import REPO, LabOperator, lab_operator

PLAN = REPO / "tests" / "plans" / "with-data"
pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
UNCHANGED = "Nothing was changed"


@pytest.fixture
def operator(tmp_path: Path) -> Iterator[LabOperator]:
    """The apps `vaultwarden` and `notes` have data and are prepared. Tests may change the plan."""
    shutil.copytree(PLAN, tmp_path / "home")
    with lab_operator(tmp_path, str(PLAN / "world.yaml"), tmp_path / "home") as operator:
        assert operator.run_command("advance", "-y", "--confirm", "with-data").code == 0
        yield operator


def continued_subjects(operator: LabOperator) -> list[str]:
    """The subjects whose interrupted moves the last command has continued, in order."""
    return re.findall(r"^  Continuing (\S+)", operator.results[-1].err, re.MULTILINE)


def number_of_moves(operator: LabOperator, subject: str) -> int:
    return sum(entry.move is not None for entry in history(operator.state, subject))


def kill_while_down(operator: LabOperator, *argv: str, apps: int = 1) -> None:
    operator.kill(*argv, "-y", when=lambda: len(operator.apps_down()) == apps)


def test_advance_completes_the_app_that_is_down_first(operator: LabOperator) -> None:
    """`vaultwarden` is earlier in the phase, and moves with the next command."""
    kill_while_down(operator, "advance", "app", "notes")
    before = number_of_moves(operator, "app/vaultwarden")
    result = operator.run_command("advance", "-y")
    assert (result.code, operator.apps_down(), operator.states()["app/notes"]) == (0, [], "protected"), result.err
    assert number_of_moves(operator, "app/vaultwarden") == before
    assert operator.run_command("advance", "-y").code == 0
    assert operator.states()["app/vaultwarden"] == "protected"


@pytest.mark.parametrize("removed_from_plan", [False, True])
def test_advance_completes_an_app_that_is_down_but_in_no_phase(operator: LabOperator, removed_from_plan: bool) -> None:  # noqa: FBT001 - a parameter of the test
    """Also if the app is no longer in the plan."""
    kill_while_down(operator, "advance", "app", "notes")
    operator.change_plan(", { app: notes }", "", "1-apps.yaml")
    if removed_from_plan:
        operator.change_plan("  notes: { method: handover, outage: 3m, soak: 1h }\n", "")
    result = operator.run_command("advance", "-y")
    assert (result.code, operator.apps_down(), operator.states()["app/notes"]) == (0, [], "protected"), result.err


def test_other_apps_wait_for_the_one_that_is_down(operator: LabOperator) -> None:
    """This applies to a switchover and to a preparation. Rollbacks are always allowed."""
    kill_while_down(operator, "advance", "app", "notes")
    for other in ("vaultwarden", "pairdrop"):
        before = number_of_moves(operator, f"app/{other}")
        result = operator.run_command("advance", "app", other, "-y", "-o", "json")
        assert (result.code, result.error["code"], number_of_moves(operator, f"app/{other}")) == (3, "PKM-0350", before)
        assert "app/notes has been down since 2026-01-10 13:3" in result.error["what"]
        assert result.error["next"] == ["migrate advance app notes", "migrate rollback app notes"]
    assert operator.run_command("rollback", "app", "vaultwarden", "--to", "planned", "-y").code == 0
    assert operator.run_command("rollback", "app", "notes", "-y").code == 0
    assert operator.apps_down() == []


def test_each_error_names_the_app_that_is_down(operator: LabOperator) -> None:
    """No error says that nothing was changed."""
    kill_while_down(operator, "advance", "app", "notes")
    results = [
        operator.run_command("advance", "app", "nonsense"),
        operator.run_command("preflight", "app", "vaultwarden"),
        operator.run_command("advance", "app", "pairdrop"),
    ]
    operator.change_plan("apps:\n", "apps:\n  broken: {}\n")
    results += [operator.run_command("advance", "-y"), operator.run_command("rollback", "app", "nonsense", "-y")]
    for result in results:
        assert "app/notes has been down since" in result.out + result.err
        assert UNCHANGED.lower() not in (result.out + result.err).lower()


def test_app_parked_during_its_outage_blocks_the_next_switchover(operator: LabOperator) -> None:
    """In the same command and in the next one."""
    operator.lab.ask("scenario", name="lease-stands-still", app="vaultwarden")
    before = number_of_moves(operator, "app/notes")
    for _ in range(2):
        result = operator.run_command("advance", "-y")
        assert (result.code, operator.apps_down(), number_of_moves(operator, "app/notes")) == (7, ["app/vaultwarden"], before), result.err
        assert all(
            part in result.err
            for part in ("app/vaultwarden has been down since", "migrate advance app vaultwarden", "migrate rollback app vaultwarden")
        )


def test_two_apps_that_are_down_are_continued_in_order_of_their_outages(operator: LabOperator) -> None:
    """The command was killed while it moved both in parallel. Neither app waits for the other one."""
    operator.change_plan("apps:\n", "defaults: { at-once: { prepare: 4, cutover: 2 } }\napps:\n")
    for app in ("notes", "vaultwarden"):
        operator.lab.ask("scenario", name="lease-stands-still", app=app)
    kill_while_down(operator, "advance", apps=2)
    down_since = {app.subject: app.down_since for app in journal_status.read(str(operator.home), str(operator.state), utc=True).apps}
    in_order = sorted(operator.apps_down(), key=lambda app: str(down_since[app]))
    result = operator.run_command("advance", "-y")
    assert (result.code, continued_subjects(operator)) == (7, in_order), result.err
    assert all(f"{app} has been down since" in result.err for app in operator.apps_down())


def test_interrupted_rollback_is_completed_first(operator: LabOperator) -> None:
    """The command then exits with 6 and begins nothing else."""
    assert operator.run_command("advance", "app", "notes", "-y").code == 0
    kill_while_down(operator, "rollback", "app", "notes")
    before = number_of_moves(operator, "app/vaultwarden")
    result = operator.run_command("advance", "-y")
    assert (result.code, operator.apps_down(), operator.states()["app/notes"]) == (6, [], "prepared"), result.err
    assert number_of_moves(operator, "app/vaultwarden") == before


def test_interrupted_preparation_blocks_only_switchovers(operator: LabOperator) -> None:
    """No app is down, so other apps can still be prepared."""
    point = len(operator.lab.ask("points")) + 12
    operator.kill("advance", "app", "speedtest", "-y", when=lambda: len(operator.lab.ask("points")) >= point)
    assert operator.run_command("advance", "app", "pairdrop", "-y").code == 0
    result = operator.run_command("advance", "app", "notes", "-y")
    assert (result.code, operator.states()["app/notes"]) == (3, "prepared")
    assert "app/speedtest" in result.err
    assert operator.run_command("advance", "-y").code == 0
    assert operator.states()["app/speedtest"] == "prepared"


def test_error_also_reports_the_apps_that_have_moved(operator: LabOperator) -> None:
    """`notes` is outside its time window. `vaultwarden` has moved with the same command."""
    operator.change_plan("notes: { method: handover,", "notes: { method: handover, window: Sun 01:00-02:00,")
    result = operator.run_command("advance", "-y")
    assert (result.code, operator.states()["app/vaultwarden"], UNCHANGED in result.err) == (3, "protected", False)
    assert "app/vaultwarden is protected" in result.err.partition("PKM-0330")[2]


def test_rollback_ends_with_where_users_are_served_and_what_is_still_down(operator):
    operator.change_plan("apps:\n", "defaults: { at-once: { prepare: 4, cutover: 2 } }\napps:\n")
    for app in ("notes", "vaultwarden"):
        operator.lab.ask("scenario", name="target-never-ready", app=app)
    kill_while_down(operator, "advance", apps=2)
    lines = operator.run_command("rollback", "app", "notes", "-y").out.splitlines()
    assert lines[:2] == ["app/notes is prepared", "K3s serves the users of notes."]
    assert lines[-1].startswith("app/vaultwarden has been down since")
    assert operator.run_command("rollback", "all", "-y").out.splitlines()[-2] == "K3s serves the users of vaultwarden and notes."


def test_error_names_each_app_that_has_failed_with_its_downtime(operator):
    for app in ("vaultwarden", "notes"):
        operator.lab.ask("scenario", name="target-never-ready", app=app)
    error = operator.run_command("advance", "-y").err.rpartition("✖ PKM-0611")[2]
    assert re.findall(r"(\w+) did not start on Talos. It was rolled back to K3s and answers .* It was down", error) == ["vaultwarden", "notes"]
    assert "No action is needed" not in error


@pytest.mark.parametrize(("soak", "status", "state"), [("1s", 0, "committed"), ("40s", 3, "protected")])
def test_move_to_committed_waits_only_for_a_short_soak(operator, soak, status, state):
    operator.change_plan("outage: 3m, soak: 1h }", f"outage: 3m, soak: {soak} }}")
    result = operator.run_command("advance", "app", "notes", "--to", "committed", "-y")
    assert (result.code, operator.states()["app/notes"]) == (status, state)
    assert "0m left" not in result.err
