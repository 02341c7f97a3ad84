"""`migrate rollback --dry-run` shows the refusal that the real rollback meets, and changes nothing."""

import json
import shutil

import pytest

from tests.support.lab_operator import REPO, lab_operator

PLAN = REPO / "tests" / "plans" / "with-data"
CONFIRM = ("-y", "--confirm", "with-data")
pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


@pytest.fixture
def operator(tmp_path):
    """The app `notes` runs on Talos."""
    shutil.copytree(PLAN, tmp_path / "home")
    with lab_operator(tmp_path, str(PLAN / "world.yaml"), tmp_path / "home") as operator:
        assert operator.run_command("advance", "task", "vm-snapshots", *CONFIRM).code == 0
        assert operator.run_command("advance", "app", "notes", "--to", "protected", *CONFIRM).code == 0
        yield operator


def dry_run(operator, words):
    def traces():
        changes = [line for line in operator.lab.ask("ledger", ours=True) if line["changed"]]
        return changes, operator.run_command("history", "-o", "json").out

    before = traces()
    result = operator.run_command("rollback", *words.split(), "--dry-run", "-o", "json")
    assert result.code == 0, result.err
    assert traces() == before
    return json.loads(result.out)


def assert_same_refusal(operator, words, text):
    (shown,) = dry_run(operator, words)["refusals"]
    real = operator.run_command("rollback", *words.split(), *CONFIRM, "-o", "json")
    assert text in shown["what"]
    assert (shown["code"], shown["what"], shown["next"]) == (real.error["code"], real.error["what"], real.error["next"])


def test_rollback_that_nothing_refuses_is_not_begun(operator):
    for words in ("app notes", "app notes --to planned", "phase 1-apps"):
        assert dry_run(operator, words)["refusals"] == []
    everything = dry_run(operator, "all")
    assert (everything["refusals"], everything["notChecked"]) == ([], ["task/vm-snapshots"])
    assert "No check refuses the rollback of app/notes now." in operator.run_command("rollback", "app", "notes", "--dry-run").out


def test_refusals_are_those_of_the_real_rollback(operator):
    assert_same_refusal(operator, "app notes --talos-is-off", "Talos is not off")
    operator.lab.ask("scenario", name="rollback-blocked", app="notes")
    for words in ("app notes", "all"):
        assert_same_refusal(operator, words, "nodes can run Pods")
    screen = operator.run_command("rollback", "app", "notes", "--dry-run").out
    assert screen.index("kubectl") < screen.index("The rollback would be refused now:") < screen.index("uncordon NODE")


def test_runbook_is_shown_while_talos_does_not_answer(operator):
    operator.lab.ask("scenario", name="target-api-down")
    assert dry_run(operator, "app notes")["pages"]
    assert_same_refusal(operator, "app notes", "")
