"""Starts a second operator of a journal as a process."""

import subprocess
import sys
import textwrap
from collections.abc import Sequence
from pathlib import Path

import portkey_migrate

REPOSITORY = Path(portkey_migrate.__file__).parent.parent
PROLOGUE = """
import os, sys, time
from datetime import UTC, datetime
from pathlib import Path
from portkey_migrate.core.errors import Locked
from portkey_migrate.journal.writer import Journal
from portkey_migrate.core.model import Change, Ref

class Ports:
    def now(self): return datetime.now(UTC)
    def hex(self, length): return os.urandom(length).hex()[:length]
    def who(self): return "bob"
    def host(self): return "ws-3"
    def pid(self): return os.getpid()

state = Path(sys.argv[1])
def opened(): return Journal.open(state, world="real", clock=Ports(), ids=Ports())
change = Change(Ref("source", "Deployment", "a", "a"), {"spec.replicas": 1}, {"spec.replicas": 0})
"""


def start_process(code: str, state: Path, before: Sequence[str] = (), *, without_prologue: bool = False) -> subprocess.Popen[str]:
    """Another operator in a separate process. `before`: the command that it is started with, such as strace."""
    argv = [*before, sys.executable, "-c", ("" if without_prologue else PROLOGUE) + textwrap.dedent(code), str(state)]
    return subprocess.Popen(argv, cwd=REPOSITORY, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
