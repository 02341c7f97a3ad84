"""Ctrl-C while `migrate` is stopped at a crash point of the lab."""

import os
import signal
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import processes, run

pytestmark = pytest.mark.world("fork")
STOPPED = 130


def test_ctrl_c_stops_after_the_current_step_and_the_same_command_continues(home: Path, tmp_path: Path) -> None:
    """The result is the same as without an interruption."""
    processes.import_modules()
    request = run.RehearsalRequest("app/speedtest", draws=False)
    with run.start_rehearsal(request, home, tmp_path / "state", tmp_path) as rehearsal:
        rehearsal.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
        rehearsal.lab.ask("stop-at", point=10)
        process = processes.start(["advance", "app", "speedtest"], home, rehearsal.state, rehearsal.lab.path, folder=tmp_path / "first")
        while not rehearsal.lab.ask("held"):
            pass
        os.kill(process.pid, signal.SIGINT)
        rehearsal.lab.ask("let-go")
        result = process.wait()
        assert result.code == STOPPED
        assert "migrate advance app speedtest" in result.err.replace("app/", "app ")
        assert rehearsal.state_of("app/speedtest") == "planned"
        run.run_commands(rehearsal)
        document = run.result_document(rehearsal, 0.0)
    assert document["reasons"] == []
    assert document["apps"][0]["state"] == "committed"
