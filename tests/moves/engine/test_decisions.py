"""Each row of the two tables of the engine, with every value of the facts that the row leaves open."""

from itertools import product

import pytest

from portkey_migrate.moves.control import rollback_kind
from portkey_migrate.moves.control.rollback_kind import RollbackFacts, RollbackKind
from portkey_migrate.moves.engine import next_action
from portkey_migrate.moves.engine.next_action import Action, LateRequest, Look

EITHER = (False, True)
LOOKS = [Look(*facts) for facts in product(("before", "after", "elsewhere"), EITHER, EITHER, LateRequest, EITHER)]
ROLLBACKS = [RollbackFacts(*facts) for facts in product(EITHER, repeat=len(RollbackFacts._fields))]

ACTIONS = [
    ({"may_have_done_a_part": True}, Action.SEND),
    ({"found": "before"}, Action.SEND),
    ({"found": "elsewhere", "may_replace": True}, Action.SEND),
    ({"found": "elsewhere"}, Action.CHANGED_BY_OTHERS),
    ({"found": "after", "late_request": LateRequest.STOPPED_BY_TIME}, Action.WAIT),
    ({"found": "after", "late_request": LateRequest.STOPPED_BY_VERSION}, Action.MARK),
    ({"found": "after", "wants_mark": True}, Action.MARK),
    ({"found": "after"}, Action.DONE),
]
KINDS = [
    ({"has_postponed_rows": True, "talos_is_still_off": True}, RollbackKind.POSTPONED),
    ({"has_postponed_rows": True}, RollbackKind.COMPLETE),
    ({"is_open": True, "waiver_is_repeated": True}, RollbackKind.RESUME),
    ({"waiver_changes_a_row": True, "waiver_is_repeated": False}, RollbackKind.WAIVE),
    ({"is_open": True}, RollbackKind.RESUME),
    ({}, RollbackKind.NEW),
]


def decided_by(row, table, cases):
    return [case for case in cases if next(first for first in table if first[0].items() <= case._asdict().items()) is row]


@pytest.mark.parametrize("row", ACTIONS, ids=str)
def test_action_after_looking_at_an_object(row):
    assert {next_action.next_action(look) for look in decided_by(row, ACTIONS, LOOKS)} == {row[1]}


@pytest.mark.parametrize("row", KINDS, ids=str)
def test_kind_of_rollback(row):
    assert {rollback_kind.rollback_kind(facts) for facts in decided_by(row, KINDS, ROLLBACKS)} == {row[1]}


@pytest.mark.parametrize(("module", "answers", "table"), [(next_action, Action, ACTIONS), (rollback_kind, RollbackKind, KINDS)])
def test_table_beside_the_code_has_these_rows(module, answers, table):
    assert [word for word in module.__doc__.split() if word in answers.__members__] == [answer.name for _, answer in table]
