"""The first command of a migration, with wrong contexts."""

from pathlib import Path

import pytest

from portkey_migrate.journal.read import load
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
ADVANCE = ("advance", "app", "speedtest", "-y", "--confirm", "portkey")
SWAPPED = ("--source-context", "target", "--target-context", "source")


def test_swapped_contexts_are_refused_and_not_pinned(tmp_path: Path) -> None:
    """Also after the correct ones were pinned."""
    with lab_operator(tmp_path) as operator:
        swapped = operator.run_command(*ADVANCE, *SWAPPED)
        assert (swapped.code, "the contexts are swapped" in swapped.err, "Nothing was changed." in swapped.err) == (3, True, True)
        assert (load(operator.state) or pytest.fail("no journal")).pins == {}
        correct = operator.run_command(*ADVANCE)
        assert correct.code == 0, correct.err
        assert "Old cluster: source, https://source.lab:6443 (K3s v1.33." in correct.err
        assert "New cluster: target, https://target.lab:6443 (Talos v1.12." in correct.err
        for arguments in (ADVANCE, ("preflight", "app", "speedtest"), ("pin", "--replace", "--confirm", "portkey")):
            assert operator.run_command(*arguments, *SWAPPED).code == 3
        assert "source: source, https://source.lab:6443" in operator.run_command("pin").out


def test_error_after_pinning_says_that_the_clusters_were_pinned(tmp_path: Path) -> None:
    with lab_operator(tmp_path) as operator:
        operator.lab.ask("scenario", name="target-node-not-ready", app="speedtest")
        result = operator.run_command(*ADVANCE)
        assert result.code == 3
        assert "The clusters were pinned; nothing else was changed." in result.err
        assert "Nothing was changed." not in result.err


def test_parallel_tasks_confirm_the_clusters_once(tmp_path: Path) -> None:
    """The first phase begins with seven tasks in parallel."""
    with lab_operator(tmp_path) as operator:
        assert operator.run_command("advance", *SWAPPED).code == 3
        assert operator.states()["phase/0-ready"] == "pending"  # nothing was changed
        result = operator.run_command("advance")
        assert result.err.count("The clusters are pinned.") == 1, result.err
