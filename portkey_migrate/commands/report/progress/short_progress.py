"""The progress of a move on a terminal: one line for each activity (`activities.py`), and below them what is running now.

Each line names its subject, so that subjects can move in parallel. `progress.py` has the long form, with a line for each step.
"""

import textwrap
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, tzinfo
from typing import Any, cast

from rich.cells import cell_len

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import shown
from portkey_migrate.commands.report.progress.activities import activity_of
from portkey_migrate.commands.report.progress.progress import FIRST_WAIT, SAFEGUARDS, Progress, escaped
from portkey_migrate.core import events
from portkey_migrate.core.events import Event
from portkey_migrate.core.items import Check, Confirm, Question
from portkey_migrate.core.model.trials import FAILED, JUDGING_STEP, TASK_PREFIX, tried_app
from portkey_migrate.core.text import count, duration, listed
from portkey_migrate.core.titles import Title
from portkey_migrate.journal.waits import COUNT

_TITLE, _BAR, _QUOTED = 28, 20, 40  # columns
_REASON_LINES = 3  # the cause comes last in a warning of Kubernetes


@dataclass
class _Subject:
    """What one subject is doing."""

    name: str
    title: str = ""  # of the activity that has no line yet
    seconds: float = 0.0  # since the last line
    results: list[str] = field(default_factory=list)  # that the activity quotes
    row: Title = field(default_factory=Title)  # of the row that runs
    is_running: bool = False
    asks: bool = False
    was_declined: bool = False  # the operator has said no to the latest question
    reason: str = ""  # of an automatic rollback. An operator whom it asks for help has to know that before its end
    changes: bool = False  # the row is a step
    wait: Mapping[str, Any] = field(default_factory=dict)  # the latest event of the row's wait
    passed: int = 0  # checks before its first line
    safeguards: dict[str, str] = field(default_factory=dict)  # the results of `SAFEGUARDS` that have no line yet
    titles: set[str] = field(default_factory=set)  # that have a line, in this direction
    has_line: bool = False
    is_going_back: bool = False
    heard_at: float = 0.0  # by the clock of the screen: when its latest event came
    down: float | None = None  # seconds so far
    limit: float = 0.0


