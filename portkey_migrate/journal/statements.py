"""The statements with which the engine reads and writes the tables of `tables.py`.

They are built once, because building one takes longer than running it. The parameters of an INSERT or UPDATE that are named like a column are
written to that column. Those that select a row begin with `its_`.
"""

from typing import Any, Final

from sqlalchemy import ColumnElement, Integer, Select
from sqlalchemy.dialects import sqlite
from sqlmodel import and_, bindparam, case, cast, col, delete, func, insert, or_, select, text, update

from portkey_migrate.journal.rows import PINS_USED_BY, AnyRow, CheckRecord, Pin, Row, Subject, Transition, column_names
from portkey_migrate.journal.tables import CheckResults, Lock, Made, Meta, Pins, RollbackRecipes, Rows, Subjects, Table, Transitions


def _select(table: type[Table], row: type[AnyRow]) -> Select[Any]:
    """The cells of which `rows.from_cells` makes a `row`."""
    statement: Select[Any] = select(*(getattr(table, name) for name in column_names(row)))
    return statement


def _its(*columns: Any) -> ColumnElement[bool]:
    """Selects the rows in which each column has the value of its parameter: `its_n` for the column `n`."""
    return and_(*(column == bindparam(f"its_{column.key}") for column in columns))


def _once(column: Any) -> ColumnElement[Any]:
    """Writes the parameter only if the column is empty."""
    return func.coalesce(column, bindparam(column.key))


def _if_given(column: Any) -> ColumnElement[Any]:
    """Keeps the column if the parameter is None."""
    return func.coalesce(bindparam(column.key), column)


# ---- meta and lock ----

#: After a restore: the subjects that were not compared with the clusters yet, and the last id that a new transition must not get.
UNRESTORED, SKIPPED_IDS = "unrestored", "skipped-ids"
SET_META: Final = sqlite.insert(Meta).on_conflict_do_update(index_elements=["name"], set_={"value": sqlite.insert(Meta).excluded.value})
META: Final = select(Meta.name, Meta.value)
META_VALUE: Final = select(Meta.value).where(_its(Meta.name))
_TAKEOVERS = select(cast(col(Meta.value), Integer)).where(Meta.name == "takeovers")
_PARTS_OF_POSITION = _TAKEOVERS, select(func.sum(Rows.attempt)), select(func.max(Transitions.id))
POSITION: Final = select(*(func.coalesce(part.scalar_subquery(), 0) for part in _PARTS_OF_POSITION))
TAKE_LOCK: Final = insert(Lock).prefix_with("OR REPLACE").values(id=1, doing="")
UPDATE_LOCK: Final = update(Lock).where(col(Lock.id) == 1)

# ---- pins ----

PINS: Final = _select(Pins, Pin).order_by(Pins.role)
FIRST_USER_OF_PINS: Final = text(PINS_USED_BY)  # a trigger contains the same text
ADD_PIN: Final = insert(Pins)
UPDATE_PIN: Final = update(Pins).where(_its(Pins.role))
DELETE_PIN: Final = delete(Pins).where(_its(Pins.role))

# ---- subjects ----

_SUBJECT = _its(Subjects.kind, Subjects.name)
SUBJECT: Final = _select(Subjects, Subject).where(_SUBJECT)
SUBJECTS: Final = _select(Subjects, Subject).order_by(col(Subjects.position) < 0, col(Subjects.position), Subjects.kind, Subjects.name)
PLACES_IN_PLAN: Final = select(Subjects.kind, Subjects.name).add_columns(
    *map(col, (Subjects.method, Subjects.phase, Subjects.position, Subjects.outage))
)
ADD_SUBJECT: Final = sqlite.insert(Subjects).values(version=0, gate="", serves="").on_conflict_do_nothing()
UPDATE_SUBJECT: Final = update(Subjects).where(_SUBJECT)
SET_STATE: Final = UPDATE_SUBJECT.where(_its(Subjects.version)).values(version=Subjects.version + 1)
UPDATE_SUBJECT_OF_TRANSITION: Final = update(Subjects).where(
    col(Subjects.kind) + "/" + Subjects.name == select(Transitions.subject).where(_its(Transitions.id)).scalar_subquery()
)

# ---- transitions ----

