"""Decides whether a warning is new to the operator. Screens leave out one that an earlier command has shown, and `migrate status` lists it instead.

This concerns warnings of a condition that lasts: those of entry checks, and notes with a topic. Such a warning is shown again

- if its text has changed, or if its cause was gone in between;
- to another operator, and on a terminal if only a script has got it, because a question can follow;
- if it names a known loss, because `-y` shows no question.

A check inside a recipe can say what the next question is about, so its warning is left out only if an entry check has said the same.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from portkey_migrate.journal.open_warnings import OpenWarning

if TYPE_CHECKING:
    from portkey_migrate.core import events
    from portkey_migrate.core.events import Event, EventHandler
    from portkey_migrate.journal.writer import Journal

_IN_A_SCRIPT = " in a script"


@dataclass
class RepeatedWarnings:
    """A handler of events that marks such warnings as `repeated`, and passes each event on to `say`."""

    journal: Journal
    say: EventHandler
    has_terminal: bool

    def __call__(self, event: Event) -> None:
        shown = None
        if event["event"] == "note" and "topic" in event:
            shown = OpenWarning("", event["topic"], event["text"].removeprefix("Warning: "))
            event["repeated"] = self._was_seen(shown)
        elif event["event"] == "check":
            shown = self._on_check(event)
        self.say(event)
        if shown is not None:
            self._record(shown)

    def _on_check(self, event: events.Result) -> OpenWarning | None:
        """Returns the warning of an entry check."""
        warning = OpenWarning(event["subject"], event["name"].partition("#")[0], event["why"])
        if event["verdict"] != "warn":
            if event.get("guard"):
                self.journal.close_warning(warning.subject, warning.topic)
            return None
        if not event.get("loss") and self._was_seen(warning):
            event["repeated"] = True
        return warning if event.get("guard") else None

    @property
    def _audience(self) -> str:
        return self.journal.who + ("" if self.has_terminal else _IN_A_SCRIPT)

    def _seen_by(self, warning: OpenWarning) -> tuple[str, ...]:
        known = self.journal.open_warning(warning.subject, warning.topic)
        return known.seen_by if known is not None and known.text == warning.text else ()

    def _was_seen(self, warning: OpenWarning) -> bool:
        return not {self.journal.who, self._audience}.isdisjoint(self._seen_by(warning))

    def _record(self, warning: OpenWarning) -> None:
        if not self._was_seen(warning):
            self.journal.record_warning(warning._replace(seen_by=(*self._seen_by(warning), self._audience)))
