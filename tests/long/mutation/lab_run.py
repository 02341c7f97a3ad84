"""Runs the commands of a move in a new lab, and returns the lab's verdict.

The lab and the commands are forked from the test process, so a mutation is active there too. The product itself has no flag or variable for this.
"""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.rehearsal import processes, run
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab import copies
from portkey_migrate.lab.controllers import attachments
from portkey_migrate.lab.world import Simulation
from tests.planning.conftest import home as home_of
from tests.planning.test_written_plans import write

REPOSITORY = Path(__file__).parents[3]
APP = "vaultwarden"
SEED = 7


def _no_disturbance(_: Simulation, _app: str) -> None:
    pass


@dataclass(frozen=True)
class RunResult:
    """The result of a run: the rehearsal's document, the journal's folder, and a copy of the simulation."""

    document: dict[str, Any]
    state: Path
    world_copy: Path

    @property
    def app(self) -> dict[str, Any]:
        """The subject, or the app of a relocation, which comes first."""
        kind, _, name = self.document["subject"].partition("/")
        return next(app for app in self.document["apps"] if kind == "task" or app["name"] == name)

    @property
    def world(self) -> Simulation:
        return copies.load(self.world_copy)

    @property
    def clean(self) -> bool:
        return bool(self.document["verdict"] == "clean")

    @property
    def refused_by(self) -> list[str]:
        """The checks and steps that ended a command or caused a rollback, in their order."""
        names = list(self.document["blocked_by"])
        if (self.state / "journal.db").exists():
            for move in ReadOnlyJournal(self.state).transitions(self.document["subject"]):
                names += [_check_before_step(text) or text.partition(":")[0] for text in (move.why, move.error) if text]
        return list(dict.fromkeys(names))


def _check_before_step(text: str) -> str:
    """The name of the check in `STEP: CHECK: reason`, or an empty text."""
    parts = text.split(": ")
    return parts[1] if len(parts) > 2 and re.fullmatch(r"[a-z0-9-]+", parts[1]) else ""


@dataclass(frozen=True)
class LabRun:
    """One run of the commands. The same run without the mutation is the reference."""

    subject: str = f"app/{APP}"
    seed: int = SEED
    world: str = "portkey"
    written_plan: bool = False  # the plan that `migrate init` writes for this world, instead of that of this repository
    plan: Path = REPOSITORY  # the folder with any other plan
    to: str | None = "committed"
    rollback_at: str | None = None
    scenario: str | None = None
    kill_point: str = ""  # kill `migrate` at the first crash point of the subject's transitions that matches: "after PATCH …deployments…"
    fault: tuple[str, str] | None = None  # a fault, and the first request of the subject's transitions that it hits
    in_doubt: bool = False  # kill `migrate` before it knows the result of that request
    next_command: str = ""  # the command after the kill: "" for the same one, or "rollback"
    report_interval: float = attachments.INTERVAL  # of a kubelet's volumes. The wait for the next report can hide a shorter delay
    disturbance: Callable[[Simulation, str], None] = _no_disturbance  # changes the simulation for the app at the beginning; a module-level function
    run_commands: Callable[[RunningRehearsal], None] = field(default=run.run_commands)  # the commands to run

    def __call__(self, run_folder: Path) -> RunResult:
        request = RehearsalRequest(
            self.subject, self.seed, self.world, None if self.rollback_at else self.to, self.rollback_at, self.scenario, None, draws=False
        )
        point, call = self._find_points(run_folder, request) if self.kill_point or self.fault else (0, 0)
        began = time.perf_counter()
        with self._start(run_folder, request, "run") as rehearsal:
            if self.fault:
                rehearsal.lab.ask("faults", planned=[{"kind": self.fault[0], "nth": call}], lands_after="end" if self.in_doubt else "")
            rehearsal.kill_at, rehearsal.in_doubt, rehearsal.stay_killed = point, self.in_doubt, bool(self.next_command)
            self.run_commands(rehearsal)
            if self.next_command:
                assert rehearsal.killed, "the run has not reached that crash point"
                rehearsal.stay_killed = False
                rehearsal.run_command(self.next_command, *self.subject.split("/", 1))
            document = run.result_document(rehearsal, began)
            rehearsal.lab.ask("save", path=str(rehearsal.scratch / "saved-world"), state=False)
            return RunResult(document, rehearsal.state, rehearsal.scratch / "saved-world")

    def _find_points(self, run_folder: Path, request: RehearsalRequest) -> tuple[int, int]:
        """The number of the crash point and of the request that match, from a run without either."""
        with self._start(run_folder, request, "count") as rehearsal:
            first = self._points_before_subject(rehearsal)
            self.run_commands(rehearsal)
            points = rehearsal.lab.ask("points")
        own_points = points[first[0] :]

        def number_of(pattern: str) -> int:
            number = next((point["n"] for point in own_points if re.search(pattern, point["what"])), 0)
            assert number, f"no crash point of this run matches {pattern!r}: {[point['what'] for point in own_points]}"
            return int(number)

        # A mutating request has one crash point before it takes effect, so these count the requests.
        calls = sum(point["what"].startswith("before ") for point in points[: number_of(f"before .*{self.fault[1]}")]) if self.fault else 0
        return number_of(self.kill_point) if self.kill_point else 0, calls

    @contextmanager
    def _start(self, run_folder: Path, request: RehearsalRequest, name: str) -> Iterator[RunningRehearsal]:
        processes.import_modules()
        folder, make_world = run_folder / name, run.build_world
        home = write(home_of(self.world), folder / "plan") if self.written_plan else self.plan

        def make_disturbed_world(request: RehearsalRequest, calls: int) -> Simulation:
            world = make_world(request, calls)
            self.disturbance(world, self.subject.partition("/")[2])
            return world

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(run, "build_world", make_disturbed_world)
            patch.setattr(attachments, "INTERVAL", self.report_interval)
            with run.start_rehearsal(request, home, folder / "state", folder) as rehearsal:
                yield rehearsal

    @staticmethod
    def _points_before_subject(rehearsal: RunningRehearsal) -> list[int]:
        """The number of crash points before the subject's own transitions."""
        first = [0]

        def record_first() -> None:
            first[0] = len(rehearsal.lab.ask("points"))

        rehearsal.before_subject = record_first
        return first
