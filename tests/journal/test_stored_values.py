"""Values that are stored in the journal are read back unchanged. Equal values give equal bytes."""

import sqlite3
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.journal import rows
from portkey_migrate.journal.rows import CheckRecord, Pin, Row, Subject, Transition, change_text, result_text, undo_text, when
from portkey_migrate.journal.stored_texts import read_fixes
from portkey_migrate.journal.tables import Table, schema

TEXTS = st.text(max_size=12)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**63) | st.floats(allow_nan=False, allow_infinity=False) | TEXTS,
    lambda nested: st.lists(nested, max_size=3) | st.dictionaries(TEXTS, nested, max_size=3),
    max_leaves=8,
)
FIELDS = st.dictionaries(TEXTS, VALUES, max_size=4)
REFS = st.builds(Ref, TEXTS, TEXTS, TEXTS, TEXTS)
CHANGES = st.builds(Change, REFS, st.none() | FIELDS, st.none() | FIELDS, FIELDS)
CHECK_RESULTS = st.builds(
    CheckResult, st.sampled_from(["ok", "warn", "block", "skip", "unknown", "not-yet"]), FIELDS, TEXTS, TEXTS.map(read_fixes), st.none() | REFS, TEXTS
)


def stored(row: Any, **texts: str | None) -> Any:
    """A row as it is read from the database, with these texts in its columns."""
    required = {"transition": 1, "n": 1, "name": "a", "item": "{}", "kind": "app", "state": "planned", "version": 0}
    return rows.from_cells(row, [{**required, **texts}.get(name) for name in rows.column_names(row)])


@given(CHANGES)
def test_change_is_read_back_unchanged(change: Change) -> None:
    """None, an empty object and an absent one are different values."""
    assert stored(Row, change=change_text(change)).change == change


@given(st.lists(CHANGES, max_size=3))
def test_undo_is_read_back_unchanged(undo: list[Change]) -> None:
    """Its changes keep their order."""
    assert stored(Row, undo=undo_text(undo)).undo == tuple(undo)


@given(CHECK_RESULTS)
def test_check_result_is_read_back_unchanged(result: CheckResult) -> None:
    assert stored(Row, result=result_text(result)).result == result


@given(FIELDS)
def test_order_of_fields_does_not_change_the_bytes(fields: Mapping[str, Any]) -> None:
    """A rehearsal that is repeated with the same seed gives the same journal."""
    assert rows.text(fields) == rows.text(dict(reversed(list(fields.items()))))


@given(st.datetimes(timezones=st.just(UTC)), st.datetimes(timezones=st.just(UTC)))
def test_times_sort_like_their_texts(one: datetime, other: datetime) -> None:
    """The index is over the texts."""
    assert stored(Subject, since=when(one)).since == one
    assert (one < other) == (str(when(one)) < str(when(other)))


def test_time_is_stored_in_utc() -> None:
    local_time = datetime(2026, 11, 24, 14, 0, tzinfo=timezone(timedelta(hours=2)))
    assert when(local_time) == "2026-11-24T12:00:00.000000+00:00"


@pytest.mark.parametrize(
    ("value", "read"), [(datetime(2026, 11, 24, tzinfo=UTC), "2026-11-24T00:00:00+00:00"), (frozenset({"b", "a"}), ["a", "b"]), (("a", 1), ["a", 1])]
)
def test_check_result_can_contain_times_and_sets(value: object, read: object) -> None:
    """They are read back as texts and as sorted lists."""
    assert stored(Row, result=result_text(ok(value=value))).result.values == {"value": read}


@pytest.mark.parametrize("value", [float("nan"), object(), b"bytes"])
def test_value_that_json_does_not_support_is_an_error(value: object) -> None:
    """With a default value instead, a resumed move could continue with wrong data."""
    with pytest.raises((TypeError, ValueError)):
        rows.text({"value": value})


def test_tables_are_strict() -> None:
    db = sqlite3.connect(":memory:")
    for statement in schema():
        db.execute(statement)
    tables = {name: strict for _, name, kind, _, _, strict in db.execute("PRAGMA table_list") if kind == "table" and not name.startswith("sqlite_")}
    assert {"meta", "lock", "pins", "subjects", "transitions", "rows", "made", "rollback_recipes", "check_results"} == set(tables)
    assert {1} == set(tables.values())
    db.close()


@pytest.mark.parametrize(
    ("row", "only_stored"), [(Pin, set()), (Subject, set()), (Transition, {"version"}), (Row, set()), (CheckRecord, {"id", "verdict"})]
)
def test_screens_read_the_columns_that_are_declared(row, only_stored):
    assert set(rows.column_names(row)) == set(Table.metadata.tables[row.table].columns.keys()) - only_stored
