"""All errors that an operator can see. Each class has a code and an exit status; `hint` is the next command.

    MigrateError                     1   unexpected
      Usage                          2   a wrong argument, or a question without a terminal to ask on
        PlanInvalid                  2   errors in phases/, with file, line and column
        NoPlan, NoKubeconfig         2
      Refused                        3   a check failed, or a window is closed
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

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from portkey_migrate.core.hints import Fix, Fixes, Hint

if TYPE_CHECKING:
    from datetime import datetime

    from portkey_migrate.core.model.results import CheckResult

SAFE_UNCHANGED = "Nothing was changed."


class LogExcerpt(NamedTuple):
    """The last lines of a container's log, without secrets. It must not be recorded."""

    title: str
    lines: tuple[str, ...] = ()
    command: str = ""  # shows the log, if `migrate` may not read it


class FailedMove(NamedTuple):
    """What a message needs to say where the data is and whether users are down. The values are rows of the journal, which `core` cannot import."""

    subject: Any
    transitions: Sequence[Any]  # all of the subject
    transition: Any  # the parked one, or the rollback. None: it has failed between two transitions
    rows: Sequence[Any]  # of that transition
    now: datetime


@dataclass(frozen=True)
class Holder:
    """Who holds the lock, or held it last."""

    who: str
    host: str
    pid: int
    since: datetime  # when the lock was taken
    doing: str = ""


@dataclass(eq=False, repr=False)
class MigrateError(Exception):
    """What happened, why, what state things are in, and the next command. Code decides by the class and the fields, never by the sentences."""

    code: ClassVar[str] = "PKM-0001"
    exit: ClassVar[int] = 1

    what: str
    _: KW_ONLY
    why: str = ""
    fix: Fix | None = None  # in place of `why`: advice with a part to copy
    safe: str = SAFE_UNCHANGED
    hint: str | Hint | Sequence[str | Hint] = ""  # of several, the operator chooses one
    check: str = ""  # the id of the check that has failed
    result: CheckResult | None = None  # of that check, or of the verification of a step
    step: str = ""  # the name of the row at which a transition has stopped
    until: datetime | None = None  # when time alone ends a refusal
    log_excerpts: Sequence[LogExcerpt] = ()
    trace: str = ""  # of the lab's process
    failed: MigrateError | None = None  # the error that has caused this rollback, or has stopped this move
    move: FailedMove | None = None
    down: Mapping[str, str] = field(default_factory=dict)  # a sentence for each app that is down; set when the error is shown
    declined: bool = False  # a row of the transition is a question, and the operator has said no
    names_as_down: str = ""  # the subject of which its own sentences say that
    others: Mapping[str, MigrateError] = field(default_factory=dict)  # by subject: what else has failed in the same command

    def __post_init__(self) -> None:
        self.why = self.why or str(self.fix or "")

    @property
    def advice(self) -> Fixes:
        """For a check that reports this error as its result."""
        return self.fix or (self.result.fixes if self.result is not None else self.why)

    @property
    def hints(self) -> list[Hint]:
        given = [self.hint] if isinstance(self.hint, (str, Hint)) else self.hint
        return [Hint(hint) if isinstance(hint, str) else hint for hint in given if hint]

    def proposes(self, words: str) -> bool:
        """Whether one of the next commands has these words."""
        return any(f" {words} " in f" {hint.command} " for hint in self.hints)

    @property
    def has_default_state(self) -> bool:
        """Whether nobody has set `safe`. A caller that has changed something before the error then has to."""
        return self.safe == SAFE_UNCHANGED


class Usage(MigrateError):
    code, exit = "PKM-0201", 2


class NoPlan(Usage):
    code = "PKM-0202"


class NoKubeconfig(Usage):
    code = "PKM-0203"


@dataclass(eq=False, repr=False, kw_only=True)
class PlanInvalid(Usage):
    code = "PKM-0210"
    faults: Sequence[str] = ()  # each as `file:line:column: message (got …)`
    undecided: Sequence[str] = ()  # those of them that only ask for a decision


class Refused(MigrateError):
    code, exit = "PKM-0301", 3


class Blocked(Refused):
    """A check failed."""

    code = "PKM-0342"


@dataclass(eq=False, repr=False, kw_only=True)
class NotServed(Blocked):
    """A cluster has no API for a kind, for example because Argo CD is not installed. An empty list is not this error."""

    code = "PKM-0343"

    side: str = ""
    kind: str = ""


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
    """Another move has to be completed first."""

    code = "PKM-0350"


class NoCopy(Refused):
    """No place has a copy of the journal."""

    code = "PKM-0360"


@dataclass(eq=False, repr=False, kw_only=True)
class Locked(MigrateError):
    code, exit = "PKM-0501", 5
    holder: Holder | None = None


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
    """An object has neither its old nor its new values: someone else has changed it."""

    code = "PKM-0710"


@dataclass(eq=False, repr=False, kw_only=True)
class NotVerified(NeedsOperator):
    """A step or a check of a transition did not succeed in time."""

    code = "PKM-0720"
    effect: str = ""  # what the row should have achieved, such as `starts:target`


class OutcomeUnknown(NeedsOperator):
    """A call had no reply and its system cannot be read. The operator uses `migrate resolve`."""

    code = "PKM-0730"


@dataclass(eq=False, repr=False, kw_only=True)
class NotRestored(NeedsOperator):
    """A restore could not find out what has happened to an app after the copy."""

    code = "PKM-0740"
    can_be_stated: bool = False  # the operator may say where the app runs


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


@dataclass(eq=False, repr=False, kw_only=True)
class UntrustedJournal(JournalUnusable):
    code = "PKM-0807"
    reason: str = ""  # a key of `journal/trust.py`


# PKM-0808 refused a journal of format 1 in release d6c8758a. The code is not used again.


class CopyRefused(JournalUnusable):
    """A copy of the journal was changed or is outdated, or the passphrase is wrong."""

    code = "PKM-0809"


@dataclass(eq=False, repr=False, kw_only=True)
class Unreachable(MigrateError):
    code, exit = "PKM-1001", 10
    status: int = 0  # of HTTP, if the system has answered with a refusal that a repetition would get too
    is_outage: bool = False  # of a cluster that has answered in this command, so it may answer again
    fails_alone: bool = False  # the cluster answers other requests, so a webhook or an API service is down
    cluster: str = ""  # source or target, if that cluster could not be connected


class JournalUnwritable(Unreachable):
    code = "PKM-1002"


# PKM-1101 is reserved. A rehearsal that finds a problem exits with 11, and raises no error.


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


class TurnedAway(NoReply):
    """401 or 429: the API server has not looked at the request, so it says nothing about the object. The engine reads the object again."""


class SendRefused(SendError):
    """400, 403, 404 or 422: the call had no effect. `message` is cut to `limit` characters."""

    def __init__(self, status: int, reason: str, message: str, limit: int = 300) -> None:
        super().__init__(f"{status} {reason}: {message[:limit]}" if status else message[:limit])
        self.status, self.reason, self.message = status, reason, message[:limit]


class UnknownFields(SendRefused):
    """The API server does not know a field of the object. `fix`: the remedy, which is the same for each step."""

    def __init__(self, status: int, reason: str, message: str, fix: Fixes) -> None:
        super().__init__(status, reason, message)
        self.fix = fix
