"""Runs both sides of a copy as real processes, which connect over the loopback interface."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Self

from portkey_migrate.data.copy import volume_copy

Line = dict[str, Any]
#: Kills the program right before one of its changes to the volume. The first argument is the number of changes that still happen.
KILLED = """
import os, signal, sys
CHANGES = {"os.rename", "os.remove", "os.rmdir", "os.link", "os.symlink", "os.mkdir", "os.utime", "os.chmod", "os.truncate", "pwrite"}
left, began = int(sys.argv.pop(1)), "restore" in sys.argv
def count(event, args):
    global left, began
    if event in CHANGES:
        began = began or str(args[0]).lstrip("b'").startswith((".portkey-migrate-", "./"))
        left -= began
        if left < 0:
            os.kill(os.getpid(), signal.SIGKILL)
sys.addaudithook(count)
os.pwrite = lambda *args, pwrite=os.pwrite: count("pwrite", args) or pwrite(*args)
"""
#: Lets the receiver save blocks, as it does on a volume without room for whole files.
WITHOUT_AMPLE_ROOM = "from volume_copy.kept import Kept; Kept.prefers_whole_files = property(lambda _: False, lambda *_: None)"
#: Lets a few entries take the ways of many: several batches, pages and ranges, and a sort on the disk.
SMALL_STEPS = "from volume_copy import index, ranges; index._BATCH, index._SORTED_IN_MEMORY, index._PAGE, ranges._ENTRIES = 3, 5, 2, 2"
#: No test can set the time of the last change of a file. With this, a file that was changed just now counts as being at rest.
TRUST_NEW_FILES = -1000.0


class Side:
    """One process, as in a Pod: with nothing but the standard library, and with a folder for its state that outlives it."""

    def __init__(self, volume: Path, folder: Path, key: Path) -> None:
        self.volume, self.state, self._key = volume, folder / "state", key
        self._log = folder / "log"
        self.state.mkdir(parents=True)
        self.process: subprocess.Popen[bytes] | None = None
        self.prefix: list[str] = []  # a command that starts the program
        self.python = sys.executable
        self.program = Path(volume_copy.__file__).parent
        self.prelude = ""  # Python code that runs before it
        self._read = 0

    def start(self, *arguments: str, changes: int | None = None) -> None:
        self.kill()
        script = f"{self.prelude}\n{'' if changes is None else KILLED}\nimport runpy; runpy.run_module('volume_copy', run_name='__main__')"
        program = ["-c", script, *([] if changes is None else [str(changes)])]
        command = [*self.prefix, self.python, "-S", *program, "--folder", str(self.volume), "--key", str(self._key), "--state", str(self.state)]
        environment = {**os.environ, **volume_copy.ENVIRONMENT, "PYTHONDONTWRITEBYTECODE": ""}
        with self._log.open("wb") as log:
            self.process = subprocess.Popen([*command, *arguments], cwd=self.program.parent, env=environment, stdout=log)
        self._read = 0

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def lose_state(self) -> None:
        """As if its Pod was replaced."""
        self.kill()
        shutil.rmtree(self.state)
        self.state.mkdir()

    @property
    def status(self) -> int | None:
        assert self.process is not None
        return self.process.poll()

    def new_lines(self) -> list[Line]:
        with self._log.open("rb") as log:
            log.seek(self._read)
            complete, ending, _ = log.read().rpartition(b"\n")
        self._read += len(complete + ending)
        return [json.loads(line) for line in complete.splitlines()]

    def run(self, *arguments: str, changes: int | None = None) -> Line:
        """A command that ends. Returns its last line, if it has one."""
        self.start(*arguments, changes=changes)
        assert self.process is not None
        self.process.wait()
        return [{}, *self.new_lines()][-1]


class Copy:
    """A receiver and a sender that run."""

    def __init__(self, source: Path, target: Path, folder: Path, *, at_rest: float | None = None, keep_in: Path | None = None) -> None:
        self.source, self.target = source, target
        folder = Path(tempfile.mkdtemp(dir=folder))
        self.key, self._request = folder / "key", folder / "request"
        self.key.write_bytes(os.urandom(32))
        self.sender, self.receiver = Side(source, folder / "sender", self.key), Side(target, folder / "receiver", self.key)
        self.at_rest, self.keep_in = at_rest, keep_in
        self.store: Path | None = None
        self.port = 0
        self.log: list[Line] = []  # of the sender, since the last request
        self._count, self._id = 0, ""

    def __enter__(self) -> Self:
        try:
            self.start_sender()
            self.start_receiver()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.sender.kill()
        self.receiver.kill()

    @property
    def _other_place(self) -> list[str]:
        return [f"--{option}={folder}" for option, folder in {"keep-in": self.keep_in, "store": self.store}.items() if folder]

    def with_store(self, store: Path) -> Self:
        """The receiver sees this folder as another mount, as a Pod sees a second claim of local-path. It needs root."""
        store.mkdir(exist_ok=True)
        self.store = self.keep_in = store
        self.receiver.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', str(store)]
        return self

    def start_receiver(self, *, changes: int | None = None) -> None:
        self.target.mkdir(exist_ok=True)
        self.receiver.start("receive", "--port", str(self.port), *self._other_place, changes=changes)
        while not (lines := self.receiver.new_lines()):
            assert self.receiver.status is None
            time.sleep(0.005)
        self.port = lines[0]["port"]

    def start_sender(self, *arguments: str) -> None:
        at_rest = [] if self.at_rest is None else [f"--at-rest={self.at_rest}"]
        self.sender.start("serve", "--request", str(self._request), *at_rest, *arguments)

    def write_request(self, text: str) -> None:
        self._request.with_suffix(".new").write_text(text)
        self._request.with_suffix(".new").replace(self._request)

    def ask(self, kind: str, *, port: int | None = None, **options: Any) -> None:
        self._count += 1
        self._id, self.log = options.get("id", f"pass-{self._count}"), []
        self.write_request(json.dumps({"id": self._id, "pass": kind, "to": f"127.0.0.1:{port or self.port}", **options}))

    def wait(self) -> Line | None:
        """The result of the pass that was asked for. None if one of the processes was killed before."""
        while True:
            has_ended = self.sender.status is not None or self.receiver.status
            self.log += [line for line in self.sender.new_lines() if line.get("id") == self._id]
            if self.log and ("error" in self.log[-1] or self.log[-1].get("phase") == "done"):
                return self.log[-1]
            if has_ended:
                assert 1 not in (self.sender.status, self.receiver.status), self.receiver.new_lines()
                return None
            time.sleep(0.003)

    def result(self, kind: str, **options: Any) -> Line:
        self.ask(kind, **options)
        result = self.wait()
        assert result is not None
        return result

    def send(self, kind: str, **options: Any) -> Line:
        """A pass that has to succeed."""
        result = self.result(kind, **options)
        assert "error" not in result, result
        return result

    def restore(self, *, changes: int | None = None) -> Line:
        """In place of the receiver."""
        self.write_request("")
        return self.receiver.run("restore", *self._other_place, changes=changes)
