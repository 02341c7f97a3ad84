"""The target does not exist until a task has created it. Until then commands connect only to the source."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.session import session
from portkey_migrate.core.errors import Blocked, MigrateError, NoKubeconfig, NoTarget, RolledBack, Unreachable
from portkey_migrate.core.model import Cluster, Node, Plan, Task
from portkey_migrate.core.ports import Attended, CommandResult, Ports
from portkey_migrate.journal.writer import Journal
from portkey_migrate.machines.talos.steps import BOOTSTRAP
from portkey_migrate.moves.control.clusters import Clusters
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.readiness.look_ahead import LookAhead
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.settings import KubeContext, load_settings
from tests.machines.talos.conftest import FACTS, SETTINGS
from tests.machines.talos.fake_talosctl import Machine, Talosctl
from tests.moves.engine.test_clusters import K3S, KUBERNETES, TALOS, Api, Operator
from tests.support.fake_clock import FakeClock
from tests.support.toy_moves import Ids
from tests.support.toy_system import Killed

TASK = f"task/{BOOTSTRAP}"
NODES = {
    name: Node(name, vm, "controlplane", new={"ip": address, "host": "gondor"}, machine=SETTINGS)
    for name, vm, address in (("metal2", 104, "192.168.0.12"), ("metal1", 107, "192.168.0.11"))
}
PLAN = Plan("portkey", "UTC", Cluster("k3s"), Cluster("talos", facts=FACTS), NODES, {}, {BOOTSTRAP: Task(BOOTSTRAP, BOOTSTRAP)}, (), {}, "h", "")


@dataclass
class NewCluster(Api):
    """The nodes have the names of the plan."""

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        if kind != "Node":
            return [], "1"
        nodes, version = super().list(kind, namespace)
        return [{**node, "metadata": {"name": name}} for node, name in zip(nodes, NODES, strict=False)], version


@dataclass
class Computer:
    """The computer of the operator. Each command is a new process."""

    home: Path
    apis: dict[str, Api]  # by context
    down: set[str] = field(default_factory=set)
    talosctl: Talosctl = field(default_factory=Talosctl)
    operator: Operator = field(default_factory=Operator)
    clock: FakeClock = field(default_factory=FakeClock)
    kill_at: int = -1  # the command is killed at the n-th call of `talosctl` that changes something
    kill_after: bool = False
    changes: int = 0

    def run_talosctl(
        self, argv: Sequence[str], timeout: float, stdin: str = "", attended: Attended | None = None, stdout: Any = None
    ) -> CommandResult:
        changing = argv[1] in ("bootstrap", "kubeconfig")
        if changing:
            self.changes += 1
        killed = changing and self.changes - 1 == self.kill_at
        if killed and not self.kill_after:
            raise Killed
        result = self.talosctl(argv, timeout, stdin)
        if killed:
            raise Killed
        return result

    def command(self, do: Callable[[Transitions], Any], plan: Plan = PLAN) -> Any:
        """Returns the result, the error, or None if the command was killed."""
        settings = load_settings(plan.name, session.Options(), environ={"HOME": str(self.home)})
        unused: Any = None
        transport = type("T", (), {"fetch": None})()
        ports = Ports(self.clock, unused, transport, self.run_talosctl, Ids(), self.operator)
        journal = Journal.open(self.home / "state", world="lab:toy", clock=self.clock, ids=Ids())
        try:
            connections = session.Connections("lab:toy", ports, settings, plan)
            connections = connections.with_journal(journal, session.Options())
            journal.seed(plan, lifecycle)
            clusters = Clusters(plan, journal, ports, connections.connect, lambda _: None)
            return do(Transitions(Subjects(plan, journal, clusters, ports, look_ahead=LookAhead), lambda _: None))
        except Killed:
            return None
        except MigrateError as error:
            return error
        finally:
            journal._flock.close()  # as when a process is killed: nothing more is committed
            journal._commits.db.close()

    def install(self, name: str) -> None:
        """Talos runs on this node."""
        address = str(NODES[name].new["ip"])  # type: ignore[index] # each node of this plan is new
        self.talosctl.machines[address] = Machine("bc:24:11:00:00:01", name=name, role="controlplane")
        self.command(lambda transitions: transitions.subjects.journal.set_state(f"node/{name}", "installed"))
        folder = self.home / ".config" / "portkey-migrate" / "portkey"
        folder.mkdir(exist_ok=True)
        (folder / "secrets.yaml").touch(mode=0o600)
        (folder / "secrets.yaml").write_text("cluster: {id: made}\n")

    @property
    def kubeconfig(self) -> Path:
        return self.home / ".config" / "portkey-migrate" / "portkey" / "kubeconfig"

    def pins(self) -> dict[str, str]:
        pins = self.command(lambda transitions: transitions.subjects.journal.pins())
        return {side: pin.uid for side, pin in pins.items()}


@pytest.fixture
def computer(folder_in_memory: Path, monkeypatch: pytest.MonkeyPatch) -> Computer:
    """The settings name only the source, and Talos runs on metal2."""
    made = Computer(folder_in_memory, {"k3s": Api("k3s", K3S, ca="c1"), "admin@portkey": NewCluster("talos", KUBERNETES, [TALOS], ca="c2")})

    class Kube:
        def __init__(self, side: str, context: KubeContext, *_: Any, **__: Any) -> None:
            self.context, self.api = context, made.apis[context.name]

        def identity(self) -> tuple[str, str]:
            if self.context.name in made.down:
                raise Unreachable("the target cluster does not answer")
            return self.api.uid, self.api.ca

        def version(self):
            return self.api.version()

        def connection(self):
            return self.api.connection()

        def list(self, kind: str, namespace: str = "") -> Any:
            return self.api.list(kind, namespace)

    monkeypatch.setattr("portkey_migrate.commands.session.connections.Kube", Kube)
    folder = folder_in_memory / ".config" / "portkey-migrate"
    folder.mkdir(parents=True)
    file = folder_in_memory / "k3s.yaml"
    file.touch(mode=0o600)
    file.write_text("contexts: [{name: k3s}, {name: admin@portkey}]\n")
    (folder / "portkey.yaml").write_text(f"source: {{kubeconfig: {file}, context: k3s}}\n")
    made.install("metal2")
    return made


def connect(transitions: Transitions) -> Any:
    return transitions.subjects.connect()


def bootstrap(transitions: Transitions) -> Outcome:
    return transitions.advance(TASK)


def roll_back(transitions: Transitions) -> Outcome:
    return transitions.rollback(TASK)


def bootstraps(computer: Computer) -> int:
    """The machines with an etcd cluster of their own."""
    return sum(machine.has_data for machine in computer.talosctl.machines.values())


def test_only_the_source_is_connected_confirmed_and_pinned(computer: Computer) -> None:
    _, identity = computer.command(connect)
    assert identity == {"source": ("k3s", "c1")}
    assert computer.operator.questions == [
        ("First run. Old cluster: k3s-home, https://k3s:6443 (K3s v1.33.1). New cluster: not known yet.", "portkey")
    ]
    assert computer.pins() == {"source": "k3s"}


def test_what_needs_the_target_is_refused_with_the_next_command(computer: Computer) -> None:
    error = computer.command(lambda transitions: connect(transitions)[0]["target"])
    assert isinstance(error, NoTarget)
    assert (error.exit, error.what, error.hint) == (3, "Talos does not exist yet", "migrate advance")


def test_wrong_source_is_refused_before_the_target_exists(computer: Computer) -> None:
    computer.apis["k3s"] = Api("t", KUBERNETES, [TALOS])
    error = computer.command(connect)
    assert isinstance(error, Blocked)
    assert "the source runs Talos v1.12.0" in error.what


def test_bootstrap_creates_and_pins_the_target(computer: Computer) -> None:
    """The same command can go on with it, and the operator does not have to confirm it."""

    def then_connect(transitions: Transitions) -> Any:
        assert bootstrap(transitions).state == "done"
        return connect(transitions)

    systems, identity = computer.command(then_connect)
    assert identity == {"source": ("k3s", "c1"), "target": ("talos", "c2")}
    assert systems["target"].context.kubeconfig == str(computer.kubeconfig)
    assert len(computer.operator.questions) == 1
    assert (computer.pins(), bootstraps(computer)) == ({"source": "k3s", "target": "talos"}, 1)
    assert computer.command(connect)[1] == identity


@pytest.mark.parametrize("kill_after", [False, True])
@pytest.mark.parametrize("call", range(4))
def test_killed_bootstrap_is_continued(computer: Computer, call: int, kill_after: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    """The machine refuses the first two calls, because it has just started."""
    computer.kill_at, computer.kill_after = call, kill_after
    assert computer.command(bootstrap) is None
    assert computer.command(bootstrap).state == "done"
    assert (bootstraps(computer), computer.pins()["target"]) == (1, "talos")


def test_failed_bootstrap_says_what_stays(computer: Computer) -> None:
    """The API server never answers. A repeated task finds the etcd cluster and continues."""
    computer.down.add("admin@portkey")
    error = computer.command(bootstrap)
    assert isinstance(error, (Blocked, RolledBack))
    assert "All changes of this move were undone, except bootstrap-etcd." in error.safe
    assert (computer.pins(), computer.kubeconfig.exists()) == ({"source": "k3s"}, False)
    computer.down.clear()
    assert computer.command(bootstrap).state == "done"
    assert bootstraps(computer) == 1


def test_snapshot_of_the_new_etcd(computer: Computer) -> None:
    """It is on the operator's machine, and stays in a rollback."""
    task = "talos-etcd-snapshot"
    plan = replace(PLAN, tasks={**PLAN.tasks, task: Task(task, task)}, etcd_snapshots=str(computer.home / "snapshots"))
    computer.command(bootstrap, plan)
    assert computer.command(lambda transitions: transitions.advance(f"task/{task}"), plan).state == "done"
    (file,) = (computer.home / "snapshots").iterdir()
    assert computer.command(lambda transitions: transitions.rollback(f"task/{task}"), plan).state == "todo"
    assert file.read_text() == "snapshot"


