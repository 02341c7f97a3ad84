"""The journal records the uids of the objects that steps create. A rollback deletes no others."""

import sqlite3
from collections.abc import Callable

import pytest

from portkey_migrate.core.model import Ref
from portkey_migrate.journal.rows import Transition
from portkey_migrate.journal.writer import Journal

Begin = Callable[..., Transition]
FENCE = Ref("target", "ResourceQuota", "a", "pm-fence")


def test_recorded_uids_are_available_to_the_next_command(journal: Journal, open_journal: Callable[..., Journal], begin: Begin) -> None:
    """Recording a uid again changes nothing."""
    move = begin(journal).id
    for uid in ("u-1", "u-1", "u-2"):
        journal.record_uid(move, 1, FENCE, uid)
    assert journal.created_uids(move) == {(1, FENCE): ("u-1", "u-2")}
    journal.close()
    reopened = open_journal()
    assert reopened.created_uids(move) == {(1, FENCE): ("u-1", "u-2")}
    reopened.record_uid(move, 1, FENCE, "u-1")
    reopened.flush()


@pytest.mark.parametrize("statement", ["UPDATE made SET uid = 'other'", "DELETE FROM made"])
def test_recorded_uids_cannot_be_changed(journal: Journal, begin: Begin, statement: str) -> None:
    """The triggers also stop other programs."""
    journal.record_uid(begin(journal).id, 1, FENCE, "u-1")
    journal.flush()
    with pytest.raises(sqlite3.IntegrityError):
        journal._commits.db.execute(statement)
