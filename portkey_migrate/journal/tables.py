"""The database schema: tables as SQLModel classes, and triggers that prevent changes to recorded data.

The engine reads and writes them with `statements.py`. The database itself checks all rows (STRICT, CHECK, foreign keys). The text of the schema is
sealed and compared, so a change of it is a new format.
"""

from functools import cache
from typing import ClassVar

from sqlalchemy import REAL, CheckConstraint, ForeignKeyConstraint, Index, MetaData, Text, text
from sqlalchemy.dialects import sqlite
from sqlalchemy.schema import CreateIndex, CreateTable
from sqlmodel import Field, SQLModel

from portkey_migrate.journal.rows import PINS_USED_BY

STRICT = {"sqlite_strict": True}


def _json(*columns: str) -> list[CheckConstraint]:
    # json_valid(NULL) is 0 in older versions of SQLite and NULL in newer ones.
    return [CheckConstraint(f"{column} IS NULL OR json_valid({column})", name=f"{column}_is_json") for column in columns]


class Table(SQLModel):
    """The base class of all tables."""

    metadata = MetaData()


class Meta(Table, table=True):
    """Metadata of the journal (lineage, environment, version), and the summary of the plan."""

    __tablename__: ClassVar[str] = "meta"
    __table_args__ = (STRICT,)

    name: str = Field(primary_key=True, sa_type=Text)
    value: str = Field(sa_type=Text)


class Lock(Table, table=True):
    """Who holds the lock, or held it last. It has one row."""

    __tablename__: ClassVar[str] = "lock"
    __table_args__ = (CheckConstraint("id = 1", name="one_row"), STRICT)

    id: int = Field(primary_key=True)
    who: str = Field(sa_type=Text)
    host: str = Field(sa_type=Text)
    pid: int
    since: str = Field(sa_type=Text)
    doing: str = Field(sa_type=Text)


class Pins(Table, table=True):
    """The two clusters that the operator has confirmed."""

    __tablename__: ClassVar[str] = "pins"
    __table_args__ = (STRICT,)

    role: str = Field(primary_key=True, sa_type=Text)
    uid: str = Field(sa_type=Text)
    ca_sha256: str = Field(sa_type=Text)
    at: str = Field(sa_type=Text)
    who: str = Field(sa_type=Text)
    context: str = Field(sa_type=Text)
    server: str = Field(sa_type=Text)
    version: str = Field(sa_type=Text)
    verified: int


class Subjects(Table, table=True):
    """Apps, nodes, tasks and phases with their current states."""

    __tablename__: ClassVar[str] = "subjects"
    __table_args__ = (
        Index("subjects_in_order", "position"),
        Index("subjects_by_state", "kind", "state", "serves"),
        STRICT,
    )

    kind: str = Field(primary_key=True, sa_type=Text)
    name: str = Field(primary_key=True, sa_type=Text)
    state: str = Field(sa_type=Text)
    version: int
    method: str = Field(sa_type=Text)
    phase: str = Field(sa_type=Text)
    position: int
    since: str | None = Field(sa_type=Text)
    gate: str = Field(sa_type=Text)
    soak_until: str | None = Field(sa_type=Text)
    outage: float = Field(sa_type=REAL)
    serves: str = Field(sa_type=Text)


class Transitions(Table, table=True):
    """Moves of a subject from one state to another, forward or in a rollback."""

    __tablename__: ClassVar[str] = "transitions"
    __table_args__ = (
        CheckConstraint("direction IN ('forward', 'back')", name="direction_is_known"),
        CheckConstraint("outcome IN ('done', 'rolled-back', 'blocked', 'parked')", name="outcome_is_known"),
        CheckConstraint("ended IS NULL OR outcome IN ('done', 'rolled-back', 'blocked')", name="ended_needs_an_outcome"),
        *_json("found", "guarantee"),
        # A subject has at most one unfinished transition, which the next command completes.
        Index("transitions_open", "subject", unique=True, sqlite_where=text("ended IS NULL")),
        Index("transitions_of_subject", "subject", "id"),
        STRICT,
    )

    id: int = Field(primary_key=True)
    subject: str = Field(sa_type=Text)
    leaves: str = Field(sa_type=Text)
    reaches: str = Field(sa_type=Text)
    direction: str = Field(sa_type=Text)
    method: str = Field(sa_type=Text)
    key: str = Field(sa_type=Text, unique=True)
    plan_hash: str = Field(sa_type=Text)
    tool_version: str = Field(sa_type=Text)
    found: str = Field(sa_type=Text)
    begun: str = Field(sa_type=Text)
    of: int | None = Field(foreign_key="transitions.id")
    by_itself: int
    why: str = Field(sa_type=Text)
    ended: str | None = Field(sa_type=Text)
    down_from: str | None = Field(sa_type=Text)
    down_to: str | None = Field(sa_type=Text)
    outcome: str | None = Field(sa_type=Text)
    error: str = Field(sa_type=Text)
    who: str = Field(sa_type=Text)
    guarantee: str = Field(sa_type=Text)
    version: int  # the subject's version when the transition began, to detect concurrent changes


class Rows(Table, table=True):
    """The items of a transition. All of them are recorded when it begins."""

    __tablename__: ClassVar[str] = "rows"
    __table_args__ = (
        ForeignKeyConstraint(["undoes_transition", "undoes_n"], ["rows.transition", "rows.n"]),
        CheckConstraint("attempt >= 0", name="attempts_are_counted"),
        CheckConstraint("attempt = 0 OR (change IS NOT NULL AND undo IS NOT NULL AND sent_at IS NOT NULL)", name="attempt_needs_an_undo"),
        *_json("item", "change", "undo", "result"),
        STRICT,
    )

    transition: int = Field(primary_key=True, foreign_key="transitions.id")
    n: int = Field(primary_key=True)
    name: str = Field(sa_type=Text)
    item: str = Field(sa_type=Text)
    change: str | None = Field(sa_type=Text)
    undo: str | None = Field(sa_type=Text)
    undoes_transition: int | None
    undoes_n: int | None
    attempt: int
    sent_at: str | None = Field(sa_type=Text)
    sent_under: str = Field(sa_type=Text)
    reply: str = Field(sa_type=Text)
    doubt_until: str | None = Field(sa_type=Text)
    result: str | None = Field(sa_type=Text)
    done_at: str | None = Field(sa_type=Text)


