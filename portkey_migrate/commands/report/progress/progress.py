"""The long form of the progress, for a pipe and for `-o wide`: a line for each step, check, wait and outage. Questions stand between them."""

import re
from collections.abc import Callable, Sequence
from datetime import datetime, tzinfo
from typing import cast

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Line, Lines, complete, shown
from portkey_migrate.core import events
from portkey_migrate.core.events import Event
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.trials import TASK_PREFIX, tried_app
from portkey_migrate.core.text import count, duration
lazy from portkey_migrate.moves.kinds import lifecycle

_SYMBOLS = {"ok": "✔", "warn": "!", "skip": "·", "block": "✖", "unknown": "✖", "not-yet": "◐"}
#: A wait is shown after this number of seconds. Most waits are shorter.
FIRST_WAIT = 2.0
_BETWEEN_REASONS = 10.0  # seconds
_FIGURE = re.compile(r"\s*\d[\d.,]*[a-z]*")
_STAND_IN = re.compile("(undo-)?stand-in[:-]")
_SHARED = re.compile("undo-(entrance|stand-in)[:-]")  # a rollback skips these while another app needs them
#: The checks that get a line of their own when they pass, because it has the age of what a recovery would need.
SAFEGUARDS = ("vm-snapshot-exists", "backup-is-fresh")


