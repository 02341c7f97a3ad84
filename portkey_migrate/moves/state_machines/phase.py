"""The state machine of a phase."""

from __future__ import annotations

from typing import Final

from portkey_migrate.moves.state_machines.lifecycle import Lifecycle, advance, back
from portkey_migrate.moves.state_machines.rules import (
    DONE_WHEN_HOLDS,
    K3S_HAS_NOT_ENDED,
    NEEDS_ARE_MET,
    NOBODY_NEEDS_IT,
    OPERATOR_AGREES,
    SOAK_IS_OVER,
)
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
        advance(PENDING, OPEN, NEEDS_ARE_MET),
        advance(OPEN, SOAKING, DONE_WHEN_HOLDS),
        advance(SOAKING, CLOSED, SOAK_IS_OVER),
        back(ROLLBACK, STATES, PENDING, NOBODY_NEEDS_IT, OPERATOR_AGREES),
        back(RESET, STATES, PENDING),
        back(REOPEN, (SOAKING, CLOSED), OPEN, K3S_HAS_NOT_ENDED),
    ),
)
