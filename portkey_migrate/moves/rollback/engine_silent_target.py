"""Lets a machine leave a Talos cluster that does not answer, after the operator has typed the name of the plan."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.moves.engine.waiting import repeat_until_final

if TYPE_CHECKING:
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.core.ports import OperatorPrompt
    from portkey_migrate.core.steps import Step

_SILENCE = 120.0  # seconds; etcd chooses a new leader and the virtual address moves in less


@dataclass
class SilentTarget:
    """The decision for one run of a transition. A repeated command looks and asks again."""

    context: Context
    operator: OperatorPrompt
    _is_given_up: bool = False

    def skips(self, step: Step, on_wait: Callable[[CheckResult, float], None]) -> bool:
        """Whether the rollback of a machine goes without this step. Raises an error if it would have to, and the operator does not agree."""
        context, node, plan = self.context, self.context.node, self.context.plan
        if not context.rolling_back or node is None or plan is None or step.ref(context).system not in ("target", "talos"):
            return False
        if self._is_given_up:
            return True
        if repeat_until_final(context, lambda: ok(str(context.ask("target", "version"))), _SILENCE, on_wait).passes:
            return False
        deleted = " Its VM is deleted, with its etcd data and its local volumes: clone the VM first if you need them."
        disk = deleted if node.new is not None else " Its Talos disk is kept."
        question = (
            f"Warning: the new cluster has not answered for {_SILENCE / 60:.0f} minutes. {node.name} can leave without it: its Pods are not moved, "
            f"and it stays a node and a member there, so the cluster may not work again without a restore of etcd.{disk}"
        )
        if not self.operator.can_answer(severe=True, name=plan.name):
            command = f"migrate rollback {context.subject} --confirm {plan.name}"
            raise Usage("the new cluster does not answer", why=f"{question} To agree: {command}", hint=command)
        if not self.operator.confirm_typed(question, plan.name):
            raise Refused("the new cluster does not answer, and the answer was no")
        self._is_given_up = True
        return True
