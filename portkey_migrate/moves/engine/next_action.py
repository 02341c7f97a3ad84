"""Decides what to do after looking at the object of a step. `sender.py` collects the facts and acts on the answer; this module has no effects.

A first attempt, a retry after a lost reply, a resume after a crash and an undo all come here. So a change is never sent because a reply was missing,
but only because the object lacks it. The first row that fits decides:

    the object has     and                                               action
    anything           a failed attempt may have done an unseen part     SEND
    its old values                                                       SEND
    other values       the step may replace them                         SEND
    other values                                                         CHANGED_BY_OTHERS
    its new values     only time can stop a late request                 WAIT
    its new values     a new version stops a late request                MARK
    its new values     the step wants to mark what others have done      MARK
    its new values                                                       DONE

A late request concerns an undo. Say that "scale to 0" got no reply, and the rollback finds one replica, which is what it wants. The request may still
land, and stop the app after the rollback has ended. It names the version of the object, so any other write makes the API server refuse it.
"""

from enum import Enum, auto
from typing import Literal, NamedTuple


class Action(Enum):
    SEND = auto()
    MARK = auto()  # send only an annotation, which gives the object a new version
    WAIT = auto()  # until the late request has expired, and look again
    DONE = auto()
    CHANGED_BY_OTHERS = auto()


class LateRequest(Enum):
    """Whether a request of the step that is being undone can still land."""

    NONE = auto()
    STOPPED_BY_VERSION = auto()
    STOPPED_BY_TIME = auto()  # the object is gone, was replaced or is not in Kubernetes


class Look(NamedTuple):
    """The facts of the table above."""

    found: Literal["before", "after", "elsewhere"]  # old, new or other values
    may_have_done_a_part: bool = False
    may_replace: bool = False
    late_request: LateRequest = LateRequest.NONE
    wants_mark: bool = False


def next_action(look: Look) -> Action:
    if look.may_have_done_a_part or look.found == "before":
        return Action.SEND
    if look.found == "elsewhere":
        return Action.SEND if look.may_replace else Action.CHANGED_BY_OTHERS
    if look.late_request is LateRequest.STOPPED_BY_TIME:
        return Action.WAIT
    return Action.MARK if look.late_request is LateRequest.STOPPED_BY_VERSION or look.wants_mark else Action.DONE
