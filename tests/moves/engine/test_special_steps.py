"""Steps that need several calls, steps without an undo, and steps for objects without a version."""

from typing import Any, ClassVar

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, NeedsOperator, Refused, Unreachable
from portkey_migrate.core.items import Recipe, Undo
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import OnRollback, Retry, Step
from portkey_migrate.moves import methods
from portkey_migrate.moves.control import preview
from portkey_migrate.moves.subjects.waiting import RETRY_INTERVAL
from tests.support import toy_system
from tests.support.toy_moves import Harness, advance, rollback, run_until_done

NODE = Ref("source", "Node", "", "metal1")
PODS = 3


class Drain(Step):
    """Evicts the Pods of a node. Each call evicts one."""

    kind: ClassVar[str] = "toy-drain"
    retry = Retry.IN_PARTS

    @property
    def name(self) -> str:
        return "drain:metal1"

    def ref(self, context: Context) -> Ref:
        return NODE

    def desired(self, seen: Observation, context: Context) -> Fields:
        return {"pods": 0}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()


class RemoveMember(toy_system.Put):
    kind: ClassVar[str] = "toy-remove-member"
    on_rollback = OnRollback.IMPOSSIBLE

    @property
    def name(self) -> str:
        return "remove-member:metal1"


class Cluster(toy_system.ToySystem):
    """One request evicts one Pod."""

    def _apply(self, change: Change, seen: Observation, token: str) -> bool:
        if change.ref == NODE:
            change = Change(NODE, change.before, {"pods": self.objects[NODE][0]["pods"] - 1})
        return super()._apply(change, seen, token)


def forward(_: Any, inventory: AppInventory) -> Recipe:
    return {"prepared": [Drain()], "started": [RemoveMember("old", 1), toy_system.Put("missing", 2)]}


def back(_: Any, inventory: AppInventory) -> Recipe:
    return {"prepared": [Undo(RemoveMember("old", 1))], "planned": [Undo(Drain())]}


@pytest.fixture
def node(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> Harness:
    method = Method("toy", forward, back, 0.0, (), {"moves": "", "back": ""})
    monkeypatch.setattr(methods, "METHODS", {"toy": method})
    harness.toy = Cluster(harness.clock, harness.toy.objects)
    harness.toy.objects[NODE] = ({"pods": PODS}, "1", "u2")
    return harness


@pytest.mark.parametrize("fault", ["ok", "lost", "late", "kill-before", "kill-after", "kill-late"])
@pytest.mark.parametrize("request_number", range(PODS))
def test_repeated_step_ends_when_nothing_is_left(node: Harness, fault: str, request_number: int) -> None:
    """Also if a request fails, gets lost or is delayed, or if the command is killed."""
    node.toy.faults = {request_number: fault}
    assert run_until_done(node, advance("prepared")).state == "prepared"
    assert node.toy.objects[NODE][0] == {"pods": 0}
    assert run_until_done(node, rollback("planned")).state == "planned"


@pytest.mark.parametrize("waits", [False, True])
def test_only_a_step_that_asks_for_it_waits_after_a_conflict(node: Harness, monkeypatch: pytest.MonkeyPatch, *, waits: bool) -> None:
    """An eviction waits for a disruption budget. The switch of a relay runs in a downtime, and only has to read its Pod again."""
    monkeypatch.setattr(Drain, "retry", Retry.IN_PARTS_WITH_PAUSES if waits else Retry.IN_PARTS)
    node.toy.before_send = {0: lambda: node.toy.objects.update({NODE: ({"pods": PODS}, "changed", "u2")})}
    began = node.clock.at
    assert run_until_done(node, advance("prepared")).state == "prepared"
    assert (node.toy.sends, node.clock.at - began >= RETRY_INTERVAL) == (PODS + 1, waits)


def test_plan_shows_no_undo_for_a_step_that_has_none(node):
    view = node.run(lambda engine: preview.preview(engine.subjects, "app/x"))
    assert [line.undo for line in view.lines if line.name == "remove-member:metal1"] == ["stays"]


def test_step_without_an_undo_prevents_a_rollback(node: Harness) -> None:
    """The step after it fails. The move stops for the operator, who can continue it but not roll it back."""
    run_until_done(node, advance("prepared"))
    node.toy.before_send = {node.toy.sends + 1: lambda: node.toy.objects.update({Ref("source", "Thing", "", "missing"): ({"value": 9}, "9", "u9")})}
    assert isinstance(node.run(advance("started")), NeedsOperator)
    refused = node.run(rollback())
    assert isinstance(refused, Refused)
    assert refused.what == "app/x cannot be rolled back to prepared: remove-member:metal1 has no undo"
    assert node.values()["old"] == 1


VM = Ref("proxmox", "VM", "", "104")


class PowerOn(toy_system.Put):
    kind: ClassVar[str] = "toy-power-on"

    def ref(self, context: Context) -> Ref:
        return VM


class Proxmox(toy_system.ToySystem):
    """The power of a VM has no version, so a delayed request always has an effect."""

    def _apply(self, change: Change, seen: Observation, token: str) -> bool:
        applied = super()._apply(change, self._observation(change.ref), token)
        self.objects[VM] = ({"value": self.objects[VM][0]["value"]}, "", "u")
        return applied


@pytest.mark.parametrize("delay_in_reads", [1, 2, 9])
def test_rollback_waits_for_a_delayed_request_to_an_object_without_a_version(
    node: Harness, monkeypatch: pytest.MonkeyPatch, delay_in_reads: int
) -> None:
    """An annotation, which makes the request fail on a cluster, does not exist there."""
    step = PowerOn("vm", 1)
    method = Method("toy", lambda *_: {"prepared": [step]}, lambda *_: {"planned": [Undo(step)]}, 0.0, (), {"moves": "", "back": ""})
    monkeypatch.setattr(methods, "METHODS", {"toy": method})
    node.toy = Proxmox(node.clock, {VM: ({"value": 0}, "", "u")}, {0: "kill-late"}, delay_in_reads)
    assert node.run(advance("prepared")) is None
    run_until_done(node, rollback("planned"))
    node.toy.deliver_delayed()
    assert node.toy.objects[VM][0] == {"value": 0}


class CopyForHours(toy_system.Put):
    kind: ClassVar[str] = "toy-copy"
    timeout: ClassVar[float] = 86_400.0
    send_timeout: ClassVar[float] = 60.0


@pytest.mark.parametrize("undone", [False, True])
def test_long_step_does_not_wait_long_for_a_cluster_that_does_not_answer(
    node: Harness,
    monkeypatch: pytest.MonkeyPatch,
    undone: bool,  # noqa: FBT001 (a parameter of the test)
) -> None:
    step = CopyForHours("old", 1)
    method = Method("toy", lambda *_: {"prepared": [step]}, lambda *_: {"planned": [Undo(step)]}, 0.0, (), {"moves": "", "back": ""})
    monkeypatch.setattr(methods, "METHODS", {"toy": method})
    if undone:
        run_until_done(node, advance("prepared"))

    def fail(ref: Ref) -> Observation:
        raise Unreachable("the target does not answer")

    monkeypatch.setattr(node.toy, "read", fail)
    before = node.clock.at
    assert isinstance(node.run(rollback("planned") if undone else advance("prepared")), MigrateError)
    assert 60 <= node.clock.at - before < 200
