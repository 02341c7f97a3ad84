"""The number of API calls and commits during an outage is limited. Unlike a duration, it does not depend on the machine."""

from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import processes, run

pytestmark = pytest.mark.world("fork")
#: Each call extends the outage by up to 45 ms, each commit by a sync of the disk. Most calls poll two HTTP endpoints. The switch of a relay
#: takes one commit for its template and one for each Pod. The polls vary by a few with the random delays of the lab.
CALLS = 145
COMMITS = 21


def test_outage_has_few_api_calls_and_commits(home: Path, tmp_path: Path) -> None:
    processes.import_modules()
    with run.start_rehearsal(run.RehearsalRequest("app/vaultwarden", to="protected", draws=False), home, tmp_path / "state", tmp_path) as rehearsal:
        run.run_commands(rehearsal)
        (outage,) = rehearsal.lab.ask("outages", app="vaultwarden")
    assert 0 < outage["api_calls"] <= CALLS
    assert 0 < outage["commits"] <= COMMITS
