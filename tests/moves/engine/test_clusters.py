"""The clusters are identified, confirmed by the operator and pinned. A pin can be replaced until a move has used it."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.session.session import Options, Prompter
from portkey_migrate.core.errors import Blocked, MigrateError, Unreachable, Usage, WrongCluster
from portkey_migrate.core.model import App, Cluster, Phase, Plan, Task
from portkey_migrate.core.ports import Ports
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.control.clusters import Clusters
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.systems.local.real import RealIds, RealRun, RealTasks, RealTransport
from tests.support.fake_clock import FakeClock

K3S, KUBERNETES = "v1.33.1+k3s1", "v1.35.0"
TALOS = {"osImage": "Talos (v1.12.0)", "kubeletVersion": KUBERNETES}


@dataclass
class Api:
    """The replies of a cluster to questions about itself."""

    uid: str
    release: str
    nodes: Sequence[Mapping[str, str]] | Exception = ()
    ca: str = ""
    verified: bool = True

    def version(self):
        return {"gitVersion": self.release}

    def connection(self):
        return {"context": f"{self.uid}-home", "server": f"https://{self.uid}:6443", "verified": self.verified}

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        assert kind == "Node"
        if isinstance(self.nodes, Exception):
            raise self.nodes
        return [{"metadata": {"name": str(n)}, "status": {"nodeInfo": info}} for n, info in enumerate(self.nodes)], "1"


@dataclass
class Operator:
    """Types the requested name, unless `confirms` is false."""

    confirms: bool = True
    has_terminal: bool = True
    questions: list[tuple[str, str]] = field(default_factory=list)

    def can_answer(self, *, severe: bool, name: str = "") -> bool:
        return self.has_terminal

    def confirm_typed(self, question: str, name: str) -> bool:
        self.questions.append((question, name))
        return self.confirms

    def confirm(self, question: str) -> bool:
        raise AssertionError(question)

    def answer(self, question: str, name: str = "") -> str | None:
        raise AssertionError(question)


@dataclass
class Workspace:
    journal: Journal
    apis: dict[str, Api]
    operator: Operator = field(default_factory=Operator)
    messages: list[str] = field(default_factory=list)

    def clusters(self) -> Clusters:
        plan = Plan("portkey", "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, {}, (), {}, "h", "")
        ports = Ports(FakeClock(), RealTasks(), RealTransport(), RealRun(), RealIds(), self.operator)
        identity = {side: (api.uid, api.ca) for side, api in self.apis.items()}
        connected: Any = self.apis, identity
        return Clusters(plan, self.journal, ports, lambda: connected, lambda event: self.messages.append(str(event["text"])))

    def pinned_uids(self) -> dict[str, str]:
        return {side: pin.uid for side, pin in self.journal.pins().items()}


@pytest.fixture
def workspace(folder_in_memory: Path) -> Iterator[Workspace]:
    """A K3s cluster, a Talos cluster and a journal without pins."""
    with Journal.open(folder_in_memory / "state", world="real", clock=FakeClock(), ids=RealIds()) as journal:
        apps, tasks = {"a": App("a", "stateless", (), 0.0, 0.0)}, {"agree": Task("agree", "ask"), "live": Task("live", "check")}
        phases = (Phase("1", "", ()),)
        journal.seed(Plan("portkey", "UTC", Cluster("k3s"), Cluster("talos"), {}, apps, tasks, phases, {}, "h", ""), lifecycle)
        yield Workspace(journal, {"source": Api("k3s", K3S, ca="c1"), "target": Api("talos", KUBERNETES, [TALOS], ca="c2")})


def begin(journal: Journal, subject: str, method: str, reaches: str) -> int:
    leaves = journal.subject(subject).state
    move = journal.begin(
        subject,
        leaves=leaves,
        reaches=reaches,
        direction="forward",
        method=method,
        rows=[NewRow("first", {"do": "confirm"})],
        plan_hash="h",
        found={"namespace": "a"} if subject.startswith("app/") else {},
    )
    return move.id


def test_question_shows_context_server_and_version_of_both_clusters(workspace: Workspace) -> None:
    """The operator recognizes the clusters by these, and types the plan's name once."""
    clusters = workspace.clusters()
    clusters()
    clusters()
    question = (
        "First run. Old cluster: k3s-home, https://k3s:6443 (K3s v1.33.1)."
        " New cluster: talos-home, https://talos:6443 (Talos v1.12.0, Kubernetes v1.35.0)."
    )
    assert workspace.operator.questions == [(question, "portkey")]
    assert workspace.messages == ["The clusters are pinned. To see them again: migrate pin"]
    pin = workspace.journal.pins()["source"]
    assert (pin.uid, pin.ca_sha256, pin.context, pin.server, pin.version, pin.verified) == (
        "k3s", "c1", "k3s-home", "https://k3s:6443", "K3s v1.33.1", True
    )  # fmt: skip


