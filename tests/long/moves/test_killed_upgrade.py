"""The upgrade of a journal survives a kill before each system call that writes, also inside a commit or a checkpoint of SQLite."""

import itertools
import signal
import subprocess
import sys

import pytest

from portkey_migrate.journal import formats
from tests.releases import replay
from tests.releases.upgrades import KILLED, check_recovery, content, restore

UPGRADE = """
import sys
from pathlib import Path
from portkey_migrate.journal.writer import Journal
from portkey_migrate.journal import trust
from portkey_migrate.systems.local.real import RealClock, RealIds
trust.needs_seal = lambda world: True
Journal.open(Path(sys.argv[1]), world="lab:1", clock=RealClock(), ids=RealIds()).close()
"""


@pytest.mark.strace
@pytest.mark.parametrize("calls", ["pwrite64", "fsync,fdatasync", "rename,renameat,renameat2,unlink,unlinkat,ftruncate"])
def test_upgrade_survives_a_kill_before_each_system_call(calls, tmp_path, monkeypatch):
    replay.unpack(KILLED, tmp_path, monkeypatch)
    state, formats_found = tmp_path / "killed", set()
    restore(tmp_path, state)
    expected = content(state / "journal.db")
    for call in calls.split(","):  # strace counts each of them separately. With `?` it accepts one that this processor does not have
        for point in itertools.count(1):
            restore(tmp_path, state)
            strace = ["strace", "-o", "/dev/null", f"--trace=?{call}", f"--inject=?{call}:signal=KILL:when={point}"]
            result = subprocess.run([*strace, sys.executable, "-c", UPGRADE, state], capture_output=True, text=True, check=False)
            if result.returncode == 0:
                break
            assert result.returncode == -signal.SIGKILL, result.stderr
            formats_found.add(check_recovery(state, expected))
    assert formats_found == {2, formats.CURRENT}
