"""The reader of the output can end before the command does, as `tee` does at Ctrl-C."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.world("subprocess")

_COMMAND = """
import signal, sys
from portkey_migrate.commands.cli import error_handler, signals, progress_output

stopped = []
def command():
    with signals.finish_current_step(lambda: stopped.append(True)):
        {during_the_move}
    print("app/a was rolled back")
    return 130 if stopped else 6
sys.exit(error_handler.report_errors(command, []))
"""


@pytest.mark.parametrize(
    ("during_the_move", "status"),
    [("progress_output.ProgressPrinter().show({'event': 'note', 'text': 'a line'})", 6), ("signal.raise_signal(signal.SIGINT)", 130)],
    ids=["progress", "ctrl-c"],
)
def test_move_goes_on_and_keeps_its_exit_status(during_the_move, status):
    reader, writer = os.pipe()
    os.close(reader)
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONUNBUFFERED"}
    argv = [sys.executable, "-c", _COMMAND.format(during_the_move=during_the_move)]
    ended = subprocess.run(argv, stdout=writer, stderr=writer, env=environment, check=False)
    os.close(writer)
    assert ended.returncode == status
