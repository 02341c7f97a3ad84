"""Refuses a command that lacks a permission where `permissions-suffice` does not run: in a rollback, and between two gates."""

from collections.abc import Iterable
from contextlib import suppress

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, NoTarget, NotServed, Unreachable
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.items import Undo
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model.results import block
from portkey_migrate.core.steps import Step
from portkey_migrate.journal.rows import NewRow, Row
from portkey_migrate.moves.checks.permissions import APPLY_ROLES, Permission, by_kind, for_both_ways, needed_for, not_granted, permissions_suffice
from portkey_migrate.moves.recorded.stored_items import from_data


def require_for_rollback(context: Context, rows: Iterable[NewRow | Row]) -> None:
    """Refuses the rollback of an app that a missing permission would stop halfway. `rows`: those that it has yet to run."""
    if context.inventory is not None:
        calls = [*_calls_of_row(row, context) for row in rows]
        _require(context, {*needed_for(calls), *for_both_ways(context)}, f"migrate rollback {arguments(context.subject)}")


def require_for_unfinished_move(context: Context) -> None:
    """Refuses to continue the move of an app between two gates, where no entry check runs.

    A step that lacks a permission would begin an automatic rollback, which could lack one too. So this asks for both directions.
    """
    with suppress(Unreachable):  # some steps read a cluster to know their calls
        needed = {*needed_for(context.migration.planned_calls()), *for_both_ways(context)}
        _require(context, needed, f"migrate advance {arguments(context.subject)}")


def _require(context: Context, permissions: Iterable[Permission], command: str) -> None:
    """A cluster that does not answer is left to the steps, which wait for it or offer a way without it."""
    denied: list[Permission] = []
    for side, of_side in grouped((permission.side, permission) for permission in sorted(permissions)).items():
        if side in context.sides and side in context.identity:
            with suppress(Unreachable):
                denied += not_granted(context, of_side)
    if denied:
        result = block(f"missing permissions: {'; '.join(by_kind(denied))}", APPLY_ROLES)
        hint = Hint(command, "after that fix")
        raise Blocked(f"{permissions_suffice.id}: {result.message}", why=result.fix, hint=hint, check=permissions_suffice.id, result=result)


def _calls_of_row(row: NewRow | Row, context: Context) -> list[PlannedCall]:
    """An undo sends only its recorded call."""
    item = from_data(row.item)
    with suppress(NoTarget, NotServed, Unreachable):  # some steps read Talos to know their calls, and a rollback can do without Talos
        if isinstance(item, Step):
            return [PlannedCall(verb, ref) for verb, ref in item.possible_calls(context)]
        if isinstance(item, Undo) and row.change is not None:
            return [PlannedCall(verb, ref) for verb, ref in item.step.possible_calls(context) if verb == row.change.call]
    return []
