"""Tells people about a running command, and silences the alerts of an app before its downtime.

It only hands messages to another process (`systems/messenger.py`), so it never waits during a move. A message that was not sent is one line on the
screen and in the log.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from datetime import datetime
from importlib.util import find_spec
from zoneinfo import ZoneInfo

from portkey_migrate.commands.report.team import messages
from portkey_migrate.commands.report.team.messages import Message
from portkey_migrate.core import events
from portkey_migrate.core.errors import MigrateError, NeedsOperator
from portkey_migrate.core.events import Event
from portkey_migrate.core.findings import accepts
from portkey_migrate.core.model import AppInventory, Plan
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.inspection.assignment.pods import interrupted_apps
from portkey_migrate.machines.nodes import Cordon
from portkey_migrate.moves import methods
from portkey_migrate.moves.kinds import NODE, lifecycle
from portkey_migrate.systems.local.installation import command_for_extras
from portkey_migrate.systems.settings import MATCHER, AlertmanagerSettings, Settings
lazy from portkey_migrate.commands.session.prompts import Prompt
lazy from portkey_migrate.core.events import EventHandler
lazy from portkey_migrate.core.ports import Clock
lazy from portkey_migrate.moves.subjects.subjects import Subjects
lazy from portkey_migrate.systems.message_sender import ALERTMANAGER
lazy from portkey_migrate.systems.messenger import Messenger, Unsent

#: An operator who is at the terminal answers within this number of seconds, and needs no message.
_PATIENCE = 60.0
#: Alerts can end some minutes after the downtime, and a rollback can come after its limit.
_SILENCE_AFTER = 900.0
_SILENCE_WITHOUT_LIMIT = 3600.0


def is_installed() -> bool:
    """Whether the packages that send messages are installed. They are optional."""
    return find_spec("apprise") is not None


class Notifications:
    """The messages of one command."""

    def __init__(self, plan: Plan, settings: Settings, world: str, say: EventHandler, *, silences: bool = True) -> None:
        self._plan, self._world, self._say, self._tz = plan, world, say, ZoneInfo(plan.timezone)
        self._channels: dict[str, tuple[str, ...]] = {}
        self._alertmanager: AlertmanagerSettings | None = None
        self._messenger: Messenger | None = None
        self.problems: list[str] = []
        self._down_since: dict[str, datetime] = {}
        self._namespaces: dict[str, tuple[str, ...]] = {}  # of the apps whose downtime can begin
        self._sent: dict[int, Message] = {}
        addresses = self._addresses(settings, silences=silences)
        if addresses:
            try:
                self._messenger = Messenger(addresses)
            except OSError as error:
                self.problems.append(f"Notifications are not sent: {error.strerror}")

    def _addresses(self, settings: Settings, *, silences: bool) -> dict[str, tuple[str, str]]:
        """The destinations that are set. What is wrong with the others is one line each, because a notification never stops a command."""
        out: dict[str, tuple[str, str]] = {}
        try:
            known = settings.channels() if self._plan.notify else {}
            if known and not is_installed():
                self.problems.append(f"Notifications are not sent: they need portkey-migrate[notify]. {command_for_extras()}")
                known = {}
            self._channels = {channel: kinds for channel, kinds in self._plan.notify.items() if channel in known}
            out = {channel: (known[channel], f"{settings.path}: notify.{channel}") for channel in self._channels}
        except MigrateError as error:
            self.problems.append(f"Notifications are not sent: {error.what}")
        try:
            self._alertmanager = settings.alertmanager() if silences else None
        except MigrateError as error:
            self.problems.append(f"Alerts are not silenced: {error.what}")
        if self._alertmanager is not None:
            out[ALERTMANAGER] = (self._alertmanager.url, f"{settings.path}: alertmanager.url")
        return out

    def tell(self, message: Message, *, after: float = 0.0) -> list[int]:
        """Sends the message to the channels that want its kind. Returns its numbers."""
        if self._messenger is None:
            return []
        title = message.title if self._world == "real" else f"[simulation] {message.title}"
        to = [channel for channel, kinds in self._channels.items() if message.kind in kinds]
        numbers = [self._messenger.send(channel, title=title, text=message.text, after=after) for channel in to]
        self._sent.update(dict.fromkeys(numbers, message))
        return numbers

    def report_problems(self) -> None:
        """One line for each problem since the last call."""
        if self._messenger is not None:
            self.problems += map(self._problem, self._messenger.failed())
        while self.problems:
            self._say({"event": "note", "text": self.problems.pop(0)})

    def close(self) -> list[Message]:
        """Waits for the last messages, for some seconds at most. Returns those that a channel did not get; `problems` says why."""
        unsent: list[Unsent] = []
        if self._messenger is not None:
            unsent, self._messenger = self._messenger.close(), None
            self.problems += map(self._problem, unsent)
        return [self._sent[one.number] for one in unsent if one.number in self._sent]

    def _problem(self, unsent: Unsent) -> str:
        message = self._sent.get(unsent.number)
        return f"Not sent to {unsent.to}: {message.title!r}: {unsent.why}" if message is not None else f"Alerts are not silenced: {unsent.why}"

    # ---- during a command ----

    def on_event(self, event: Event, subjects: Subjects) -> None:
        """Called with each event of the engine, also during a downtime. So it reads the journal only before one."""
        if self._messenger is None or event.get("event") == "wait":
            return
        kind, _, app = str(event.get("subject") or "").partition("/")
        if kind == NODE and event["event"] == "step" and str(event["name"]).startswith(f"{Cordon.kind}:"):
            self._on_cordon(str(event["subject"]), event["name"].partition(":")[2].partition("/")[0], subjects)
        if kind == "app":
            match event["event"]:
                case "begin" | "resumed":
                    self._on_begin(event, app, subjects)
                case "down":
                    since = self._down_since[app] = event["since"]
                    entry = self._plan.apps.get(app)
                    self._silence(app)  # again: the operator may have taken long to confirm the downtime
                    self.tell(messages.down(app, entry.tell if entry is not None else "", since, float(event.get("budget") or 0.0), self._tz))
                case "up":
                    self.tell(messages.up(app, self._down_since.pop(app, None), float(event["for"]), self._tz))
                case "state" if event.get("direction") == "back" and event["state"] != lifecycle("app", "").first:
                    self.tell(messages.rolled_back(app))  # undoing only the preparation is nothing that users notice
        self.report_problems()

    def _on_cordon(self, id_: str, side: str, subjects: Subjects) -> None:
        """The next step drains the node. Apps without a Pod on another node are then down until a new one is ready."""
        subject = subjects.find(id_)
        try:
            apps = interrupted_apps(subjects.context(subject, subjects.journal.open_transition(id_)), side, subject.name)
        except MigrateError as error:
            self.problems.append(f"Users are not told which apps restart: {error.what}")
            return
        slow = [app for app in apps if accepts(subjects.plan, Finding(id_, "waiting", app))]
        if apps:
            self.tell(messages.restarting(apps, slow))

    def _on_begin(self, event: events.Begin | events.Resumed, app: str, subjects: Subjects) -> None:
        if self._alertmanager is None or app in self._namespaces:
            return
        subject = subjects.find(f"app/{app}")
        life, method = subjects.full_lifecycle(subject), methods.method_for(subject.method, subjects.strategy(subject))
        if event["reaches"] == life.prepared and event["leaves"] == life.first:
            return
        if method is not None and method.outage_states and event["reaches"] != life.first:
            inventory = subjects.inventory(subject)
            self._namespaces[app] = inventory.namespaces if isinstance(inventory, AppInventory) else ()
            self._silence(app)

    def _silence(self, app: str) -> None:
        if self._messenger is None or self._alertmanager is None or app not in self._namespaces:
            return
        entry = self._plan.apps.get(app)
        limit = entry.outage if entry is not None and entry.outage else _SILENCE_WITHOUT_LIMIT
        for namespace in self._namespaces[app]:
            texts = (text.replace("{app}", app).replace("{namespace}", namespace) for text in self._alertmanager.matchers)
            parsed = filter(None, map(MATCHER.fullmatch, texts))
            matchers = [{"name": found[1], "value": found[3], "isRegex": found[2] == "=~", "isEqual": True} for found in parsed]
            name = app if len(self._namespaces[app]) == 1 else f"{app} in {namespace}"  # a silence replaces the earlier one of its name
            self._messenger.send(ALERTMANAGER, app=name, matchers=matchers, seconds=limit + _SILENCE_AFTER)

    def asking(self, prompt: Prompt | None, clock: Clock, command: Callable[[], str]) -> Prompt | None:
        """The same prompt. If nobody answers it for a minute, the operator gets a message."""
        if prompt is None or self._messenger is None:
            return prompt

        def ask(question: str) -> str:
            numbers = self.tell(messages.question(command(), clock.now(), self._tz), after=_PATIENCE)
            try:
                return prompt(question)
            finally:
                for number in numbers:
                    if self._messenger is not None:
                        self._messenger.cancel(number)

        return ask

    def on_error(self, error: MigrateError) -> None:
        """Tells the operator that a move has stopped."""
        if isinstance(error, NeedsOperator) and error.move is not None:
            self.tell(messages.parked(error.move.subject.id))

    def close_and_report(self, log: Callable[[], AbstractContextManager[EventHandler]]) -> None:
        """For the end of a command. `log` opens the log again, for the last problems."""
        self.close()
        if self.problems:
            with log() as say:
                for problem in self.problems:
                    say({"event": "note", "text": problem})
