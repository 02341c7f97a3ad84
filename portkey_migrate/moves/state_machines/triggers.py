"""The triggers other than `advance`, and what fires them."""

from __future__ import annotations

from typing import Final

from portkey_migrate.moves.state_machines.lifecycle import ADVANCE

ROLLBACK: Final = "rollback"
ABORT: Final = "abort"
WAIVE: Final = "waive"
COMPLETE: Final = "complete"
CONTINUE: Final = "continue"
RESOLVE: Final = "resolve"
REOPEN: Final = "reopen"
RESET: Final = "reset"
ADOPT: Final = "adopt"
FORGET: Final = "forget"
FINISH: Final = "finish"
#: They lead forward, each with a command of its own.
JUMPS: Final = (ADOPT, FORGET, FINISH)

FIRED_BY: Final = {
    ADVANCE: "`migrate advance`",
    ROLLBACK: "`migrate rollback KIND NAME`",
    ABORT: "a failure before the switchover: the automatic rollback",
    WAIVE: "`migrate rollback KIND NAME` with `--talos-is-off`, `--without-copy` or `--overwrite`",
    COMPLETE: "`migrate rollback KIND NAME`, for the steps that were postponed while Talos was off",
    CONTINUE: "`migrate advance`, if the operator has begun a rollback with the runbook",
    RESOLVE: "`migrate resolve ROW --as done`",
    REOPEN: "the rollback of an item of the phase",
    RESET: "`migrate pin --replace`, or the rollback of the last app that had stopped together with all others",
    ADOPT: "`migrate adopt app NAME`",
    FORGET: "`migrate forget app NAME`",
    FINISH: "`migrate finish`",
}
