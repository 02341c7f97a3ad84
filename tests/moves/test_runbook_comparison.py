"""The comparison of the runbook with `migrate` for one seed, started from another folder."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.world("subprocess")
REPO = Path(__file__).parents[2]
SEED = 3  # with this seed, a scheduled backup starts during the runbook


@cache
def comparison() -> subprocess.CompletedProcess[str]:
    argv = [sys.executable, str(REPO / "benchmarks" / "runbook.py"), "-o", "json", "--seeds", f"{SEED}"]
    return subprocess.run(argv, cwd="/", capture_output=True, text=True, check=False)


@cache
def rows() -> dict[str, dict[str, Any]]:
    return {row["row"]: row for row in json.loads(comparison().stdout)["rows"]}


def codes(row: str, verb: str) -> list[int]:
    return [command["code"] for command in rows()[row]["commands"] if verb in command["argv"]]


def outcome(row: str, *words: str) -> str:
    return next(str(command["outcome"]) for command in rows()[row]["commands"] if set(words) <= set(command["argv"]))


def test_comparison_prints_one_json_document() -> None:
    assert (comparison().returncode, comparison().stderr) == (0, "")
    document = json.loads(comparison().stdout)
    assert (document["kind"], document["world"], document["apiVersion"]) == ("RunbookComparison", "portkey-as-found", "portkey.dev/v1")
    assert list(rows()) == ["runbook", "runbook_without_self_heal", "ours"]
    app = {"name", "method", "strategy", "state", "serves", "acknowledged", "lost_writes", "double_writer_seconds", "outage_seconds"}
    for row in rows().values():
        assert set(row) == app | {
            "outage_budget_seconds",
            "engine_outage_seconds",
            "waits",
            "failed_calls",
            "both_clusters_seconds",
            "row",
            "seed",
            "commands",
        }
        assert all(set(command) == {"at", "argv", "code", "outcome"} for command in row["commands"])


def test_runbook_loses_writes_and_has_two_writers() -> None:
    """The target serves the users at the end, so they miss the lost writes."""
    row = rows()["runbook"]
    assert row["lost_writes"] > 0
    assert row["double_writer_seconds"] > 0
    assert row["serves"] == "target"
    assert row["acknowledged"]["target"] > 0


def test_without_self_heal_two_writers_overlap_for_less_time() -> None:
    """With the quirk off, the source stays at 0 replicas."""
    with_self_heal, without_self_heal = rows()["runbook"], rows()["runbook_without_self_heal"]
    assert without_self_heal["double_writer_seconds"] < with_self_heal["double_writer_seconds"] / 2
    assert "Argo CD reverted it" in outcome("runbook", "scale")
    assert outcome("runbook_without_self_heal", "scale").endswith("it stays at 0 replicas")


def test_migrate_moves_the_app_without_a_loss() -> None:
    row = rows()["ours"]
    assert (row["state"], row["serves"], row["lost_writes"], row["double_writer_seconds"]) == ("committed", "target", 0, 0)


def test_each_command_of_the_runbook_ends_as_on_real_clusters() -> None:
    """The annotation has no effect, the copied Secret conflicts, the wait times out, and the chart is rejected."""
    for row in ("runbook", "runbook_without_self_heal"):
        assert codes(row, "annotate") == [0]
        assert codes(row, "scale") == [0]
        assert codes(row, "wait") == [1]
        assert codes(row, "apply") == [1, 0, 1]
        assert "VolSync ignores this annotation" in outcome(row, "annotate")
        assert "the object has been modified" in outcome(row, "apply")
        assert "timed out waiting for the condition on replicationdestinations/vaultwarden-restore" in outcome(row, "wait")
        assert "kind not set" in outcome(row, "apply", "apps/vaultwarden/")


def test_restore_fills_the_claim_but_never_completes() -> None:
    """Without a `copyMethod`, VolSync creates no image from it (facts/volsync#copy-method)."""
    message = next(command["outcome"] for command in rows()["runbook"]["commands"] if "vaultwarden-restore created" in command["outcome"])
    assert re.search(r"restoring snapshot [0-9a-f]{8} of \[/data\]", message)
    assert "unsupported copyMethod" in message


def test_users_reach_the_target_only_after_the_operator_sets_the_host() -> None:
    """The wildcard points to K3s (facts/external-dns#wildcards-and-caches)."""
    assert outcome("runbook", "dig") == "192.168.0.224"
    assert outcome("runbook", "curl") == "200 from 192.168.0.160"


def test_document_contains_no_secret() -> None:
    """Each Secret of the lab contains the canary."""
    assert "canary-" not in comparison().stdout
