"""Starts the servers of a test run, and ends them when the test process ends for any reason.

The test process holds the other end of this process's standard input. When that is closed, even because the test process was killed, this
process ends each server by its process ID and removes the temporary folder. It has its own session, so that Ctrl-C in the terminal of the
test run does not end it or the servers.

Each line is a JSON object. Input: {"start": name, "argv": [...]} | {"stop": name}. Output: {"folder": path} first, then {"name", "pid"} or
{"name", "code"}.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

_LAUNCH = str(Path(__file__).with_name("launch.py"))
_STOP_TIMEOUT = 1.0  # seconds; an API server would wait for its open watches


def _start(argv: list[str], log: Path) -> subprocess.Popen[bytes]:
    with log.open("ab") as out:
        return subprocess.Popen([sys.executable, "-S", "-E", _LAUNCH, str(os.getpid()), *argv], stdin=subprocess.DEVNULL, stdout=out, stderr=out)


def _stop(process: subprocess.Popen[bytes], timeout: float) -> int:
    process.terminate()
    try:
        return process.wait(timeout)
    except subprocess.TimeoutExpired:
        process.kill()
        return process.wait()


def _write(line: dict[str, Any]) -> None:
    print(json.dumps(line), flush=True)  # noqa: T201 - the test process reads this output


def main() -> None:
    os.setsid()
    for signal_number in (signal.SIGINT, signal.SIGHUP, signal.SIGTERM):
        signal.signal(signal_number, signal.SIG_IGN)  # only the end of its input ends this process
    folder = Path(tempfile.mkdtemp(prefix="portkey-real-"))
    running: dict[str, subprocess.Popen[bytes]] = {}
    try:
        _write({"folder": str(folder)})
        for text in sys.stdin:
            line = json.loads(text)
            if name := line.get("start"):
                running[name] = _start(line["argv"], folder / f"{name}.log")
                _write({"name": name, "pid": running[name].pid})
            elif name := line.get("stop"):
                _write({"name": name, "code": _stop(running.pop(name), _STOP_TIMEOUT)})
    except BrokenPipeError:
        pass  # the test process ended before it read the reply
    finally:
        # In reverse order, and without waiting long, because nothing in a test cluster has to be saved.
        for process in reversed(running.values()):
            process.terminate()
        for process in reversed(running.values()):
            _stop(process, 0.5)
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
