"""What the commands that change no cluster can ask: the rules, the checks and the steps of a next move."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.core.cluster.shared_context import SharedContext, SharedReads
from portkey_migrate.core.errors import MigrateError, NoTarget, Refused
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import Plan
from portkey_migrate.inspection.assignment.objects import read_cluster
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.control import preview
from portkey_migrate.moves.control.transitions import Transitions
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.subjects.entry_checks import remaining_checks
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.forward import rules_ahead
lazy from portkey_migrate.commands.report.finish import Ending
lazy from portkey_migrate.commands.session.finish import Finisher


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


def listed_once(subjects: Subjects, side: str, kind: str) -> Sequence[Mapping[str, Any]]:
    """The objects of a kind. A command that turns to all apps reads the whole of K3s, so it begins with that."""
    context = subjects.phase_context("")
    if side == "source" and isinstance(context, SharedContext) and context.all_namespaces:
        read_cluster(context, side)
    return context.list(side, kind)


@dataclass
class Viewer:
    """One read-only command."""

    plan: Plan
    subjects: Subjects
    connections: Connections
    reads: SharedReads  # of `subjects`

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
        return Finisher(Transitions(self.subjects, lambda _: None), self.connections, state).preview()

    def plan_of(self, subject: str) -> preview.PlanView:
        known = self.subjects.find(subject)
        if known.state in self.subjects.full_lifecycle(known).one_way:
            raise Refused(f"{subject} is {known.state}, so it has no move and no rollback", hint=f"migrate history {arguments(subject)}")
        return preview.preview(self.subjects, subject)
