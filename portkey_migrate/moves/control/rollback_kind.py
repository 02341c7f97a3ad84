"""Decides which rollback `migrate rollback` runs first. `transitions.py` collects the facts and fires the trigger; this module has no effects.

A waiver is an option such as `--talos-is-off`, with which the operator gives something up. The first row that fits decides:

    facts                                                      kind       what happens (`triggers/back.py`)
    rows were postponed, and Talos is stated to be still off   POSTPONED  nothing can run yet
    rows were postponed                                        COMPLETE   `Complete` runs them
    the open rollback has this waiver, and it can do no more   RESUME     `ResumeRollback` continues it
    the waiver changes a row that is still to run              WAIVE      `Waive` replaces the open rollback, or begins one
    a rollback is open                                         RESUME     `ResumeRollback` continues it
    none of these                                              NEW        `Rollback` checks, asks and begins
"""

from enum import Enum, auto
from typing import NamedTuple


class RollbackKind(Enum):
    POSTPONED = auto()
    COMPLETE = auto()
    WAIVE = auto()
    RESUME = auto()
    NEW = auto()


class RollbackFacts(NamedTuple):
    """The facts of the table above."""

    has_postponed_rows: bool = False
    talos_is_still_off: bool = False
    waiver_is_repeated: bool = False
    waiver_changes_a_row: bool = False
    is_open: bool = False


def rollback_kind(facts: RollbackFacts) -> RollbackKind:
    if facts.has_postponed_rows:
        return RollbackKind.POSTPONED if facts.talos_is_still_off else RollbackKind.COMPLETE
    if facts.waiver_changes_a_row and not facts.waiver_is_repeated:
        return RollbackKind.WAIVE
    return RollbackKind.RESUME if facts.is_open else RollbackKind.NEW
