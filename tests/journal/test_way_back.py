"""Each row of the table that says whether an app can go back."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from portkey_migrate.core.model.results import ok
from portkey_migrate.core.model.shown_details import OldVolumes
from portkey_migrate.core.model.tasks import ADOPTED, ALL_AT_ONCE, STOPPED_NODE
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.journal.way_back import K3s, Way, way_back

NOW = datetime(2026, 11, 24, tzinfo=UTC)
APP = Subject("app", "notes", "committed", 1, "copy", since=NOW)


def answer(left="", erased="", places=None, *, is_closed=False, **of_app):
    """K3s has the machines a and b, which leave in this order."""
    method = STOPPED_NODE if "strategy" in of_app else "convert"
    nodes = [Subject("node", name, "joined" if name in left else "k3s", 1, method, since=NOW + timedelta(n)) for n, name in enumerate("ab", 1)]
    records = [] if places is None else [CheckRecord(APP.id, "rollback-is-possible", ok(details=OldVolumes(places)), NOW)]
    found = way_back(replace(APP, **of_app), records, K3s.of(nodes, {f"node/{name}" for name in erased}), is_closed=is_closed)
    return found.way, found.machine and found.machine.name


@pytest.mark.parametrize(
    ("facts", "way", "machine"),
    [
        ({}, Way.ALONE, None),
        ({"is_closed": True}, Way.CLOSED, None),
        ({"left": "a", "erased": "a", "places": ["b"]}, Way.ALONE, None),
        ({"left": "a", "places": ["a"]}, Way.AFTER_MACHINE, "a"),
        ({"left": "ab", "places": ["a"]}, Way.AFTER_MACHINE, "b"),
        ({"left": "ab", "erased": "a", "places": ["a"]}, Way.DESTROYED, "a"),
        ({"left": "ab", "erased": "b"}, Way.DESTROYED, "b"),
        ({"left": "a", "places": [""]}, Way.IF_VOLUMES_EXIST, None),
        ({"left": "a"}, Way.IF_VOLUMES_EXIST, None),
        ({"left": "a", "since": NOW + timedelta(5)}, Way.ALONE, None),
        ({"left": "a", "method": "handover"}, Way.ALONE, None),
        ({"method": ADOPTED}, Way.BY_HAND, None),
        ({"left": "ab", "method": ADOPTED}, Way.AFTER_MACHINE, "b"),
        ({"left": "ab", "places": ["a"], "strategy": ALL_AT_ONCE}, Way.WITH_ALL, None),
        ({"left": "a", "erased": "a", "strategy": ALL_AT_ONCE}, Way.DESTROYED, None),
    ],
)
def test_first_row_that_fits_decides(facts, way, machine):
    assert answer(**facts) == (way, machine)
