"""The switches that let connections wait do not hold up a slow start, a resumed move, or a rollback while Talos is silent."""

import pytest

from tests.long.moves.test_rollbacks_end import APP, moved
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")


def kill_before_the_start(move):
    move.operator.kill("advance", "app", APP, "-y", when=lambda: move.operator.states()[f"app/{APP}"] == "quiesced")


def test_relay_leaves_the_services_of_an_app_whose_start_outlasts_the_wait(tmp_path):
    with lab_operator(tmp_path) as operator:
        assert operator.run_command("advance", "task", "vm-snapshots", "-y", "--confirm", "portkey").code == 0
        operator.lab.ask("scenario", name="target-never-ready", app=APP)
        said = operator.run_command("advance", "app", APP, "--to", "protected", "-y").err
        assert operator.run_command("history").out.count("connection-wait") == 1
        assert "connection-wait" in operator.run_command("report").out
        for command in ("history", "report"):
            assert "not counted: the lab" in " ".join(operator.run_command(command).out.split())
    assert "✔ scale-up:target" not in said
    assert "✔ undo-stand-by-relay:target" in said
    assert "That is over connection-wait (30s): requests may have failed" in said


def test_restored_selector_is_not_taken_for_a_rollback_by_hand(tmp_path):
    with moved(tmp_path, to="prepared") as move:
        kill_before_the_start(move)
        assert f"app/{APP} is protected" in move.run("advance")
        assert move.operator.run_command("history").out.count("Was down") == 1


def test_app_that_has_not_started_on_talos_returns_while_talos_is_silent(tmp_path):
    with moved(tmp_path, to="prepared") as move:
        kill_before_the_start(move)
        move.happen("switch-off talos", 1)
        move.run("rollback", "--talos-is-off")
        assert move.verdict()["apps"][0]["serves"] == "source"
        move.happen("switch-on", 60)
        move.run("rollback")
        assert move.verdict()["reasons"] == []
        move.run("advance")
