"""Moves phases: `advance` without a subject continues the open phase until an item stops at a gate; `rollback phase` undoes a phase.

Items are moved in the plan's order, those of an inner list in parallel. The command also stops at an item that is refused.
On a terminal, one command does several such parts: the outcome of each says whether the next one follows.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from portkey_migrate.apps.platform.installation import charts_of_plan
from portkey_migrate.core.errors import Blocked, Interrupted, MigrateError, NeedsOperator, Refused
from portkey_migrate.core.events import StateLine
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import Need, Phase, PhaseItem, Task
from portkey_migrate.core.model.results import block
from portkey_migrate.core.model.tasks import EXPORTED, MOVE_INGRESS_ADDRESS, TALOS_RUNS, OwnCommand
from portkey_migrate.core.text import listed
from portkey_migrate.journal.rows import Subject
from portkey_migrate.journal.stored_texts import Purpose
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.questions import questions
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.recorded.rollback_rows import states_to_roll_back_to
from portkey_migrate.moves.rollback.k3s_disks import prove_k3s_disk, refuse_app_without_way_back, why_no_rollback
from portkey_migrate.moves.rollback.question import lost_writes_warning, question_about_all
from portkey_migrate.moves.rollback.undos import refuse_rollback_that_skips
from portkey_migrate.moves.rollback.waivers import TALOS_IS_OFF
from portkey_migrate.moves.rollback.without_talos import target_has_ended
from portkey_migrate.moves.state_machines.phase import CLOSED, OPEN, PENDING, PHASE, SOAKING
from portkey_migrate.moves.subjects.entry_checks import fix_comment
from portkey_migrate.moves.subjects.unfinished import Unfinished, unfinished
from portkey_migrate.moves.triggers.phase import AdvancePhase, RollBackPhase

_SHOWN = 12  # items of a phase in one line
_THE_END = "Next, to end the migration: migrate finish"


@dataclass
class Phases:
    """All phases of the plan."""

    transitions: Transitions
    goes_on: bool = False  # the command continues until the operator has to wait, or answers no

    def __post_init__(self) -> None:
        self.subjects, self.journal, self.plan = self.transitions.subjects, self.transitions.subjects.journal, self.transitions.subjects.plan

    def advance(self, only: str | None = None) -> Outcome:
        """Completes unfinished moves. If there are none, continues the open phase, or starts the next one, until an item stops at a gate.

        `only`: the phase that the operator has named. Another one is not advanced in its place.
        """
        before = self._states() if self.goes_on else {}
        try:
            outcome = self._advance(only)
        except NeedsOperator as error:
            error.hint = [*error.hints, *self._past_a_stuck_app()]
            raise
        return replace(outcome, goes_on=self.goes_on and self._can_go_on(outcome, before, only))

    def _can_go_on(self, outcome: Outcome, before: Mapping[str, str], only: str | None) -> bool:
        """`before`: the states before this part. After a part that has changed none, the next one would do the same."""
        changed = {id_ for id_, state in self._states().items() if state != before.get(id_)}
        if outcome.exit or outcome.ahead == "soak" or not changed or f"task/{TALOS_RUNS}" in changed:
            return False
        if only is not None:
            return self._state(only) in (PENDING, OPEN)
        return any(self._state(phase.id) != CLOSED for phase in self.plan.phases)

    def _past_a_stuck_app(self) -> list[Hint]:
        """The command for the next app of an evening, which is still down. The operator decides, because it may need the stuck one."""
        if not self.plan.moves_at_once:
            return []
        stuck = {move.subject.id for move in unfinished(self.subjects)}
        for item in self._items_left():
            subject = self.subjects.find(item.subject)
            if subject.kind != "app" or item.to == EXPORTED:
                break  # Talos is not ready for the apps after this
            if stuck and subject.id not in stuck and subject.state == EXPORTED:
                return [Hint(f"migrate advance {arguments(subject.id)}", "starts it meanwhile")]
        return []

    def _items_left(self) -> Iterator[PhaseItem]:
        for phase in self.plan.phases:
            for group in phase.items:
                yield from items_to_go(group, self.subjects.reached)

    def _advance(self, only: str | None) -> Outcome:
        moves = unfinished(self.subjects)
        try:
            completed = self._complete_unfinished_moves(moves)
        except NeedsOperator as error:
            if all(move.is_commit for move in moves):
                error.safe += "".join(f" {line}." for line in self._advance_other_apps({move.subject.id for move in moves}, only))
            raise
        if completed is not None:
            return completed
        waiting: list[str] = []
        for phase in self.plan.phases:
            id_ = phase.id
            state = self._state(id_)
            if state == CLOSED:
                if id_ == only:
                    return Outcome(id_, state, lines=(f"{id_} is {state}: nothing to do",))
                continue
            if state != OPEN and not (advance := self._advance_to(phase, CLOSED if state == SOAKING else OPEN)).is_allowed():
                left = [item.subject for row in phase.items for item in row if not self.subjects.reached(item.subject, item.to)]
                waiting.append(advance.refusals[0].what + (f"; then come {listed(left, _SHOWN)}" if state == PENDING else ""))
                continue
            _refuse_another(only, id_)
            return self._enter(phase, CLOSED) if state == SOAKING else self._phase(phase)
        if waiting:
            soaks = any(self._state(phase.id) == SOAKING for phase in self.plan.phases)
            return Outcome("", "", lines=tuple(waiting), ahead="soak" if soaks else "")
        return Outcome("", "", lines=("all phases are closed: nothing to do",), next=_THE_END)

    def rollback(self, id_: str) -> Outcome:
        """Rolls back everything that the phase has moved, the latest first."""
        name = id_.partition("/")[2]
        phase = self.subjects.find(id_)
        started = [subject for subject in self._started_subjects() if subject.phase == name]
        if started and self._lacks_talos():
            return _waiting_for_talos(id_, self._return_apps(started), "Tasks and nodes")
        order = self._dependents_first(started)
        confirm = partial(self._confirm_rollback, order, f"phase {name}")
        back = RollBackPhase(PHASE, phase, PENDING, self.subjects, confirm, partial(self._roll_back_each, order))
        back.fire()
        return Outcome(id_, PENDING, lines=(*back.lines, StateLine(id_, PENDING)))

    def rollback_all(self) -> Outcome:
        """Rolls back every app and task that was begun, also those that are in no phase or no longer in the plan. Then the phases."""
        lines: list[str] = []
        if self._lacks_talos():
            lines += self._return_apps(self._started_subjects())
            if "target" in self.subjects.connect()[1]:
                return _waiting_for_talos("all", lines, "Tasks and nodes")
            machines = [subject for subject in self._started_subjects() if kinds.by_name(subject.kind).changes_machines]
            returned = self._roll_back_completely(machines, f"all {TALOS_IS_OFF}")
            if self._lacks_talos():
                return _waiting_for_talos("all", [*lines, *returned], "Tasks")
            lines = returned  # the cluster has ended with its machines, so no app waits for it
        lines += self._roll_back_completely(self._started_subjects(), "all")
        for subject in reversed(self.journal.subjects()):
            lines += self.rollback(subject.id).lines if not kinds.by_name(subject.kind).has_steps else ()
        return Outcome("all", "", lines=tuple(lines))

    def rollbacks_ahead(self, id_: str) -> list[Subject]:
        """The subjects that the rollback of a phase, or of `all`, begins with, in their order. Raises what refuses it before any of them."""
        started = [subject for subject in self._started_subjects() if id_ in ("all", f"phase/{subject.phase}")]
        if started and self._lacks_talos():
            return self._apps_to_return(started)
        order = self._dependents_first(started)
        refuse = partial(self._refuse_rollback_that_stops, order)
        if id_ == "all":
            refuse()
        elif (refusal := RollBackPhase(PHASE, self.subjects.find(id_), PENDING, self.subjects, refuse, list).refusal()) is not None:
            raise refusal
        return order

    def _lacks_talos(self) -> bool:
        """Whether Talos is off and may return. If everything has moved at once, the machines return first, and nothing is undone on Talos."""
        if not self.transitions.waiver.talos_is_off or self.plan.moves_at_once:
            return False
        context = self.subjects.phase_context("all")
        return context.has_target and not target_has_ended(context)

    def _return_apps(self, subjects: Sequence[Subject]) -> list[str]:
        """Starts apps on K3s again. What was prepared for them stays."""
        return [line for app in self._apps_to_return(subjects) for line in self.transitions.rollback(app.id, among_others=True).lines]

    def _apps_to_return(self, subjects: Sequence[Subject]) -> list[Subject]:
        apps = [app for app in subjects if self.subjects.full_lifecycle(app).prepared and not self._has_not_begun(app.id)]
        return self._dependents_first([app for app in apps if not self._is_cleaning_up(app)])

    def _is_cleaning_up(self, app: Subject) -> bool:
        """Whether the app is back on K3s, and its unfinished rollback needs Talos."""
        open_ = self.journal.open_transition(app.id)
        return open_ is not None and (open_.purpose is Purpose.COMPLETES or open_.reaches == self.subjects.full_lifecycle(app).first)

    # ---- unfinished moves ----

    def _complete_unfinished_moves(self, moves: Sequence[Unfinished]) -> Outcome | None:
        """Takes every unfinished move to its gate or rolls it back. A failure does not stop the others. None: there was no such move."""
        outcomes = []
        for move in moves:
            try:
                outcomes.append(self.transitions.advance(move.subject.id, limit=self._goal_of(move)))
            except Interrupted:
                raise
            except MigrateError as error:
                outcomes.append(Outcome(move.subject.id, self._state(move.subject.id), error.exit, (), error))
        if not outcomes:
            return None
        worst = max(outcomes, key=lambda outcome: outcome.exit)
        lines = [line for outcome in outcomes for line in outcome.lines]
        if worst.error is not None:
            raise _with_other_results(worst.error, lines, outcomes)
        return Outcome(worst.subject, worst.state, lines=(*lines, "No unfinished move is left."), next="Next: migrate advance")

    def _goal_of(self, move: Unfinished) -> str | None:
        """A subject that repeats the work for its present state stays there, because the plan can have other items before its next one."""
        if move.transition is not None and move.transition.is_repetition and move.transition.reaches == move.subject.state:
            return move.subject.state
        return self.subjects.goal(move.subject.id)

    def _advance_other_apps(self, stopped: set[str], only: str | None) -> list[str]:
        """Continues the open phase without the apps whose commit has stopped. A task or a machine after them goes on waiting."""
        lines: list[str] = []
        for phase in (phase for phase in self.plan.phases if only in (None, phase.id) and self._state(phase.id) == OPEN):
            for group in phase.items:
                todo = [item for item in items_to_go(group, self.subjects.reached) if item.subject not in stopped]
                if any(not item.subject.startswith("app/") for item in todo) or (todo and self._move_group(phase, todo, lines) is not None):
                    return lines
        return lines

    # ---- one phase ----

    def _phase(self, phase: Phase) -> Outcome:
        """Moves the items that are left. Closes the phase, or begins its soak, when none is."""
        lines: list[str] = []
        for group in phase.items:
            todo = items_to_go(group, self.subjects.reached)
            stopped = self._move_group(phase, todo, lines) if todo else None
            if stopped is not None:
                return stopped
        return self._close(phase, lines)

    def _move_group(self, phase: Phase, todo: Sequence[PhaseItem], lines: list[str]) -> Outcome | None:
        """Moves items in parallel and adds their results to `lines`. None: the phase continues with its next group."""
        id_ = phase.id
        lines += self._begin_items(phase, todo)
        outcomes = self._in_parallel(todo)
        lines += [line for outcome in outcomes for line in outcome.lines]
        worst = max(outcomes, key=lambda outcome: outcome.exit)
        errors = [outcome.error for outcome in outcomes if outcome.error is not None]
        if self.goes_on and errors and all(error.declined for error in errors):
            return Outcome(id_, self._state(id_), worst.exit, (*lines, *_after_no(errors)), next="To continue: migrate advance")
        if worst.error is not None:
            refusal = _joint_refusal(id_, outcomes)
            raise _with_other_results(refusal, lines) if refusal else _with_other_results(worst.error, lines, outcomes)
        left = [self.subjects.find(item.subject) for item in items_to_go(todo, self.subjects.reached)]
        if not left:
            return None
        after = ", after the soak" if all(self.subjects.soaks(subject) for subject in left) else ""
        return Outcome(id_, self._state(id_), 0, tuple(lines), next=f"Next{after}: migrate advance", ahead="soak" if after else "")

    def _close(self, phase: Phase, lines: Sequence[str]) -> Outcome:
        """Runs the `done-when` checks of a phase whose items are done, and closes it or begins its soak."""
        id_ = phase.id
        if self._state(id_) == PENDING:
            self._enter(phase, OPEN)
        soak = self._advance_to(phase, SOAKING)
        soak.fire()
        if (until := soak.soak_until) is not None:
            waits = all(Need(id_, SOAKING) not in later.needs for later in self.plan.phases)
            next_ = f"{'After the soak' if waits else 'Next, also during the soak'}: migrate advance"
            return Outcome(id_, SOAKING, 0, (*lines, f"{id_} soaks until {until:%Y-%m-%d %H:%M} UTC"), next=next_, ahead="soak" if waits else "")
        closed = self._enter(phase, CLOSED)
        return Outcome(id_, CLOSED, 0, (*lines, *closed.lines), next=closed.next)

    def _begin_items(self, phase: Phase, todo: Sequence[PhaseItem]) -> list[str]:
        """Everything that is asked or refused once for all items of a group."""
        of_items = [self.subjects.method(self.subjects.find(item.subject)) for item in todo]  # raises `NoMethod` before the phase opens
        if any(method.connects for method in of_items):
            self.subjects.connect()  # the first run asks the operator to confirm the clusters: once, not in each thread
        commands = self._own_commands(todo)
        if any("{target}" in word for command in commands for word in command.words):
            self.subjects.connect()[0]["target"]  # raises `NoTarget` before the operator is asked
        later = self._commands_ahead(phase)
        questions.confirm_commands(commands, "advance", self.journal, self.subjects.ports.operator, self.transitions.say, later)
        if self._state(phase.id) == PENDING:
            self._enter(phase, OPEN)
        subjects = [self.subjects.find(item.subject) for item in todo]
        if any(map(self._needs_fresh_results, subjects)):
            return self._renew_results(self.journal.subjects())
        is_before_an_app = not self.journal.open_transitions() and any(app.kind == "app" and app.state in ("planned", "prepared") for app in subjects)
        leads_users = any(task.method in (MOVE_INGRESS_ADDRESS, "names-lead-to-talos") for task in subjects) and not self.journal.open_transitions()
        copying = {name for name, method in methods.METHODS.items() if method.follows_k3s}
        return self._renew_results(task for task in self.journal.subjects() if (is_before_an_app or leads_users) and task.method in copying)

    def _needs_fresh_results(self, subject: Subject) -> bool:
        """Whether snapshots must not be too old: before a machine is converted, and before an app with data is prepared."""
        return (
            kinds.by_name(subject.kind).changes_machines
            or self.subjects.method(subject).renews_results
            or (self._has_not_begun(subject.id) and self.subjects.method(subject).guarantee.data not in ("none", "unknown"))
        )

    def _own_commands(self, todo: Sequence[PhaseItem]) -> list[OwnCommand]:
        return [command for item in todo if isinstance(entry := self.plan.entry(item.subject), Task) for command in entry.commands.of(entry.name)]

    def _commands_ahead(self, phase: Phase) -> list[OwnCommand]:
        """All that the rest of the phase would ask about. The download of a chart asks about the whole task that installs it."""
        left = [item for group in phase.items for item in items_to_go(group, self.subjects.reached)]
        charts = (chart for item in left if isinstance(entry := self.plan.entry(item.subject), Task) for chart in charts_of_plan(entry))
        return self._own_commands([*left, *(PhaseItem(f"task/{chart.task}", "done") for chart in charts)])

    def _in_parallel(self, todo: Sequence[PhaseItem]) -> list[Outcome]:
        if len(todo) == 1:
            return [self._move_alone(todo[0])]
        at_once = self.plan.at_once["prepare" if all(self._has_not_begun(item.subject) for item in todo) else "cutover"]
        if any(kinds.by_name(self.subjects.find(item.subject).kind).changes_machines for item in todo):
            at_once = 1  # etcd may lose its quorum if two machines leave it at the same time
        out: list[Outcome] = []
        for n in range(0, len(todo), at_once):
            batch = todo[n : n + at_once]
            jobs = [(item.subject, partial(self.transitions.advance, item.subject, limit=item.to)) for item in batch]
            for item, result in zip(batch, self.subjects.ports.tasks.run_all(jobs), strict=True):
                if isinstance(result, MigrateError):
                    out.append(Outcome(item.subject, self._state(item.subject), result.exit, (), result))
                elif isinstance(result, BaseException):
                    raise result
                else:
                    out.append(result)
            if self.goes_on and any(outcome.error is not None and outcome.error.declined for outcome in out):
                break
        return out

    def _move_alone(self, item: PhaseItem) -> Outcome:
        try:
            return self.transitions.advance(item.subject, limit=item.to)
        except MigrateError as error:
            if not self.goes_on:
                raise
            return Outcome(item.subject, self._state(item.subject), error.exit, (), error)

    def _renew_results(self, among: Iterable[Subject]) -> list[str]:
        """Repeats finished tasks whose results are too old, such as snapshots, or the copies of keys."""
        expired = [subject.id for subject in among if self.subjects.has_expired(self.subjects.find(subject.id))]
        return [line for id_ in expired for line in self.transitions.advance(id_).lines]

    # ---- states ----

    def _advance_to(self, phase: Phase, state: str) -> AdvancePhase:
        return AdvancePhase(PHASE, self.subjects.find(phase.id), state, self.subjects, phase)

    def _enter(self, phase: Phase, state: str) -> Outcome:
        self._advance_to(phase, state).fire()
        self.transitions.say({"event": "state", "subject": phase.id, "state": state})
        is_over = all(self._state(other.id) == CLOSED for other in self.plan.phases)
        return Outcome(phase.id, state, lines=(StateLine(phase.id, state),), next=_THE_END if is_over else "Next: migrate advance")

    def _state(self, id_: str) -> str:
        return self.subjects.find(id_).state

    def _states(self) -> dict[str, str]:
        return {subject.id: subject.state for subject in self.journal.subjects()}

    def _has_not_begun(self, id_: str) -> bool:
        subject = self.subjects.find(id_)
        return subject.state == self.subjects.full_lifecycle(subject).first

    def _started_subjects(self) -> list[Subject]:
        """Apps and tasks with something to undo, the latest first."""
        started = [subject for subject in self.journal.subjects() if kinds.by_name(subject.kind).has_steps and self.subjects.recorded_method(subject)]
        started = [subject for subject in started if subject.state not in self.subjects.full_lifecycle(subject).one_way]
        return sorted(started, key=lambda subject: self.journal.transitions(subject.id)[-1].id, reverse=True)

    def _dependents_first(self, subjects: Sequence[Subject]) -> list[Subject]:
        order, left = [], list(subjects)
        while left:
            not_needed = (candidate for candidate in left if not any(self.subjects.needs(dependent, candidate.id) for dependent in left))
            order.append(next(not_needed, left[0]))
            left.remove(order[-1])
        return order

    def _roll_back_completely(self, subjects: Sequence[Subject], what: str) -> list[str]:
        """Rolls back each subject to its first state, after the subjects that need it. Asks once for all of them."""
        order = self._dependents_first(subjects)
        self._confirm_rollback(order, what)
        return self._roll_back_each(order)

    def _roll_back_each(self, order: Sequence[Subject]) -> list[str]:
        lines: list[str] = []
        for subject in order:
            lines += self.transitions.rollback(subject.id, self.subjects.full_lifecycle(subject).first, is_named=False).lines
        return lines

    def _refuse_rollback_that_stops(self, subjects: Sequence[Subject]) -> None:
        """Refuses a rollback that would stop halfway at a step without an undo, or at one that its recipe does not know."""
        for subject in (self.subjects.find(listed_subject.id) for listed_subject in subjects):
            refuse_app_without_way_back(self.subjects, subject)
            life = self.subjects.full_lifecycle(subject)
            first = life.first
            if why := why_no_rollback(self.subjects, subject, first):
                raise Refused(f"{subject.id} cannot be rolled back, because {why}", hint="migrate advance")
            to_states = states_to_roll_back_to(life, subject, self.journal.open_transition(subject.id), first)
            refuse_rollback_that_skips(self.subjects, subject, to_states)

    def _confirm_rollback(self, subjects: Sequence[Subject], what: str) -> None:
        if not subjects:
            return
        self._refuse_rollback_that_stops(subjects)
        undone = {}
        for subject in (self.subjects.find(listed_subject.id) for listed_subject in subjects):
            started = self.subjects.started_rows(subject, self.subjects.full_lifecycle(subject).first)
            undone.update({transition.id: transition for transition, _ in started})
        warning = lost_writes_warning(self.subjects)
        question = question_about_all([subject.id for subject in subjects], [*undone.values()], warning)
        ask(self.transitions.subjects, question, f"migrate rollback {what}", typed=bool(warning))
        for subject in subjects:
            prove_k3s_disk(self.subjects, self.subjects.find(subject.id), self.transitions.say, f"migrate rollback {what}")


def _after_no(refusals: Sequence[MigrateError]) -> list[str]:
    return ["You answered no.", *(refusal.safe for refusal in refusals if not refusal.has_default_state)]


def _waiting_for_talos(id_: str, lines: Sequence[str], left: str) -> Outcome:
    stays = f"{left} were not rolled back, and what was prepared for the apps stays on K3s. When Talos answers: migrate rollback {arguments(id_)}"
    return Outcome(id_, "", lines=(*lines, stays))


def _refuse_another(only: str | None, next_: str) -> None:
    if only not in (None, next_):
        raise Refused(f"{only} is not the next phase: {next_} comes first", hint="migrate advance")


def _with_other_results(error: MigrateError, lines: Sequence[str], outcomes: Sequence[Outcome] = ()) -> MigrateError:
    """Adds what the same command did with other subjects: the error must not say that nothing was changed."""
    error.others = {outcome.subject: outcome.error for outcome in outcomes if outcome.error is not None and outcome.error is not error}
    if lines and error.has_default_state:
        error.safe = f"{'; '.join(lines)}."
    return error


def _joint_refusal(id_: str, outcomes: Sequence[Outcome]) -> Blocked | None:
    """One refusal for several failed checks, with all fixes, so that one commit is enough. None: fewer than two failed."""
    refused = [(outcome.subject, outcome.error) for outcome in outcomes if outcome.error is not None]
    results = {subject: error.result for subject, error in refused if isinstance(error, Blocked) and error.result is not None}
    if len(refused) < 2 or len(results) < len(refused):  # noqa: PLR2004 (two are several)
        return None
    names = [error.check for _, error in refused]
    lines = [line for subject, result in results.items() for line in (*fix_comment(f"{subject}: {result.message}"), *result.fixes)]
    result = block(f"{len(refused)} of {len(outcomes)} checks failed", lines)
    what = f"{id_}: {len(refused)} of {len(outcomes)} checks failed: {', '.join(names)}"
    return Blocked(what, hint="migrate advance", check=names[0], result=result)


def items_to_go(items: Sequence[PhaseItem], reached: Callable[[str, str], bool]) -> list[PhaseItem]:
    """The items whose subject has not reached the state that the phase asks for."""
    return [item for item in items if not reached(item.subject, item.to)]
