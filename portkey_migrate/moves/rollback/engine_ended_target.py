"""A new cluster whose machines were all rolled back. It will never answer again, so nothing is left to undo in it."""

from __future__ import annotations

from portkey_migrate.core import items
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Undo
from portkey_migrate.core.steps import Step
from portkey_migrate.journal.rows import Row
from portkey_migrate.machines.talos import tasks_bootstrap
from portkey_migrate.moves import stored_items
from portkey_migrate.moves.rollback.without_talos import needs_talos


def target_has_ended(context: Context) -> bool:
    """Only a cluster that `migrate` has created can be known to have ended. A move of everything at once undoes nothing on Talos anyway."""
    plan = context.plan
    return plan is not None and plan.all_at_once is None and "target" not in context.identity and tasks_bootstrap.has_lost_all_machines(plan, context)


def ends_with_target(row: Row, context: Context) -> bool:
    """Whether a row needs Talos, or runs a command of the plan on it."""
    item = stored_items.from_data(row.item)
    commands = items.step_of(item).commands(row.change) if isinstance(item, (Step, Undo)) else ()
    return any("{target}" in word for command in commands for word in command.words) or needs_talos(row, context)
