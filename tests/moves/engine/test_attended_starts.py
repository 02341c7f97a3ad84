"""The question after each start of an app that needs a person."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.commands.session.prompts import Options, Prompter
from portkey_migrate.core.errors import NeedsOperator, RolledBack, Usage
from portkey_migrate.core.items import Confirm, undo
from portkey_migrate.core.model import Member
from portkey_migrate.core.model.plan import AfterStart
from portkey_migrate.core.recipes import Method
from portkey_migrate.moves import kinds, methods
from tests.support.toy_moves import APP, FOUND, PLAN, advance, rollback
from tests.support.toy_system import Killed, ToySystem

SAFE = Member("StatefulSet", "safe", 2, "x")
INVENTORY = replace(FOUND, members=(SAFE,))
UNSEAL = AfterStart("safe", "Is it open?", "main", ("open", "the door"), until_ready=True)
ON_TALOS = ["safe-0 on Talos", "safe-1 on Talos"]
ON_K3S = ["safe-0 on K3s", "safe-1 on K3s"]


class Clusters(ToySystem):
    """Both sides in one, because the app runs on only one of them. As in a StatefulSet, a Pod is created when the one before it is ready."""

    is_ready_while_sealed = False
    opened = ()

    def kubectl(self):
        return ["kubectl", "--context", "toy"]

    def log_end(self, **_):
        return {"lines": (), "problem": ""}

    def list(self, kind, namespace=""):
        if kind != "Pod":
            return [], str(self.serial)
        return [*self._pods("source", ON_K3S), *self._pods("target", ON_TALOS)], str(self.serial)

    def _pods(self, side, names):
        for name in names[: self.objects[SAFE.ref(side)][0]["spec"]["replicas"]]:
            is_ready = name in self.opened or self.is_ready_while_sealed
            container = {"name": "main", "restartCount": 0, "state": {"running": {}}}
            yield {
                "metadata": {"name": name.split()[0], "namespace": "x", "uid": name, "ownerReferences": [{"kind": "StatefulSet", "name": "safe"}]},
                "spec": {"containers": [{"name": "main"}]},
                "status": {"conditions": [{"type": "Ready", "status": str(is_ready)}], "containerStatuses": [container]},
            }
            if not is_ready:
                return


class Owner:
    """Sits at a terminal with `-y`. Once the `reactions` are used up, the owner does the work and types nothing."""

    def __init__(self, harness):
        self.harness = harness
        self.has_terminal = True
        self.reactions = []
        self.seconds = 5
        self.asked = []
        self.commands = []

    def __call__(self, question):
        pod = question.heading.removeprefix("Pod ").partition(" has started")[0]
        self.asked.append(pod)
        self.commands.append(question.command)
        reaction = self.reactions.pop(0) if self.reactions else "work"
        if reaction == "kill":
            raise Killed
        if reaction in ("y", "n"):
            return f"{reaction}\n"
        if reaction == "work":
            self.harness.clock.sleep(self.seconds)
            self.harness.toy.opened += (pod,)
        for _ in range(1000):
            if not question.is_open():
                return ""
            self.harness.clock.sleep(1)
        raise AssertionError("the question stays open")


def plan_with(entries):
    return replace(PLAN, apps={"x": replace(APP, outage=180.0, after_start=entries)})


@pytest.fixture
def owner(harness, monkeypatch):
    stop = scale("source", INVENTORY, up=False)
    start = scale("target", INVENTORY, up=True)
    forward = {"prepared": [], "quiesced": [Confirm("Continue?"), *stop], "started": start}
    back = {"prepared": undo([*stop, *start]), "planned": []}
    monkeypatch.setattr(methods, "METHODS", {"toy": Method("toy", lambda *_: forward, lambda *_: back, 60.0, ("quiesced", "started"))})
    monkeypatch.setattr(kinds, "with_fences", lambda *_: INVENTORY)
    replicas = {"source": 2, "target": 0}
    harness.toy = Clusters(harness.clock, {SAFE.ref(side): ({"spec": {"replicas": n}}, "1", side) for side, n in replicas.items()})
    harness.sides = ("source", "target")
    harness.plan = plan_with((UNSEAL,))
    owner = Owner(harness)
    ports = harness.ports()
    harness.ports = lambda: replace(ports, operator=Prompter(Options(yes=True, confirm="toy", prompt=owner if owner.has_terminal else None), None))
    harness.run(advance("prepared"))
    return owner


def test_each_replica_gets_its_command_in_both_directions(harness, owner):
    assert harness.run(advance("started")).state == "started"
    runbook = (harness.folder / "undo" / "app-x.md").read_text()
    assert harness.run(rollback()).state == "prepared"
    assert owner.asked == [*ON_TALOS, *ON_K3S]
    assert owner.commands[-1] == "kubectl --context toy -n x exec -it safe-1 -c main -- open 'the door'"
    assert all(command in runbook for command in owner.commands[-2:])


@pytest.mark.parametrize(("reaction", "why"), [("away", "no time for a rollback"), ("n", "the answer was no")])
def test_automatic_rollback_asks_too_and_keeps_the_limit(harness, owner, reaction, why):
    owner.reactions = [reaction]
    began = harness.clock.monotonic()
    error = harness.run(advance("started"))
    assert isinstance(error, RolledBack)
    assert why in error.what
    assert owner.asked == [ON_TALOS[0], *ON_K3S]
    assert harness.clock.monotonic() - began < 180


def test_rollback_waits_for_the_owner_beyond_its_timeout(harness, owner):
    harness.run(advance("started"))
    owner.seconds = 3600
    assert harness.run(rollback()).state == "prepared"


def test_no_stops_a_rollback_with_the_command_and_the_next_one_asks_again(harness, owner):
    harness.run(advance("started"))
    owner.reactions = ["n"]
    error = harness.run(rollback())
    assert isinstance(error, NeedsOperator)
    assert owner.commands[-1] in error.failed.result.fix
    assert harness.run(rollback()).state == "prepared"


def test_early_yes_is_asked_again(harness, owner):
    owner.reactions = ["y"]
    assert harness.run(advance("started")).state == "started"
    assert owner.asked == [ON_TALOS[0], *ON_TALOS]


def test_only_the_sealed_pod_is_asked_for_after_a_kill(harness, owner):
    owner.reactions = ["work", "kill"]
    assert harness.run(advance("started")) is None
    assert harness.run(advance("started")).state == "started"
    assert owner.asked == [*ON_TALOS, ON_TALOS[1]]


def test_pod_that_is_ready_while_sealed_needs_the_answer(harness, owner):
    harness.toy.is_ready_while_sealed = True
    harness.plan = plan_with((replace(UNSEAL, until_ready=False),))
    owner.reactions = ["y", "away", "y", "y"]
    assert isinstance(harness.run(advance("started")), RolledBack)
    assert owner.asked == [*ON_TALOS, *ON_K3S]


def test_nothing_stops_without_a_terminal(harness, owner):
    owner.has_terminal = False
    error = harness.run(advance("started"))
    assert isinstance(error, Usage)
    assert "x needs you after each start" in error.why
    assert harness.state() == "prepared"


def test_app_that_is_down_goes_back_without_a_terminal(harness, owner):
    owner.reactions = ["kill"]
    harness.run(advance("started"))
    owner.has_terminal = False
    assert "exec -it safe-0" in harness.run(rollback()).failed.result.fix
    harness.toy.opened = ON_K3S
    assert harness.run(rollback()).state == "prepared"


def test_new_key_helps_a_rollback_that_is_stuck(harness, owner):
    harness.plan = plan_with(None)
    assert isinstance(harness.run(advance("started")), NeedsOperator)
    harness.plan = plan_with((UNSEAL,))
    assert harness.run(rollback()).state == "prepared"
    assert owner.asked == ON_K3S
