"""All errors that an operator can see. Each class has a code and an exit status; `hint` is the next command.

    MigrateError                     1   unexpected
      Usage                          2   a wrong argument, or a question without a terminal to ask on
        PlanInvalid                  2   errors in phases/, with file, line and column
        NoPlan, NoKubeconfig         2
      Refused                        3   a check failed, a window is closed, or a task has no commands
        NoMethod, WrongCluster, NoTarget, OutsideWindow, UnfinishedMove, NoCopy, Blocked
          NotServed                  a cluster has no API for a kind
      Locked                         5   another operator holds the lock
        OtherJournal, OlderJournal   the clusters know another journal, or a newer copy of this one
        LeaseLost
      RolledBack                     6   a move failed and was rolled back
      NeedsOperator                  7   a move is parked until the operator decides
        ExternalChange, NotVerified, OutcomeUnknown, NotRestored
      JournalUnusable                8   the journal is damaged, or from another environment or a newer version
        NotAJournal, NewerSchema, OtherEnvironment, UnknownName, CopyRefused
        UnsafeFile                   something in state/ is a link, a device or another user's file
        UntrustedJournal             not written by this user on this machine, modified, or an older copy
      Unreachable                    10  a system or the journal's disk does not answer
        JournalUnwritable
      Interrupted                    130  stopped by Ctrl-C

`SendError` and its subclasses are the outcomes of one call to a system. The engine handles them, and the operator never sees them directly.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

SAFE_UNCHANGED = "Nothing was changed."


class MigrateError(Exception):
    """What happened, why, what state things are in, and the next command."""

    code: ClassVar[str] = "PKM-0001"
    exit: ClassVar[int] = 1

    def __init__(self, what: str, *, why: str = "", safe: str = SAFE_UNCHANGED, hint: str = "", **data: Any) -> None:
        super().__init__(what)
        self.what, self.why, self.safe, self.hint = what, why, safe, hint
        self.data: Mapping[str, Any] = data
        self.down: Sequence[str] = ()  # one sentence for each app that is down; set when the error is shown
        self.others: Mapping[str, MigrateError] = {}  # by subject: what else has failed in the same command


class Usage(MigrateError):
    code, exit = "PKM-0201", 2


class NoPlan(Usage):
    code = "PKM-0202"


class NoKubeconfig(Usage):
    code = "PKM-0203"


class PlanInvalid(Usage):
    """`data['faults']`: a list of `file:line:column: message (got …)`."""

    code = "PKM-0210"


class Refused(MigrateError):
    code, exit = "PKM-0301", 3


class Blocked(Refused):
    """A check failed. `data`: check, result."""

    code = "PKM-0342"


class NotServed(Blocked):
    """A cluster has no API for a kind, for example because Argo CD is not installed. An empty list is not this error."""

    code = "PKM-0343"


class NoMethod(Refused):
    code = "PKM-0310"


class WrongCluster(Refused):
    code = "PKM-0320"


class NoTarget(Refused):
    """The new cluster does not exist yet, or is not known: a task of the plan creates it, or the operator names its context."""

    code = "PKM-0321"


class OutsideWindow(Refused):
    code = "PKM-0330"


class UnfinishedMove(Refused):
    """Another move has to be completed first. `data`: subject, since (start of its outage, or None), parked."""

    code = "PKM-0350"


class NoCopy(Refused):
    """No place has a copy of the journal."""

    code = "PKM-0360"


class Locked(MigrateError):
    """`data`: who, host, pid, since, doing."""

    code, exit = "PKM-0501", 5


class OtherJournal(Locked):
    """A migration of these clusters is under way, and its journal is not in this folder."""

    code = "PKM-0502"


class OlderJournal(Locked):
    """The migration has gone on with another copy of this journal."""

    code = "PKM-0503"


class LeaseLost(Locked):
    """Another operator has taken over while this command ran."""

    code = "PKM-0504"


class RolledBack(MigrateError):
    code, exit = "PKM-0611", 6


class NeedsOperator(MigrateError):
    code, exit = "PKM-0701", 7


class ExternalChange(NeedsOperator):
    """An object has neither its old nor its new values: someone else has changed it. `data`: row, name, change, seen."""

    code = "PKM-0710"


class NotVerified(NeedsOperator):
    """A step or a check of a transition did not succeed in time. `data`: row, name, check, result."""

    code = "PKM-0720"


class OutcomeUnknown(NeedsOperator):
    """A call had no reply and its system cannot be read. The operator uses `migrate resolve`."""

    code = "PKM-0730"


class NotRestored(NeedsOperator):
    """A restore could not find out what has happened to an app after the copy. `data`: can_be_stated."""

    code = "PKM-0740"


class JournalUnusable(MigrateError):
    code, exit = "PKM-0801", 8


class NotAJournal(JournalUnusable):
    code = "PKM-0802"


class NewerSchema(JournalUnusable):
    code = "PKM-0803"


class OtherEnvironment(JournalUnusable):
    code = "PKM-0804"


class UnknownName(JournalUnusable):
    code = "PKM-0805"


class UnsafeFile(JournalUnusable):
    code = "PKM-0806"


class UntrustedJournal(JournalUnusable):
    code = "PKM-0807"


# PKM-0808 refused a journal of format 1 in release d6c8758a. The code is not used again.


class CopyRefused(JournalUnusable):
    """A copy of the journal was changed or is outdated, or the passphrase is wrong."""

    code = "PKM-0809"


class Unreachable(MigrateError):
    code, exit = "PKM-1001", 10


class JournalUnwritable(Unreachable):
    code = "PKM-1002"


# PKM-1101 is reserved: earlier releases list it. A rehearsal that finds a problem exits with 11, and raises no error.


class Interrupted(MigrateError):
    """Ctrl-C. The current step was completed first."""

    code, exit = "PKM-1301", 130


# ---- outcomes of one call, handled by the engine ----


class SendError(Exception):
    """The base class. Its message never contains a response body, which may be a Secret."""


class Conflict(SendError):
    """409: the object has changed, or the name exists. The engine reads the object again."""


class NoReply(SendError):
    """A timeout, a reset connection or a 5xx: the call may have succeeded. The engine reads the object again."""


class SendRefused(SendError):
    """400, 403, 404, 422 or 429: the call had no effect. `message` is cut to `limit` characters."""

    def __init__(self, status: int, reason: str, message: str, limit: int = 300) -> None:
        super().__init__(f"{status} {reason}: {message[:limit]}" if status else message[:limit])
        self.status, self.reason, self.message = status, reason, message[:limit]
