"""Moves and rollbacks of a toy system that are interrupted. `tests/long/moves/test_each_request_disturbed.py` does that at each request."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.apps.platform.argocd import ResumeSync
from portkey_migrate.apps.platform.flux import ResumeFlux
from portkey_migrate.apps.platform.shared_deployers import waiting_for
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import App, Change, Cluster, Observation, Plan, Ref
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.results import ok
from portkey_migrate.core.ports import Ports
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import kinds, methods, registry
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.engine.transition_runner import _external_change
from portkey_migrate.moves.engine.transitions import Outcome, Transitions
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.readiness.blockers import stranded_apps
from tests.inventories import make_inventory
from tests.moves.engine import toy_system

APP = App("x", "toy", ("x",), outage=60.0, soak=0.0)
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
    clock: toy_system.ToyClock = field(default_factory=toy_system.ToyClock)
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
            subjects = Subjects(self.plan, journal, lambda: (dict.fromkeys(self.sides, self.toy), {}), self.ports(), stranded_apps=stranded_apps)
            transitions = Transitions.of(subjects, lambda _: None, rehearsal=True)
            return command(transitions)
        except toy_system.Killed:
            return None
        except MigrateError as error:
            return error
        finally:
            journal._flock.release()  # as when a process is killed: nothing more is committed
            journal._commits.db.close()

    def ports(self) -> Ports:
        unused: Any = None
        return Ports(self.clock, unused, type("T", (), {"fetch": None})(), unused, Ids(), ConfirmingOperator())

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
def harness(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Harness:
    built = {**methods.METHODS, "toy": toy_system.TOY}
    monkeypatch.setattr(methods, "METHODS", built)
    # These checks need Kubernetes.
    monkeypatch.setattr(registry, "applicable_checks", lambda *_: [])
    by_id, passing = registry.check_by_id, SimpleNamespace(run=lambda _: ok(""))
    monkeypatch.setattr(registry, "check_by_id", lambda id_: passing if id_ == "rollback-is-possible" else by_id(id_))
    monkeypatch.setattr(kinds, "read_inventory", lambda *_: FOUND)
    monkeypatch.setattr(kinds, "refuse_if_moved_or_gone", lambda *_: None)
    return Harness(tmp_path / "state")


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


def test_undisturbed_move_sends_each_change_once(harness: Harness) -> None:
    assert run_until_done(harness, advance("committed")).state == "committed"
    assert harness.values() == VALUES_AFTER_MOVE
    assert harness.toy.sends == REQUESTS_OF_A_MOVE


def test_rollback_restores_the_original_objects(harness: Harness) -> None:
    run_until_done(harness, advance("committed"))
    assert run_until_done(harness, rollback("planned")).state == "planned"
    assert harness.values() == {"old": 0}


def test_resumed_move_stops_at_the_state_of_the_plan(harness: Harness) -> None:
    """As a move that was not interrupted does."""
    run_until_done(harness, advance("prepared"))
    harness.toy.faults = {harness.toy.sends: "kill-after"}
    assert harness.run(advance("started")) is None
    assert run_until_done(harness, lambda transitions: transitions.advance("app/x", limit="started")).state == "started"


def test_shared_kustomization_waits_for_an_app_whose_rollback_was_killed(harness: Harness) -> None:
    """That app is still `committed`. The commit of its neighbour would let Flux start it on Talos while it returns to K3s."""
    workloads = [f"{member.kind}/{member.namespace}/{member.name}" for member in FOUND.members]

    def awaited(transitions):
        context = transitions.subjects.phase_context("app/neighbour")
        context.inventory = replace(make_inventory("neighbour"), shared_deployers=(SharedDeployer("Kustomization/flux/apps", tuple(workloads)),))
        return waiting_for(context, Ref("target", "Kustomization", "flux", "apps"), "resume-flux:target/Kustomization/apps")

    run_until_done(harness, advance("committed"))
    assert harness.run(awaited) == []
    harness.toy.faults = {harness.toy.sends: "kill-after"}
    assert harness.run(rollback("prepared")) is None
    assert harness.run(lambda transitions: transitions.subjects.find("app/x").state) == "committed"
    assert harness.run(awaited) == workloads != []


@pytest.mark.parametrize(
    ("step", "deployer", "paused"),
    [
        (ResumeFlux("target", "Kustomization", "flux", "apps"), "Kustomization/flux/apps", {"suspend": True}),
        (ResumeSync("apps"), "Application/argocd/apps", {"syncPolicy": {}}),
    ],
)
def test_killed_commit_does_not_resume_gitops_after_a_neighbour_has_returned(harness, monkeypatch, step, deployer, paused):
    """The journal has the request already. Sent again, it would start the neighbour on Talos while that runs on K3s."""
    shared = SharedDeployer(deployer, tuple(f"{member.kind}/{member.namespace}/{member.name}" for member in FOUND.members), {"prune": True})
    inventories = {"x": FOUND, "y": replace(make_inventory("y"), shared_deployers=(shared,))}
    monkeypatch.setattr(kinds, "read_inventory", lambda app, *_: inventories[app.name])
    forward, back = {**dict.fromkeys(toy_system.forward(APP, FOUND), ()), "committed": [step]}, {"prepared": [], "planned": []}
    resuming = replace(toy_system.TOY, name="resuming", forward=lambda *_: forward, back=lambda *_: back)
    monkeypatch.setitem(methods.METHODS, resuming.name, resuming)
    harness.plan = replace(PLAN, apps={"x": APP, "y": replace(APP, name="y", method=resuming.name)})
    harness.sides, ref = ("source", "target"), Ref("target", *deployer.split("/"))
    harness.toy.objects[ref] = ({"spec": paused}, "1", "u2")

    run_until_done(harness, advance("committed"))
    harness.toy.faults = {harness.toy.sends: "kill-before"}
    assert harness.run(lambda transitions: transitions.advance("app/y", "committed")) is None
    run_until_done(harness, rollback("prepared"))
    assert run_until_done(harness, lambda transitions: transitions.advance("app/y", "committed")).state == "committed"
    assert harness.toy.objects[ref][0] == {"spec": paused}


def test_external_change_of_containers_shows_only_their_images() -> None:
    """Variables and arguments can hold passwords, and the message goes to the journal, the log and notifications."""
    before, after, found = ([{"name": "web", "image": image, "env": [{"name": "KEY", "value": "canary"}], "args": ["canary"]}] for image in "abc")
    change = Change(OLD, {"spec.containers": before}, {"spec.containers": after})
    error = _external_change(SimpleNamespace(name="pin-images"), change, Observation({"spec": {"containers": found}}))
    assert error.why == "found {'spec.containers': ['c']}, expected {'spec.containers': ['a']} or {'spec.containers': ['b']}"


def test_external_change_is_not_overwritten(harness: Harness) -> None:
    """The move stops with an error."""
    harness.toy.faults = {2: "kill-before"}
    harness.run(advance("committed"))
    harness.toy.objects[OLD] = ({"value": 99}, "77", "u1")
    with pytest.raises(MigrateError) as caught:
        run_until_done(harness, advance("committed"))
    assert caught.value.exit in (6, 7)
    assert harness.values()["old"] == 99
