"""Runs the engine on the toy system, with a real journal."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import App, Cluster, Plan, Ref
from portkey_migrate.core.model.results import ok
from portkey_migrate.core.model.trials import RUN
from portkey_migrate.core.ports import Ports
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import kinds, methods, registry
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.readiness.look_ahead import LookAhead
from portkey_migrate.moves.subjects.subjects import Subjects
from tests.support import toy_system
from tests.support.fake_clock import FakeClock
from tests.support.inventories import make_inventory

APP = App("x", "toy", ("x",), outage=60.0, soak=0.0, trial=RUN)
FOUND = make_inventory("x")
PLAN = Plan("toy", "UTC", Cluster("k3s"), Cluster("talos"), {}, {"x": APP}, {}, (), {}, "h", "")
OLD = Ref("source", "Thing", "", "old")


class Ids:
    n = 0

    def hex(self, length: int) -> str:
        Ids.n += 1
        return f"{Ids.n:0{length}x}"[-length:]

    def who(self) -> str:
        return "me"

    def host(self) -> str:
        return "here"

    def pid(self) -> int:
        return 1


class ConfirmingOperator:
    def can_answer(self, *, severe: bool, name: str = "") -> bool:
        return True

    def confirm(self, question: str) -> bool:
        return True

    def confirm_typed(self, question: str, name: str) -> bool:
        return True

    def answer(self, question: str, name: str = "") -> str | None:
        return "yes"


@dataclass
class Harness:
    """A toy system and its journal. Each command runs as if it were a new process."""

    folder: Path
    clock: FakeClock = field(default_factory=FakeClock)
    plan: Plan = PLAN
    sides: tuple[str, ...] = ("source", "proxmox")

    def __post_init__(self) -> None:
        self.toy = toy_system.ToySystem(self.clock)
        self.toy.objects[OLD] = ({"value": 0}, "1", "u1")
        self.toy.serial = 1

    def run(self, command: Callable[[Transitions], Outcome]) -> Outcome | MigrateError | None:
        """Returns None if the command was killed."""
        journal = Journal.open(self.folder, world="lab:toy", clock=self.clock, ids=Ids())
        try:
            journal.seed(self.plan, lifecycle)
            subjects = Subjects(self.plan, journal, lambda: (dict.fromkeys(self.sides, self.toy), {}), self.ports(), look_ahead=LookAhead)
            transitions = Transitions(subjects, lambda _: None, rehearsal=True)
            return command(transitions)
        except toy_system.Killed:
            return None
        except MigrateError as error:
            return error
        finally:
            journal._flock.close()  # as when a process is killed: nothing more is committed
            journal._commits.db.close()

    def ports(self) -> Ports:
        unused: Any = None
        transport: Any = SimpleNamespace(fetch=None, resolve=lambda _: (FOUND.source_address,))  # the name of the app leads to K3s
        return Ports(self.clock, unused, transport, unused, Ids(), ConfirmingOperator())

    def values(self) -> dict[str, Any]:
        return {ref.name: object_.get("value") for ref, (object_, _, _) in sorted(self.toy.objects.items())}

    def state(self) -> str:
        journal = Journal.open(self.folder, world="lab:toy", clock=self.clock, ids=Ids())
        try:
            assert journal.open_transition("app/x") is None
            return journal.subject("app/x").state
        finally:
            journal.close()


@pytest.fixture
def harness(folder_in_memory: Path, monkeypatch: pytest.MonkeyPatch) -> Harness:
    built = {**methods.METHODS, "toy": toy_system.TOY}
    monkeypatch.setattr(methods, "METHODS", built)
    for step in registry.steps_of(toy_system):  # the engine reads its steps back from the journal
        monkeypatch.setitem(registry.STEPS, step.kind, step)
    # These checks need Kubernetes.
    monkeypatch.setattr(registry, "applicable_checks", lambda *_: [])
    by_id, passing = registry.check_by_id, SimpleNamespace(run=lambda _: ok(""))
    monkeypatch.setattr(registry, "check_by_id", lambda id_: passing if id_ == "rollback-is-possible" else by_id(id_))
    monkeypatch.setattr(kinds, "read_inventory", lambda *_: FOUND)
    monkeypatch.setattr(kinds, "refuse_if_moved_or_gone", lambda *_: None)
    return Harness(folder_in_memory / "state")


def advance(to: str) -> Callable[[Transitions], Outcome]:
    return lambda transitions: transitions.advance("app/x", to)


def rollback(to: str | None = None) -> Callable[[Transitions], Outcome]:
    return lambda transitions: transitions.rollback("app/x", to)


def run_until_done(harness: Harness, command: Callable[[Transitions], Outcome], attempts: int = 4) -> Outcome:
    """Repeat the command until it is not killed."""
    for _ in range(attempts):
        result = harness.run(command)
        if isinstance(result, Outcome):
            return result
        if isinstance(result, MigrateError):
            raise result
    raise AssertionError("the command was killed at each attempt")


VALUES_AFTER_MOVE = {"a": 6, "b": 7, "old": 2}
REQUESTS_OF_A_MOVE = 7
