"""The state machine of a task. Its checks are in its recipe, because each task has other ones."""

from __future__ import annotations

from portkey_migrate.moves.state_machines.lifecycle import Lifecycle, advance, back, jump, stay
from portkey_migrate.moves.state_machines.rules import (
    EVERY_MOVE_HAS_ENDED,
    K3S_IS_NOT_NEEDED,
    OPERATOR_AGREES,
    OPERATOR_CAN_ANSWER,
    PLAN_ALLOWS_IT,
    ROLLBACK_CAN_END,
    ROLLBACK_IS_SAFE,
    TALOS_CAN_BE_CHANGED,
    UNDOS_ARE_KNOWN,
    WINDOW_IS_OPEN,
)
from portkey_migrate.moves.state_machines.triggers import ABORT, COMPLETE, FINISH, RESET, RESOLVE, ROLLBACK, WAIVE

STATES = ("todo", "done")

TASK = Lifecycle(
    states=STATES,
    gates=("done",),
    arrows=(
        advance("todo", "done", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, WINDOW_IS_OPEN),
        advance("done", "done", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, WINDOW_IS_OPEN),  # its result has expired
        jump(FINISH, ("todo",), "done", EVERY_MOVE_HAS_ENDED, K3S_IS_NOT_NEEDED, OPERATOR_AGREES),  # only the task that this command adds
        back(ROLLBACK, STATES, "todo", UNDOS_ARE_KNOWN, *ROLLBACK_CAN_END, OPERATOR_AGREES, OPERATOR_CAN_ANSWER),
        back(ABORT, STATES, "todo", ROLLBACK_IS_SAFE, UNDOS_ARE_KNOWN),
        back(WAIVE, STATES, "todo", OPERATOR_AGREES, OPERATOR_CAN_ANSWER),
        back(RESET, STATES, "todo"),
        back(ABORT, ("done",), "done", ROLLBACK_IS_SAFE, UNDOS_ARE_KNOWN),  # its earlier result stays
        stay(COMPLETE, STATES, TALOS_CAN_BE_CHANGED, OPERATOR_CAN_ANSWER),
        stay(RESOLVE, STATES, OPERATOR_AGREES),
    ),
)
