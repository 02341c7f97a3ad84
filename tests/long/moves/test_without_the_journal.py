"""Without the journal, each command that reaches a cluster says that a migration is under way, and how to get its journal."""

import shutil

import pytest

from tests.releases import replay
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
PLAN = REPO / "tests" / "plans" / "two-apps"
YES = ("-y", "--confirm", "two-apps")
EXITS = {
    ("rollback", "app", "alpha", *YES): 5,
    ("rollback", "all", *YES): 5,
    ("advance", *YES): 5,
    ("preflight", "app", "alpha"): 5,
    ("plan", "app", "alpha"): 5,
    ("guard",): 5,
    ("doctor",): 3,
    ("inventory",): 0,
    ("roles",): 0,
}


def test_commands_name_the_restore_and_change_nothing(tmp_path):
    with lab_operator(tmp_path, "small", PLAN) as operator:
        assert operator.run_command("pin", "--replace", *YES).code == 0
        empty = shutil.copytree(operator.state, tmp_path / "empty")
        assert operator.run_command("advance", "app", "alpha", *YES).code == 0
        shutil.rmtree(operator.state)
        changes = operator.lab.ask("ledger", ours=True)
        for argv, code in EXITS.items():
            result = operator.run_command(*argv)
            said = " ".join((result.out + result.err).split())
            assert (result.code, "migrate state restore" in said) == (code, True), result
        assert not (operator.state / "journal.db").exists()
        shutil.copytree(empty, operator.state, dirs_exist_ok=True)
        result = operator.run_command("rollback", "app", "alpha", *YES)
        assert (result.code, "older copy" in result.err, "is planned" in result.out) == (5, True, False), result
        assert operator.lab.ask("ledger", ours=True) == changes


@pytest.mark.parametrize("point", [point for point in replay.points() if point.name == "downtime" and point.release == "90853d10"][:1], ids=str)
def test_migration_of_a_release_without_leases_is_noticed(point, tmp_path, monkeypatch):
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        shutil.rmtree(operator.state)
        result = operator.run_command("rollback", "all", "-y", "-o", "json")
    assert (result.code, result.error["code"], result.error["next"]) == (5, "PKM-0502", ["migrate state restore"]), result
