"""Drains: moves the Pods of a cordoned node to other nodes. The object `Drain` lists what is left (`systems/kube/drain.py`)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.core import text_plurals
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import shell_word
from portkey_migrate.machines.nodes import leaves_talos


def _left_on_node(ref: Ref, context: Context) -> Observation:
    """The Pods of a Talos node that is not Ready would never end. The rollback switches its machine off and deletes the Node, which removes them."""
    if context.rolling_back and ref.system == "target":
        node = context.get(Ref("target", "Node", "", ref.name)).object
        if node is None or not is_node_ready(node):
            return Observation({"pods": [], "blocked": [], "ending": []})
    return context.get(ref)


@dataclass(frozen=True)
class Drain(Step):
    """Evicts one Pod after the other, as their disruption budgets allow it."""

    kind: ClassVar[str] = "drain"
    timeout: ClassVar[float] = 1800.0  # a budget may have to wait until a Pod is ready on another node
    repeats: ClassVar[bool] = True
    waits_after_conflict: ClassVar[bool] = True
    side: Side
    node: str
    asks: tuple[str, ...] = ("drained-pods-come-back",)

    @property
    def name(self) -> str:
        return f"drain:{self.side}/{self.node}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Drain", "", self.node)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [("create", self.ref(context))]

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        return _left_on_node(ref, context)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"pods": []}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Pods do not return to a node: the scheduler places new ones."""
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return leaves_talos(self.side, self.node, recorded_changes)

    def verify(self, change: Change, context: Context) -> CheckResult:
        left = _left_on_node(change.ref, context).object or {}
        if left["blocked"]:
            names = ", ".join(left["blocked"])
            return block(f"their disruption budgets forbid every eviction: {names}", f"kubectl get pdb -n {shell_word(names.partition('/')[0])}")
        waiting = [*left["pods"], *left["ending"]]
        if not waiting:
            return ok(f"no Pod is left on {self.node}")
        return not_yet(
            f"{text_plurals.count(len(waiting), 'Pod has', 'Pods have')} not ended: {', '.join(waiting[:5])}",
            Ref(self.side, "Drain", "", ""),
            "Pods to end",
            left=waiting,
        )


@dataclass(frozen=True)
class RestartPod(Step):
    """Deletes the Pods whose disruption budget can never be met, one after the other. Their apps are down until a new Pod is ready elsewhere."""

    kind: ClassVar[str] = "restart-pod"
    timeout: ClassVar[float] = 600.0
    repeats: ClassVar[bool] = True
    waits_after_conflict: ClassVar[bool] = True
    side: Side
    node: str
    asks: tuple[str, ...] = ("drained-pods-come-back",)

    @property
    def name(self) -> str:
        return f"restart-pods:{self.side}/{self.node}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Drain", "", self.node)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [("delete", Ref(self.side, "Pod", "", ""))]

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        return _left_on_node(ref, context)

    def verify(self, change: Change, context: Context) -> CheckResult:
        blocked = (_left_on_node(change.ref, context).object or {})["blocked"]
        return not_yet(f"not restarted yet: {', '.join(blocked)}", Ref(self.side, "Drain", "", "")) if blocked else ok()

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"blocked": []}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A deleted Pod is replaced by its controller."""
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return leaves_talos(self.side, self.node, recorded_changes)
