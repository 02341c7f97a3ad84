"""Connects the plan, the journal, the systems and the engine for one command. `cli/run_command.py` opens it, and the verb calls one method.

`open` is for commands that change something, and takes the lock. `view` is for read-only commands. Both build each object from those before it:

    plan, journal -> connections -> Leases -> copies of the journal -> clusters -> subjects -> write-ahead -> transitions
"""

import os
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from portkey_migrate.commands.report.status.serving import CLUSTERS
from portkey_migrate.commands.session import other_migrations, plan_files
from portkey_migrate.commands.session.commands import Commands
from portkey_migrate.commands.session.connections import LAB, Connections, environment
from portkey_migrate.commands.session.end_of_k3s import k3s_may_be_gone, refuse_after_finish
from portkey_migrate.commands.session.notifications import Notifications
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.commands.session.prompts import Options, Prompter
from portkey_migrate.commands.session.recovery.from_snapshots import FromSnapshots, refuse_during_restore
from portkey_migrate.commands.session.recovery.unrestored import mark_restored, refuse_unrestored
from portkey_migrate.commands.session.try_app import Trial, with_proposal
from portkey_migrate.commands.session.viewer import PlannedJournal, Viewer, listed_once
from portkey_migrate.core import events
from portkey_migrate.core.cluster.shared_context import SharedReads
from portkey_migrate.core.errors import JournalUnusable, Locked, MigrateError, NeedsOperator, NoKubeconfig, Refused, Unreachable, Usage
from portkey_migrate.core.events import Event, EventHandler
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.tasks import ADOPTED, GIT_TAKES_OVER, NOWHERE, REFRESH, REFRESH_TASK, ROLLING
from portkey_migrate.core.ports import Clock, Ports
from portkey_migrate.core.text import count, listed, shell_word
from portkey_migrate.journal import formats, hmac_keys, outages, seal, state_files
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.control.clusters import Clusters
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.control.repeated_warnings import RepeatedWarnings
from portkey_migrate.moves.control.rollback_dry_run import Outlook, look_ahead
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.earlier_releases.older_moves import add_rollback_recipes
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.lost_computer.write_ahead import WriteAhead
from portkey_migrate.moves.readiness.look_ahead import LookAhead
from portkey_migrate.moves.rollback.waivers import Waiver, offer_without_talos
from portkey_migrate.moves.state_machines.app import FORGOTTEN
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.refresh import Refresh, find_outdated
from portkey_migrate.moves.triggers.without_steps import Adopt, Forget
from portkey_migrate.systems.local import log
lazy from portkey_migrate.commands.report.finish import Ending
lazy from portkey_migrate.commands.session import leases
lazy from portkey_migrate.commands.session.finish import Finisher
lazy from portkey_migrate.commands.session.recovery import erasures, journal_copies
lazy from portkey_migrate.journal import writer
lazy from portkey_migrate.journal.queries import ReadOnlyJournal

if TYPE_CHECKING:
    from portkey_migrate.commands.session.leases import Leases
    from portkey_migrate.commands.session.recovery.journal_copies import JournalCopies
    from portkey_migrate.journal.writer import Journal


@contextmanager
def log_progress(state: Path, say: EventHandler, clock: Clock) -> Iterator[EventHandler]:
    """Writes the log of a command to `state/log.jsonl`.

    Returns a function that passes each event to `say` and logs it. Until the block ends, requests are logged in the file, too.
    """
    file = os.fdopen(state_files.opened(state / "log.jsonl", os.O_WRONLY | os.O_APPEND | os.O_CREAT), "a", encoding="utf-8")

    def report(event: Event) -> None:
        say(event)
        if event.get("event") not in ("wait", "row"):
            log.write(clock, **event)

    try:
        with log.to_file(file):
            yield report
    finally:
        with suppress(OSError):  # on a full disk it tries the lost lines again, and its error would replace the result of the command
            file.close()


