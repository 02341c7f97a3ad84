"""Hands messages to `message_sender.py`, which sends them in a process of its own.

No method but `close` ever waits, so a service that is slow or hangs cannot delay a move.
"""

import json
import os
import select
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from portkey_migrate.systems.message_sender import TIMEOUT

_STARTUP = 5.0  # seconds for the start of the process, in addition to `TIMEOUT`


class Unsent(NamedTuple):
    number: int
    to: str
    why: str


class Messenger:
    """The process. `addresses`: destination → its address or a reference to it, and where that is set."""

    def __init__(self, addresses: Mapping[str, tuple[str, str]]) -> None:
        package = str(Path(__file__).parents[2])
        path = os.pathsep.join(filter(None, (package, os.environ.get("PYTHONPATH", ""))))
        # Not in the current folder, which can be a cloned repository with Python files. In a session of its own, so that Ctrl-C does not end it.
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", "portkey_migrate.systems.message_sender"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, cwd="/", start_new_session=True, env={**os.environ, "PYTHONPATH": path},
        )  # fmt: skip
        assert self._process.stdin is not None  # noqa: S101 - a pipe, see above
        assert self._process.stdout is not None  # noqa: S101 - as above
        self._stdin, self._stdout = self._process.stdin, self._process.stdout
        self._in, self._out = self._stdin.fileno(), self._stdout.fileno()
        os.set_blocking(self._in, False)
        os.set_blocking(self._out, False)
        self._lock = threading.Lock()  # apps of a phase can move in parallel
        self._written, self._read = b"", b""  # what the process has not taken yet; the beginning of its next line
        self._destinations: dict[int, str] = {}
        self._open: set[int] = set()  # messages that are being sent, and have no result yet
        self._put(dict(addresses))

    def send(self, to: str, *, after: float = 0.0, **job: Any) -> int:
        """`after`: seconds in which `cancel` can still withdraw it. The end of the command also does."""
        with self._lock:
            number = len(self._destinations) + 1
            self._destinations[number] = to
            if not after:
                self._open.add(number)
        self._put({"n": number, "to": to, "after": after, **job})
        return number

    def cancel(self, number: int) -> None:
        self._put({"cancel": number})

    def failed(self) -> list[Unsent]:
        """The messages that have failed since the last call."""
        out = []
        with self._lock:
            with suppress(BlockingIOError):
                while part := os.read(self._out, 65536):
                    self._read += part
            *lines, self._read = self._read.split(b"\n")
            for line in lines:
                result = json.loads(line)
                self._open.discard(result["n"])
                if result["error"]:
                    out.append(Unsent(result["n"], self._destinations[result["n"]], result["error"]))
        return out

    def close(self) -> list[Unsent]:
        """Waits until everything is sent, for a limited time, and ends the process. Returns what has failed since the last call of `failed`."""
        ends = time.monotonic() + TIMEOUT + _STARTUP
        out: list[Unsent] = []
        try:
            while self._written and (left := ends - time.monotonic()) > 0:
                select.select([], [self._in], [], left)
                self._put(None)
            self._stdin.close()
            while self._open and (left := ends - time.monotonic()) > 0 and select.select([self._out], [], [], left)[0]:
                before = len(self._open)
                out += self.failed()
                if len(self._open) == before and self._process.poll() is not None:
                    break
        finally:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
            self._stdout.close()
        return out + [Unsent(number, self._destinations[number], f"no answer within {TIMEOUT:.0f} seconds") for number in sorted(self._open)]

    def _put(self, job: Mapping[str, Any] | None) -> None:
        """Writes as much as the pipe takes now. The next call writes the rest."""
        with self._lock:
            if job is not None:
                self._written += json.dumps(job).encode() + b"\n"
            try:
                while self._written:
                    self._written = self._written[os.write(self._in, self._written) :]
            except BlockingIOError:
                pass
            except OSError:  # the process has ended; `close` reports what it has not sent
                self._written = b""
