"""Runs one command that may take minutes: passes on its output, and interrupts it on request or after its time."""

from __future__ import annotations

import codecs
import os
import selectors
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress

from portkey_migrate.core.ports import INTERRUPTED, NOT_EXECUTABLE, NOT_FOUND, TIMED_OUT, Attended, CommandResult

_TICK = 0.25  # seconds
#: Seconds between SIGINT and SIGKILL. Helm and Ansible need some to write what they have done.
GRACE = 30.0


def run(argv: Sequence[str], timeout: float, attended: Attended) -> CommandResult:
    """Returns the exit status: 130 if it was interrupted, 124 if it took too long. No process of its group is left."""
    try:
        # In a session of its own, so that only `migrate` gets the Ctrl-C of the terminal and decides what happens.
        process = subprocess.Popen(  # noqa: S603 (the operator has confirmed the command, and no shell reads it)
            list(argv), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True, cwd=attended.folder,
            env={**os.environ, **attended.environment}, pass_fds=() if attended.lock is None else (attended.lock,),
        )  # fmt: skip
    except FileNotFoundError as error:
        return CommandResult(NOT_FOUND, "", f"{error.filename}: not found")
    except OSError as error:
        return CommandResult(NOT_EXECUTABLE, "", f"{argv[0]}: {error.strerror}")
    try:
        interrupted = _attend(process, time.monotonic() + timeout, attended)
    finally:
        # A process that it left in the background would keep the lock. While there is one, no other group can get this id.
        with suppress(ProcessLookupError, PermissionError):  # macOS refuses a signal to a group that has ended
            os.killpg(process.pid, signal.SIGKILL)
        status = process.wait()
        assert process.stdout is not None  # noqa: S101 (a pipe, see above)
        process.stdout.close()
    return CommandResult(interrupted or status, "", "")


def _attend(process: subprocess.Popen[bytes], ends: float, attended: Attended) -> int:
    """Passes on the output until the command ends. Returns 0, or the status for the reason why it was interrupted."""
    assert process.stdout is not None  # noqa: S101 (a pipe)
    lines, reason, killed_at = _Lines(attended), 0, 0.0
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        while True:
            ended = process.poll() is not None  # its output can stay open in a process that it left in the background
            if selector.select(0 if ended else _TICK):
                data = os.read(process.stdout.fileno(), 1 << 16)
                lines.feed(data)
                if not data:
                    selector.unregister(process.stdout)
            elif ended:
                lines.feed(b"")
                return reason
            else:
                attended.output("")
            now = time.monotonic()
            if not reason and not ended and (attended.stopping() or now >= ends):
                reason, killed_at = (INTERRUPTED if attended.stopping() else TIMED_OUT), now + GRACE
                os.killpg(process.pid, signal.SIGINT)
            elif reason and not ended and now >= killed_at:
                os.killpg(process.pid, signal.SIGKILL)


class _Lines:
    """Splits the output into lines. A progress bar ends its lines with a carriage return."""

    def __init__(self, attended: Attended) -> None:
        self._attended, self._rest = attended, ""
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")

    def feed(self, data: bytes) -> None:
        """Passes on all complete lines. Without data, also the last one."""
        *lines, self._rest = (self._rest + self._decoder.decode(data, final=not data)).replace("\r", "\n").split("\n")
        if not data:
            lines, self._rest = [*lines, self._rest], ""
        for line in filter(None, lines):
            self._attended.output(line)