__all__ = ["LAB", "Connections", "Options", "Prompter", "Session", "Viewer", "load_plan", "open", "view"]

#: TRANSITION.NUMBER. Numbers with nine digits are large enough, and SQLite accepts them.
_STEP_NUMBER = re.compile(r"[0-9]{1,9}\.[0-9]{1,9}")


@dataclass
class CommandState:
    """What becomes known about a command only while it runs."""

    words: str = "advance"  # for a hint that repeats it, and for an operator who finds the lock held
    is_stopping: bool = False  # the operator has pressed Ctrl-C
    needs_key: bool = False  # it goes forward while no app is down, so it can wait for a passphrase, or stop without one


@dataclass
class Session:
    """One command that changes something."""

    plan: Plan
    journal: Journal
    connections: Connections
    transitions: Transitions
    clusters: Clusters
    leases: Leases
    copies: JournalCopies
    write_ahead: WriteAhead
    command: CommandState

    def advance(self, subject: str | None, to: str | None = None, *, goes_on: bool = False) -> Outcome:
        """`goes_on`: the caller continues with the next part of the plan if the outcome says so."""
        self._going_forward(f"advance {arguments(subject or '')}".strip(), to)
        refuse_unrestored(self.journal, subject)
        refuse_after_finish(self.journal, "be advanced")
        refuse_during_restore(self.journal)
        if subject is None or subject.startswith("phase/"):
            if to is not None:
                raise Usage("--to names a state of one app, node or task", hint="migrate advance")
            outcome = Phases(self.transitions, goes_on).advance(subject)
        else:
            outcome = self.transitions.advance(subject, to)
        outcome = self._before_takeover(outcome)
        if outcome.goes_on and not self.command.is_stopping:
            return outcome
        return self._unless_outdated(_with_next(with_proposal(replace(outcome, goes_on=False), self.transitions)))

    def _before_takeover(self, outcome: Outcome) -> Outcome:
        """After the commit of the last app, the operator has to commit in Git. `advance` alone does not repeat a finished task."""
        subjects, task = self.transitions.subjects, f"task/{GIT_TAKES_OVER}"
        if GIT_TAKES_OVER not in self.plan.tasks or not all(subjects.reached(f"app/{name}", "committed") for name in self.plan.apps):
            return outcome
        if subjects.has_expired(subjects.find(task)):
            outcome = replace(outcome, next=f"Next: migrate advance {arguments(task)}", ahead="")
        elif subjects.reached(task, "done"):
            return outcome
        return replace(outcome, lines=(*outcome.lines, "Now write the Talos directory, and commit and push it: migrate git"), goes_on=False)

    def rollback(self, subject: str, to: str | None = None) -> Outcome:
        self._doing(f"rollback {arguments(subject)}", to)
        _refuse_any_rollback(self.journal, subject)
        try:
            return self._unless_outdated(_with_next(self._with_users(self._rollback(subject, to), subject)))
        except Unreachable as error:
            offer_without_talos(error, subject, self.transitions.waiver)
            raise

    def _rollback(self, subject: str, to: str | None) -> Outcome:
        if subject == "all":
            return Phases(self.transitions).rollback_all()
        if subject.startswith("phase/"):
            return Phases(self.transitions).rollback(subject)
        return self.transitions.rollback(subject, to)

    def _with_users(self, outcome: Outcome, id_: str) -> Outcome:
        """Ends the result of a rollback with the cluster that serves each of its apps. One that is down is named when the result is shown."""
        apps = [app for app in self.journal.subjects() if app.kind == "app" and id_ in ("all", app.id, f"phase/{app.phase}")]
        served = [app for app in apps if (moves := self.journal.transitions(app.id)) and not outages.is_down(moves)]
        names = {cluster: [app.name for app in served if CLUSTERS[app.serves] == cluster] for cluster in ("K3s", "Talos")}
        lines = (f"{cluster} serves the users of {listed(names[cluster])}." for cluster in names if names[cluster])
        moves_alone = self.plan.entry(id_) is not None and self.plan.strategy_of(id_) == ROLLING
        is_at_its_start = outcome.state in ("planned", "k3s")
        again = [f"To move it to Talos: migrate advance {arguments(id_)}"] if moves_alone and (outcome.next or is_at_its_start) else []
        # Whether the plan goes on or further back depends on all other subjects, which the status knows.
        return replace(outcome, lines=(*outcome.lines, *lines, *again), next=outcome.next or "To see what comes next: migrate status")

    def adopt(self, id_: str) -> Outcome:
        """Records that the operator has moved an app, and then gives it the fence and the relays of a moved one."""
        self._going_forward(f"adopt {arguments(id_)}")
        refuse_after_finish(self.journal, "be adopted")
        subjects = self.transitions.subjects
        subject = subjects.find(id_)
        if subject.method != ADOPTED or subject.serves == NOWHERE:
            with self.transitions.execution.moving(id_):
                Adopt(subjects.full_lifecycle(subject), subject, "routed", self.transitions.execution).fire()
        mark_restored(self.journal, id_)
        return self._unless_outdated(_with_next(self.transitions.advance(id_)))

    def forget(self, id_: str) -> Outcome:
        """Drops an app that was deleted."""
        self._doing(f"forget {arguments(id_)}")
        subjects = self.transitions.subjects
        subject = subjects.find(id_)
        if subject.state != FORGOTTEN:
            Forget(subjects.full_lifecycle(subject), subject, FORGOTTEN, self.transitions.execution).fire()
        mark_restored(self.journal, id_)
        trial = self.journal.latest_trials().get(id_)
        until = "on K3s until the downtime" if subjects.plan.moves_at_once else "on Talos until `migrate finish` removes it"
        of_trial = [f"Its trial stays {until}."] if trial is not None and trial.is_left else []
        return self._unless_outdated(Outcome(id_, FORGOTTEN, lines=(f"{id_} is {FORGOTTEN}", *of_trial)))

    def try_app(self, id_: str, *, keep: bool, limit: int) -> Outcome:
        """Starts a prepared app for a test. `limit`: the bytes up to which a volume is copied."""
        self._going_forward(f"try {arguments(id_)}")
        refuse_unrestored(self.journal, id_)
        refuse_after_finish(self.journal, "be tried")
        refuse_during_restore(self.journal)
        return Trial(self.transitions, id_).run(keep=keep, limit=limit)

    def refresh(self) -> Outcome:
        self._doing("refresh")
        refuse_unrestored(self.journal, None)
        refuse_after_finish(self.journal, "be refreshed")
        refuse_during_restore(self.journal)
        subjects, execution = self.transitions.subjects, self.transitions.execution
        found = find_outdated(subjects)
        if interrupted := self.journal.open_transition(REFRESH_TASK):
            self.journal.end_transition(interrupted.id, state=interrupted.leaves, outcome="blocked", why="the relays were compared again")
        try:
            if outdated := [part for part in found if part.steps]:
                self.journal.add_subject(Subject("task", REFRESH_TASK.partition("/")[2], "done", 0, REFRESH, position=-1))
                task = subjects.find(REFRESH_TASK)
                Refresh(subjects.full_lifecycle(task), task, "done", execution, self.transitions.fail, "done", outdated).fire()
        except MigrateError as error:
            error.hint = "migrate refresh" if error.proposes(arguments(REFRESH_TASK)) or not error.hint else error.hint
            raise
        if left := [part.text for part in found if part.is_wrong and not part.steps]:
            raise NeedsOperator(left[0], why=". ".join(left[1:]), safe="Everything else is up to date.", hint="migrate refresh")
        return Outcome(REFRESH_TASK, "done", lines=("The relays are up to date.", *(f"{part.text}." for part in found if not part.steps)))

    def finish(self, show: Callable[[Ending], None]) -> Outcome:
        """Ends the migration. `show` gets the list of what is removed and what stays, before the operator is asked."""
        self._going_forward("finish")
        refuse_unrestored(self.journal, None)
        outcome = Finisher(self.transitions, self.connections, self.journal.state).run(show)
        kept = f"The clusters keep no copy of the journal and the credentials. Store this encrypted one elsewhere: {self.copies.write_file()}"
        return replace(outcome, lines=(*outcome.lines[:-1], kept, *self.copies.about_the_passphrase(), *outcome.lines[-1:]))

    def restore_from_snapshots(self) -> Outcome:
        self._doing("rollback all --from-snapshots")
        refuse_unrestored(self.journal, "all")
        refuse_after_finish(self.journal, "be rolled back")

        def agreed() -> None:
            if isinstance(operator := self.connections.ports.operator, Prompter):
                operator.options = replace(operator.options, yes=True, confirm=self.plan.name)

        def reconnect() -> None:
            """The restored K3s has a copy of the journal that is as old as the snapshots."""
            self.connections.reconnect()
            with suppress(MigrateError):  # the first rollback meets the same error
                self.clusters()
                self.copies.store(tries_again=True)

        return FromSnapshots(self.transitions, agreed, reconnect).run()

    def resolve(self, step: str, as_: Literal["done", "undone"]) -> Outcome:
        """Records whether a call without a reply was successful, as the operator says. The next command continues from there."""
        if not _STEP_NUMBER.fullmatch(step):
            raise Usage(f"a step has the form TRANSITION.NUMBER, as in `migrate history` (got {step!r})", hint="migrate history")
        transition, n = map(int, step.split("."))
        row = next((row for row in self.journal.rows(transition) if row.n == n and row.attempt and row.done_at is None), None)
        if row is None:
            raise Usage(f"There is no open step {step}", hint="migrate history")
        self.transitions.resolve(row, as_)
        return Outcome(f"row/{step}", as_, lines=(f"step {step} is recorded as {as_}",))

    def pin(self) -> Outcome:
        """Pins the clusters of the current contexts."""
        self._doing("pin --replace")
        return Outcome("", "", lines=(self.clusters.replace(),))

    def take_over(self) -> None:
        """Takes the Leases for a restored journal, which can be older than they are. Other copies of the journal are refused from now on."""
        self._doing("state restore")
        connected = self.connections.connect()
        self.clusters.compare(connected[1])
        self.leases.take_over(connected)

    def _unless_outdated(self, outcome: Outcome) -> Outcome:
        """An answer from the journal alone, such as "is planned", is wrong if the clusters know another journal."""
        if not self.leases.has_looked:
            with suppress(Refused, Unreachable, Usage):
                connected = self.connections.connect()
                self.clusters.compare(connected[1])
                other_migrations.watcher(self.journal, self.connections.ports.clock, other_migrations.refuse)(connected)
        return outcome

    def _going_forward(self, what: str, to: str | None = None) -> None:
        self._doing(what, to)
        self.command.needs_key = not self.apps_down()

    def _doing(self, what: str, to: str | None = None) -> None:
        """Records the command for an operator who finds the lock held, since the checks before a move may take minutes."""
        self.command.words = f"{what} --to {shell_word(to)}" if to else what
        self.journal.set_activity(what)
        self.journal.flush()

    def add_changes_to(self, error: MigrateError) -> None:
        """Corrects an error that says that nothing was changed, and gives it a command that goes on."""
        if not (steps := len(self.journal.attempted)):
            return
        if error.has_default_state:
            error.safe = f"This command has sent {count(steps, 'change')}. The journal has each one, so the next command continues from there."
        if not any(hint.command.startswith("migrate ") for hint in error.hints):
            error.hint = (*error.hints, Hint(f"migrate {self.command.words}", "continues, once that is solved"))

    def apps_down(self) -> list[str]:
        """The apps that an earlier command has left down in the middle of a transition."""
        return [move.subject for move in self.journal.open_transitions() if outages.is_down(self.journal.transitions(move.subject))]

    def stop(self) -> None:
        """Ends the command after the current step."""
        self.command.is_stopping = True


