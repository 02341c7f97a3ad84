"""Runs both sides of a copy as real processes, which connect over the loopback interface."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from types import TracebackType
from typing import Any, Self

from portkey_migrate.volumes.volume_copy import ENVIRONMENT, program_files

#: Kills the program right before one of its changes to the volume. The first argument is the number of changes that still happen.
KILLED = """
import os, runpy, signal, sys
CHANGES = {"os.rename", "os.remove", "os.rmdir", "os.link", "os.symlink", "os.mkdir", "os.utime", "os.chmod", "os.truncate"}
left, began = int(sys.argv.pop(1)), False
def count(event, args):
    global left, began
    began = began or args[:1] == (".portkey-migrate-copy",)
    if began and event in CHANGES:
        left -= 1
        if left < 0:
            os.kill(os.getpid(), signal.SIGKILL)
sys.addaudithook(count)
sys.path.insert(0, os.getcwd())
runpy.run_module("volume_copy", run_name="__main__", alter_sys=True)
"""


def lines(process: subprocess.Popen[str]) -> list[dict[str, Any]]:
    """The rest of its log, when it has ended."""
    output, _ = process.communicate()
    return [json.loads(line) for line in output.splitlines()]


class Copy:
    """A receiver that runs, and senders on request."""

    def __init__(self, source: Path, target: Path, folder: Path) -> None:
        self.source, self.target, self.key = source, target, folder / "key"
        self.key.write_bytes(os.urandom(32))
        self.port = 0
        self._program = folder / "program"
        (self._program / "volume_copy").mkdir(parents=True, exist_ok=True)
        for name, text in program_files().items():
            (self._program / "volume_copy" / name).write_text(text)

    def trust_new_files(self) -> None:
        """Also a file that was changed just now counts as unchanged. No test can set the time of the last change."""
        file = self._program / "volume_copy" / "known_checksums.py"
        file.write_text(file.read_text().replace("AT_REST = 600.0", "AT_REST = -1000.0"))  # another size, so that Python compiles it again

    def __enter__(self) -> Self:
        self.start_receiver()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.stop_receiver()

    def _start(self, folder: Path, *arguments: str, changes: int | None = None) -> subprocess.Popen[str]:
        """As in a Pod: nothing but the standard library."""
        program = ["-m", "volume_copy"] if changes is None else ["-c", KILLED, str(changes)]
        command = [sys.executable, "-S", *program, "--folder", str(folder), "--key", str(self.key), *arguments]
        return subprocess.Popen(command, cwd=self._program, env={**os.environ, **ENVIRONMENT}, stdout=subprocess.PIPE, text=True)

    def start_receiver(self, *, changes: int | None = None) -> None:
        self.target.mkdir(exist_ok=True)
        self.receiver = self._start(self.target, "receive", "--port", str(self.port), changes=changes)
        assert self.receiver.stdout
        self.port = json.loads(self.receiver.stdout.readline())["port"]

    def stop_receiver(self) -> None:
        self.receiver.kill()
        self.receiver.wait()
        if self.receiver.stdout:
            self.receiver.stdout.close()

    def start_sender(self, *arguments: str, port: int | None = None) -> subprocess.Popen[str]:
        return self._start(self.source, "send", "--to", f"127.0.0.1:{port or self.port}", *arguments)

    def send(self, *arguments: str, status: int = 0) -> list[dict[str, Any]]:
        """Runs a pass to its end, and returns its log."""
        sender = self.start_sender(*arguments)
        log = lines(sender)
        assert sender.returncode == status, log
        return log