def test_rollback_removes_the_pin(computer: Computer) -> None:
    """Afterwards commands connect only to the source again. The task can be repeated."""
    computer.command(bootstrap)
    assert computer.command(roll_back).state == "todo"
    assert (computer.pins(), computer.kubeconfig.exists()) == ({"source": "k3s"}, False)
    assert computer.command(connect)[1] == {"source": ("k3s", "c1")}
    assert computer.command(bootstrap).state == "done"
    assert (bootstraps(computer), len(computer.operator.questions)) == (1, 1)


def test_rollback_is_refused_while_another_node_is_on_the_target(computer: Computer) -> None:
    computer.command(bootstrap)
    computer.apis["admin@portkey"].nodes = [TALOS, TALOS]
    error = computer.command(roll_back)
    assert isinstance(error, Blocked)
    assert error.what == "target-is-unused: these are on the new cluster: metal1"
    assert computer.pins()["target"] == "talos"


def test_created_target_that_is_gone_does_not_stop_other_commands(computer: Computer) -> None:
    """Its last machine was rolled back. What needs it says that it does not answer, and the task can be rolled back."""
    computer.command(bootstrap)
    computer.down.add("admin@portkey")
    systems, identity = computer.command(connect)
    assert identity == {"source": ("k3s", "c1")}
    with pytest.raises(Unreachable, match="the target cluster does not answer"):
        systems["target"].list("Node")
    assert computer.command(roll_back).state == "todo"


