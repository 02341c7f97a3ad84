"""The state machine of a phase."""

from typing import Final

from portkey_migrate.moves.state_machines.lifecycle import Lifecycle, advance, back
from portkey_migrate.moves.state_machines.triggers import REOPEN, RESET, ROLLBACK

PENDING: Final = "pending"
OPEN: Final = "open"
SOAKING: Final = "soaking"
CLOSED: Final = "closed"
STATES = (PENDING, OPEN, SOAKING, CLOSED)

PHASE = Lifecycle(
    states=STATES,
    gates=(CLOSED,),
    arrows=(
        advance(PENDING, OPEN, "needs-are-met"),
        advance(OPEN, SOAKING, "done-when-holds"),
        advance(SOAKING, CLOSED, "soak-is-over"),
        back(ROLLBACK, STATES, PENDING, "nobody-needs-it", "operator-agrees"),
        back(RESET, STATES, PENDING),
        back(REOPEN, (SOAKING, CLOSED), OPEN),
    ),
)
