"""An operator who runs commands in a lab. Each command is a new process."""

import base64
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import journal_status
from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.commands.rehearsal.processes import CommandResult, Lab
from portkey_migrate.journal.read import history, load
from portkey_migrate.lab.worlds import catalog as worlds
from tests.support.lab_worlds import new_world

REPO = Path(__file__).parents[2]


@dataclass
class LabOperator:
    home: Path
    state: Path
    lab: Lab
    folder: Path
    results: list[CommandResult] = field(default_factory=list)

    def run_command(self, *argv: str) -> CommandResult:
        output = self.folder / "commands" / f"{len(self.results):02d}"
        result = processes.start([*argv], self.home, self.state, self.lab.path, folder=output).wait()
        self.results.append(result)
        return result

    def kill(self, *argv: str, when: Callable[[], bool]) -> CommandResult:
        """Run a command, and kill it at the first crash point at which `when` is true."""
        point = len(self.lab.ask("points")) + 1
        self.lab.ask("stop-at", point=point)
        process = processes.start([*argv], self.home, self.state, self.lab.path, folder=self.folder / "commands" / f"{len(self.results):02d}")
        while True:
            while not self.lab.ask("held"):
                assert process.result_if_ended is None, f"{argv} ended before it could be killed"
            if when():
                break
            point += 1
            self.lab.ask("stop-at", point=point)
        self.results.append(process.kill())
        self.lab.ask("let-go")
        return self.results[-1]

    def change_plan(self, old: str, new: str, file: str = "apps.yaml") -> None:
        path = self.home / "phases" / file
        text = path.read_text()
        assert old in text
        path.write_text(text.replace(old, new))

    def apps_down(self) -> list[str]:
        """The apps whose users are down, as `migrate status` shows it."""
        report = journal_status.read(str(self.home), str(self.state), utc=True)
        return [app.subject for app in report.apps if app.down_since is not None]

    def states(self) -> dict[str, str]:
        journal = load(self.state, page=None)
        return {f"{subject.kind}/{subject.name}": subject.state for subject in journal.subjects} if journal else {}

    def has_moved(self) -> bool:
        """Whether the journal contains a transition."""
        return any(entry.move is not None for entry in history(self.state))

    def wait(self, seconds: float) -> None:
        self.lab.ask("advance", seconds=seconds)

    def written_files(self) -> list[tuple[str, bytes]]:
        """The contents of the state folder, and the output of all commands."""
        files = [path for path in sorted(self.state.rglob("*")) if path.is_file()]
        files += sorted((self.folder / "commands").rglob("std*"))
        return [(str(path), path.read_bytes()) for path in files]

    def leaks(self, secret: str) -> list[str]:
        """The files that contain the secret, as plain text or in base64."""
        return [name for name, data in self.written_files() if any(encoding in data for encoding in encodings(secret))]


def encodings(secret: str) -> list[bytes]:
    """The secret as plain text, and in base64 at each of the three alignments."""
    raw = secret.encode()
    return [raw, *(base64.b64encode(b"x" * n + raw)[4 if n else 0 : -4] for n in range(3))]


@contextmanager
def lab_operator(tmp: Path, world: str = "portkey", home: Path = REPO, seed: int = 1) -> Iterator[LabOperator]:
    processes.import_modules()
    state = tmp / "state"
    with processes.lab(lambda: worlds.make(world, seed), tmp / "lab", state) as lab:
        yield LabOperator(home, state, lab, tmp)


def canary(world: str, seed: int = 1) -> str:
    world_with_canary: Any = new_world(world, seed)
    return str(world_with_canary.canary)