class Progress:
    """Turns the events of the engine into lines."""

    def __init__(self, tz: tzinfo | None = None, *, wide: bool = False) -> None:
        """`wide`: also names the entry checks that have passed or were skipped, and the steps of stand-ins."""
        self._tz, self._wide = tz, wide
        self._subject = ""
        self._waits: dict[str, dict[str, float]] = {}  # by row: the reasons that have a line, each with its second of the wait
        self._passed: list[tuple[str, str]] = []  # subject and check; they share one line, so that a failed one stands out
        self._safeguards: list[str] = []  # the messages of those that are in `SAFEGUARDS`
        self._stand_ins = 0  # steps that have no line yet; a home has several for each Service
        self._resumed: dict[str, int] = {}  # step without a result from the last run → its attempts then
        self._warnings: set[tuple[str, str]] = set()  # subject and message
        self._runbooks_named = False
        self._limit = 0.0  # of the current outage

    def lines(self, event: Event) -> list[str]:
        """The lines to print for one event; none if there is nothing new."""
        say = getattr(self, f"_on_{event.get('event', '')}", None)
        if say is None:
            return []
        event = escaped(event)
        self._limit = float(event.get("budget") or self._limit)  # also if an earlier command has begun the outage
        if event["event"] == "step" or event["event"] == "check":
            if reference := self._earlier_warning(event):
                return [] if event.get("guard") else self._with_subject({**event, "why": reference}, say)
            if self._holds_back(event):
                return []
        return self._with_subject(event, say)

    def _holds_back(self, event: events.Result) -> bool:
        """Whether a result gets no line of its own. Those that have passed are counted."""
        verdict, is_guard, is_short_step = event["verdict"], event.get("guard", False), event["event"] == "step" and not self._wide
        if is_guard and verdict == "ok":
            self._passed.append((event["subject"], event["name"]))
            self._safeguards += [event["why"]] if event["name"] in SAFEGUARDS else []
            return True
        if is_short_step and verdict == "ok" and _STAND_IN.match(event["name"]):
            self._stand_ins += 1
            return True
        return verdict == "skip" and ((is_guard and not self._wide) or (is_short_step and bool(_SHARED.match(event["name"]))))

    def before_question(self) -> list[str]:
        """The lines that count checks and steps. They are held back until another line follows."""
        lines = [_passed(self._passed, with_names=self._wide)] if self._passed else []
        lines += [f"  ✔ {message}" for message in self._safeguards]
        lines += [f"  ✔ {count(self._stand_ins, 'step')} for stand-ins"] if self._stand_ins else []
        self._passed.clear()
        self._safeguards.clear()
        self._stand_ins = 0
        return lines

    def wait(self, event: events.Wait) -> list[str]:
        """The current state of a wait, for a terminal that updates one line; none while the wait is too short to show."""
        return [_wait(escaped(event))] if float(event.get("for") or 0.0) >= FIRST_WAIT else []

    def _earlier_warning(self, event: events.Result) -> str:
        """Where the operator finds a warning that was shown before; "" for any other result."""
        if event.get("verdict") != "warn":
            return ""
        warning = str(event.get("subject")), str(event.get("why"))
        if warning in self._warnings:
            return "as above"
        if event.get("repeated"):
            return "as before, see `migrate status`"
        self._warnings.add(warning)
        return ""

    def _with_subject(self, event: Event, say: Callable[[Event], list[str]]) -> list[str]:
        subject = str(event.get("subject") or "")
        head = [f"{subject}"] if subject and subject != self._subject and event["event"] != "begin" else []
        lines = say(event)
        if not lines:
            return []
        self._subject = subject or self._subject
        if event["event"] == "begin":
            head, lines = lines[:1], lines[1:]
        return [*head, *self.before_question(), *lines]

    def _on_begin(self, event: events.Begin) -> list[str]:
        back = event.get("direction") == "back"
        if event["subject"].startswith(TASK_PREFIX):
            return [f"{tried_app(event['subject'])}   {'removal of its trial' if back else 'trial'}"]
        way = "back to" if back and event["leaves"] == event["reaches"] else f"{event['leaves']} ->"
        lines = [f"{event['subject']}   {way} {event['reaches']}{' (rollback)' if back else ''}"]
        if not back and not self._runbooks_named and _has_runbook(event["subject"]):
            self._runbooks_named = True
            lines.append("  Rollback steps are recorded in state/undo/")
        if event.get("switchover") and not back:
            lines.append("  The switchover follows. After it, `migrate` does not roll back automatically.")
            lines.append(f"  To roll back: migrate rollback {arguments(event['subject'])}")
        return lines

    def _on_step(self, event: events.Result) -> list[str]:
        verdict, name, why, attempt = event["verdict"], event["name"], event["why"], event.get("attempt", 0)
        self._waits.pop(name, None)
        again, word = f"   {attempt} calls" if attempt > 1 else "", "" if verdict == "ok" else f"{verdict}: "
        line = f"  {_SYMBOLS[verdict]} {name:<42} {duration(float(event['took'])):>7}{again}" + (f"   {word}{why}" if why or word else "")
        return [line + self._after_resume(name, attempt) + _down(event)]

    _on_check = _on_step

    def _after_resume(self, name: str, attempt: int) -> str:
        """For the step that had no result in the last run: whether it had been applied then."""
        before = self._resumed.pop(name, None)
        if before is None:
            return ""
        return "   already applied, not repeated" if attempt == before else "   was not applied, applied now"

    def _on_wait(self, event: events.Wait) -> list[str]:
        """A wait gets a further line for each new reason, such as a warning of its Pod. Figures that change are no reason."""
        printed = self._waits.setdefault(str(event.get("name", "")), {})
        seconds = float(event.get("for") or 0.0)
        reason = "" if event.get("normal") or "progress" in event else _FIGURE.sub("", str(event.get("why")))
        earliest = max((second + _BETWEEN_REASONS for text, second in printed.items() if text), default=FIRST_WAIT)
        if reason in printed or seconds < earliest:
            return []
        printed[reason] = seconds
        return [_wait(event)]

    def _on_resumed(self, event: events.Resumed) -> list[str]:
        """Where the last run ended."""
        line = f"  Continuing {event['subject']} {event['leaves']} -> {event['reaches']}, last run by {event.get('who') or 'unknown operator'}"
        line += f", at step {event['step']} of {event['of']}"
        sent = event.get("sent")
        if not isinstance(sent, datetime):
            return [f"{line} ({event['name']}), not started" if event["name"] else f"{line}, all steps done"]
        self._resumed[str(event["name"])] = int(event.get("attempt") or 0)
        reply = str(event.get("reply") or "")
        result = "accepted, result not confirmed yet" if reply == "ok" else "refused or failed" if reply.startswith("refused") else "no reply"
        return [f"{line} ({event['name']}), sent {words.clock(sent, sent, self._tz)}, {result}. Checking the result."]

    def _on_state(self, event: events.State) -> list[str]:
        return [] if event["subject"].startswith(TASK_PREFIX) else [f"{event['subject']} is {event['state']}"]

    def _on_down(self, event: events.Down) -> list[str]:
        since = event.get("since")
        if isinstance(since, datetime):
            return [f"  ▌ {event['subject']} went down at {words.clock(since, since, self._tz)}"]
        return [f"  ▌ {event['subject']} is down"]

    def _on_up(self, event: events.Up) -> list[str]:
        seconds = event["for"]
        waited = [f"  ▏ {sentence}." for sentence in words.over_the_wait(seconds, event.get("wait", 0.0))]
        return [f"  ▏ Was down {words.outage(seconds, self._limit)}. Up again.", *waited]

    def _on_method(self, event: events.ChangedMethod) -> list[str]:
        return [f"  ! {words.changed_method(event['subject'], event['in_plan'], event['recorded'])}"]

    def _on_upgraded(self, event: events.Upgraded) -> list[str]:
        return [f"  The journal was upgraded to format {event['format']}. A copy of the old file:", f"    {event['copy']}"]

    def _on_commands(self, event: events.NewCommands) -> list[str]:
        """New commands of the plan. They are shown completely, because the operator confirms each of them."""
        return ["  Commands of the plan that you have not confirmed yet:", *(f"    {complete(line)}" for line in event["commands"])]

    def _on_output(self, event: events.FailedProgram) -> list[str]:
        """The last lines of a command that has failed."""
        return [f"  Last output of {event['name']} (complete: {event['file']}):", *(f"    {shown(line)}" for line in event["lines"])]

    def _on_note(self, event: events.Note) -> list[str]:
        return [] if event.get("repeated") else [f"  {event['text']}"]


