"""What was written on Talos is measured by `preflight` and before a rollback, and `status` shows it without a call to a cluster."""

import json
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.cli import journal_status
from portkey_migrate.commands.rehearsal import processes, run
from portkey_migrate.journal.read import load
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
NAME = "written-since-switchover"


def fact(rehearsal: run.RunningRehearsal, topic: str) -> str:
    """What `migrate status` says about the app."""
    apps: list[dict[str, Any]] = journal_status.read(str(REPO), str(rehearsal.state), utc=True).document()["apps"]
    known = next(app["known"] for app in apps if app["subject"] == rehearsal.request.subject)
    return next((str(one["said"]) for one in known if one["about"] == topic), "")


def recorded(rehearsal: run.RunningRehearsal) -> list[dict[str, Any]]:
    """The values of all measurements in the journal."""
    snapshot = load(rehearsal.state, page=None, past=True)
    assert snapshot is not None
    return [dict(record.result.values) for record in snapshot.past[rehearsal.request.subject].check_records if record.check == NAME]


@pytest.mark.parametrize(
    ("app", "world", "has_rows", "rest"), [("vaultwarden", "portkey", False, ""), ("immich", "portkey-apps", True, "; not measured for files on NFS")]
)
def test_writes_on_talos_are_measured(tmp_path: Path, app: str, world: str, has_rows: bool, rest: str) -> None:  # noqa: FBT001 - a case
    processes.import_modules()
    request = run.RehearsalRequest(f"app/{app}", world=world, to="protected", draws=False)
    with run.start_rehearsal(request, REPO, tmp_path / "state", tmp_path) as rehearsal:
        assert rehearsal.move_prerequisites()
        assert rehearsal.advance(request.subject, "prepared")
        assert NAME not in rehearsal.run_command("preflight", "app", app).out  # it has not moved
        assert rehearsal.advance(request.subject, "protected"), rehearsal.commands[-1].out
        assert fact(rehearsal, "written").startswith("since the switchover: not measured yet")
        for _ in range(2):
            rehearsal.lab.ask("advance", seconds=600)
            checks = json.loads(rehearsal.run_command("preflight", "app", app).out)["checks"]
            message = next(check["why"] for check in checks if check["check"] == NAME)
            assert message.startswith("at most about ")
            assert ("more database rows" in message, message.endswith(rest)) == (has_rows, True)
            assert fact(rehearsal, "written").startswith(f"since the switchover: {message}; measured ")
        first, second = recorded(rehearsal)
        assert 0 < first["bytes"] < second["bytes"]
        assert first.get("more_rows", -1) < second.get("more_rows", 0)
        rehearsal.lab.ask("advance", seconds=600)
        assert rehearsal.run_command("rollback", "app", app).code == 0
        assert len(recorded(rehearsal)) == 3  # before the question
        assert fact(rehearsal, "written") == ""