class ShortProgress:
    """Turns the events of the engine into lines that stay, and lines that are replaced."""

    def __init__(self, tz: tzinfo | None = None, width: int = 80, clock: Callable[[], float] = lambda: 0.0) -> None:
        """`clock` lets the times go on between two events, which can be half a minute apart."""
        self._tz, self._width, self._clock = tz, width, clock
        self._subjects: dict[str, _Subject] = {}
        self._notes = Progress(tz)  # for the events that are the same in both forms, without its headings
        self._warned: dict[str, list[str]] = {}  # by message: the subjects that it is about
        self._unreported: dict[str, list[str]] = {}  # by the first words of a warning that was shown for another subject

    def lines(self, event: Event) -> list[str]:
        """The lines that stay; none if there is nothing new."""
        say = getattr(self, f"_on_{event['event']}", None)
        if say is None or event["event"] == "note" or event["event"] == "commands" or event["event"] == "upgraded":
            return self._notes.lines(cast("Event", {**event, "subject": ""}))
        event = escaped(event)
        id_ = tried_app(event["subject"]) if event["subject"].startswith(TASK_PREFIX) else event["subject"]
        subject = self._subjects.setdefault(id_, _Subject(id_.rpartition("/")[2]))
        if "since" in event:
            subject.limit = float(event.get("budget") or 0.0)
            subject.down = float(event.get("down") or 0.0)
        subject.heard_at = self._clock()
        lines: list[str] = say(subject, event)
        return lines

    def live(self) -> list[str]:
        """What is running now, and for how long users have been down."""
        return [line for subject in [*self._subjects.values()] if subject.is_running for line in self._running(subject)]

    def before_question(self) -> list[str]:
        """The lines that were held back, because the operator decides by them."""
        lines = [line for subject in self._subjects.values() for line in self._passed(subject)]
        lines += [f'! The warning "{start}" also applies to {listed(names, len(names))}' for start, names in self._unreported.items()]
        self._unreported = {}
        return lines

    def at_end(self) -> list[str]:
        """After the last event, also if the command has failed or was interrupted. The next part of the plan knows only the warnings."""
        lines = [*(line for subject in self._subjects.values() for line in self._unfinished(subject)), *self.before_question()]
        self._subjects = {}
        return lines

    # ---- events ----

    def _on_begin(self, subject: _Subject, event: events.Begin) -> list[str]:
        lines = self._unfinished(subject)
        if not event.get("automatic"):
            return lines
        if subject.was_declined:
            return [*lines, f"· {subject.name}  Undoing the steps before the question"]
        subject.reason = event["why"]
        return [*lines, f"! {subject.name}  Rolling back automatically"]  # the error at the end says why

    def _on_resumed(self, subject: _Subject, event: events.Resumed) -> list[str]:
        return [f"· {subject.name}  Continuing where {event.get('who') or 'the last command'} stopped"]

    def _on_row(self, subject: _Subject, event: events.RowBegins) -> list[str]:
        item, activity, back = event["item"], activity_of(event["item"]), event.get("direction") == "back"
        if back != subject.is_going_back:
            subject.is_going_back, subject.titles = back, set()
        if isinstance(item, Check) and activity.text in subject.titles:
            activity = Title()  # it checks again what has a line already
        subject.asks, subject.changes = isinstance(item, (Confirm, Question)), not isinstance(item, Check)
        lines = self._finished(subject) if subject.asks or (subject.title and activity.text not in ("", subject.title)) else []
        if subject.asks and subject.reason:
            lines, subject.reason = [*lines, f"! {subject.name}  What failed: {subject.reason}"], ""
        subject.title = shown(activity.text) or subject.title
        subject.row, subject.wait, subject.is_running = activity, {}, not subject.asks
        return [*lines, *(self._passed(subject) if activity.text else [])]

    def _on_wait(self, subject: _Subject, event: events.Wait) -> list[str]:
        subject.wait = event
        return []

    def _on_step(self, subject: _Subject, event: events.Result) -> list[str]:
        if subject.asks:  # an answer takes no time of the move, and a no is reported by the rollback or the error
            subject.asks, subject.was_declined = False, event["verdict"] == "block"
            return []
        verdict, message = event["verdict"], event.get("why") or ""
        subject.seconds += float(event.get("took") or 0.0)
        subject.wait, subject.is_running = {}, True
        if event["name"].startswith(COUNT) and verdict in ("ok", "warn"):
            return [*self._finished(subject), f"{'▏' if verdict == 'ok' else '!'} {subject.name}  {message}"]
        if event.get("kept"):
            return [] if subject.is_going_back else self._warning(subject, event)  # the result of a rollback lists what stays
        if verdict == "warn":
            return self._warning(subject, event)
        if verdict not in ("ok", "skip"):
            subject.is_running, subject.has_line = False, True
            failure = self._end_line(subject, "✖", event["name"]) if subject.title else f"✖ {subject.name}  Failed: {event['name']}"
            return [failure]  # the error says why
        subject.passed += event["event"] == "check" and verdict == "ok" and not (subject.has_line or subject.row.text or subject.is_going_back)
        if event["name"] in SAFEGUARDS and verdict == "ok":
            subject.safeguards[event["name"]] = message
        if subject.row.quotes and message:
            subject.results.append(message.rpartition(", ")[2] if subject.row.only_the_end else message)
        return []

    _on_check = _on_step

    def _on_state(self, subject: _Subject, event: events.State) -> list[str]:
        """The result of the command names the state."""
        subject.is_running, subject.changes, subject.row = False, False, Title()
        return [*self._finished(subject), *self._passed(subject)]

    def _on_down(self, subject: _Subject, event: events.Down) -> list[str]:
        since = event.get("since")
        when = f"went down at {words.clock(since, since, self._tz)}" if isinstance(since, datetime) else "is down"
        return [*self._before_this_row(subject), f"▌ {subject.name}  {when}"]

    def _on_up(self, subject: _Subject, event: events.Up) -> list[str]:
        subject.down = None
        seconds = float(event["for"])
        lines = [f"is up again after {words.outage(seconds, subject.limit)}", *words.over_the_wait(seconds, event.get("wait", 0.0))]
        is_switch = subject.title.startswith("Switch users")  # this line stands for it, so that a cutover fits on one screen
        finished = self._finished(subject)
        return [*([] if is_switch else finished), *(f"▏ {subject.name}  {line}" for line in lines)]

    # ---- lines ----

    def _warning(self, subject: _Subject, event: events.Result) -> list[str]:
        if event["name"] == JUDGING_STEP:  # the step has ended, but the trial has not passed
            return [self._end_line(subject, "✖" if event["why"] == FAILED else "!", event["why"])]
        message = event["why"] if event["event"] == "check" else f"{subject.row.text or event['name']}: {event['why']}"
        warned = self._warned.setdefault(message, [])
        if subject.name in warned or event.get("repeated"):
            return []
        warned.append(subject.name)
        if len(warned) > 1:
            first_words = textwrap.shorten(message, _QUOTED, placeholder=" ...").removeprefix("...")
            self._unreported.setdefault(first_words or event["name"], []).append(subject.name)
            return []
        return [*self._before_this_row(subject), f"! {subject.name}  {message}"]

    def _before_this_row(self, subject: _Subject) -> list[str]:
        """The line of the open activity, unless the row that runs is a part of it."""
        return [] if subject.row.text else self._finished(subject)

    def _passed(self, subject: _Subject) -> list[str]:
        """Only the checks before the first change are counted. Later transitions repeat most of them."""
        texts = [count(subject.passed, "check") + " passed"] if subject.passed and not subject.has_line else []
        texts += (subject.safeguards.pop(name) for name in SAFEGUARDS if name in subject.safeguards)
        subject.has_line |= bool(texts)
        return [f"✔ {subject.name}  {text}" for text in texts]

    def _finished(self, subject: _Subject) -> list[str]:
        """Of several results none is shown, because it could be taken for their sum."""
        return [self._end_line(subject, "✔", subject.results[0] if len(subject.results) == 1 else "")] if subject.title else []

    def _unfinished(self, subject: _Subject) -> list[str]:
        subject.is_running = False
        return [self._end_line(subject, "✖", "not finished")] if subject.title else []

    def _end_line(self, subject: _Subject, mark: str, result: str) -> str:
        """A result that does not fit loses its last clauses. `migrate history` has all of it."""
        line, clauses = _line(mark, subject, subject.title, subject.seconds), result.split(", ")
        while clauses and cell_len(f"{line}  {', '.join(clauses)}") > self._width:
            clauses.pop()
        subject.titles.add(subject.title)
        subject.title, subject.seconds, subject.results, subject.has_line = "", 0.0, [], True
        return f"{line}  {', '.join(clauses)}".rstrip()

    def _running(self, subject: _Subject) -> list[str]:
        wait, down, silent = subject.wait, subject.down, int(self._clock() - subject.heard_at)
        waited = float(wait.get("for") or 0.0) + silent
        line = _line("◐", subject, subject.title or ("Apply changes" if subject.changes else "Run checks"), int(subject.seconds + waited))
        share = wait.get("progress")
        lines = [line if share is None else f"{line}  {_bar(share, self._width - cell_len(line) - len('  100% '))}"]
        if share is not None or (wait and waited >= FIRST_WAIT):
            reason = f"waiting for {wait['waits_for']}" if wait.get("normal") else wait.get("why")
            folded = textwrap.wrap(
                reason or "no reply yet", max(self._width - 5, 20), max_lines=_REASON_LINES, break_on_hyphens=False, placeholder="..."
            )
            lines += [f"    {part}" for part in folded]
        return [*lines, *([f"▌ {subject.name}  down for {words.outage(down + silent, subject.limit)}"] if down is not None else [])]


def _line(mark: str, subject: _Subject, title: str, seconds: float) -> str:
    return f"{mark} {subject.name}  {title:<{_TITLE}} {duration(seconds):>6}"


def _bar(share: float, room: int) -> str:
    share, width = min(max(share, 0.0), 1.0), min(max(room - 1, 0), _BAR)
    full = int(share * width)
    return f"{'█' * full}{'░' * (width - full)} {int(share * 100)}%"
