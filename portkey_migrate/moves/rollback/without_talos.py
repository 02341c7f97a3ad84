"""The rows of a rollback for which Talos does not answer: for now, or for ever."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from portkey_migrate.apps.objects.carrying import CarrySetting, KeepSetting
from portkey_migrate.core import items
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused, Unreachable, Usage
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.items import Check, Undo
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.effects import POSTPONED
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import Step
from portkey_migrate.data.copy import copies
from portkey_migrate.journal.rows import NewRow, Row
from portkey_migrate.machines.talos import steps as talos_steps
from portkey_migrate.moves import registry
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.subjects.waiting import repeat_until_final
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.talos.existing_volumes import EXISTING_VOLUME

if TYPE_CHECKING:
    from portkey_migrate.core.ports import OperatorPrompt
    from portkey_migrate.journal.writer import Journal

# ---- rows that wait until Talos runs again ----
# A rollback without Talos records them in their places, with the effect `postponed`, and skips them. The next `migrate rollback` runs them as a
# transition of its own.

#: What only the machine that ran the app can confirm.
_OF_THE_MACHINE = ("pods-ended:target", "stopped:target")


def needs_machine(row: Row | NewRow, context: Context) -> bool:
    """Whether a row needs the machine of Talos on which the app has run."""
    ref = _object(row, context)
    if ref is not None and ref.system == copies.SYSTEM:
        copy = copies.Pass.of(ref)
        return any(copy.pod(side).system == "target" for side in copy.sides(ref.kind))
    return row.item.get("effect") in _OF_THE_MACHINE or (ref is not None and ref.kind == EXISTING_VOLUME)


def needs_talos(row: Row | NewRow, context: Context) -> bool:
    """Whether a row needs that machine, or the API server of Talos."""
    item, ref = stored_items.from_data(row.item), _object(row, context)
    if isinstance(item, Check):
        return "target" in registry.check_by_id(item.check).reads
    return (ref is not None and ref.system == "target") or isinstance(item, (KeepSetting, CarrySetting)) or needs_machine(row, context)


def waits_for_talos(row: Row | NewRow, context: Context) -> bool:
    """Whether a rollback without Talos postpones a row: it needs Talos, or must not run before the rows that do."""
    item = stored_items.from_data(row.item)
    return needs_talos(row, context) or (isinstance(item, (Step, Undo)) and items.step_of(item).needs_target)


def postponed(row: NewRow) -> NewRow:
    """The row without its own effect, which screens would take for a fact."""
    return replace(row, item={**row.item, "effect": POSTPONED})


def is_postponed(row: Row | NewRow) -> bool:
    return row.item.get("effect") == POSTPONED


def rows_to_complete(journal: Journal, subject_id: str) -> list[NewRow]:
    """The rows that the latest transition of a subject has postponed."""
    rows = [row for transition in journal.transitions(subject_id)[-1:] if transition.outcome == "done" for row in journal.rows(transition.id)]
    return [NewRow(row.name, stored_items.to_data(stored_items.from_data(row.item)), row.change, row.undoes) for row in rows if is_postponed(row)]


def _object(row: Row | NewRow, context: Context) -> Ref | None:
    item = stored_items.from_data(row.item)
    if row.change is not None:
        return row.change.ref
    try:
        return items.step_of(item).ref(context) if isinstance(item, (Step, Undo)) else None
    except Unreachable as error:
        if error.cluster != "target":
            raise
        return Ref("target", "", "", "")  # only Talos knows its name


# ---- a machine leaves a cluster that does not answer ----

_SILENCE = 120.0  # seconds; etcd chooses a new leader and the virtual address moves in less


@dataclass
class SilentTarget:
    """Lets a machine leave a Talos cluster that does not answer, after the operator has typed the name of the plan.

    The decision for one run of a transition. A repeated command looks and asks again.
    """

    context: Context
    operator: OperatorPrompt
    _is_given_up: bool = False

    def skips(self, step: Step, on_wait: Callable[[CheckResult, float], None]) -> bool:
        """Whether the rollback of a machine goes without this step. Raises an error if it would have to, and the operator does not agree."""
        context, node, plan = self.context, self.context.node, self.context.plan
        if not context.rolling_back or node is None or step.ref(context).system not in ("target", "talos"):
            return False
        if self._is_given_up:
            return True
        if repeat_until_final(context, lambda: ok(str(kube_of(context, "target").version())), _SILENCE, on_wait).passes:
            return False
        deleted = " Its VM is deleted, with its etcd data and its local volumes: clone the VM first if you need them."
        disk = deleted if node.new is not None else " Its Talos disk is kept."
        question = (
            f"Warning: the new cluster has not answered for {_SILENCE / 60:.0f} minutes. {node.name} can leave without it: its Pods are not moved, "
            f"and it stays a node and a member there, so the cluster may not work again without a restore of etcd.{disk}"
        )
        if not self.operator.can_answer(severe=True, name=plan.name):
            command = f"migrate rollback {arguments(context.subject)} --confirm {plan.name}"
            raise Usage("the new cluster does not answer", why=f"{question} To agree: {command}", hint=command)
        if not self.operator.confirm_typed(question, plan.name):
            raise Refused("the new cluster does not answer, and the answer was no")
        self._is_given_up = True
        return True


# ---- a cluster whose machines were all rolled back ----
# It will never answer again, so nothing is left to undo in it.


def target_has_ended(context: Context) -> bool:
    """Only a cluster that `migrate` has created can be known to have ended. A move of everything at once undoes nothing on Talos anyway."""
    return not context.plan.moves_at_once and "target" not in context.identity and talos_steps.has_lost_all_machines(context)


def ends_with_target(row: Row, context: Context) -> bool:
    """Whether a row needs Talos, or runs a command of the plan on it."""
    item = stored_items.from_data(row.item)
    commands = items.step_of(item).commands(row.change) if isinstance(item, (Step, Undo)) else ()
    return any("{target}" in word for command in commands for word in command.words) or needs_talos(row, context)
