"""Asks a running Redis or Valkey how many keys it has, and whether a claim gets them (facts/databases#redis-and-valkey)."""

import re
from dataclasses import dataclass
from enum import StrEnum
from importlib.resources import files

from portkey_migrate.apps.workloads.slow_ends import ignores_sigterm
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.data.databases.servers import problem_in
from portkey_migrate.data.memory.recognition import is_dragonfly, likely_folders, may_lose_keys
from portkey_migrate.data.pod_files.containers import Container, File, is_within

_TIMEOUT = 20.0  # seconds
_OWN_FILE = re.compile(r"\.(rdb|dfs|aof|aof\.manifest)$|/(nodes|redis|valkey)\.conf$")


class Loss(StrEnum):
    """Why the next Pod will lack keys."""

    NO_CLAIM = "the server does not save to a PVC"
    NO_SAVING = "saving is switched off"
    NO_SIGNAL = "a shell keeps SIGTERM from reaching the server, so it does not save when it stops"


@dataclass(frozen=True)
class Server:
    container: Container
    loss: Loss | None
    keys: int | None = None  # None: it could not be asked
    folder: str = ""  # "": it has not said where it saves
    problem: str = ""  # why one of these is not known

    @property
    def folders(self) -> list[str]:
        return [self.folder] if self.folder else likely_folders(self.container.program)

    def has_written(self, file: File) -> bool:
        """Whether a file is one of its snapshots or logs."""
        return is_within(file.path, self.folder or "/") and bool(_OWN_FILE.search(file.path))

    def __str__(self) -> str:
        name = f"{self.container.namespace}/{self.container.workload}"
        if self.keys is None:
            return f"the keys of {name} (not counted: {self.problem.rstrip('.')})"
        amount = f"{self.keys:,} {'key' if self.keys == 1 else 'keys'} of {name}"
        return f"the newest of {amount}" if self.loss is Loss.NO_SIGNAL else amount


def ask_server(context: Context, container: Container) -> Server:
    """`container` has been read. Where the server does not answer, its settings and its files decide."""
    if is_dragonfly(container.program):
        return Server(container, _likely_loss(container), problem="Dragonfly is judged by its settings")
    if not container.has_answered or context.ports is None:
        return Server(container, _likely_loss(container), problem=container.problem or "it was not asked")
    script = files(__package__).joinpath("in_container.sh").read_text()
    *kubectl, separator = container.in_container(context)
    command_line = " ".join(container.program.written_words)  # it can have the password, so it is no argument
    result = context.ports.run([*kubectl, "--stdin", separator, "sh", "-c", script, "sh", "describe_keys"], _TIMEOUT, f"{command_line}\n")
    if not result.stdout.endswith("described\n"):
        return Server(container, _likely_loss(container), problem=problem_in(result.stderr))
    facts = dict(re.findall(r"^([\w-]+):(.*)", result.stdout, re.MULTILINE))
    keys = sum(map(int, re.findall(r"^db\d+:keys=(\d+)", result.stdout, re.MULTILINE)))
    folder = facts.get("dir", "")
    if facts.get("role") != "master":  # a replica or a sentinel
        return Server(container, None, keys, folder)
    if not folder:
        return Server(container, _likely_loss(container), keys, problem="it refuses CONFIG GET")
    loss = None
    if container.mount_of(folder).folder not in (mounted.rstrip("/") for mounted in container.program.lasting_folders):
        loss = Loss.NO_CLAIM
    elif facts.get("aof_enabled") != "1" and ignores_sigterm(result.stdout) and not container.spec.get("lifecycle", {}).get("preStop"):
        loss = Loss.NO_SIGNAL
    elif facts.get("aof_enabled") != "1" and not facts.get("save"):
        loss = Loss.NO_SAVING
    return Server(container, loss, keys, folder)


def _likely_loss(container: Container) -> Loss | None:
    has_ending_files = any(file.path.endswith((".rdb", ".dfs", ".aof")) for file in container.files)
    return Loss.NO_CLAIM if has_ending_files or may_lose_keys(container.program) else None