def _refuse_any_rollback(journal: Journal, subject: str) -> None:
    refuse_during_restore(journal)
    refuse_unrestored(journal, subject)
    refuse_after_finish(journal, "be rolled back")


def _waiver_of(options: Options) -> Waiver:
    return Waiver(options.talos_is_off, options.without_copy, options.overwrite, options.keep_in_volume)


def _with_next(outcome: Outcome) -> Outcome:
    """Adds the next command as the last line of the result."""
    return replace(outcome, lines=(*outcome.lines, outcome.next)) if outcome.next else outcome


def _connections_for(plan: Plan, state: Path, options: Options, *, finishes: bool) -> Connections:
    """Raises what can be refused before anything is written."""
    writer.Journal.refuse_locked(state)  # first, because the lab would not answer while another command hangs
    connections = environment(options, plan)
    journal_exists = writer.Journal.exists(state, connections.name)  # refuses a foreign journal before any call to a cluster
    try:
        connections.contexts()
    except NoKubeconfig:
        k3s_is_optional = journal_exists and (finishes or k3s_may_be_gone(ReadOnlyJournal(state)))
        if not k3s_is_optional:
            raise
    if not journal_exists:
        connected = connections.connect()  # creates no journal if the clusters do not answer, or have one already
        other_migrations.watcher(ReadOnlyJournal(state), connections.ports.clock, other_migrations.refuse)(connected)
    return connections


