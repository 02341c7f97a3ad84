"""An app is served again although the operator's terminal was closed in its downtime."""

import fcntl
import os
import pty
import signal
import termios

from tests.e2e.shared_home import Renamed, in_home

MEMOS = "http://memos.home.arpa/"


def take_terminal():
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the tests may run under `nohup`
    fcntl.ioctl(0, termios.TIOCSCTTY)


def close_terminal_in_downtime(case, command):
    terminal, device = pty.openpty()
    case.environment["TERM"] = "xterm"
    with case.start(command, stdin=device, stdout=device, stderr=device, start_new_session=True, preexec_fn=take_terminal) as process:
        os.close(device)
        output = b""
        while b"went down" not in output:
            output += os.read(terminal, 65536)
        os.close(terminal)
        return process.wait()


@in_home("changes", Renamed("notes", "memos"))
def test_closed_terminal_leaves_no_app_down_and_guard_finds_one_that_a_kill_leaves(case):
    assert close_terminal_in_downtime(case, "advance app memos --to protected -y") in (0, 130)
    assert case.served_by(MEMOS) == "cellar"
    assert "SIGHUP: continuing" in (case.folder / "state" / "runs" / "without-terminal.log").read_text()
    case.migrate("advance app memos --to protected -y")
    case.kill_in_downtime("rollback app memos -y", "scale-up")
    assert "memos is down, and no command is running" in case.migrate("guard", status=9)
    case.migrate("rollback app memos -y")
    assert case.served_by(MEMOS) == "attic"
    case.migrate("guard")
    assert case.faults() == []