_IS_OPEN = col(Transitions.ended).is_(None)
_TRANSITIONS = _select(Transitions, Transition).order_by(col(Transitions.id))
TRANSITIONS: Final = _TRANSITIONS.where(_its(Transitions.subject))
OPEN_TRANSITION: Final = _select(Transitions, Transition).where(_its(Transitions.subject), _IS_OPEN)
OPEN_TRANSITIONS: Final = _TRANSITIONS.where(_IS_OPEN)
SUBJECT_AND_VERSION: Final = select(Transitions.subject, Transitions.version).where(_its(Transitions.id))
_USED_IDS = select(func.max(Transitions.id)), select(cast(col(Meta.value), Integer)).where(Meta.name == SKIPPED_IDS)
NEXT_TRANSITION_ID: Final = select(func.max(*(func.coalesce(used.scalar_subquery(), 0) for used in _USED_IDS)) + 1)
ADD_TRANSITION: Final = insert(Transitions)
UPDATE_TRANSITION: Final = update(Transitions).where(_its(Transitions.id))
UPDATE_OPEN_TRANSITION: Final = UPDATE_TRANSITION.where(_IS_OPEN)
START_OUTAGE: Final = UPDATE_TRANSITION.values(down_from=_once(Transitions.down_from), down_to=None)
END_AS_ROLLED_BACK: Final = (
    update(Transitions)
    .where(_its(Transitions.subject), _IS_OPEN)
    .values(outcome="rolled-back", error=case((col(Transitions.error) == "", bindparam("error")), else_=Transitions.error))
)

# ---- rollback recipes ----

NEWEST_RECIPE: Final = select(RollbackRecipes.recipe).join(Transitions).where(_its(Transitions.subject)).order_by(col(Transitions.id).desc()).limit(1)
SUBJECTS_WITHOUT_RECIPE: Final = (
    select(Transitions.subject).outerjoin(RollbackRecipes).group_by(Transitions.subject).having(func.count(col(RollbackRecipes.recipe)) == 0)
)
ADD_RECIPE: Final = insert(RollbackRecipes)

# ---- rows ----

_ROW = _its(Rows.transition, Rows.n)
_UPDATE_ATTEMPT = update(Rows).where(_ROW, _its(Rows.attempt))
ROW: Final = _select(Rows, Row).where(_ROW)
ROWS: Final = _select(Rows, Row).where(_its(Rows.transition)).order_by(col(Rows.n))
_NAMES = select(func.json_each(bindparam("its_names")).table_valued("value").c.value)
_CHANGES_A_NAME = or_(func.json_extract(Rows.change, "$.ref[2]").in_(_NAMES), func.json_extract(Rows.change, "$.ref[3]").in_(_NAMES))
SUBJECTS_THAT_CHANGE_A_NAME: Final = SUBJECTS.where(
    (col(Subjects.kind) + "/" + Subjects.name).in_(
        select(Transitions.subject).join(Rows, col(Rows.transition) == Transitions.id).where(_CHANGES_A_NAME)
    )
)
ADD_ROW: Final = insert(Rows).values(attempt=0, sent_under="", reply="")
NEXT_ATTEMPT: Final = _UPDATE_ATTEMPT.values(
    attempt=Rows.attempt + 1, reply="", doubt_until=_if_given(Rows.doubt_until), change=_once(Rows.change), undo=_once(Rows.undo)
)
SET_REPLY: Final = _UPDATE_ATTEMPT.values(doubt_until=_if_given(Rows.doubt_until))
SET_DONE: Final = _UPDATE_ATTEMPT.values(change=_once(Rows.change), undo=_once(Rows.undo))
RESOLVE: Final = update(Rows).where(_ROW, col(Rows.attempt) > 0, col(Rows.done_at).is_(None)).values(doubt_until=None)

# ---- created objects and entry checks ----

CREATED_UIDS: Final = select(Made.n, Made.ref, Made.uid).where(_its(Made.transition)).order_by(col(Made.n), Made.ref, Made.uid)
ADD_CREATED_UID: Final = insert(Made)
CHECK_RECORDS: Final = _select(CheckResults, CheckRecord).where(_its(CheckResults.subject)).order_by(col(CheckResults.id))
RECORDS_OF_A_CHECK: Final = CHECK_RECORDS.where(_its(CheckResults.check))
ADD_CHECK_RECORD: Final = insert(CheckResults)
