"""The triggers of a trial, and that of a move which begins with one."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.trials import tried_app
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.trial import recipe
from portkey_migrate.moves.trial.draft import Draft
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.rule import rule_of


class _OfTrial(Advance):
    @rule_of(Advance.is_in_the_plan)
    def is_in_the_plan(self) -> None:
        """No plan names the task of a trial."""


@dataclass
class StartTrial(_OfTrial):
    """Advances the task of a trial, which then runs and has its verdict."""

    draft: Draft
    asks: bool  # False: the plan has asked for the trial
    afterwards: recipe.Afterwards

    @rule_of(Advance.operator_can_answer)
    def operator_can_answer(self) -> None:
        if not self.asks:
            return
        app = tried_app(self.subject.id)
        where = "on Talos" if self.draft.side == "target" else "a second time on K3s,"
        question = (
            f"{app} starts {where} in the namespace {self.draft.namespace}, with copies of its Secrets and its data. "
            "It reaches nothing but DNS, and K3s goes on serving its users. Continue?"
        )
        ask(self.subjects, question, f"migrate try {arguments(app)}")

    def record(self) -> None:
        self._recipe = {self.dest: recipe.forward(self.draft, self.afterwards)}
        self.context.copies = recipe.inventory_for_removal(self.draft)
        super().record()


@dataclass
class RefuseTrial(_OfTrial):
    """Records why a trial cannot run, as a blocked transition without rows."""

    reason: str

    def record(self) -> None:
        self.transition = self.execution.begin(self.subject, self.method, None, reaches=self.dest, direction="forward", rows=[])

    def act(self) -> None:
        """A refusal has no steps."""

    def commit(self) -> None:
        self.subjects.journal.end_transition(self.transition.id, state=self.subject.state, outcome="blocked", why=self.reason)


@dataclass
class AdvanceAfterTrial(Advance):
    """Leaves `prepared`. The trial is the last guard, because it takes the longest, and a check names a known obstacle better."""

    try_app: Callable[[Context], None]  # gets the context of the checks, and raises an error to refuse

    def no_guard_blocks(self) -> bool:
        if super().no_guard_blocks():
            self.keep_refusal(partial(self.try_app, self.context))
            self.context.refresh()
        return not self.refusals