@pytest.mark.parametrize(
    ("source", "target", "error"),
    [
        (Api("t", KUBERNETES, [TALOS]), Api("k", K3S), "the contexts are swapped"),
        (Api("t", KUBERNETES), Api("k", K3S), "the target runs K3s v1.33.1, not Talos"),
        (Api("t", KUBERNETES, [TALOS]), Api("x", KUBERNETES), "the source runs Talos v1.12.0, Kubernetes v1.35.0, not K3s"),
        (Api("k", K3S), Api("l", K3S), "the target runs K3s v1.33.1, not Talos"),
        (Api("k", K3S), Api("l", KUBERNETES, [{"kubeletVersion": K3S}]), "the target runs K3s v1.33.1, not Talos"),
        (Api("k", K3S), Api("k", K3S), "both contexts reach the cluster k"),
        (Api("k", K3S, ca="c"), Api("t", KUBERNETES, [TALOS], ca="c"), "both contexts trust the same CA"),
    ],
)
def test_wrong_clusters_are_refused_before_the_operator_is_asked(workspace: Workspace, source: Api, target: Api, error: str) -> None:
    """Nothing is pinned, so the same command succeeds with the correct contexts."""
    correct_apis, workspace.apis = workspace.apis, {"source": source, "target": target}
    with pytest.raises(Blocked, match=error):
        workspace.clusters()()
    assert (workspace.operator.questions, workspace.pinned_uids()) == ([], {})
    workspace.apis = correct_apis
    workspace.clusters()()
    assert workspace.pinned_uids() == {"source": "k3s", "target": "talos"}


@pytest.mark.parametrize(
    ("target", "reason"),
    [
        (Api("t", KUBERNETES), "it has no nodes yet"),
        (Api("t", KUBERNETES, [{}]), "its nodes do not report their operating system"),
        (Api("t", KUBERNETES, [{"osImage": "Fedora Linux 39"}]), "its nodes run Fedora Linux 39"),
        (Api("t", KUBERNETES, Unreachable("no", why="403 Forbidden", status=403)), r"its nodes cannot be read (403 Forbidden)"),
    ],
)
def test_operator_can_confirm_an_unrecognized_cluster(workspace: Workspace, target: Api, reason: str) -> None:
    """The question contains the reason."""
    workspace.apis["target"] = target
    workspace.clusters()()
    assert f"Not certain: the target is not recognized as Talos: {reason}." in workspace.operator.questions[0][0]
    assert workspace.pinned_uids()["target"] == "t"


def test_unreachable_cluster_is_an_error(workspace: Workspace) -> None:
    """Only after a reply such as 403 can the operator confirm a cluster whose nodes are unknown."""
    workspace.apis["target"] = Api("t", KUBERNETES, Unreachable("the target cluster does not answer"))
    with pytest.raises(Unreachable):
        workspace.clusters()()
    assert workspace.pinned_uids() == {}


@pytest.mark.parametrize(
    ("operator", "hint"),
    [(Operator(confirms=False), "migrate advance (asks again)"), (Operator(has_terminal=False), "migrate advance --confirm portkey")],
)
def test_unconfirmed_clusters_are_not_pinned(workspace: Workspace, operator: Operator, hint: str) -> None:
    """The error shows the clusters. After a wrong answer, it does not advise the option that skips the question."""
    workspace.operator = operator
    with pytest.raises(Usage, match="not confirmed") as caught:
        workspace.clusters()()
    assert "k3s-home, https://k3s:6443 (K3s v1.33.1)" in caught.value.why
    assert [str(hint) for hint in caught.value.hints] == [hint]
    assert workspace.pinned_uids() == {}


def test_unverified_server_is_marked(workspace: Workspace) -> None:
    """The suggested command contains the option that accepts it."""
    workspace.apis["source"].verified = False
    workspace.operator.has_terminal = False
    with pytest.raises(Usage) as caught:
        workspace.clusters().replace()
    assert "(K3s v1.33.1, TLS not verified)" in caught.value.why
    assert caught.value.hint == "migrate pin --replace --insecure-skip-tls-verify --confirm portkey"


