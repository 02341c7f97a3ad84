"""Rehearsals of an app without data and of one with data: moves, rollbacks, scenarios, kills and faults."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.core.errors import Usage
from portkey_migrate.journal import read
from portkey_migrate.lab import copies
from portkey_migrate.lab.worlds import catalog as worlds
from tests.long.rehearsals.verdict import errors_of
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")
SUBJECT = "app/speedtest"


def rehearse_speedtest(home: Path, folder: Path, **options: Any) -> dict[str, Any]:
    return rehearse(SUBJECT, home=home, folder=folder, **options)


@pytest.mark.parametrize("seed", [1, 2])  # `make test-lab SUITE=rehearsals` has fifty
def test_app_without_data_moves_without_an_outage(home: Path, tmp_path: Path, seed: int) -> None:
    """The seed chooses the latencies and the faults. At least one fault affects a write."""
    document = rehearse_speedtest(home, tmp_path, seed=seed)
    assert errors_of(document) == []
    assert document["apps"][0]["outage_seconds"] == 0
    assert any(fault["counts"] == "mutating" for fault in document["faults"])


@pytest.mark.parametrize("seed", [1, 2])
def test_app_with_data_moves_without_data_loss(home: Path, tmp_path: Path, seed: int) -> None:
    """Its outage is at most three minutes, as in the plan."""
    document = rehearse("app/vaultwarden", home=home, folder=tmp_path, seed=seed)
    assert errors_of(document) == []
    app = document["apps"][-1]
    assert (app["lost_writes"], app["double_writer_seconds"]) == (0, 0)
    assert 0 < app["outage_seconds"] <= 180
    assert any(fault["counts"] == "mutating" for fault in document["faults"])


def test_document_has_exactly_these_keys(home: Path, tmp_path: Path) -> None:
    """Programs depend on them."""
    document = rehearse_speedtest(home, tmp_path, draws=False)
    assert set(document) == {
        "apiVersion", "kind", "subject", "seed", "world", "request", "verdict", "reasons", "blocked_by", "refusal", "apps", "fingerprint",
        "differences", "faults", "crashes", "virtual_seconds", "wall_seconds", "api_calls",
    }  # fmt: skip
    assert set(document["apps"][0]) == {
        "name", "method", "state", "serves", "acknowledged", "lost_writes", "double_writer_seconds", "outage_seconds", "outage_budget_seconds",
        "engine_outage_seconds", "waits", "failed_calls",
        "both_clusters_seconds", "strategy",
    }  # fmt: skip
    assert set(document["crashes"]) == {"points", "recovered", "parked", "double_effects", "by_sigkill", "failed"}


@pytest.mark.parametrize("state", ["prepared", "started", "routed", "protected", "committed"])
def test_source_serves_the_app_after_a_rollback_from_any_state(home: Path, tmp_path: Path, state: str) -> None:
    """There is no outage, and only allowed differences remain."""
    document = rehearse_speedtest(home, tmp_path, rollback_at=state)
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    assert document["apps"][0]["serves"] == "source"
    assert document["apps"][0]["outage_seconds"] == 0
    assert all(difference["allowed_by"] for difference in document["differences"])


@pytest.mark.parametrize("point", ["12", "back-220"])
def test_kill_at_a_crash_point_does_not_change_the_result(home: Path, tmp_path: Path, point: str) -> None:
    """The kill is simulated with a copy, and then repeated with SIGKILL."""
    document = rehearse_speedtest(home, tmp_path, kill=point)
    assert document["reasons"] == []
    assert (document["crashes"]["recovered"], document["crashes"]["by_sigkill"]) == (1, 1)


def test_app_moves_with_one_command(home: Path, tmp_path: Path) -> None:
    """Without a stop at the gates."""
    document = rehearse("app/vaultwarden", home=home, folder=tmp_path, to="routed")
    assert (document["verdict"], document["reasons"], document["apps"][-1]["state"]) == ("clean", [], "routed")


def test_move_continues_while_its_own_backup_runs(home: Path, tmp_path: Path) -> None:
    """The killed command had started the backup."""
    with lab_operator(tmp_path, home=home) as operator:

        def backup_is_requested() -> bool:
            return any((line["cluster"], line["kind"]) == ("source", "ReplicationSource") for line in operator.lab.ask("ledger", ours=True))

        options = ("-y", "--confirm", "portkey")
        assert operator.run_command("advance", "task", "vm-snapshots", *options).code == 0
        assert operator.run_command("advance", "app", "vaultwarden", *options).code == 0
        command = ("advance", "app", "vaultwarden", "--to", "routed", *options)
        operator.kill(*command, when=backup_is_requested)
        operator.wait(5)
        operator.lab.ask("save", path=str(tmp_path / "world"), state=False)
        (backup,) = copies.load(tmp_path / "world").store.list("source", "ReplicationSource", "vaultwarden")
        assert backup["status"]["lastSyncStartTime"]
        result = operator.run_command(*command)
        assert (result.code, operator.states()["app/vaultwarden"]) == (0, "routed"), result.err


def test_delayed_duplicate_does_no_harm(home: Path, tmp_path: Path) -> None:
    """The patch that opens the fence arrives a second time, after the next read."""
    document = rehearse_speedtest(home, tmp_path, fault="delayed-duplicate@44")
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    (hit,) = document["faults"][0]["hit"]
    assert hit["at"] == "PATCH namespaces/speedtest@target 2.5#1", "give the number of the call that opens the fence"


_RUN = """
import json, sys
from pathlib import Path
from portkey_migrate.journal import read
from portkey_migrate.commands.rehearsal.rehearse import rehearse
document = rehearse(sys.argv[4], seed=int(sys.argv[2]), home=Path(sys.argv[1]), folder=Path(sys.argv[3]))
print(json.dumps([{**document, "wall_seconds": 0}, read.comparable_text(Path(sys.argv[3]) / "state")]))
"""


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("subject", ["app/speedtest", "app/vaultwarden"])
def test_same_seed_gives_the_same_document_and_journal(home: Path, tmp_path: Path, subject: str) -> None:
    """Also with another PYTHONHASHSEED. Only the real time differs."""
    documents = []
    for hash_seed in ("0", "4711"):
        env = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(home)}
        argv = [sys.executable, "-c", _RUN, str(home), "7", str(tmp_path / hash_seed), subject]
        result = subprocess.run(argv, env=env, capture_output=True, check=True)
        documents.append(json.loads(result.stdout))
    assert documents[0] == documents[1]


def test_another_seed_gives_other_latencies() -> None:
    assert worlds.make("portkey", 7).latency("pod-start") != worlds.make("portkey", 8).latency("pod-start")


def test_unknown_world_scenario_or_fault_is_a_usage_error(home: Path, tmp_path: Path) -> None:
    """Nothing is written."""
    for unknown in ({"world": "atlantis"}, {"scenario": "moon-in-the-seventh-house"}, {"fault": "gremlin@3"}):
        with pytest.raises(Usage):
            rehearse_speedtest(home, tmp_path / "none", **unknown)
    assert not (tmp_path / "none").exists()


def test_similar_scenario_is_suggested(home: Path, tmp_path: Path) -> None:
    with pytest.raises(Usage, match="pause-revertd, did you mean pause-reverted"):
        rehearse_speedtest(home, tmp_path, scenario="pause-revertd")


def test_journal_of_a_rehearsal_contains_the_seed(home: Path, tmp_path: Path) -> None:
    """So it is refused outside the lab."""
    rehearse_speedtest(home, tmp_path, seed=3, to="prepared")
    snapshot = read.load(tmp_path / "state")
    assert snapshot is not None
    assert snapshot.world == "lab:3"
