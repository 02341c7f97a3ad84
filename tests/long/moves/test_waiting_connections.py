"""The switches that let connections wait do not hold up a slow start, a resumed move, or a rollback while Talos is silent."""

import json
from datetime import datetime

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
    assert "That is over connection-wait (1m): requests may have failed" in said


def seconds_from_the_switch_to_the_count(move, switch):
    ends = {}
    for entry in json.loads(move.operator.run_command("history", "-o", "json").out)["entries"]:
        for row in (entry["transition"] or {}).get("rows", ()):
            ends[row["name"].partition(":")[0]] = row["doneAt"]
    return (datetime.fromisoformat(ends["count-connections"]) - datetime.fromisoformat(ends[switch])).total_seconds()


def test_ingress_nginx_has_five_seconds_to_follow_in_each_move_and_rollback(tmp_path):
    with moved(tmp_path) as move:
        pauses = [seconds_from_the_switch_to_the_count(move, "stand-by-relay")]
        move.run("rollback")
        pauses.append(seconds_from_the_switch_to_the_count(move, "undo-activate-relay"))
        move.run("advance")
        pauses.append(seconds_from_the_switch_to_the_count(move, "stand-by-relay"))
    assert all(5 <= pause < 6 for pause in pauses), pauses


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
