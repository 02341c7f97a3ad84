"""Each row of the table of the engine, with every value of the facts that the row leaves open."""

from itertools import product

import pytest

from portkey_migrate.moves.engine import next_action
from portkey_migrate.moves.engine.next_action import Action, LateRequest, Look

EITHER = (False, True)
LOOKS = [Look(*facts) for facts in product(("before", "after", "elsewhere"), EITHER, EITHER, LateRequest, EITHER)]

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


def decided_by(row, table, cases):
    return [case for case in cases if next(first for first in table if first[0].items() <= case._asdict().items()) is row]


@pytest.mark.parametrize("row", ACTIONS, ids=str)
def test_action_after_looking_at_an_object(row):
    assert {next_action.next_action(look) for look in decided_by(row, ACTIONS, LOOKS)} == {row[1]}


def test_table_beside_the_code_has_these_rows():
    assert [word for word in next_action.__doc__.split() if word in Action.__members__] == [action.name for _, action in ACTIONS]
