"""The installed command on a pseudo-terminal of 80 columns, and in a pipe."""

import contextlib
import os
import pty
import re
import subprocess
import sys
import termios
from pathlib import Path

import pytest
from rich.cells import cell_len

from benchmarks.journals import make

pytestmark = pytest.mark.world("subprocess")
MIGRATE = Path(sys.executable).with_name("migrate")
COLOUR = re.compile(r"\x1b\[\d+m")


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "phases").mkdir()
    make(tmp_path / "state", 3)
    return tmp_path


def environment(**variables):
    kept = {name: value for name, value in os.environ.items() if name not in ("COLUMNS", "NO_COLOR", "FORCE_COLOR", "TTY_COMPATIBLE")}
    return {**kept, "TERM": "xterm", "PYTHONUTF8": "1", **variables}


def on_a_terminal(folder, *arguments, **variables):
    screen, device = pty.openpty()
    termios.tcsetwinsize(device, (24, 80))
    output = b""
    with subprocess.Popen([MIGRATE, *arguments], cwd=folder, env=environment(**variables), stdin=device, stdout=device, stderr=device):
        os.close(device)
        with contextlib.suppress(OSError):  # Linux ends the output of a pseudo-terminal with EIO
            while chunk := os.read(screen, 4096):
                output += chunk
    os.close(screen)
    return output.decode()


@pytest.mark.parametrize("arguments", [("--help",), ("rollback", "--help"), ("status",), ("history", "app", "app-00001"), ("statsu",)], ids=" ".join)
def test_screen_fits_80_columns(folder, arguments):
    lines = COLOUR.sub("", on_a_terminal(folder, *arguments)).splitlines()
    assert len(lines) > 3
    assert [line for line in lines if cell_len(line) > 80] == []


@pytest.mark.parametrize("variables", [{"NO_COLOR": "1"}, {"TERM": "dumb"}])
def test_colours_can_be_turned_off(folder, variables):
    coloured = on_a_terminal(folder, "statsu")
    assert coloured.startswith("\x1b[31m✖\x1b[0m")
    assert on_a_terminal(folder, "statsu", **variables) == COLOUR.sub("", coloured)


def test_pipe_gets_plain_lines_that_are_not_folded(folder):
    result = subprocess.run([MIGRATE, "statsu"], cwd=folder, env=environment(), capture_output=True, text=True, check=False)
    assert "\x1b" not in result.stderr
    assert re.search(r"the verbs are init, .*, lab\n", result.stderr)


def test_argument_cannot_control_the_terminal(folder):
    screen = on_a_terminal(folder, "[red]x[/]:smile:\x1b[2J漢", NO_COLOR="1")
    assert (r"[red]x[/]:smile:\x1b[2J漢" in screen, "\x1b" in screen) == (True, False)
