"""Commands as real processes: their output, their end, and what is left if `migrate` ends before them."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from portkey_migrate.commands.session.commands import Commands
from portkey_migrate.core.errors import Blocked, NoTarget, SendRefused
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import Attended, CommandResult, Ports
from portkey_migrate.systems.local import real
from portkey_migrate.systems.local.real import RealClock, RealRun
from tests.support.console import TOKEN, Console

pytestmark = pytest.mark.world("subprocess", "sleep")  # `has_ended` sleeps


def python(code: str) -> list[str]:
    return [sys.executable, "-c", code]


def run(code: str, timeout: float = 60.0, stop_at: str = "") -> tuple[CommandResult, list[str]]:
    """Runs a Python program, and interrupts it when it prints a line."""
    lines: list[str] = []
    attended = Attended({"PLACE": "here"}, "/", lambda line: lines.append(line) if line else None, lambda: stop_at in lines)
    return RealRun()(python(code), timeout, "", attended), lines


def has_ended(pid: int) -> bool:
    """Whether the process ends within some seconds: the kernel needs a moment to end a killed one."""
    try:
        process = psutil.Process(pid)
        for _ in range(400):
            if process.status() == psutil.STATUS_ZOMBIE:
                return True
            time.sleep(0.05)  # polls, because portable builds of Python lack os.pidfd_open
    except psutil.NoSuchProcess:
        return True
    return False


def test_output_is_passed_on_by_line() -> None:
    """Also errors, a progress bar, and a last line without a line break."""
    code = "import os; os.write(1, os.environ['PLACE'].encode() + b' \\xc3\\xa9\\n10%\\r20%\\n'); os.write(2, b'end'); os._exit(3)"
    result, lines = run(code)
    assert (result.code, lines) == (3, ["here é", "10%", "20%", "end"])


def test_unknown_program_has_the_exit_status_of_a_shell() -> None:
    assert RealRun()(["no-such-program"], 1.0, "", Attended({}, "/")).code == 127


def test_interrupted_command_gets_time_to_end() -> None:
    # A process inherits an ignored SIGINT, for example from a job in the background.
    handler = "import signal, time\nsignal.signal(signal.SIGINT, signal.default_int_handler)\n"
    # Python handles a signal that arrives just before a sleep only after it, so the sleeps are short.
    code = handler + "try:\n  print('ready', flush=True)\n  while True: time.sleep(0.05)\nexcept KeyboardInterrupt:\n  print('cleaned up')"
    result, lines = run(code, stop_at="ready")
    assert (result.code, lines) == (130, ["ready", "cleaned up"])


def test_command_that_takes_too_long_is_killed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(real, "GRACE", 0.0)
    result, _ = run("import signal, time; signal.signal(signal.SIGINT, signal.SIG_IGN); time.sleep(60)", timeout=0.5)
    assert result.code == 124


def test_no_process_is_left_in_the_background() -> None:
    """It has inherited the output, but `migrate` does not wait for it."""
    sleeper = "import time; time.sleep(60)"
    _, lines = run(f"import subprocess, sys; print(subprocess.Popen([sys.executable, '-c', {sleeper!r}]).pid)")
    assert has_ended(int(lines[0]))


@pytest.fixture
def commands(console: Console) -> Callable[..., Commands]:
    def connect() -> Commands:
        ports = Ports(RealClock(), None, None, RealRun(), None, console.operator)  # type: ignore[arg-type]  # only these are used
        settings = replace(console.settings, values={**console.settings.values, "repo": str(console.state.parent)})
        return Commands(ports, settings, Path("/plan"), console.state, settings.contexts, console.events.append)

    return connect


def change(*argvs: list[str]) -> Change:
    return Change(Ref("commands", "Run", "", "install"), {"done": False}, {"done": True}, {"run": argvs, "timeout": 60.0})


def test_command_for_talos_is_refused_while_that_has_no_context(commands: Callable[[], Commands]) -> None:
    runs = commands()
    runs.contexts = dict
    with pytest.raises(NoTarget, match="a command of the plan needs Talos"):
        runs.send(change(["kubectl", "--context", "{target}", "get", "nodes"]), Observation({}), "1.1#1")


def test_log_contains_the_output_without_secrets(commands: Callable[[], Commands], console: Console) -> None:
    console.state.mkdir()
    code = f"print('\\x1b[31mtoken {TOKEN}\\x1b[0m'); print('password: hunter22'); print('x' * 9999); raise SystemExit('no such chart')"
    with pytest.raises(SendRefused, match="has failed with exit status 1: no such chart"):
        commands().send(change(python("print('first')"), python(code), python("print('third')")), Observation({}), "1.1#1")
    (file,) = (console.state / "runs").glob("*.log")
    text = file.read_text()
    assert (file.name, file.stat().st_mode & 0o777) == ("install-1.log", 0o600)
    assert "\nfirst\n" in text
    assert "\ntoken ***\npassword: ***\n(a line of 9999 characters)\n" in text
    assert TOKEN not in text + str(console.events)
    assert "hunter22" not in text + str(console.events)
    assert "third" not in text


def test_command_is_not_started_while_an_earlier_one_is_running(commands: Callable[[], Commands], console: Console, repo: Path) -> None:
    """Its `migrate` was killed."""
    console.state.mkdir()
    program = f"""
import os, sys
from pathlib import Path
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import Ports
from portkey_migrate.commands.session.commands import Commands
from portkey_migrate.systems.local.real import RealClock, RealRun
from portkey_migrate.systems.settings import Settings

sleeper = "import os, time; print(os.getpid(), flush=True); time.sleep(60)"
change = Change(Ref("commands", "Run", "", "install"), {{}}, {{}}, {{"run": [[sys.executable, "-c", sleeper]], "timeout": 60.0}})

def say(event):
    if event["why"].isdigit():
        print(event["why"], flush=True)
        os.kill(os.getpid(), 9)

settings = Settings("", {console.settings.values!r} | {{"repo": "/"}})
commands = Commands(Ports(RealClock(), None, None, RealRun(), None, None), settings, Path("/"), Path({str(console.state)!r}), settings.contexts, say)
commands.send(change, Observation({{}}), "")
"""
    killed = subprocess.run(python(program), cwd=repo, stdout=subprocess.PIPE, check=False)
    assert killed.returncode == -signal.SIGKILL
    pid = int(killed.stdout)
    try:
        with pytest.raises(Blocked, match=f"a command of install is still running: process {pid}$"):
            commands().read(Ref("commands", "Run", "", "install"))
    finally:
        os.killpg(pid, signal.SIGKILL)
    assert has_ended(pid)
    commands().read(Ref("commands", "Run", "", "install"))