def test_other_cluster_behind_the_kubeconfig_is_refused(computer: Computer) -> None:
    computer.command(bootstrap)
    computer.apis["admin@portkey"] = Api("other", KUBERNETES, [TALOS], ca="c2")
    assert "the target is not the pinned cluster" in computer.command(connect).what


def test_lost_kubeconfig_is_an_error(computer: Computer) -> None:
    """Without it, migrate cannot know whether the target still has apps."""
    computer.command(bootstrap)
    computer.kubeconfig.unlink()
    error = computer.command(connect)
    assert isinstance(error, NoKubeconfig)
    assert str(computer.kubeconfig) in error.why


def test_existing_target_that_the_settings_name_is_connected(computer: Computer) -> None:
    """The operator has created it before, and confirms both clusters."""
    settings = computer.home / ".config" / "portkey-migrate" / "portkey.yaml"
    text = settings.read_text()
    settings.write_text(f"{text}target: {{kubeconfig: {computer.home}/k3s.yaml, context: admin@portkey}}\n")
    assert computer.command(connect)[1] == {"source": ("k3s", "c1"), "target": ("talos", "c2")}
    assert "New cluster: talos-home, https://talos:6443" in computer.operator.questions[0][0]
    assert computer.pins() == {"source": "k3s", "target": "talos"}


def test_target_that_is_named_later_is_confirmed(computer: Computer) -> None:
    computer.command(connect)
    settings = computer.home / ".config" / "portkey-migrate" / "portkey.yaml"
    text = settings.read_text()
    settings.write_text(f"{text}target: {{kubeconfig: {computer.home}/k3s.yaml, context: admin@portkey}}\n")
    computer.command(connect)
    assert [question[0].partition(".")[0] for question in computer.operator.questions] == ["First run", "The new cluster has not been confirmed yet"]
    assert computer.pins() == {"source": "k3s", "target": "talos"}


def test_plan_without_a_bootstrap_needs_the_context_of_the_target_only_for_what_uses_it(computer: Computer) -> None:
    """With a single K3s server, the plan begins before Talos runs."""
    systems, _ = computer.command(connect, replace(PLAN, tasks={}))
    with pytest.raises(NoTarget, match="no context is set for Talos") as error:
        systems["target"]
    assert error.value.hint == "migrate preflight --target-context NAME"
