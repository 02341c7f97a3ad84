"""Only one operator can change the clusters at a time. The lock of a killed command is free."""

import json
import os
import signal
import time
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.journal import lock
from tests.support.lab_operator import LabOperator, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def start_and_stop(operator: LabOperator) -> processes.RunningCommand:
    """Start a command and stop its process (SIGSTOP) while it holds the lock."""
    argv = ["advance", "app", "speedtest", "-y", "--confirm", "portkey"]
    first = processes.start(argv, operator.home, operator.state, operator.lab.path, folder=operator.folder / "first")
    while not (lock.is_held(operator.state) and operator.has_moved()):
        assert first.result_if_ended is None
        time.sleep(0.005)
    os.kill(first.pid, signal.SIGSTOP)
    return first


def test_second_operator_is_told_who_holds_the_lock(tmp_path: Path) -> None:
    """The second command does not wait. After the first one was killed, the next command continues."""
    with lab_operator(tmp_path) as operator:
        first = start_and_stop(operator)
        second = operator.run_command("advance", "app", "speedtest", "-y", "-o", "json")
        assert (second.code, lock.is_held(operator.state), first.result_if_ended) == (5, True, None)
        error = json.loads(second.out)
        assert error["code"] == "PKM-0501"
        assert error["holder"].keys() == {"who", "host", "pid", "since", "doing"}
        assert error["holder"]["doing"] == "app/speedtest, planned -> prepared"
        assert first.kill().code == -signal.SIGKILL
        assert operator.run_command("advance", "app", "speedtest", "-y", "--confirm", "portkey").code == 0
        assert operator.states()["app/speedtest"] == "prepared"
