"""The triggers that only write to the journal: they send no request, so they have no rollback to record."""

from collections.abc import Callable
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING, Literal

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.core.model.inventory import NO_FENCE
from portkey_migrate.core.model.tasks import ADOPTED, NOWHERE
from portkey_migrate.data.copy.copies import LAST
from portkey_migrate.journal.rows import CheckRecord, Statement, Subject
from portkey_migrate.moves import registry
from portkey_migrate.moves.by_hand import refuse_unless_gone
from portkey_migrate.moves.comparison import Record, compare
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.recorded.stored_recipes import RollbackRecipe
from portkey_migrate.moves.state_machines.triggers import ADOPT, FORGET, REOPEN, RESET, RESOLVE
from portkey_migrate.moves.subjects import entry_checks
from portkey_migrate.moves.triggers.forward import Advance, refuse_incomplete_rollback
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.rule import OPERATOR_AGREES, Rule, rule_of

if TYPE_CHECKING:
    from portkey_migrate.journal.rows import Row
    from portkey_migrate.journal.writer import Journal


@dataclass
class _Returns(Model):
    journal: Journal

    def commit(self) -> None:
        self.journal.set_state(self.subject.id, self.state, direction="back")


@dataclass
class Reset(_Returns):
    """A result no longer counts, and there is nothing to undo."""

    trigger = RESET


@dataclass
class Reopen(_Returns):
    """An item of a phase was rolled back."""

    trigger = REOPEN


@dataclass
class Resolve(Model):
    """The operator states whether a call without a reply was successful."""

    trigger = RESOLVE
    journal: Journal
    row: Row
    outcome: Literal["done", "undone"]
    confirm_typed: Callable[[str, str], bool]

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        step = f"{self.row.transition}.{self.row.n}"
        if not self.confirm_typed(f"Step {step} will be recorded as {self.outcome}.", step):
            raise Usage(f"step {step} was not confirmed", hint=f"migrate resolve {step} --as {self.outcome} --confirm {step}")

    def commit(self) -> None:
        self.journal.resolve(self.row.transition, self.row.n, self.outcome, self.journal.who)


# ---- what the operator has done without `migrate` ----


@dataclass
class _ByHand(Model):
    execution: Execution

    def __post_init__(self) -> None:
        super().__post_init__()
        self.subjects = self.execution.subjects

    @rule_of(Advance.rollback_is_complete)
    def rollback_is_complete(self) -> None:
        refuse_incomplete_rollback(self.subjects, self.subject)

    def statement(self) -> Statement:
        """What the journal records in place of steps. `adopt` and `forget` each define it."""
        raise NotImplementedError

    def commit(self) -> None:
        """The runbook of an unfinished move would undo what the operator has done."""
        journal, statement = self.subjects.journal, self.statement()
        journal.remove_runbook(self.subject.id)
        journal.record_statement(self.subject.id, self.state, statement)
        self.execution.say({"event": "state", "subject": self.subject.id, "state": self.state})