def _notifying_of_questions(ports: Ports, notices: Notifications, command: CommandState) -> Ports:
    if not isinstance(ports.operator, Prompter):
        return ports
    own = ports.operator.options  # in a lab, its prompt also tells the lab
    options = replace(own, prompt=notices.asking(own.prompt, ports.clock, lambda: command.words))
    return replace(ports, operator=replace(ports.operator, options=options))


@contextmanager
def open(folder: Path, state: Path, options: Options, say: EventHandler, *, rolls_back: bool = False, finishes: bool = False) -> Iterator[Session]:  # noqa: A001 (callers write `session.open`)
    """Takes the lock and opens the journal. The clusters are pinned or compared when they are first used."""
    plan, fault = plan_files.load_for_rollback(folder, state) if rolls_back else (load_plan(folder), None)
    connections = _connections_for(plan, state, options, finishes=finishes)
    log = partial(log_progress, state, say, connections.ports.clock)
    with (
        ExitStack() as after_the_lock,
        writer.Journal.open(
            state, world=connections.name, clock=connections.ports.clock, ids=connections.ports.ids, committed=connections.ports.committed
        ) as journal,
        log() as to_log,
        ExitStack() as held,
    ):
        write = RepeatedWarnings(journal, to_log, has_terminal=options.prompt is not None)
        hmac_key, command = journal.secret_key(), CommandState()
        journal.seed(plan, lifecycle)
        if fault is None:
            plan_files.save_recorded_plan(plan, state)
        else:
            write({"event": "note", "text": f"Warning: {fault.what}, so this rollback uses the plan of the last move. {fault.why}"})
        notices = Notifications(plan, connections.settings, connections.name, write)
        after_the_lock.callback(notices.close_and_report, log)
        notices.report_problems()

        def plan_commands(own: Connections) -> Commands:
            return Commands(own.ports, own.settings, folder, state, own.contexts, write, lambda: command.is_stopping, own.system)

        ports = _notifying_of_questions(connections.ports, notices, command)
        connections = connections.with_journal(journal, options, ports=ports, hmac_key=hmac_key, finishes=finishes, make_commands=plan_commands)
        own_leases = leases.Leases(plan.name, journal, ports, write, lambda: command.words, rolls_back)
        held.enter_context(own_leases.kept())
        copies = journal_copies.JournalCopies(journal, connections, write, own_leases.check)

        def require_key(_: object) -> None:
            if command.needs_key:
                command.needs_key = False
                copies.require_key(None if options.yes or options.confirm else options.hidden_prompt)

        clusters = Clusters(
            plan,
            journal,
            ports,
            connections.connect,
            write,
            command=lambda: command.words,
            has_confirm_option=bool(options.confirm),
            on_use=(own_leases.hold, copies.use, require_key),
        )
        subjects = Subjects(plan, journal, clusters, ports, look_ahead=LookAhead, before_change=own_leases.check)
        write_ahead = WriteAhead(subjects, copies, erasures.Erasures(subjects, copies).before_row)
        report = events.to_each(write, partial(notices.on_event, subjects=subjects), write_ahead.on_event)
        transitions = Transitions(subjects, report, connections.name != "real", _waiver_of(options), lambda: command.is_stopping, write_ahead)
        add_rollback_recipes(subjects)
        if journal.older_copy is not None:
            write({"event": "upgraded", "format": formats.CURRENT, "copy": str(journal.older_copy)})
        session = Session(plan, journal, connections, transitions, clusters, own_leases, copies, write_ahead, command)
        try:
            yield session
        except MigrateError as error:
            session.add_changes_to(error)
            notices.on_error(error)
            clusters.mention_pinning(error)
            copies.close(write_ahead.renew_forecasts)
            raise
        transitions.renew_runbooks()  # last, because users may have been down at the start
        copies.close(write_ahead.renew_forecasts)


