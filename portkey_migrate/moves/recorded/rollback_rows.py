"""Decides which states a rollback goes through, and turns recorded steps into its rows."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from portkey_migrate.apps.objects.namespace import MakeNamespace, delete_namespace
from portkey_migrate.core import items, recipes
from portkey_migrate.core.items import Item, Undo
from portkey_migrate.core.model import Entry, Inventory, Ref
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import OnRollback, Retry, Step
from portkey_migrate.journal.rows import NewRow, Row, Subject, Transition
from portkey_migrate.moves.earlier_releases.local_starts import with_local_starts
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import has_attempt
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.traffic.stand_ins.steps import RemoveStandIns

_IN_OLD_FOLDERS = "The current data is in the old directories."


def is_switchover(row: Row | NewRow) -> bool:
    """Whether new writes may land on the target from the first attempt of this row."""
    item = stored_items.from_data(row.item)
    return isinstance(item, Step) and item.switchover


def step_without_undo(rows: Iterable[Row]) -> str:
    """The name of an attempted step that cannot be undone, or ""."""
    steps = ((row, stored_items.from_data(row.item)) for row in rows if row.attempt)
    return next((row.name for row, item in steps if isinstance(item, Step) and item.on_rollback is OnRollback.IMPOSSIBLE), "")


def staying_steps(rows: Iterable[Row]) -> list[str]:
    """The names of attempted steps whose result a rollback leaves in place."""
    steps = ((row, stored_items.from_data(row.item)) for row in rows if row.attempt)
    return [row.name for row, item in steps if isinstance(item, Step) and item.on_rollback is OnRollback.STAYS]


def switchover_attempted(rows: Iterable[Row]) -> bool:
    """Whether the switchover was attempted."""
    return any(row.attempt and is_switchover(row) for row in rows)


def place_of_data(rows: Sequence[Row]) -> str:
    """Where the newest data is after these rows of a move. Users and callers on Talos reach the app there before the switchover."""
    if any(row.item.get("effect") == "stops:machine" for row in rows):
        return "The app was started on the other node, so new data may be there." if has_attempt(rows, "starts:machine") else _IN_OLD_FOLDERS
    if switchover_attempted(rows):
        return "The switchover was attempted, so new data may be on Talos."
    return "The app was started on Talos, so new data may be there." if has_attempt(rows, "starts:target") else "The current data is on K3s."


def states_to_roll_back_to(life: Lifecycle, subject: Subject, open_: Transition | None, to: str | None) -> Sequence[str]:
    """The states that a rollback goes through, in order. () if there is nothing to roll back."""
    if open_ is None and subject.state == life.first:
        return ()
    if not life.prepared:
        return (life.first,)
    if life.is_past_prepared(subject.state) or (open_ is not None and open_.leaves != life.first):
        return (life.prepared, life.first) if to == life.first else (life.prepared,)
    # A repeated `migrate rollback` must not delete the prepared objects. Only `--to` the first state does.
    return (life.first,) if to == life.first or (to is None and open_ is not None) else ()


def rollback_rows(
    method: Method,
    entry: Entry,
    inventory: Inventory | None,
    to_state: str,
    started_rows: Sequence[tuple[Transition, Row]],
    rows_of_others: Mapping[str, Sequence[Row]] | None = None,
    stand_ins: Sequence[Row] = (),
) -> tuple[list[NewRow], int | None]:
    """The rows of a rollback to `to_state`, without steps that were never begun, and the first transition that it undoes.

    `rows_of_others`: by shared step, the rows of other moves that have made its change. `stand_ins`: the rows of any move that this rollback
    undoes because it is the last one.
    """
    rows, others = {row.name: row for _, row in started_rows}, _with_stand_ins(rows_of_others or {}, stand_ins, started_rows)
    changes = {name: row.change for name, made in others.items() for row in made if row.change is not None}
    changes |= {name: row.change for name, row in rows.items() if row.change is not None}
    out: list[NewRow] = []
    back = _with_removal(method.back(entry, inventory).get(to_state, ()), stand_ins)  # a repeated task can have nothing to undo
    for item in recipes.applicable(with_local_starts(back, inventory), changes, switchover_attempted=switchover_attempted(rows.values())):
        if isinstance(item, Undo) and item.step.retry is Retry.AND_OUTWAIT and _is_deleted(rows[item.step.name], rows.values()):
            continue
        if isinstance(item, Undo):
            out += _undos_of(item, [*_rows_of(item.step.name, started_rows), *others.get(item.step.name, ())])
        else:
            out.append(NewRow(item.name, stored_items.to_data(item)))
    return out, min((transition.id for transition, _ in started_rows), default=None)


def _is_deleted(made: Row, rows: Iterable[Row]) -> bool:
    """Whether a later step of the same transition has deleted the object of a row. A command for it in the runbook would fail."""
    later = (row.change for row in rows if row.transition == made.transition and row.n > made.n and row.done_at is not None)
    return any(change is not None and change.after is None and change.ref == _object(made) for change in later)


def _with_stand_ins(
    rows_of_others: Mapping[str, Sequence[Row]], stand_ins: Sequence[Row], started_rows: Sequence[tuple[Transition, Row]]
) -> Mapping[str, Sequence[Row]]:
    known = {(row.transition, row.n) for row in chain((row for _, row in started_rows), *rows_of_others.values())}
    out = {name: [*rows] for name, rows in rows_of_others.items()}
    for row in (row for row in stand_ins if (row.transition, row.n) not in known):
        out.setdefault(row.name, []).append(row)
    return out


def _with_removal(back: Sequence[Item], stand_ins: Sequence[Row]) -> list[Item]:
    """Puts the undos of the stand-ins in the place of `RemoveStandIns`. The recipe itself deletes the namespaces of its own app."""
    own = {item.step.name for item in back if isinstance(item, Undo)}
    steps = {row.name: step for row in stand_ins if row.name not in own and isinstance(step := stored_items.from_data(row.item), Step)}.values()
    removal = items.undo(step for step in steps if not isinstance(step, MakeNamespace))
    removal += [item for step in steps if isinstance(step, MakeNamespace) for item in delete_namespace(step.namespace)]
    return [part for item in back for part in (removal if isinstance(item, RemoveStandIns) else [item])]


def _rows_of(step: str, started_rows: Sequence[tuple[Transition, Row]]) -> list[Row]:
    """The newest row of a step. A task that was done again has one object for each time, so its older rows count too."""
    rows = [row for _, row in reversed(started_rows) if row.name == step]
    return [row for row in rows if row is rows[0] or (row.change is not None and _object(row) != _object(rows[0]))]


def _undos_of(item: Undo, changed: Iterable[Row]) -> list[NewRow]:
    """One row for each change that undoes the step, the latest first. An object is deleted last, because a later move can overtake an earlier one."""
    rows = sorted(changed, key=lambda row: (row.change is not None and row.change.call == "create", -row.transition))
    undos = [(row, change) for row in rows for change in row.undo]
    names = [f"{item.name}#{n}" for n in range(1, len(undos) + 1)] if len(undos) > 1 else [item.name]
    return [NewRow(name, stored_items.to_data(item), change, (row.transition, row.n)) for name, (row, change) in zip(names, undos, strict=False)]


def _object(row: Row) -> Ref | None:
    return row.change.ref if row.change is not None else None