@dataclass
class Adopt(_ByHand):
    """The app runs on Talos. From here on it has the method `adopted`, and the inventory that Talos has shown."""

    trigger = ADOPT
    _records: list[CheckRecord] = field(init=False, default_factory=list)

    @cached_property
    def _adopted(self) -> Subject:
        return replace(self.subject, method=ADOPTED)

    @cached_property
    def _context(self) -> Context:
        context = self.subjects.context(self._adopted)
        context.subject_inventory = context.migration.discover()
        return context

    @Rule("runs-only-on-talos", "The app is stopped on K3s, and runs and answers on Talos", only_if_clear=True)
    def runs_only_on_talos(self) -> None:
        context = self._context
        self._records = entry_checks.run_checks(context, self.subject.id, [registry.check_by_id("talos-serves-the-app")], self.execution.say)
        if (failure := entry_checks.failure_of(self.subject.id, self._records)) is not None:
            failure.hint = f"migrate adopt {arguments(self.subject.id)}"
            raise failure

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        facts = f"{self.subject.name} runs on Talos and is stopped on K3s. `migrate` has not compared its data, and will not copy it back."
        inventory, warnings = self._context.inventory, []
        if "source" in self._context.sides and inventory is not None and inventory.fences["source"] == NO_FENCE:
            warnings.append("No fence is possible on K3s, so make sure that neither GitOps nor a person starts it there again.")
        if self.subjects.started_rows(self.subject, self.life.first):
            warnings.append("Finish its move yourself: on Talos, resume its GitOps, remove pinned digests from its images, and set up backups.")
        for change in compare(Record(self.subjects.journal, self.subject.id), self._context):
            self.execution.say({"event": "note", "text": f"Warning: {change.text}."})
        losses = [
            f"The copy of {claim} is unfinished: Talos lacks what K3s wrote after {row.sent_at:%Y-%m-%d %H:%M} UTC, unless you have copied it."
            for claim, row in self._latest_passes.items()
            if not (row.name.startswith(f"copy-{LAST}:") and row.done_at)
        ]
        question = " ".join((facts, *warnings, *losses, "Record the move?"))
        ask(self.subjects, question, f"migrate adopt {arguments(self.subject.id)}", typed=bool(losses))

    @cached_property
    def _latest_passes(self) -> dict[str, Row]:
        """By "namespace/claim": the latest pass to Talos that was begun and not rolled back."""
        recorded = self.subjects.inventory(self.subject)
        rows = sorted((row for _, row in self.subjects.started_rows(self.subject, self.life.first)), key=lambda row: (row.transition, row.n))
        passes = {row.name.partition(":source/")[2]: row for row in rows if row.name.startswith(("start-copy:", "copy-")) and row.sent_at}
        volumes = recorded.copied if isinstance(recorded, AppInventory) else ()
        return {f"{volume.namespace}/{volume.claim}": passes[volume.label] for volume in volumes if volume.label in passes}

    def statement(self) -> Statement:
        """What an unfinished move has created on Talos belongs to the running app now, so no rollback undoes it."""
        self.subjects.journal.record_checks(self._records)
        method, inventory = self.subjects.method(self._adopted), self._context.subject_inventory
        assert inventory is not None  # noqa: S101 (the rule has read it)
        if isinstance(inventory, AppInventory) and inventory.adoption is not None and "source" in self._context.sides:
            inventory = replace(inventory, adoption=replace(inventory.adoption, copies=(*self._latest_passes,)))
        recipe = RollbackRecipe.of(method, self.subjects.entry(self._adopted), inventory)
        earlier = {row.name for _, row in self.subjects.started_rows(self.subject, self.life.first)}
        skipped = {state: sorted({*names, *earlier}.difference(recipe.undone[state])) for state, names in recipe.skipped.items()}
        return Statement(ADOPTED, asdict(inventory), asdict(method.guarantee), "target", replace(recipe, skipped=skipped).data())


@dataclass
class Forget(_ByHand):
    """The app was deleted. It counts as done from here on, and nothing looks at it any more."""

    trigger = FORGET

    @Rule("is-gone", "No cluster runs the app, and the one that served it has none of its workloads", only_if_clear=True)
    def is_gone(self) -> None:
        app, recorded = self.subjects.entry(self.subject), self.subjects.inventory(self.subject)
        assert isinstance(app, App)  # noqa: S101 (only the state machines of apps have this trigger)
        if self.subject.id in self.subjects.plan.subjects() or self.subjects.recorded_method(self.subject):  # else nothing says what it was
            inventory = recorded if isinstance(recorded, AppInventory) else None
            refuse_unless_gone(app, inventory, self.subjects.phase_context(self.subject.id), is_on_talos=self.subject.serves == "target")

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        question = f"{self.subject.name} will not be moved, rolled back or watched any more. None of its objects or data is deleted."
        ask(self.subjects, question, f"migrate forget {arguments(self.subject.id)}", typed=True)

    def statement(self) -> Statement:
        return Statement(self.subject.method, serves=NOWHERE)
