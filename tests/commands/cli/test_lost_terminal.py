"""SIGHUP and SIGTERM end a command at once, unless an app is down."""

import os
import pty
import signal
import subprocess
import sys

import pytest

from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("subprocess")

_COMMAND = """
import signal, sys
from pathlib import Path
from portkey_migrate.commands.cli.signals import LostTerminal

signal.signal(signal.SIGHUP, signal.SIG_DFL)
terminal = LostTerminal(Path.cwd())
with terminal.ends_downtime(sys.argv[1].split(), lambda: print("stop", flush=True)):
    for word in sys.argv[2:]:
        if word.startswith("SIG"):
            signal.raise_signal(signal.Signals[word])
        else:
            print(word, flush=True)
            terminal.on_event({"event": word, "subject": "app/notes"})
"""


def run(folder, events, down=""):
    ended = subprocess.run([sys.executable, "-c", _COMMAND, down, *events.split()], cwd=folder, capture_output=True, text=True, check=False)
    return ended.returncode, " ".join(ended.stdout.split())


@pytest.mark.parametrize(
    ("down", "events", "result"),
    [
        ("", "down up SIGHUP state", (-signal.SIGHUP, "down up")),
        ("", "down SIGTERM state up state", (0, "down state up state stop")),
        ("app/notes", "SIGTERM up state", (0, "up state stop")),
        ("", "down SIGTERM SIGTERM up", (-signal.SIGTERM, "down")),
    ],
)
def test_command_ends_when_no_app_is_down(tmp_path, down, events, result):
    assert run(tmp_path, events, down) == result


def test_output_goes_to_a_file_after_the_terminal_was_closed(tmp_path):
    assert run(tmp_path, "down SIGHUP SIGHUP up state") == (0, "down")
    logged = (tmp_path / "runs" / "without-terminal.log").read_text().split("\n")
    assert logged == ["", "SIGHUP: continuing until the users of app/notes are served.", "up", "state", "stop", ""]


_WITHOUT_SIGNAL = """
import sys
from portkey_migrate.commands.cli.main import main

print(flush=True)
sys.stdin.read()
sys.exit(main(["status"]))
"""


def test_terminal_that_is_closed_without_a_signal_does_not_change_the_exit_status(tmp_path):
    """A job that the shell has disowned gets no SIGHUP."""
    terminal, device = pty.openpty()
    streams = {"stdin": subprocess.PIPE, "stdout": device, "stderr": device}
    with subprocess.Popen([sys.executable, "-c", _WITHOUT_SIGNAL], cwd=REPO, env={"PORTKEY_MIGRATE_STATE": str(tmp_path)}, **streams) as process:
        os.close(device)
        os.read(terminal, 1)
        os.close(terminal)
    assert process.returncode == 0
