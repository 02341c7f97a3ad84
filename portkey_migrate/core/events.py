"""What a running command reports. The engine makes these events; the screen, the log, the notifications and the copies of the journal listen.

`--events jsonl` and the log print them as they are, so their keys are released names. `for` is a keyword, and needs the other syntax of TypedDict.
"""

from collections.abc import Callable, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Literal, NotRequired, Self, TypedDict

if TYPE_CHECKING:
    from portkey_migrate.core.items import Item
    from portkey_migrate.core.model import Direction
    from portkey_migrate.core.model.results import Verdict


class _Event(TypedDict, total=False):
    """Each event has these keys while its app is down."""

    since: datetime
    down: float  # seconds so far
    budget: float  # the limit in the plan


class _OfSubject(_Event):
    subject: str


_Seconds = TypedDict("_Seconds", {"for": float})


class Begin(_OfSubject):
    event: Literal["begin"]
    leaves: str
    reaches: str
    direction: Direction
    switchover: bool
    automatic: bool
    why: NotRequired[str]  # of a rollback


class Resumed(_OfSubject):
    event: Literal["resumed"]
    who: str
    leaves: str
    reaches: str
    begun: datetime
    step: int  # the number of the first open row. The keys after `of` describe that row
    of: int
    name: str
    sent: datetime | None
    reply: str
    attempt: int


class RowBegins(_OfSubject):
    event: Literal["row"]  # only for the screen, because `item` is no JSON
    item: Item
    direction: Direction


class Wait(_OfSubject, _Seconds):
    event: Literal["wait"]
    name: str
    why: str
    waits_for: str
    progress: NotRequired[float]  # from 0 to 1
    normal: NotRequired[bool]  # `why` quotes an error that is expected so far, so screens show only `waits_for`


class Result(_OfSubject):
    event: Literal["step", "check"]
    name: str
    verdict: Verdict
    why: str
    took: float
    attempt: NotRequired[int]
    kept: NotRequired[str]  # what a rollback has left in place
    guard: NotRequired[bool]  # an entry check, which runs before the transition is recorded
    loss: NotRequired[bool]  # the result names a known loss
    repeated: NotRequired[bool]  # a warning that was printed before


class Down(_OfSubject):
    event: Literal["down"]
    name: str  # of the step that takes the app down


class Up(_OfSubject, _Seconds):
    event: Literal["up"]
    wait: float  # the limit for connections that have waited meanwhile


class State(_OfSubject):
    event: Literal["state"]
    state: str
    direction: NotRequired[Direction]


class ChangedMethod(_OfSubject):
    event: Literal["method"]
    in_plan: str
    recorded: str


class FailedProgram(_OfSubject):
    event: Literal["output"]
    name: str
    lines: Sequence[str]
    file: str


class NewCommands(_Event):
    event: Literal["commands"]
    commands: Sequence[str]


class Upgraded(_Event):
    event: Literal["upgraded"]
    format: int
    copy: str


class Note(_Event):
    event: Literal["note"]
    text: str
    stops_all_apps: NotRequired[bool]
    topic: NotRequired[str]  # of a warning whose cause lasts beyond this command
    repeated: NotRequired[bool]


Event = Begin | Resumed | RowBegins | Wait | Result | Down | Up | State | ChangedMethod | FailedProgram | NewCommands | Upgraded | Note
EventHandler = Callable[[Event], None]


def to_each(*listeners: EventHandler) -> EventHandler:
    """A handler that passes each event to these listeners, in their order."""

    def tell(event: Event) -> None:
        for listener in listeners:
            listener(event)

    return tell


class StateLine(str):  # noqa: SLOT000 (a text cannot have slots)
    """The line of a result that says which state a subject has reached. A pipe gets this text, and a terminal gets sentences from the fields."""

    subject: str
    state: str
    soak_until: datetime | None
    runs_on: str  # the cluster that serves the users of an app; "": the line does not say
    rollback: str  # what the rollback of this app alone does, and until when; "": it has none
    idle: str  # `nothing to do`, if the subject was in this state before the command

    def __new__(cls, subject: str, state: str, soak_until: datetime | None = None, runs_on: str = "", rollback: str = "", idle: str = "") -> Self:
        soak = f"soaks until {soak_until:%Y-%m-%d %H:%M} UTC" if soak_until else ""
        line = super().__new__(cls, ", ".join(filter(None, (f"{subject} is {state}", soak, idle))))
        line.subject, line.state, line.soak_until, line.runs_on, line.rollback, line.idle = subject, state, soak_until, runs_on, rollback, idle
        return line
