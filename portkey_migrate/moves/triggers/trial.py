"""The trigger of `migrate try`."""

from __future__ import annotations

from dataclasses import dataclass

from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.trials import tried_app
from portkey_migrate.moves.engine.questions import ask
from portkey_migrate.moves.trial import recipe
from portkey_migrate.moves.trial.draft import Draft
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.rule import rule_of


@dataclass
class StartTrial(Advance):
    """Advances the task of a trial, which then runs and has its verdict."""

    draft: Draft

    @rule_of(Advance.is_in_the_plan)
    def is_in_the_plan(self) -> None:
        """The command stands for the plan."""

    @rule_of(Advance.operator_can_answer)
    def operator_can_answer(self) -> None:
        app = tried_app(self.subject.id)
        question = (
            f"{app} starts on Talos in the namespace {self.draft.namespace}, with copies of its Secrets and its data. "
            "It reaches nothing but DNS, and K3s goes on serving its users. Continue?"
        )
        ask(self.subjects, question, f"migrate try {arguments(app)}")

    def record(self) -> None:
        self._recipe, self.context.copies = {self.dest: recipe.forward(self.draft)}, recipe.inventory_for_removal(self.draft)
        super().record()
