"""The triggers other than `advance`. docs/reference/state-machines.md says what fires each."""

from typing import Final

ROLLBACK: Final = "rollback"
ABORT: Final = "abort"
GIVE_UP: Final = "give-up"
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
