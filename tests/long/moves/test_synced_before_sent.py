"""The journal is synced to the disk before each request. strace shows the order of the system calls."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.lab_operator import LabOperator, lab_operator

pytestmark = [pytest.mark.strace, pytest.mark.world("fork", "subprocess", "sleep")]

COMMAND = "import sys; from portkey_migrate.commands.cli.main import main; sys.exit(main())"
#: Makes SQLite skip the sync.
WITHOUT_SYNC = """
from portkey_migrate.journal.commit import Commits
original = Commits.__init__
def without_sync(self, db, *rest):
    db.execute("PRAGMA synchronous = OFF")
    original(self, db, *rest)
Commits.__init__ = without_sync
"""
#: Patterns for the output of strace.
WRITTEN = re.compile(r"pwrite64\(\d+<[^>]*journal\.db-wal>")
SYNCED = re.compile(r"f(?:data)?sync\(\d+<[^>]*journal\.db-wal>")
SENT = re.compile(r"(?:sendto|sendmsg|write)\(\d+<.*X-Portkey-Step: (\d+\.\d+#\d+)")


def run_with_strace(operator: LabOperator, code: str, *argv: str) -> list[str]:
    """Run a command. Return its relevant system calls in order: "written" and "synced" for the journal, or the token of a request."""
    trace = operator.folder / "trace"
    strace = ["strace", "-f", "-y", "-s", "4096", "-e", "trace=pwrite64,fsync,fdatasync,sendto,sendmsg,write", "-o", str(trace)]
    env = {
        **os.environ,
        "PORTKEY_MIGRATE_LAB": operator.lab.path,
        "PORTKEY_MIGRATE_STATE": str(operator.state),
        "PORTKEY_MIGRATE_HOME": str(operator.home),
    }
    result = subprocess.run([*strace, sys.executable, "-c", code, *argv], env=env, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    events = []
    for line in trace.read_text(errors="replace").splitlines():
        request = SENT.search(line)
        if request:
            events.append(request[1])
        elif WRITTEN.search(line):
            events.append("written")
        elif SYNCED.search(line):
            events.append("synced")
    return events


def requests_without_sync(events: list[str]) -> list[str]:
    """The requests before which the journal was not written and then synced."""
    requests, calls = [], list[str]()
    for event in events:
        if event in ("written", "synced"):
            calls.append(event)
            continue
        # A commit can consist of several writes, so only the last call must be a sync.
        if "written" not in calls or calls[-1] != "synced":
            requests.append(event)
        calls = []
    return requests


def test_journal_is_synced_before_each_request(tmp_path: Path) -> None:
    """Each of the at least ten requests has its own commit."""
    with lab_operator(tmp_path) as operator:
        events = run_with_strace(operator, COMMAND, "advance", "app", "speedtest", "-y", "--confirm", "portkey")
        requests = [event for event in events if "#" in event]
        assert len(requests) == len(set(requests)) >= 10
        assert requests_without_sync(events) == []


def test_missing_sync_is_detected(tmp_path: Path) -> None:
    """The previous test would fail if SQLite did not sync."""
    with lab_operator(tmp_path) as operator:
        events = run_with_strace(operator, WITHOUT_SYNC + COMMAND, "advance", "app", "speedtest", "-y", "--confirm", "portkey")
        assert requests_without_sync(events) == [event for event in events if "#" in event] != []
