"""Runs the checks and computes the steps of the next move, without changing a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import takewhile
from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.apps.gitops.engine import folder_request
from portkey_migrate.apps.gitops.folder import TalosFolder
from portkey_migrate.apps.gitops.takeover import engine_of
from portkey_migrate.apps.platform.seed import objects_of
from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.core import checks
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.shared_context import SharedReads
from portkey_migrate.core.errors import Blocked, MigrateError, NoTarget, Refused, Unreachable, Usage
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.items import Check
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.steps import Step
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.moves import registry
from portkey_migrate.moves.checks.all_machines import checks_of_all_machines, not_checked
from portkey_migrate.moves.checks.whole_plan import ends_k3s
from portkey_migrate.moves.control import preview
from portkey_migrate.moves.control.transitions import Transitions
from portkey_migrate.moves.kinds import entry_checks, lifecycle
from portkey_migrate.moves.order.proof import prove
from portkey_migrate.moves.readiness.blockers import blockers, refusal
from portkey_migrate.moves.rebuild.page import Rebuild, read_rebuild
from portkey_migrate.moves.rollback import written
from portkey_migrate.moves.subjects.entry_checks import remaining_checks, run_checks
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.forward import rules_ahead

if TYPE_CHECKING:
    from portkey_migrate.commands.report.finish import Ending


@dataclass
class PlannedJournal:
    """A read-only journal that also returns subjects of the plan that were not begun."""

    plan: Plan
    journal: Any

    def __getattr__(self, name: str) -> Any:
        return getattr(self.journal, name)

    def subject(self, id_: str) -> Subject:
        try:
            known: Subject = self.journal.subject(id_)
        except KeyError:
            if id_ not in self.plan.subjects():
                raise
            kind, _, name = id_.partition("/")
            method = self.plan.method_of(id_)
            return Subject(kind, name, lifecycle(kind, method).first, 0, method, self.plan.phase_of(id_), strategy=self.plan.strategy_of(id_))
        return known


@dataclass
class Viewer:
    """One read-only command."""

    plan: Plan
    subjects: Subjects
    connections: Connections
    reads: SharedReads  # of `subjects`
    _timed_out: set[str] = field(init=False, default_factory=set)

    def preflight(self, subject: str | None) -> list[CheckRecord]:
        """Runs every entry check of the subject's next move once. Without a subject: of every app.

        Until Talos is known, it runs the checks that K3s alone can answer.

        For an app that runs on the target, it also measures how much was written there.
        """
        if subject is None:
            self.reads.widen()
            context, apps = self.subjects.phase_context("K3s"), [self.subjects.find(f"app/{name}") for name in self.plan.apps]
            of_apps = [record for app in apps for record in (*self._entry_checks(app, looks_ahead=True), *self._written(app))]
            return [*run_checks(context, "K3s", self._checks_of_k3s(context), lambda _: None), *self._of_machines(context), *of_apps]
        known = self.subjects.find(subject)
        return [*self._entry_checks(known), *self._written(known)]

    def lacks_passphrase(self) -> bool:
        """Whether neither the settings nor `migrate state backup` have given one for the copies of the journal."""
        from portkey_migrate.journal.encryption import KEY_FILE

        settings = self.connections.settings
        return not settings.values.get("passphrase") and not (settings.credentials(self.plan.name) / KEY_FILE).exists()

    def assignment(self) -> Assignment:
        """Where each object of K3s belongs."""
        self.reads.widen()
        return read_assignment(self.subjects.phase_context("K3s"))

    def copied_by_tasks(self) -> set[ObjectKey]:
        """The objects that the tasks of the plan would copy now. The assignment names a kind that cannot be listed."""
        context, copied = self.subjects.phase_context("K3s"), set[ObjectKey]()
        for task in self.plan.tasks.values():
            with suppress(Unreachable):
                copied.update(objects_of(task, context))
        return copied

    def talos_folder(self) -> tuple[TalosFolder | None, Rebuild | None]:
        """What Git has to have for Talos. The objects for GitOps are made from those of K3s, and the rebuild from those of Talos."""
        self.reads.widen()
        context = self.subjects.phase_context("K3s")
        engine = engine_of(context)
        if not context.has_target:
            return engine.read_folder(context), None
        try:
            folder = engine.folder(folder_request(context, engine.folder_kinds)) if engine.folder_kinds else None
        except Unreachable:
            if "source" in context.sides:
                raise
            folder = None
        return folder, read_rebuild(context, folder)

    def blockers(self) -> dict[str, list[tuple[str, str]]]:
        """For each app of the plan: the id and the message of each check that fails by the objects of K3s alone."""
        self.reads.widen()
        return {name: [(record.check, record.result.message) for record in records] for name, records in blockers(self.subjects.of_source()).items()}

    def _checks_of_k3s(self, context: Context) -> list[checks.CheckDefinition]:
        """`plan-can-finish` only follows the order here, because other checks show the rest. It only warns if the plan converts no machine.

        What is unassigned keeps no app from moving once Talos exists, or if the operator ends K3s after a task with that check.
        """
        check, has_source = registry.check_by_id("everything-is-assigned"), "source" in context.sides
        converts_all = has_source and ends_k3s(self.plan, context)
        is_task = has_source and any((task.method, task.text) == ("check", check.id) for task in self.plan.tasks.values())
        assigned = [replace(check, blocks=converts_all and not context.has_target)] if converts_all or is_task else []
        machines = self.plan.k3s_machines
        is_ahead = has_source and (machines or context.has_target) and not any(self.subjects.reached(f"node/{name}", "drained") for name in machines)
        order = [replace(registry.check_by_id("plan-can-finish"), run=prove, blocks=bool(machines))] if is_ahead else []
        if context.has_target:
            return [*order, *assigned]
        data = replace(registry.check_by_id("data-on-machines-is-in-the-plan"), blocks=converts_all or self.plan.all_at_once is not None)
        return [registry.check_by_id("clusters-are-different"), *order, *([data] if self.plan.nodes else []), *assigned]

    def _of_machines(self, context: Context) -> list[CheckRecord]:
        """Whether all machines can be converted, until the first one leaves K3s."""
        machines = self.plan.k3s_machines
        if not machines or "source" not in context.sides or any(context.migration.reached(f"node/{name}", "drained") for name in machines):
            return []
        if context.has_target and not self.plan.knows("later-machine"):
            return []
        records: list[CheckRecord] = []
        of_the_evening = ("addresses-are-kept", "names-outlast-k3s") if self.plan.all_at_once is not None else ()
        for check in (*checks_of_all_machines(self.plan), *map(registry.check_by_id, of_the_evening)):
            try:
                records += run_checks(context, "K3s", [check], lambda _: None)
            except (Unreachable, Usage) as error:  # the results of the apps are of use before ssh is set up
                return [*records, CheckRecord("K3s", check.id, not_checked(self.plan, error), context.now())]
        return records

    def record_written(self, records: Sequence[CheckRecord], state: Path) -> None:
        """Records the measurements among these results for `migrate status`, unless another command holds the lock or the journal is read-only."""
        measured = [record for record in records if record.check == written.NAME]
        ports = self.connections.ports
        from portkey_migrate.journal.queries import ReadOnlyJournal  # `migrate report` imports this module, and must not wait for SQLModel
        from portkey_migrate.journal.writer import Journal

        if measured and ReadOnlyJournal(state).has_todays_format():  # only a command that changes something upgrades the journal
            with suppress(MigrateError), Journal.open(state, world=self.connections.name, clock=ports.clock, ids=ports.ids) as journal:
                journal.record_checks(measured)

    def _written(self, known: Subject) -> list[CheckRecord]:
        if known.serves != "target" or known.state in self.subjects.full_lifecycle(known).one_way:
            return []
        measured = written.measure(self.subjects, known, self.subjects.context(known))
        return [measured] if measured is not None else []

    def _entry_checks(self, known: Subject, *, looks_ahead: bool = False) -> list[CheckRecord]:
        if known.state in self.subjects.full_lifecycle(known).one_way:
            return []
        method, life = self.subjects.method(known), self.subjects.lifecycle(known)
        next_state = life.next(known.state)
        if next_state in life.one_way:
            return []
        try:
            context = self.subjects.context(known, looks_ahead=looks_ahead)
        except Blocked as error:
            return [refusal(self.subjects, known, error)]
        if next_state is not None and life.checks_before(next_state):
            return run_checks(context, known.id, entry_checks(method, life, next_state, context), lambda _: None, self._timed_out)
        if next_state is None:  # a finished task: the checks that tell whether its result is still valid
            check_ids = list(method.expiry_checks)
        else:  # a move without entry checks: those before its first step
            items = method.forward(self.subjects.entry(known), context.subject_inventory).get(next_state, ())
            check_ids = [item.check for item in takewhile(lambda item: not isinstance(item, Step), items) if isinstance(item, Check)]
        return run_checks(context, known.id, [registry.check_by_id(id_) for id_ in check_ids], lambda _: None)

    def rules(self, subject: str) -> dict[str, MigrateError | None]:
        """The rules of the subject's next move, such as its needs and its window, each with its refusal or None."""
        known, context = self.subjects.find(subject), self.subjects.phase_context("K3s")
        needs_target = known.kind == "app" and self.subjects.lifecycle(known).next(known.state) not in self.subjects.method(known).before_target
        if needs_target and not context.has_target:
            try:
                _ = context.systems["target"]  # its error says how Talos comes to exist
            except NoTarget as error:
                return {"target-exists": error}
        return rules_ahead(self.subjects, known)

    def checks_during_move(self, subject: str) -> list[str]:
        """The checks that can only run during the move, in their order. Empty if the subject cannot be moved as it is."""
        known = self.subjects.find(subject)
        try:
            has_entry_checks = any(arrow.checks for arrow in self.subjects.lifecycle(known).arrows)
            return remaining_checks(self.subjects, known) if has_entry_checks else []
        except Refused:
            return []

    def ending(self, state: Path) -> Ending:
        """What `migrate finish` would do, or has done."""
        from portkey_migrate.commands.session.finish import Finisher

        return Finisher(Transitions(self.subjects, lambda _: None), self.connections, state).preview()

    def plan_of(self, subject: str) -> preview.PlanView:
        known = self.subjects.find(subject)
        if known.state in self.subjects.full_lifecycle(known).one_way:
            raise Refused(f"{subject} is {known.state}, so it has no move and no rollback", hint=f"migrate history {arguments(subject)}")
        return preview.preview(self.subjects, subject)