def test_unused_pin_can_be_replaced(workspace: Workspace) -> None:
    """An answered question and a blocked move have not used it."""
    workspace.clusters()()
    answered_question = begin(workspace.journal, "task/agree", "ask", "done")
    workspace.journal.end_transition(answered_question, state="done", outcome="done")
    blocked_move = begin(workspace.journal, "app/a", "stateless", "prepared")
    workspace.journal.end_transition(blocked_move, state="planned", outcome="blocked")
    workspace.apis["target"] = Api("other", KUBERNETES, [TALOS], ca="c3")
    with pytest.raises(WrongCluster, match="the target is not the pinned cluster"):
        workspace.clusters()()
    workspace.clusters().replace()
    assert workspace.operator.questions[-1][0].startswith("Replace the pinned clusters. Old cluster: k3s-home")
    assert workspace.pinned_uids() == {"source": "k3s", "target": "other"}
    workspace.clusters()()


def test_tasks_that_observe_a_cluster_run_again_on_a_new_one(workspace: Workspace) -> None:
    """A question that the operator has answered is not asked again."""
    workspace.clusters()()
    for subject, method in (("task/agree", "ask"), ("task/live", "check")):
        workspace.journal.end_transition(begin(workspace.journal, subject, method, "done"), state="done", outcome="done")
    workspace.journal.set_state("phase/1", "open")
    workspace.clusters().replace()
    assert workspace.journal.subject("task/live").state == "done"  # the same pair
    workspace.apis["target"] = Api("other", KUBERNETES, [TALOS], ca="c3")
    workspace.clusters().replace()
    assert {subject.id: subject.state for subject in workspace.journal.subjects()} == {
        "phase/1": "pending", "task/agree": "done", "task/live": "todo", "app/a": "planned"
    }  # fmt: skip


def test_version_of_a_server_cannot_hide_the_question(workspace: Workspace) -> None:
    """Control characters are removed, and long text is cut."""
    workspace.apis["target"] = Api("t", "v1.35.0\x1b[2K\r\n" + "x" * 1000)
    workspace.clusters()()
    question = workspace.operator.questions[0][0]
    assert question.isprintable()
    assert len(question) < 400


def test_pin_that_a_transition_has_used_cannot_be_replaced(workspace: Workspace) -> None:
    """The transition has recorded the app's objects in that cluster. The operator is not asked."""
    workspace.clusters()()
    begin(workspace.journal, "app/a", "stateless", "prepared")
    workspace.apis["target"] = Api("other", KUBERNETES, [TALOS], ca="c3")
    with pytest.raises(WrongCluster, match="the pinned target cannot be replaced: app/a has used it"):
        workspace.clusters().replace()
    assert (len(workspace.operator.questions), workspace.pinned_uids()["target"]) == (1, "talos")


def test_rotated_ca_can_be_confirmed_during_a_move(workspace: Workspace) -> None:
    """It is the same cluster. Until it is confirmed, each command stops with an error."""
    workspace.clusters()()
    begin(workspace.journal, "app/a", "stateless", "prepared")
    workspace.apis["source"] = replace(workspace.apis["source"], ca="rotated")
    with pytest.raises(WrongCluster, match="the CA certificate of the source has changed") as caught:
        workspace.clusters()()
    assert caught.value.hint == "migrate pin --replace"
    workspace.clusters().replace()
    workspace.clusters()()
    assert workspace.journal.pins()["source"].ca_sha256 == "rotated"


def test_error_says_that_the_contexts_are_swapped(workspace: Workspace) -> None:
    """The pins are correct."""
    workspace.clusters()()
    workspace.apis = {"source": workspace.apis["target"], "target": workspace.apis["source"]}
    with pytest.raises(WrongCluster, match="the source is not the pinned cluster: the contexts are swapped"):
        workspace.clusters()()


def test_error_after_pinning_says_that_the_clusters_were_pinned(workspace: Workspace) -> None:
    clusters, before, after = workspace.clusters(), MigrateError("a"), MigrateError("b")
    clusters.mention_pinning(before)
    clusters()
    clusters.mention_pinning(after)
    assert (before.safe, after.safe) == ("Nothing was changed.", "The clusters were pinned; nothing else was changed.")


@pytest.mark.parametrize(("typed", "confirmed"), [("portkey\n", True), ("y\n", False), ("\n", False)])
def test_clusters_are_confirmed_by_typing_the_name(typed: str, confirmed: bool) -> None:  # noqa: FBT001 - a parameter of the test
    """`-y` does not answer this question."""
    questions: list[str] = []

    def terminal(question: str) -> str:
        questions.append(question)
        return typed

    prompter = Prompter(Options(yes=True, prompt=terminal), None)
    assert prompter.confirm_typed("First run. Old cluster: k3s-home.", "portkey") == confirmed
    assert questions == ['First run. Old cluster: k3s-home. Type "portkey" to confirm: ']
