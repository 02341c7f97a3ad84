"""The rollback of a machine goes without the new cluster only if that stays silent and the operator types the name of the plan."""

from dataclasses import dataclass, field

import pytest

from portkey_migrate.core.errors import Refused, Unreachable, Usage
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.machines.drain import Drain
from portkey_migrate.machines.nodes import Cordon
from portkey_migrate.machines.proxmox.steps import PowerOn
from portkey_migrate.machines.talos.steps import LeaveEtcd
from portkey_migrate.moves.rollback.without_talos import SilentTarget


@dataclass
class Operator:
    agrees: bool | None  # None: there is no terminal
    questions: list[str] = field(default_factory=list)

    def can_answer(self, *, severe, name=""):
        return self.agrees is not None

    def confirm_typed(self, question, name):
        self.questions.append(question)
        return self.agrees


def decision(home, operator, silent_for):
    def version(_self):
        if home.clock.monotonic() < began + silent_for:
            raise Unreachable("the target cluster does not answer")
        return {}

    began = home.clock.monotonic()
    home.systems["target"] = type("Target", (), {"version": version})()
    context = home.context("metal2")
    context.rolling_back = True
    silent = SilentTarget(context, operator)
    return lambda step: silent.skips(step, lambda *_: None)


def test_cluster_that_chooses_a_leader_is_waited_for(home):
    operator = Operator(agrees=True)
    assert (decision(home, operator, 60)(Cordon("target", "metal2")), operator.questions) == (False, [])


def test_operator_is_asked_once_and_only_steps_on_talos_are_left_out(home):
    operator = Operator(agrees=True)
    skips = decision(home, operator, 3600)
    assert [skips(step) for step in (Cordon("target", "metal2"), LeaveEtcd("metal2"), PowerOn(104))] == [True, True, False]
    (question,) = operator.questions
    assert "Its Talos disk is kept" in question


@pytest.mark.parametrize(("agrees", "error"), [(None, Usage), (False, Refused)])
def test_nothing_is_left_out_without_the_typed_name(home, agrees, error):
    with pytest.raises(error, match="the new cluster does not answer"):
        decision(home, Operator(agrees), 3600)(Cordon("target", "metal2"))


@pytest.mark.parametrize(("ready", "verdict"), [("True", "not-yet"), ("Unknown", "ok")])
def test_pods_are_waited_for_only_on_a_node_that_can_end_them(home, ready, verdict):
    objects = {"Node": {"status": {"conditions": [{"type": "Ready", "status": ready}]}}, "Drain": {"pods": [], "blocked": [], "ending": ["a/web"]}}
    home.systems["target"] = type("Target", (), {"read": lambda _self, ref: Observation(objects[ref.kind])})()
    context, step = home.context("metal2"), Drain("target", "metal2")
    context.rolling_back = True
    assert step.verify(Change(step.ref(context), {}, {"pods": []}), context).verdict == verdict
