"""`migrate guard`: looks at the apps that were moved, and at what is due. It changes no cluster and takes no lock."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.apps.fence import Fence, close_fence
from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.health import Unhealthy, objects_are_healthy, subject_of_the_platform
from portkey_migrate.apps.workloads.running_app import pods_are_ready, pods_of, runs_only_on_k3s
from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.commands.report.team import messages
from portkey_migrate.commands.report.team.messages import Message
from portkey_migrate.commands.session.notifications import Notifications
from portkey_migrate.core.errors import MigrateError, Refused, UnfinishedMove, Unreachable
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import AppInventory, value_at
from portkey_migrate.core.model.tasks import COPY_SETTINGS, REFRESH_TASK
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import guard_file, lock, outages
from portkey_migrate.journal.guard_file import DOWN, LEFT_DOWN, GuardRecord
from portkey_migrate.moves.comparison import Record, answer, compare
from portkey_migrate.moves.rollback.waivers import command_after_rollback_by_hand
from portkey_migrate.moves.subjects.waiting import repeat_until_final
from portkey_migrate.moves.triggers.refresh import find_outdated
from portkey_migrate.traffic.answers import checks as answers_checks
from portkey_migrate.traffic.answers.record import Severity, severity_of
from portkey_migrate.traffic.name_servers import dns_since_the_move

if TYPE_CHECKING:
    from portkey_migrate.commands.session.viewer import Viewer
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.journal.rows import Subject

_RESTART = 30.0  # seconds for which an app may not answer, for example while its Pod restarts
_PLATFORM = "platform"  # in the place of a subject
_RELOCATED_APP = "destination.app"  # in the inventory of a relocation
#: The key and the title of a finding about an app's answers.
_FINDINGS = {
    Severity.CHANGED: ("changed", "{} answers differently than before its move"),
    Severity.CERTIFICATE: ("certificate", "{} has no valid certificate after its move"),
    Severity.DOWN: (DOWN, "{} does not work after its move"),
    Severity.EXPOSED: ("exposed", "{} admits clients that it kept out before its move"),
}


class Finding(NamedTuple):
    key: str  # the same finding has the same key in the next run
    message: Message
    is_wrong: bool = False
    ends_rollback: str = ""  # the app for which a rollback can lose data from now on


@dataclass
class Guard:
    """One run."""

    viewer: Viewer
    state: Path
    on_new: Callable[[Finding], None] = lambda _: None  # called at once, because each further app can take a minute if names do not resolve
    new: list[Finding] = field(default_factory=list)
    is_wrong: bool = False
    checked: int = 0  # moved apps
    errors: list[MigrateError] = field(default_factory=list)  # apps that could not be checked
    problems: list[str] = field(default_factory=list)  # messages that were not sent
    _changes: dict[str, tuple[str, str]] = field(default_factory=dict)  # as in `GuardRecord`
    _lacks_dns: bool = False  # a moved DNS server was reported, which explains the names of the other apps
    _has_waited_for_dns: bool = False  # in vain. All apps have the same resolver, so the others do not wait for its restart again

    def run(self, due: Sequence[Finding]) -> None:
        """`due`: findings that need no cluster. Tells people about each finding once."""
        known = guard_file.load(self.state)
        findings: list[Finding] = []
        unchecked: list[str] = []
        self.new = []

        def add(found: Iterable[Finding]) -> None:
            for finding in found:
                findings.append(finding)
                if finding.key not in known.told:
                    self.new.append(finding)
                    self.on_new(finding)

        add([*due, *self._soaks(), *self._left_down()])
        for subject in sorted(self._moved_apps(), key=lambda app: not self._serves_dns(app)):
            try:
                add(self._app(subject))
                self.checked += 1
            except MigrateError as error:
                self.errors.append(error)
                unchecked.append(f"{subject.id}:")
        try:
            add(self._relays())
        except MigrateError as error:
            self.errors += [] if type(error) in (Refused, UnfinishedMove) else [error]  # relays are not compared while an app moves
            unchecked.append(f"{REFRESH_TASK}:")
        try:
            add(self._platform())
        except MigrateError as error:
            self.errors.append(error)
            unchecked.append(f"{_PLATFORM}:")
        self.is_wrong = any(finding.is_wrong for finding in findings)
        unsent = self._tell()
        told = {finding.key for finding in findings if finding.message not in unsent}
        told |= {key for key in known.told if key.startswith(tuple(unchecked))}
        record = GuardRecord(frozenset(told), self._ended(known, findings), self._wrong(known, findings, unchecked), known.changes | self._changes)
        if record != known:
            guard_file.save(self.state, record)

    def _tell(self) -> list[Message]:
        """Returns the messages that no channel got. The next run sends them again."""
        if not self.new:
            return []
        connections = self.viewer.connections
        notifications = Notifications(self.viewer.plan, connections.settings, connections.name, lambda _: None, silences=False)
        sent = {finding.message: len(notifications.tell(finding.message)) for finding in self.new}
        failed = notifications.close()
        self.problems = notifications.problems
        # Without a channel, the output of this command is all that people get. With wrong settings, they still have to be told.
        return [message for message, channels in sent.items() if failed.count(message) == channels and (channels or self.problems)]

    def _ended(self, known: GuardRecord, findings: Sequence[Finding]) -> dict[str, tuple[str, str]]:
        """The first reason stays, until the app is rolled back."""
        journal, now = self.viewer.subjects.journal, self._now.isoformat()
        new = {finding.ends_rollback: (now, finding.message.title) for finding in findings if finding.ends_rollback}
        old = {subject.id: known.why_ended(subject.id, journal.transitions(subject.id)) for subject in self._moved_apps()}
        return {subject: why if why[0] else new[subject] for subject, why in old.items() if why[0] or subject in new}

    def _wrong(self, known: GuardRecord, findings: Sequence[Finding], unchecked: Sequence[str]) -> dict[str, tuple[str, str]]:
        """For `status`. A finding keeps the time at which it was first made, unless its app has moved since."""
        wrong = {key: found for key, found in known.wrong.items() if key.startswith(tuple(unchecked))}
        for finding in (finding for finding in findings if finding.is_wrong):
            subject, _, kind = finding.key.partition(":")
            since, _ = known.still_wrong(subject, self.viewer.subjects.journal.transitions(subject)).get(kind, (self._now, ""))
            wrong[finding.key] = since.isoformat(), finding.message.title
        return wrong

    # ---- findings ----

    @property
    def _now(self) -> datetime:
        return self.viewer.subjects.ports.clock.now()

    def _soaks(self) -> Iterator[Finding]:
        for subject in self.viewer.subjects.journal.subjects():
            if subject.gate == "soak" and subject.soak_until is not None and subject.soak_until <= self._now:
                yield Finding(f"soak:{subject.id}:{subject.soak_until.isoformat()}", messages.soak_over(subject.id))

    def _left_down(self) -> Iterator[Finding]:
        """The apps that an interrupted command has left down. If everything moves at once, apps wait between two commands by design."""
        journal = self.viewer.subjects.journal
        for move in journal.open_transitions():
            kind, _, name = move.subject.partition("/")
            app = name if kind == "app" else value_at(move.found, _RELOCATED_APP)
            if app and outages.is_down(journal.transitions(move.subject)) and not lock.is_held(self.state):
                title = f"{app} is down, and no command is running"
                text = f"Run `migrate advance {arguments(move.subject)}` or `migrate rollback {arguments(move.subject)}`."
                yield Finding(f"{move.subject}:{LEFT_DOWN}:{move.id}", messages.problem(move.subject, title, text), is_wrong=True)

    def _relays(self) -> Iterator[Finding]:
        if found := find_outdated(self.viewer.subjects):
            lines = [*(f"{part.text}." for part in found), *(["Run: migrate refresh"] if any(part.steps for part in found) else [])]
            message = Message("problem", "The relays are out of date", "\n".join(lines))
            yield Finding(f"{REFRESH_TASK}:{message.text}", message, is_wrong=any(part.is_wrong for part in found))

    def _platform(self) -> Iterator[Finding]:
        """It matters once an app depends on it."""
        subjects = self.viewer.subjects
        if self.checked and any(task.method == COPY_SETTINGS for task in subjects.journal.subjects()):
            yield from _unhealthy(_PLATFORM, "the platform", subjects.phase_context(subject_of_the_platform(subjects.plan)))

    def _moved_apps(self) -> list[Subject]:
        """The apps that Talos serves. An app that is moving now is left to the command that moves it. A commit can stay stopped for days."""
        journal = self.viewer.subjects.journal
        moving = {move.subject for move in journal.open_transitions() if not outages.is_commit(move) or lock.is_held(self.state)}
        down = (move for move in journal.open_transitions() if outages.is_down(journal.transitions(move.subject)))
        moving |= {f"app/{app}" for move in down if (app := value_at(move.found, _RELOCATED_APP))}
        return [subject for subject in journal.subjects() if subject.kind == "app" and subject.serves == "target" and subject.id not in moving]

    def _serves_dns(self, subject: Subject) -> bool:
        inventory = self.viewer.subjects.inventory(subject)
        return isinstance(inventory, AppInventory) and inventory.serves_dns

    def _app(self, subject: Subject) -> Iterator[Finding]:
        subjects = self.viewer.subjects
        subject, name = subjects.find(subject.id), subject.name
        context, inventory = subjects.context(subject), subjects.inventory(subject)
        if not isinstance(inventory, AppInventory):
            return
        patience = 0.0 if self._has_waited_for_dns else _RESTART
        of_names = [] if self._lacks_dns else list(_names(subject, context, patience))
        self._has_waited_for_dns |= bool(of_names)
        self._lacks_dns |= bool(of_names) and inventory.serves_dns
        yield from of_names
        yield from _answers(subject, context)
        yield from _unhealthy(subject.id, name, context)
        if "source" not in context.sides:
            return
        source, _ = platforms.clusters_of(inventory.platforms)
        if _was_undone(context, source.gitops.pause(inventory)):
            text = "It can start the app there a second time."
            yield Finding(f"{subject.id}:sync", messages.problem(subject.id, f"Automatic sync of {name} is on again on K3s", text), is_wrong=True)
        if _is_open_again(context, close_fence("source", inventory)):
            text = "Whatever scales it up there starts a second copy of the app."
            yield Finding(f"{subject.id}:fence", messages.problem(subject.id, f"Pod starts of {name} are allowed again on K3s", text), is_wrong=True)
        if inventory.adoption is not None or any(step.name in context.changes for step in scale("source", inventory, up=False)):
            yield from _started_again(subject, context)
        found = compare(Record(subjects.journal, subject.id), context) if inventory.adoption is None else []
        self._changes[subject.id] = answer(found, context)
        if left := "; ".join(change.text for change in found if change.remedy):
            title, text, ends_rollback = f"{name} has changes that a rollback cannot carry back", f"{left}.", ""
            if any(change.is_image for change in found) and subjects.method(subject).guarantee.data != "none":
                title, ends_rollback = f"{name} has a new image on Talos", subject.id
                text += " A rollback to K3s can lose data from now on, because the old version may not be able to read what the new one writes."
            yield Finding(f"{subject.id}:changes:{left}", messages.problem(subject.id, title, text), ends_rollback=ends_rollback)


def _started_again(subject: Subject, context: Context) -> Iterator[Finding]:
    """For an app that was stopped on K3s."""
    if runs_only_on_k3s(context):
        text = f"It does not run on Talos. If you have rolled it back by hand, record that with `{command_after_rollback_by_hand(context)}`."
    elif pods_of(context, "source"):  # Pods, and not replicas: Argo CD can scale it up while the fence still blocks its Pods
        text = "Its users are on Talos, so two copies of the app are running."
    else:
        return
    yield Finding(f"{subject.id}:runs", messages.problem(subject.id, f"{subject.name} runs on K3s again", text), is_wrong=True)


def _answers(subject: Subject, context: Context) -> Iterator[Finding]:
    """Compares the answers of an app with those before its move. An app that has only changed, as after an upgrade, is not wrong."""
    result = answers_checks.differences_since_the_move(context)
    if result.verdict == "not-yet":
        result = repeat_until_final(context, partial(answers_checks.differences_since_the_move, context), _RESTART)
    if result.is_unread:
        raise Unreachable(f"{subject.id} {result.message}", hint="migrate doctor")
    severity = severity_of(result)
    if severity in _FINDINGS:
        key, title = _FINDINGS[severity]
        remedy = result.fixes[0].text.removesuffix(":") if result.fixes else ""
        advice = _without_pods(context) if severity == Severity.DOWN else ""
        text = f"{result.message}." + (advice or (f" Likely remedy: {remedy}." if remedy else ""))
        text += "".join(f"\n{line}" for line in result.fixes[1:]) if severity == Severity.EXPOSED else ""
        yield Finding(f"{subject.id}:{key}", messages.problem(subject.id, title.format(subject.name), text), is_wrong=severity > Severity.CHANGED)


def _unhealthy(subject: str, name: str, context: Context) -> Iterator[Finding]:
    result = objects_are_healthy(context)
    if result.verdict == "not-yet":
        result = repeat_until_final(context, partial(objects_are_healthy, context), objects_are_healthy.timeout)
    if (found := Unhealthy.of(result)) and found.unhealthy:
        commands = "".join(f"\n{line}" for line in result.remedies)
        message = Message("problem", f"An object of {name} is not healthy on Talos", f"{'; '.join(found.unhealthy)}.{commands}")
        yield Finding(f"{subject}:unhealthy", message, is_wrong=True)


def _names(subject: Subject, context: Context, patience: float) -> Iterator[Finding]:
    """The first look counts towards `patience`, because a silent resolver takes ten seconds or more for it."""
    began = context.clock.monotonic()
    result = dns_since_the_move(context)
    left = began + patience - context.clock.monotonic()
    if result.verdict == "not-yet" and left > 0:
        result = repeat_until_final(context, partial(dns_since_the_move, context), left)
    if not result.passes:
        title = f"DNS names no longer resolve since the move of {subject.name}"
        yield Finding(f"{subject.id}:dns", messages.problem(subject.id, title, f"{result.message}.{_without_pods(context)}"), is_wrong=True)


def _without_pods(context: Context) -> str:
    """The rest of a finding, if the Pods of the app are not ready."""
    ready = pods_are_ready(context, "target")
    if ready.passes:
        return ""
    can_return = "source" in context.sides and not context.migration.reached(context.subject, "reclaimed")
    return f" On Talos, {ready.message}." + (f" Repair it there, or run `migrate rollback {arguments(context.subject)}`." if can_return else "")


def _is_open_again(context: Context, fences: Sequence[Fence]) -> bool:
    """Whether a fence that the move has closed admits a Pod of the app."""
    return any(fence.name in context.changes and fence.admits_the_app(context) for fence in fences)


def _was_undone(context: Context, steps: Sequence[object]) -> bool:
    """Whether a change of the move is no longer in place."""
    changes = [context.changes.get(step.name) for step in steps if isinstance(step, Step)]
    return any(change is not None and change.compare(context.get(change.ref)) != "after" for change in changes)
