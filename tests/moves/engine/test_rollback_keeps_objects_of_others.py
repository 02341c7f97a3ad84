"""A rollback deletes only objects whose uids the move has recorded. It keeps other objects with the same names."""

import pytest

from portkey_migrate.core.model import Ref
from portkey_migrate.moves.control.transitions import Outcome
from tests.support.toy_moves import Harness, advance, rollback, run_until_done

A = Ref("source", "Thing", "", "a")
REQUESTS_TO_PREPARED = 3  # create a, create b, patch old


def replace_a(harness: Harness, **content: object) -> None:
    """Another owner deletes `a` and creates it again, with the same content unless `content` is given."""
    old_content = harness.toy.objects[A][0]
    harness.toy.objects[A] = (dict(content) if content else old_content, "900", "new-uid")


def replacement_exists(harness: Harness) -> bool:
    return A in harness.toy.objects and harness.toy.objects[A][2] == "new-uid"


def roll_back(harness: Harness) -> Outcome:
    return run_until_done(harness, rollback("planned"))


@pytest.mark.parametrize("content", [{}, {"by": "another team"}])
def test_rollback_keeps_and_reports_a_replaced_object(harness: Harness, content: dict[str, object]) -> None:
    run_until_done(harness, advance("prepared"))
    replace_a(harness, **content)
    outcome = roll_back(harness)
    assert (outcome.state, replacement_exists(harness)) == ("planned", True)
    assert [str(A) in line for line in outcome.lines] == [False, True]
    assert set(harness.toy.objects) == {A, Ref("source", "Thing", "", "old")}


def test_object_replaced_just_before_its_deletion_is_kept(harness: Harness) -> None:
    """The DELETE contains the recorded uid, so the system rejects it."""
    run_until_done(harness, advance("prepared"))
    harness.toy.before_send[harness.toy.sends + 2] = lambda: replace_a(harness)  # `old` and `b` are undone first
    assert roll_back(harness).state == "planned"
    assert replacement_exists(harness)


@pytest.mark.parametrize("fault", ["lost", "kill-after"])
def test_replaced_object_is_kept_if_its_uid_was_not_recorded(harness: Harness, fault: str) -> None:
    """The reply with the uid got lost. The rollback then looks for the move's key in the object, which the other one does not have."""
    harness.toy.faults = {0: fault, 1: "kill-before"}
    harness.run(advance("prepared"))
    replace_a(harness, by="another team")
    assert roll_back(harness).state == "planned"
    assert replacement_exists(harness)


@pytest.mark.parametrize("fault", ["lost", "late", "kill-before", "kill-after", "kill-late"])
@pytest.mark.parametrize("n", range(REQUESTS_TO_PREPARED - 1))
def test_resumed_rollback_keeps_a_replaced_object(harness: Harness, fault: str, n: int) -> None:
    run_until_done(harness, advance("prepared"))
    replace_a(harness)
    harness.toy.faults = {harness.toy.sends + n: fault}
    assert roll_back(harness).state == "planned"
    harness.toy.deliver_delayed()
    assert replacement_exists(harness)
    assert set(harness.toy.objects) == {A, Ref("source", "Thing", "", "old")}