class Made(Table, table=True):
    """The uids of the objects that rows have created. A rollback deletes no others."""

    __tablename__: ClassVar[str] = "made"
    __table_args__ = (ForeignKeyConstraint(["transition", "n"], ["rows.transition", "rows.n"]), *_json("ref"), STRICT)

    transition: int = Field(primary_key=True)
    n: int = Field(primary_key=True)
    ref: str = Field(primary_key=True, sa_type=Text)
    uid: str = Field(primary_key=True, sa_type=Text)


class CheckResults(Table, table=True):
    """The results of entry checks, also of those that refused a transition."""

    __tablename__: ClassVar[str] = "check_results"
    __table_args__ = (
        *_json("result", "data"),
        Index("check_results_of_transition", "transition"),
        Index("check_results_of_subject", "subject", "id"),
        STRICT,
    )

    id: int = Field(primary_key=True)
    transition: int | None = Field(foreign_key="transitions.id")
    subject: str = Field(sa_type=Text)
    check: str = Field(sa_type=Text)
    verdict: str = Field(sa_type=Text)
    result: str = Field(sa_type=Text)
    cluster_uid: str = Field(sa_type=Text)
    at: str = Field(sa_type=Text)
    data: str = Field(sa_type=Text)


class RollbackRecipes(Table, table=True):
    """The rollback of a subject, as it was when this transition began. A transition that has the recipe of the one before it has no row."""

    __tablename__: ClassVar[str] = "rollback_recipes"
    __table_args__ = (*_json("recipe"), STRICT)

    transition: int = Field(primary_key=True, foreign_key="transitions.id")
    recipe: str = Field(sa_type=Text)


def _forbid(trigger: str, event: str, table: str, message: str, when: str = "") -> str:
    return f"CREATE TRIGGER {trigger} BEFORE {event} ON {table} {f'WHEN {when} ' if when else ''}BEGIN SELECT RAISE(ABORT, '{message}'); END"


def _changed(*columns: str) -> str:
    return " OR ".join(f'NEW."{column}" IS NOT OLD."{column}"' for column in columns)


def _overwritten(*columns: str) -> str:
    return " OR ".join(f'(OLD."{column}" IS NOT NULL AND NEW."{column}" IS NOT OLD."{column}")' for column in columns)


TRIGGERS = (
    *(
        _forbid(f"{t}_stay", "DELETE", t, f"rows of {t} cannot be deleted")
        for t in ("meta", "subjects", "transitions", "rows", "made", "check_results", "rollback_recipes")
    ),
    # The cluster that `migrate` creates can be rolled back before it serves an app.
    _forbid(
        "pins_stay",
        "DELETE",
        "pins",
        "rows of pins cannot be deleted",
        "OLD.role <> 'target' OR EXISTS (SELECT 1 FROM subjects WHERE serves = 'target')",
    ),
    _forbid("meta_identity", "UPDATE", "meta", "the identity of a journal cannot be changed", "OLD.name IN ('lineage', 'world', 'made', 'key')"),
    _forbid(
        "pins_once", "UPDATE", "pins", "a pin cannot be changed after a transition has used it", f"NEW.uid IS NOT OLD.uid AND EXISTS ({PINS_USED_BY})"
    ),
    _forbid("check_results_once", "UPDATE", "check_results", "the result of a check cannot be changed"),
    _forbid("rollback_recipes_once", "UPDATE", "rollback_recipes", "a rollback recipe cannot be changed"),
    _forbid("made_once", "UPDATE", "made", "the uid of a created object cannot be changed"),
    _forbid(
        "subjects_guarded",
        "UPDATE",
        "subjects",
        "a new state needs the next version",
        "NEW.state IS NOT OLD.state AND NEW.version <> OLD.version + 1",
    ),
    _forbid(
        "transitions_once",
        "UPDATE",
        "transitions",
        "the start and the end of a transition cannot be changed",
        _changed(
            "id",
            "subject",
            "leaves",
            "reaches",
            "direction",
            "method",
            "key",
            "plan_hash",
            "found",
            "begun",
            "of",
            "by_itself",
            "who",
            "guarantee",
            "version",
        )
        + " OR "
        + _overwritten("ended"),
    ),
    # A resumed step must not record a value that `migrate` has written itself as the original one.
    _forbid(
        "rows_once",
        "UPDATE",
        "rows",
        "change and undo cannot be changed",
        _changed("transition", "n", "name", "item", "undoes_transition", "undoes_n") + " OR " + _overwritten("change", "undo"),
    ),
    _forbid("rows_attempts", "UPDATE", "rows", "the number of attempts can only increase by 1", "NEW.attempt NOT IN (OLD.attempt, OLD.attempt + 1)"),
)


@cache
def schema() -> tuple[str, ...]:
    """The statements that create an empty journal, in order."""
    dialect = sqlite.dialect()
    tables = Table.metadata.sorted_tables
    made = [str(CreateTable(table).compile(dialect=dialect)) for table in tables]
    made += [str(CreateIndex(index).compile(dialect=dialect)) for table in tables for index in sorted(table.indexes, key=lambda i: str(i.name))]
    return (*made, *TRIGGERS)
