"""An app is served again although the operator's terminal was closed in its downtime."""

import fcntl
import os
import pty
import signal
import termios

NOTES = "http://notes.home.arpa/"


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


def test_closed_terminal_leaves_no_app_down_and_guard_finds_one_that_a_kill_leaves(case):
    case.deploy("notes.yaml")
    case.init()
    assert close_terminal_in_downtime(case, "advance app notes --to protected -y") in (0, 130)
    assert case.served_by(NOTES) == "cellar"
    assert "SIGHUP: going on" in (case.folder / "state" / "runs" / "without-terminal.log").read_text()
    case.migrate("advance app notes --to protected -y")
    case.kill_in_downtime("rollback app notes -y", "scale-up")
    assert "notes is down, and no command is running" in case.migrate("guard", status=9)
    case.migrate("rollback app notes -y")
    assert case.served_by(NOTES) == "attic"
    case.migrate("guard")
    assert case.faults() == []
