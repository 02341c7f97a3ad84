"""Progress goes to stderr and the result to stdout. On a terminal both are visible, so no line appears twice."""

import io
import signal
import sys
from typing import Any

import pytest

from portkey_migrate.commands.cli import signals
from portkey_migrate.commands.cli.progress_output import ProgressPrinter, prompt
from portkey_migrate.core.errors import Interrupted

STATE = {"event": "state", "subject": "app/alpha", "state": "prepared"}


def test_last_state_is_printed_only_as_the_result(capsys: pytest.CaptureFixture[str]) -> None:
    printer = ProgressPrinter()
    printer.show({"event": "begin", "subject": "app/alpha", "leaves": "planned", "reaches": "prepared", "direction": "forward"})
    printer.show(STATE)
    printer.finish(["app/alpha is prepared, soaks"])
    assert "is prepared" not in capsys.readouterr().err


def test_intermediate_state_is_printed(capsys: pytest.CaptureFixture[str]) -> None:
    """Also the last state, if the result does not contain it."""
    printer = ProgressPrinter()
    printer.show(STATE)
    printer.show({"event": "begin", "subject": "app/alpha", "leaves": "prepared", "reaches": "started", "direction": "forward"})
    assert "app/alpha is prepared" in capsys.readouterr().err
    printer.show({**STATE, "state": "started"})
    printer.finish(())
    assert "app/alpha is started" in capsys.readouterr().err


WAIT: dict[str, Any] = {"event": "wait", "subject": "app/alpha", "name": "scale-up:target/alpha", "why": "0 of 1 Pods ready", "waits_for": "Pods"}
DONE: dict[str, Any] = {
    "event": "step",
    "subject": "app/alpha",
    "name": "scale-up:target/alpha",
    "verdict": "ok",
    "why": "1 of 1 Pods ready",
    "took": 41.0,
}


def _print_wait(*, wide: bool = False) -> None:
    printer = ProgressPrinter(wide=wide)
    for seconds in (0.5, 2.0, 5.0, 11.0, 23.0, 40.0):
        printer.show({**WAIT, "for": seconds})
    printer.show(DONE)


def test_wait_updates_one_line_on_a_terminal(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    """With `-o wide`. It contains the elapsed time. It is shorter than the terminal is wide, because a wrapped line cannot be cleared."""
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "70")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("NO_COLOR", "1")
    _print_wait(wide=True)
    err = capsys.readouterr().err
    *updates, last = err.split("\r\x1b[2K")
    assert [update.split()[2] for update in updates] == ["2s", "5s", "11s", "23s", "40s"]
    assert [update for update in updates if "\n" in update or len(update) >= 70] == []
    assert "✔ scale-up:target/alpha" in last


@pytest.mark.parametrize(("terminal", "term"), [(False, "xterm"), (True, "dumb")])
def test_wait_has_two_lines_in_a_pipe(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, *, terminal: bool, term: str) -> None:
    """One at its start and one at its end. A terminal that cannot clear a line gets the same."""
    monkeypatch.setattr(sys.stderr, "isatty", lambda: terminal)
    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.setenv("TERM", term)
    _print_wait()
    err = capsys.readouterr().err
    assert [line.split()[0] for line in err.splitlines()] == ["app/alpha", "◐", "✔"]
    assert "\r" not in err
    assert "\x1b" not in err


class TerminalOutput(io.StringIO):
    def isatty(self) -> bool:
        return True


class TerminalInput:
    """The operator presses Ctrl-C instead of answering."""

    def isatty(self) -> bool:
        return True

    def readline(self) -> str:
        signal.raise_signal(signal.SIGINT)
        return "y\n"


def test_ctrl_c_at_a_question_ends_the_command_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """No step is running, so a second Ctrl-C is not necessary."""
    monkeypatch.setattr(sys, "stdin", TerminalInput())
    monkeypatch.setattr(sys, "stderr", TerminalOutput())
    ask = prompt(no_input=False)
    assert ask is not None
    with signals.finish_current_step(lambda: pytest.fail("the question is not a step")), pytest.raises(Interrupted):
        ask("Continue?")
