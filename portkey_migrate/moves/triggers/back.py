"""The triggers that roll an app, a node or a task back. They differ in their guards and in the rows that they record."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import ClassVar, NoReturn

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, MigrateError, Refused, Unreachable
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.items import Question
from portkey_migrate.core.model import Inventory
from portkey_migrate.core.model.results import worst_of
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from portkey_migrate.data.pod_files.check import no_data_ends_with_a_pod
from portkey_migrate.journal import outages
from portkey_migrate.journal.erased_disks import K3sDisk
from portkey_migrate.journal.rows import NewRow, Subject, Transition
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.checks.restarts import look_into_pods_on_talos
from portkey_migrate.moves.engine.execution import STEP_FAILURES, Execution
from portkey_migrate.moves.questions.questions import ask, downtimes_of, refuse_without_operator
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import exposures, has_attempt, keeping_in_volumes
from portkey_migrate.moves.rollback import written
from portkey_migrate.moves.rollback.changed_app import ChangedApp
from portkey_migrate.moves.rollback.k3s_disks import k3s_disk_of, prove_k3s_disk, why_no_rollback
from portkey_migrate.moves.rollback.obstacles import obstacles
from portkey_migrate.moves.rollback.question import data_lost_with_vm, losses_of_a_rollback, lost_writes_warning, rollback_question, work_by_hand
from portkey_migrate.moves.rollback.undos import refuse_rollback_that_skips, rows_of_rollback
from portkey_migrate.moves.rollback.waivers import RollbackNeeds, Waiver
from portkey_migrate.moves.rollback.without_talos import is_postponed, target_has_ended
from portkey_migrate.moves.state_machines.lifecycle import RESUME_ROLLBACK
from portkey_migrate.moves.state_machines.triggers import ABORT, COMPLETE, CONTINUE, ROLLBACK, WAIVE
from portkey_migrate.moves.subjects.missing_permissions import require_for_rollback
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.subjects.waiting import check_until
from portkey_migrate.moves.triggers.forward import Advance, refuse_outside_window
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.reopened_phases import reopen
from portkey_migrate.moves.triggers.rule import OPERATOR_AGREES, Rule, rule_of

LEASE_TIMEOUT = 25.0  # seconds for a check that waits for a node to renew its Lease, which it does every 10 s


@dataclass
class _Back(Model):
    by_itself: ClassVar[bool] = False  # no operator has asked for it

    execution: Execution
    fail: Callable[[Transition, Subject, Context, MigrateError], NoReturn]  # parks a rollback in which a step has failed
    why: str
    transition: Transition = field(init=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        self.subjects = self.execution.subjects
        self.method = self.subjects.method(self.subject)
        self.to_state = self.dest or self.subject.state
        self.changes = ChangedApp(self.subjects, self.execution.say, self.subject, self.life, self.to_state)

    def confirm_changes(self, warning: str) -> None:
        command = f"migrate rollback {arguments(self.subject.id)}" + (f" --to {self.to_state}" if self.to_state != self.life.prepared else "")
        ask(self.subjects, f"{warning} Roll back?", command, typed=True)

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        """The rows of the rollback, and the first transition that it undoes."""
        return rows_of_rollback(self.subjects, self.subject, self.to_state)

    def inventory(self) -> Inventory | None:
        """What its steps work on."""
        return self.subjects.inventory(self.subject)

    @Rule("undos-are-known", "The rollback would skip no undo that the journal has recorded")
    def undos_are_known(self) -> None:
        refuse_rollback_that_skips(self.subjects, self.subject, [self.to_state])

    @Rule("every-step-has-an-undo", "No step was attempted that cannot be undone")
    def every_step_has_an_undo(self) -> None:
        if why := why_no_rollback(self.subjects, self.subject, self.dest):
            raise Refused(f"{self.subject.id} cannot be rolled back to {self.dest}: {why}", hint="migrate advance")

    @rule_of(Advance.operator_can_answer)
    def operator_can_answer(self) -> None:
        refuse_without_operator(self.subjects, self.subject, self.to_state, [stored_items.from_data(row.item) for row in self.rows()[0]], "rollback")

    def refuse_obstacles(self, context: Context, *, serves: bool, may_wait: bool = False) -> None:
        """`serves`: the app has not stopped on Talos. Otherwise a refusal saves no downtime, so less is checked."""
        results, rows = [registry.check_by_id("rollback-is-possible").run(context.refresh())], self.rows()[0]
        if serves and results[0].passes and "target" in context.identity and any(row.item.get("effect") == "starts:source" for row in rows):
            results += obstacles(context, may_wait=may_wait)
        if not (result := worst_of(results, results[0])).passes:
            what, hint = f"rollback-is-possible: {result.message}", Hint(f"migrate rollback {arguments(self.subject.id)}", "after that fix")
            raise Blocked(what, why=result.fix, hint=hint, check="rollback-is-possible", result=result)
        if result.verdict == "warn":
            self.execution.say({"event": "note", "text": f"Warning: {result.message}"})

    def refuse_loss_of_pod_files(self, context: Context) -> None:
        """Only data that was found refuses a rollback, and the plan can leave that behind. The rest is said before the question."""
        if "target" not in context.identity or (context.inventory is None and context.node is None):
            return
        if outages.is_down(self.subjects.journal.transitions(self.subject.id)):  # the Pods are new, and their users wait
            return
        try:
            result = look_into_pods_on_talos(context)
        except Unreachable as error:
            if error.is_outage:
                raise
            self.execution.say({"event": "note", "text": f"Warning: the files in the Pods on Talos were not measured: {error.what}"})
            return
        if not result.passes:
            id_, hint = no_data_ends_with_a_pod.id, Hint(f"migrate rollback {arguments(self.subject.id)}", "after that fix")
            raise Blocked(f"{id_}: {result.message}", why=result.fix, hint=hint, check=id_, result=result)
        if result.for_the_question:
            self.execution.say({"event": "note", "text": result.for_the_question})

    def report_left_out(self) -> None:
        if self.left_out:
            self.execution.say({"event": "note", "text": f"Not checked for the rollback of {self.subject.id}: {', '.join(self.left_out)}"})

    def record(self) -> None:
        rows, first = self.rows()
        inventory = self.inventory()
        rows, reason = self.changes.rows(rows), {"of": first, "by_itself": self.by_itself, "why": self.why[:500]}
        self.transition = self.execution.begin(self.subject, self.method, inventory, reaches=self.to_state, direction="back", rows=rows, **reason)
        self.execution.say_begin(self.transition, why=self.why)

    def act(self) -> None:
        subject = self.subjects.find(self.subject.id)
        context = self.subjects.context(subject, self.transition)
        try:
            self.execution.run(self.transition, subject, context, partial(refuse_outside_window, self.subjects, subject, self.method))
        except STEP_FAILURES as error:
            self.fail(self.transition, subject, context, error)

    def commit(self) -> None:
        gate = "operator" if self.state == self.life.prepared else ""
        self.subjects.journal.end_transition(self.transition.id, state=self.state, outcome="done", gate=gate)
        self.execution.write_runbook(self.subject, self.method)
        self.execution.say_about(self.transition, {"event": "state", "subject": self.subject.id, "state": self.state, "direction": "back"})
        reopen(self.subjects, self.subject.id, self.execution.say)


@dataclass
class Rollback(_Back):
    """A rollback that the operator has requested. Its checks run before it begins: one that stops in the middle can leave an app down."""

    trigger = ROLLBACK
    later_parts: Sequence[str]  # the states to which the same command rolls back afterwards
    is_named: bool = field(default=True, kw_only=True)  # False if the command names a phase, or `all`
    _source_is_ready: bool = field(init=False, default=False)  # the check `rollback-is-possible` has run
    _exposures: dict[str, str] = field(init=False, default_factory=dict)  # what the question has said about kept files

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        rows, first = super().rows()
        if self.subject.kind == "node" and k3s_disk_of(self.subjects, self.subject) is K3sDisk.MAY_BE_ERASED:
            rows = [row for row in rows if not isinstance(stored_items.from_data(row.item), Question)]  # `k3s-disk-is-whole` asks it
        return keeping_in_volumes(rows, self._exposures), first

    @Rule("k3s-disk-is-whole", "If Talos may have erased the K3s disk, the old system starts from it", only_if_clear=True, asks=True)
    def k3s_disk_is_whole(self) -> None:
        prove_k3s_disk(self.subjects, self.subject, self.execution.say, f"migrate rollback {arguments(self.subject.id)}")

    @cached_property
    def _context(self) -> Context:
        return self.subjects.context(self.subject)

    @cached_property
    def _needs(self) -> RollbackNeeds | None:
        """None if the rollback changes nothing on Talos that it could lack."""
        needs = self.execution.rollback_needs(self.subject) if self.life.prepared else None
        return None if needs is None or needs.has_nothing_on_talos(self.dest) else needs

    @rule_of(_Back.undos_are_known)
    def undos_are_known(self) -> None:
        refuse_rollback_that_skips(self.subjects, self.subject, [self.dest, *self.later_parts])

    @Rule("talos-can-be-changed", "The cluster, the nodes and the PVCs that the rollback needs are there", only_if_clear=True)
    def talos_can_be_changed(self) -> None:
        if self._needs is not None:
            self._needs.refuse_unmet(self.rows()[0])

    @Rule("nobody-needs-it", "Nothing that names the subject under `needs:` has begun")
    def nobody_needs_it(self) -> None:
        _refuse_while_needed(self.subjects, self.subject)

    @Rule("rollback-is-safe", "The checks that the move stored with its rollback pass", only_if_clear=True)
    def rollback_is_safe(self) -> None:
        require_for_rollback(self._context, self.rows()[0])
        ids = self.method.rollback_checks
        if self.subjects.switchover_attempted(self.subject):
            self.refuse_obstacles(self._context, serves=not self.method.outage_task, may_wait=not self.is_named)
            self._source_is_ready = True
        elif self.method.outage_states:
            # Each undo step runs these checks again. If all apps move together, the first one says whether K3s runs.
            ids = ids[:1] if self.method.outage_task else ()
        if self.subject.state == self.life.prepared and self.dest == self.life.first:
            self.keep_refusal(partial(self._require_check, "no-name-needs-talos", self.dest))
            if self._needs is not None:
                self.keep_refusal(partial(self._require_check, "no-tunnel-needs-the-app", self.dest))
                self.keep_refusal(partial(self._require_check, "git-does-not-deploy-the-app", self.dest))
        for id_ in ids:
            self.keep_refusal(partial(self._require_check, id_))
        if self._ends_pods_with_users():
            self.keep_refusal(partial(self.refuse_loss_of_pod_files, self._context))

    def _ends_pods_with_users(self) -> bool:
        """If everything has moved at once, the first machine that leaves Talos begins the downtime of all apps."""
        if not kinds.by_name(self.subject.kind).changes_machines:
            return self.subjects.switchover_attempted(self.subject) and not self.method.outage_task
        plan = self.subjects.plan
        return all(self.subjects.reached(f"node/{name}", "joined") for name in (plan.nodes if plan.moves_at_once else [self.subject.name]))

    def _require_check(self, id_: str, to: str = "") -> None:
        """Refuses a rollback if this check of it does not pass. `to`: the state that the command has to name."""
        result = check_until(self._context, id_, LEASE_TIMEOUT)
        if not result.passes:
            command = f"migrate rollback {arguments(self.subject.id)} --to {to}" if to else f"migrate rollback {arguments(self.subject.id)}"
            hint = Hint(command, "when this check passes")
            raise Blocked(f"{id_}: {result.message}", why=result.fix, hint=hint, check=id_, result=result)
        if to and result.verdict == "warn":
            self.execution.say({"event": "note", "text": result.message})

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        warning = self.changes.warning()
        if self._needs is not None:
            self._needs.confirm_deletion(self.dest)
        if self.subjects.switchover_attempted(self.subject):
            if self.method.outage_states:
                self._warn_of_names_on_talos()
                self._ask_about_app(warning)
                warning = self.changes.warning()  # again, because the operator may answer much later
        elif kinds.by_name(self.subject.kind).changes_machines:
            self._ask_about_machine()
        while warning:
            self.confirm_changes(warning)
            warning = self.changes.warning()

    def _warn_of_names_on_talos(self) -> None:
        """They refuse only the second part of `--to planned`, because the first part can bring their address back to K3s."""
        if not self.later_parts or "target" not in self._context.identity:
            return
        for id_ in ("no-name-needs-talos", "no-tunnel-needs-the-app"):
            result = check_until(self._context, id_, LEASE_TIMEOUT)
            if result.verdict == "block":
                self.execution.say({"event": "note", "text": f"Warning: this stops at {self.dest} as long as {result.message}."})

    def _ask_about_machine(self) -> None:
        lost = data_lost_with_vm(self.subjects.context(self.subject))
        warning = " ".join(filter(None, (lost_writes_warning(self.subjects), f"Warning: {lost}." if lost else "")))
        question = f"{warning} {self.subject.id}: {self.method.words['back']}. Continue?".lstrip()
        ask(self.subjects, question, f"migrate rollback {arguments(self.subject.id)}", typed=bool(warning))

    def _ask_about_app(self, warning: str) -> None:
        downtime = downtimes_of(self.subjects, self.subject.id).rollback
        started_rows = self.subjects.started_rows(self.subject, self.dest)
        amount, command = self._measure_written(), f"migrate rollback {arguments(self.subject.id)}"
        inventory = self._context.inventory
        wait = self.subjects.plan.connection_wait if inventory is not None and inventory.connections_can_wait else 0.0
        also = work_by_hand(self._context) + losses_of_a_rollback(self._context)
        self._exposures = exposures(self.rows()[0], self._context)
        also = " ".join([*self._exposures.values(), also])
        question = rollback_question(
            self.subject, amount, downtime, started_rows, self.method, wait, source_is_ready=self._source_is_ready, also=also
        )
        if self.later_parts and GIT_TAKES_OVER in self.subjects.plan.tasks and self.subjects.reached(f"task/{GIT_TAKES_OVER}", "done"):
            question = f"If the Talos directory in Git has the app, this stops at {self.dest} until you run `migrate git` and commit. {question}"
        ask(self.subjects, f"{warning} Apart from that: {question}" if warning else question, command, typed=bool(warning), otherwise=command)

    def _measure_written(self) -> str:
        """How much was written since the switchover. It is also recorded for `migrate status`. "": nothing was measured."""
        measured = written.measure(self.subjects, self.subject, self._context)
        if measured is None:
            return ""
        self.subjects.journal.record_checks([measured])
        self.subjects.journal.flush()
        return "" if measured.result.verdict == "skip" else measured.result.message


@dataclass
class Abort(_Back):
    """The automatic rollback after a failure."""

    trigger, by_itself = ABORT, True
    failed: Transition | None  # None: an entry check has failed between two gates

    @rule_of(Rollback.rollback_is_safe)
    def rollback_is_safe(self) -> None:
        """Ends at the first check that fails, because users may be down, and each can wait for minutes."""
        for id_ in self.method.rollback_checks:
            result = check_until(self.subjects.context(self.subject, self.failed), id_)
            if not result.passes:
                raise Refused(f"an automatic rollback is not safe: {result.message}")

    @Rule("vm-holds-no-data", "The rollback deletes no VM that has the only copy of a volume", only_if_clear=True)
    def vm_holds_no_data(self) -> None:
        if lost := data_lost_with_vm(self.subjects.context(self.subject, self.failed)):
            raise Refused(f"an automatic rollback is not safe: {lost}")


@dataclass
class Continue(_Back):
    """The rest of a rollback that the operator has begun with the runbook."""

    trigger, by_itself = CONTINUE, True


@dataclass
class Waive(_Back):
    """A rollback without Talos, or without the copy back. It replaces a rollback that cannot end."""

    trigger = WAIVE
    needs: RollbackNeeds
    waiver: Waiver
    _waived_rows: Sequence[NewRow] | None = field(init=False, default=None)

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        self._waived_rows = self.needs.waive(self.waiver, super().rows()[0], self.changes, self._refuse_impossible)

    def _refuse_impossible(self) -> None:
        require_for_rollback(self.needs.context, ())  # the waiver has not chosen its rows yet
        if not self.needs.is_rolling_back():  # a rollback that was begun has to end
            self.every_step_has_an_undo()
            _refuse_while_needed(self.subjects, self.subject, talos_is_off=self.waiver.talos_is_off)
        if self.subjects.switchover_attempted(self.subject):
            serves = not (self.waiver.talos_is_off or self.needs.is_rolling_back())
            self.refuse_obstacles(self.needs.context, serves=serves)
            if serves:
                self.refuse_loss_of_pod_files(self.needs.context)

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        rows, first = super().rows()
        return rows if self._waived_rows is None else self._waived_rows, first


@dataclass
class Complete(_Back):
    """The rows that a rollback has postponed while Talos was off."""

    trigger = COMPLETE
    needs: RollbackNeeds
    postponed: Sequence[NewRow]

    @rule_of(Rollback.talos_can_be_changed)
    def talos_can_be_changed(self) -> None:
        if not target_has_ended(self.needs.context):
            self.needs.refuse_unmet(self.postponed)

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        return self.postponed, None


@dataclass
class ResumeRollback(_Back):
    """An interrupted or parked rollback."""

    trigger = RESUME_ROLLBACK
    transition: Transition

    def record(self) -> None:
        """The journal has it already. The app can have changed since, but nobody is asked while its users are down."""
        rows = self.subjects.journal.rows(self.transition.id)
        if self.subject.kind == "app":
            require_for_rollback(self.subjects.context(self.subject, self.transition), [row for row in rows if row.done_at is None])
        if not (self.transition.by_itself or has_attempt(rows, "starts:source") or any(map(is_postponed, rows))):
            warning = self.changes.warning([row.name for row in rows if row.done_at is None])
            if warning and not outages.is_down(self.subjects.journal.transitions(self.subject.id)):
                self.confirm_changes(warning)


# ---- shared by `Rollback` and `Waive` ----


def _refuse_while_needed(subjects: Subjects, subject: Subject, *, talos_is_off: bool = False) -> None:
    """Refuses the rollback of a subject that others need.

    While Talos is off, the others cannot return to their first state. Then it is enough that they are back on K3s.
    """
    dependents = [app for app in subjects.journal.subjects() if subjects.needs(app, subject.id)]
    if talos_is_off:
        dependents = [app for app in dependents if (life := subjects.full_lifecycle(app)).prepared and life.is_past_prepared(app.state)]
    if dependents:
        needing, first = dependents[0].id, subjects.full_lifecycle(dependents[0]).first
        raise Refused(
            f"{subject.id} cannot be rolled back while other apps need it: {', '.join(f'{app.id} ({app.state})' for app in dependents)}",
            hint=f"migrate rollback {arguments(needing)}" if talos_is_off else f"migrate rollback {arguments(needing)} --to {first}",
        )
