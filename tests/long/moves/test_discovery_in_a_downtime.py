"""A cluster is asked for its kinds before a downtime begins, and not during it."""

import json
import os

import pytest

from portkey_migrate.commands.rehearsal import processes, run
from portkey_migrate.systems.kube.api import Kube
from tests.long.moves.plans import attic_with_a_copy
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork")
MARK = "asks for its kinds"


@pytest.mark.parametrize(("world", "app"), [("portkey", "vaultwarden"), ("attic", "photos")])
def test_downtime_has_no_request_for_kinds(tmp_path, monkeypatch, world, app):
    home = REPO if world == "portkey" else attic_with_a_copy(tmp_path, app)
    discover = Kube._discover

    def mark_and_discover(kube, group):
        os.write(2, f"{json.dumps({'event': MARK})}\n".encode())
        return discover(kube, group)

    monkeypatch.setattr(Kube, "_discover", mark_and_discover)
    processes.import_modules()
    request = run.RehearsalRequest(f"app/{app}", world=world, to="prepared", draws=False)
    with run.start_rehearsal(request, home, tmp_path / "state", tmp_path) as rehearsal:
        run.run_commands(rehearsal)
        results = [rehearsal.run_command("advance", "app", app), rehearsal.run_command("rollback", "app", app)]
    for result in results:
        events = [json.loads(line) for line in result.err.splitlines() if line.startswith("{")]
        down = [number for number, event in enumerate(events) if "since" in event]
        asked = [number for number, event in enumerate(events) if event["event"] == MARK]
        assert (result.code, bool(asked)) == (0, True), result.out
        assert [number for number in asked if down[0] <= number <= down[-1]] == []
