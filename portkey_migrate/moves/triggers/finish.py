"""The triggers of `migrate finish`: the task that removes everything temporary, and then the last state of each app."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.text import listed
from portkey_migrate.journal.rows import CheckRecord, Statement, Subject
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import registry
from portkey_migrate.moves.recipes import finish as finish_recipe
from portkey_migrate.moves.state_machines.triggers import FINISH
from portkey_migrate.moves.subjects import entry_checks
from portkey_migrate.moves.subjects.unfinished import unfinished
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.rule import OPERATOR_AGREES, Rule

_SHOWN = 8


@dataclass
class Finish(Advance):
    """The operator agrees before the transition is recorded, so a recorded one continues without a question."""

    trigger = FINISH
    confirm: Callable[[Context, Sequence[CheckRecord]], None]  # shows what will happen, and raises an error unless the operator agrees
    _records: list[CheckRecord] = field(init=False, default_factory=list)

    @Rule("every-move-has-ended", "No move is unfinished, and each app is committed or forgotten")
    def every_move_has_ended(self) -> None:
        if moves := unfinished(self.subjects):
            refusal = moves[0].refusal_for("the end of the migration")
            refusal.safe = Refused("").safe
            raise refusal
        ids = dict.fromkeys([*self.subjects.plan.subjects(), *(subject.id for subject in self.subjects.journal.subjects())])
        if left := [subject for subject in map(self.subjects.find, ids) if self._is_left(subject)]:
            unmoved = [subject for subject in left if subject.serves != "target"]
            named = listed([f"{subject.name} ({subject.state})" for subject in unmoved or left], _SHOWN)
            if not unmoved:
                raise Refused(f"these run on Talos, and are not committed yet: {named}", hint=f"migrate advance {arguments(left[0].id)}")
            raise Refused(
                f"these have not moved yet: {named}",
                why="move each of them, adopt one that you have moved by hand, or forget one that is gone",
                hint=[f"migrate {verb} {arguments(unmoved[0].id)}" for verb in ("advance", "adopt", "forget")],
            )

    def _is_left(self, subject: Subject) -> bool:
        """Whether a subject that this command gives its last state is not ready for it."""
        life = self.subjects.full_lifecycle(subject)
        is_wanted = self.subjects.plan.entry(subject.id) is not None or subject.state != life.first
        return bool(life.one_way) and is_wanted and subject.state not in life.done

    @Rule("k3s-is-not-needed", "No user, caller or workload depends on K3s", only_if_clear=True)
    def k3s_is_not_needed(self) -> None:
        context = self.context
        ids = finish_recipe.checks_before(finish_recipe.refs_of(context.copies), k3s_answers="source" in context.sides)
        self._records = entry_checks.run_checks(context, self.subject.id, [registry.check_by_id(id_) for id_ in ids], self.execution.say)
        if (failure := entry_checks.failure_of(self.subject.id, self._records)) is not None:
            failure.hint = "migrate finish"
            raise failure

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        self.confirm(self.context, self._records)

    def no_guard_blocks(self) -> bool:
        """A refusal is not recorded, because the journal does not have the task yet."""
        return not self.refusals

    def record(self) -> None:
        self.subjects.journal.add_subject(self.subject)
        self.subjects.journal.record_checks(self._records)
        super().record()


@dataclass
class Reclaim(Model):
    """An app keeps the method and the inventory of its move, which `migrate guard` needs."""

    trigger = FINISH
    journal: Journal

    def commit(self) -> None:
        last = self.journal.transitions(self.subject.id)[-1]
        self.journal.record_statement(self.subject.id, self.state, Statement(last.method, last.found, last.guarantee, self.subject.serves))