def escaped[E: Event](event: E) -> E:
    """Escapes text from outside, so that every mark in a line comes from `migrate`."""
    return cast("E", {key: shown(value) if isinstance(value, str) else value for key, value in event.items()})


def _has_runbook(subject: str) -> bool:
    """Whether the engine writes a rollback runbook for the subject: only if it can be prepared."""
    return bool(lifecycle(subject.partition("/")[0], "").prepared)


def _passed(checks: Sequence[tuple[str, str]], *, with_names: bool) -> str:
    """Subjects that move in parallel have many checks in common, so each name is shown once."""
    subjects, names = (list(dict.fromkeys(column)) for column in zip(*checks, strict=True))
    of = f" ({', '.join(subjects)})" if len(subjects) > 1 else ""
    return f"  ✔ {count(len(checks), 'check')} passed{of}" + (f": {', '.join(names)}" if with_names else "")


def _wait(event: events.Wait) -> str:
    reason = f"waiting for {event['waits_for']}" if event.get("waits_for") else "waiting"
    if not event.get("normal"):
        reason += f": {event.get('why') or 'no reply yet'}"
    seconds = duration(int(float(event.get("for") or 0.0)))
    return f"  ◐ {event.get('name', '')!s:<42} {seconds:>7}   {reason}{_down(event)}"


def _down(event: Event) -> str:
    """`   ▌ down 14s (limit 3m)`, on every line of an outage."""
    seconds = event.get("down")
    if not isinstance(seconds, int | float) or isinstance(seconds, bool):
        return ""
    return f"   ▌ down {words.outage(float(seconds), float(event.get('budget') or 0.0))}"


#: `[y/N]` stays with its sentence.
_BETWEEN_SENTENCES = re.compile(r"(?<=[\w)`\"'][.?])(?<!\be\.g\.)(?<!\bi\.e\.) (?=[^\[ ])")


def question_page(text: str, width: int) -> Lines:
    """A question on the terminal. One that is longer than a line becomes a list, so that the operator can find each fact.

    The first sentence is the heading, and the last one asks. Only the heading begins at the margin, because a question can quote a cluster.
    """
    heading, *others = _BETWEEN_SENTENCES.split(text.strip())
    if not others or len(text) < width:
        return Lines([text])
    return Lines([heading, *(Line(fact, indent=4, prefix="  - ") for fact in others[:-1]), Line(others[-1], prefix="  ")])
