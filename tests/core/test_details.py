"""What a result carries beside its message comes back from the journal with its type."""

import json
from collections.abc import Sequence
from dataclasses import dataclass

from portkey_migrate.core.model.results import CheckResult, Details, NestedDetails, block, ok


@dataclass(frozen=True)
class Counts(Details):
    rows: int
    table: str | None = None


@dataclass(frozen=True)
class Tables(NestedDetails):
    tables: Sequence[Counts]


def stored(result):
    return CheckResult(result.verdict, json.loads(json.dumps(result.values)))


def test_details_are_stored_under_the_names_of_their_fields_beside_the_marks():
    result = ok(details=Counts(3), cluster="source")
    assert result.values == {"rows": 3, "cluster": "source"}
    assert Counts.of(stored(result)) == Counts(3)


def test_result_without_a_needed_field_has_no_details():
    assert Counts.of(None) is None
    assert Counts.of(CheckResult("ok", {"table": "users"})) is None


def test_nested_details_come_back_as_dataclasses():
    tables = Tables([Counts(3, "users")])
    assert Tables.of(stored(ok(details=tables))) == tables


def test_marks_keep_the_keys_of_stored_journals():
    result = block("", leftover="/store", retry_after=0.0, send_again=False)
    assert result.values == {"kept": "/store", "look-again": 0.0}
    assert (result.leftover, result.retry_after, result.send_again) == ("/store", 0.0, False)