@contextmanager
def view(
    folder: Path,
    state: Path,
    options: Options,
    other_migration: Callable[[Locked], None] = other_migrations.refuse,
    *,
    finishes: bool = False,
    draft: Plan | None = None,
    connected: Connections | None = None,
) -> Iterator[Viewer]:
    """Reads without the lock and the Leases, and changes no cluster. `other_migration` gets the error if the clusters know another journal."""
    plan = draft or load_plan(folder)
    connections = replace(connected, plan=plan) if connected else environment(options, plan)
    seal.refuse_untrusted(state, connections.name)  # names from the journal are used in calls to the clusters and in commands on the Ceph host
    journal: Any = PlannedJournal(plan, ReadOnlyJournal(state))
    hmac_key = b""
    with suppress(JournalUnusable):  # without a journal or its key, Secrets can still be compared between the clusters
        hmac_key = hmac_keys.load(state, journal.key_digest)
    connections = connections.with_journal(journal, options, hmac_key=hmac_key, finishes=finishes)
    reads = SharedReads(all_namespaces=False)
    unchecked = Subjects(plan, journal, connections.connect, connections.ports, reads, look_ahead=LookAhead)
    watch = other_migrations.watcher(journal, unchecked.ports.clock, other_migration, partial(listed_once, unchecked))
    clusters = Clusters(plan, journal, connections.ports, connections.connect, lambda _: None, pins_clusters=False, on_use=(watch,))
    yield Viewer(plan, replace(unchecked, connect=clusters), connections, reads)


def rollback_outlook(folder: Path, state: Path, options: Options, subject: str, to: str | None) -> Outlook:
    """What `Session.rollback` would meet. An error is part of the result, because the runbook matters most when nothing else works."""
    failed, waiver = Outlook(), _waiver_of(options)
    with failed.keeping_refusal(subject, waiver):
        writer.Journal.refuse_locked(state)
        with view(folder, state, options, draft=plan_files.load_for_rollback(folder, state)[0]) as viewer:
            _refuse_any_rollback(viewer.subjects.journal, subject)
            return look_ahead(viewer.subjects, subject, to, waiver)
    return failed
