"""A task that installs Cilium with a simulated `helm`. Each command of `migrate` runs as if it were a new process."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.session.commands import Commands
from portkey_migrate.core.errors import MigrateError, Unreachable
from portkey_migrate.core.model import Cluster, Phase, Plan, Task
from portkey_migrate.core.model.tasks import Commands as OwnCommands
from portkey_migrate.core.ports import Attended, CommandResult, Ports
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.readiness.look_ahead import LookAhead
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.settings import Settings
from tests.support.fake_clock import FakeClock
from tests.support.toy_moves import Ids
from tests.support.toy_system import Killed

INSTALL = ("helm", "upgrade", "--install", "cilium", "{repo}/cilium", "--values", "{repo}/cilium.yaml", "--kube-context", "{target}")
UNINSTALL = ("helm", "uninstall", "cilium")
DONE = ("kubectl", "--context", "{target}", "rollout", "status", "deployment/cilium-operator")
TASK = Task("install-cilium", "run", commands=OwnCommands((INSTALL,), DONE, (UNINSTALL,), 60.0))
TOKEN = "sometokenofthekubeconfig"


@dataclass
class Machine:
    """The operator's machine with `helm` and `kubectl`. `events` lists what happens to each run of helm; "": it succeeds."""

    clock: FakeClock
    events: list[str] = field(default_factory=list)
    installed: bool = False
    release: str = ""  # the status of the release, "missing" or "unreadable"; "": deployed if it is installed
    answers: bool = True  # whether the cluster answers kubectl
    refuses: bool = False  # whether it refuses connections
    done_output: str = ""
    ran: list[list[str]] = field(default_factory=list)
    attended: list[Attended] = field(default_factory=list)
    before_run: Callable[[], None] = lambda: None
    failure: str = "Error: context deadline exceeded"  # of a connection
    output: str = 'Release "cilium" does not exist. Installing it now.'

    def run(self, argv: Sequence[str], timeout: float, stdin: str = "", attended: Attended | None = None, stdout: Any = None) -> CommandResult:
        assert attended is not None
        self.attended.append(attended)
        if argv[0] == "kubectl":
            attended.output(self.done_output)
            return CommandResult(0 if self.installed and self.answers and not self.refuses else 1 if self.answers else 124, "", "")
        if argv[1] == "history" and self.release == "unreadable":
            attended.output('{"revisions": []}')
            return CommandResult(0, "", "")
        if argv[1] == "history":
            status = self.release or ("deployed" if self.installed else "")
            attended.output("WARNING: Kubernetes configuration file is group-readable")
            attended.output(json.dumps([{"revision": 1, "status": status}]) if status not in ("", "missing") else "Error: release: not found")
            return CommandResult(int(status in ("", "missing")), "", "")
        self.before_run()
        self.ran.append(list(argv))
        event = self.events.pop(0) if self.events else ""
        if event == "killed before":
            raise Killed
        attended.output(self.failure if event.startswith("disconnected") else self.output)
        self.clock.at += timeout if event == "time-out" else 5.0
        self.release = {"failed late": "failed", "killed late": "pending-install"}.get(event, "")
        if event not in ("failed", "useless", "time-out", "killed during", "disconnected"):
            self.installed = "uninstall" not in argv
        if event.startswith("killed"):
            raise Killed
        return CommandResult(124 if event.startswith("time-out") else int(event.startswith(("failed", "disconnected"))), "", "")

    def version(self) -> Mapping[str, Any]:
        """As the API server of the cluster."""
        if self.refuses:
            raise Unreachable("the target does not answer")
        return {}


@dataclass
class Operator:
    """Answers questions. None: there is no terminal."""

    answers: list[str | None] = field(default_factory=list)
    questions: list[str] = field(default_factory=list)
    confirm_option: str = ""

    def can_answer(self, *, severe: bool, name: str = "") -> bool:
        return False

    def confirm(self, question: str) -> bool:
        return True  # as with `-y`

    def confirm_typed(self, question: str, name: str) -> bool:
        return False

    def answer(self, question: str, name: str = "") -> str | None:
        if name and name == self.confirm_option:
            return name
        self.questions.append(question)
        return self.answers.pop(0) if self.answers else None


class Console:
    """Runs commands of `migrate`."""

    def __init__(self, folder: Path) -> None:
        self.state, self.clock, self.operator, self.world = folder / "state", FakeClock(), Operator(), "lab:toy"
        self.machine = Machine(self.clock)
        self.task, self.is_planned, self.stopping = TASK, True, False
        self.other_tasks: list[Task] = []
        self.phases: tuple[Phase, ...] = ()
        self.events: list[Mapping[str, Any]] = []
        self.clusters: dict[str, Any] = {"target": self.machine}
        kubeconfig = {
            "contexts": [{"name": side, "context": {"cluster": side, "user": side}} for side in ("k3s", "talos")],
            "users": [{"name": side, "user": {"token": TOKEN}} for side in ("k3s", "talos")],
        }
        file = folder / "kubeconfig"
        file.write_text(json.dumps(kubeconfig))
        file.chmod(0o600)
        self.settings = Settings(
            str(folder / "settings.yaml"),
            {"source": {"kubeconfig": str(file), "context": "k3s"}, "target": {"kubeconfig": str(file), "context": "talos"}, "repo": "/repo"},
        )

    def run(self, command: Callable[[Transitions], Outcome]) -> Outcome | MigrateError | None:
        """Returns None if the command was killed."""
        journal = Journal.open(self.state, world=self.world, clock=self.clock, ids=Ids())
        tasks = {task.name: task for task in (*self.other_tasks, self.task)} if self.is_planned else {}
        plan = Plan("toy", "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, tasks, self.phases, {}, "h", "/plan")
        unused: Any = None
        ports = Ports(self.clock, unused, type("T", (), {"fetch": None})(), self.machine.run, Ids(), self.operator)
        commands = Commands(ports, self.settings, Path(plan.home), self.state, self.settings.contexts, self.events.append, lambda: self.stopping)
        killed = True
        try:
            journal.seed(plan, lifecycle)
            subjects = Subjects(plan, journal, lambda: ({"commands": commands, **self.clusters}, {}), ports, look_ahead=LookAhead)
            result = command(Transitions(subjects, self.events.append))
        except MigrateError as error:
            result, killed = error, False  # type: ignore[assignment]  # a test compares both
        except Killed:
            return None
        else:
            killed = False
        finally:
            if killed:
                journal._flock.close()  # nothing more is committed
                journal._commits.db.close()
            else:
                journal.close()
        return result

    def advance(self) -> Outcome | MigrateError | None:
        return self.run(lambda transitions: transitions.advance(f"task/{self.task.name}"))

    def rollback(self) -> Outcome | MigrateError | None:
        return self.run(lambda transitions: transitions.rollback(f"task/{self.task.name}"))

    def change_task(self, **changes: Any) -> None:
        self.task = replace(self.task, commands=replace(self.task.commands, **changes))

    def logs(self) -> dict[str, str]:
        return {file.name: file.read_text() for file in sorted((self.state / "runs").glob("*.log"))}


@pytest.fixture
def console(folder_in_memory: Path) -> Console:
    return Console(folder_in_memory)
