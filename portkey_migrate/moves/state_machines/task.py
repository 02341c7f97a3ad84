"""The state machine of a task. Its checks are in its recipe, because each task has other ones."""

from portkey_migrate.moves.state_machines.lifecycle import PLAN_ALLOWS_IT, ROLLBACK_CAN_END, Lifecycle, advance, back, jump, repeat, stay
from portkey_migrate.moves.state_machines.triggers import ABORT, COMPLETE, FINISH, GIVE_UP, RESET, RESOLVE, ROLLBACK, WAIVE

STATES = ("todo", "done")

TASK = Lifecycle(
    states=STATES,
    gates=("done",),
    arrows=(
        advance("todo", "done", *PLAN_ALLOWS_IT, "operator-can-answer", "window-is-open"),
        advance("done", "done", *PLAN_ALLOWS_IT, "operator-can-answer", "window-is-open"),  # its result has expired
        repeat(("todo",), "done"),  # its commands have failed, and were corrected
        jump(FINISH, ("todo",), "done", "every-move-has-ended", "k3s-is-not-needed", "operator-agrees"),  # only the task that this command adds
        back(ROLLBACK, STATES, "todo", "undos-are-known", *ROLLBACK_CAN_END, "operator-agrees", "operator-can-answer"),
        back(ABORT, STATES, "todo", "rollback-is-safe", "undos-are-known"),
        back(WAIVE, STATES, "todo", "operator-agrees", "operator-can-answer"),
        back(RESET, STATES, "todo"),
        back(ABORT, ("done",), "done", "rollback-is-safe", "undos-are-known"),  # its earlier result stays
        stay(COMPLETE, STATES, "talos-can-be-changed", "operator-can-answer"),
        stay(RESOLVE, STATES, "operator-agrees"),
    ),
)

#: A task that takes local volumes to another machine. Its result does not expire. Its rollback runs the checks of the way there.
RELOCATION = TASK._replace(
    arrows=(
        advance(
            "todo", "done", *PLAN_ALLOWS_IT, "operator-can-answer", "window-is-open",
            checks=("permissions-suffice", "restarted-pods-lose-no-data", "volumes-can-change-machines"),
        ),
        back(ROLLBACK, STATES, "todo", "nobody-needs-it", "rollback-is-safe", "operator-agrees"),
        back(ABORT, STATES, "todo", "rollback-is-safe"),
        back(ABORT, ("done",), "done"),  # its rollback has failed, and the app keeps its directories
        back(GIVE_UP, STATES, "todo", "operator-agrees"),
        back(GIVE_UP, STATES, "done", "operator-agrees"),
        stay(RESOLVE, STATES, "operator-agrees"),
    ),
)  # fmt: skip
