"""What all models share: the guards run, the first refusal names the others, and a guard that is left out after it is named, too."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import ClassVar

from portkey_migrate.core.errors import Interrupted, MigrateError, UnknownName
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.state_machines import lifecycle
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.triggers.rule import Body, Rule, rules_declared_in
from portkey_migrate.systems.local import log


@dataclass
class Model:
    """One subject during one trigger. Its rules are the methods that a `Rule` decorates."""

    trigger: ClassVar[str]
    rules: ClassVar[Mapping[str, tuple[Rule, Body]]] = {}  # by the names that the arrows use

    life: Lifecycle
    subject: Subject  # as the journal has it before the trigger
    dest: str
    state: str = field(init=False)  # the machine sets it, after `act`
    refusals: list[MigrateError] = field(init=False, default_factory=list)
    left_out: list[str] = field(init=False, default_factory=list)  # the rules that did not run after a refusal

    def __init_subclass__(cls) -> None:
        """A method that overrides the body of a rule takes its place."""
        inherited = {name: (rule, vars(cls).get(body.__name__, body)) for name, (rule, body) in cls.rules.items()}
        cls.rules = inherited | rules_declared_in(cls)

    def __post_init__(self) -> None:
        self.state = self.subject.state

    def fire(self) -> None:
        """Raises the refusal if a guard blocks."""
        if (refusal := self.try_to_fire()) is not None:
            raise refusal

    def try_to_fire(self) -> MigrateError | None:
        """Returns the refusal if a guard blocks. An error of a later stage is raised."""
        with log.bound(subject=self.subject.id, trigger=self.trigger):
            if lifecycle.fire(self.life, self, self.trigger, self.dest):
                return None
            self.report_left_out()
        first = self.refusals[0]
        others = dict.fromkeys(refusal.what for refusal in self.refusals if refusal.what != first.what)
        first.why = ". ".join(filter(None, (first.why, *(f"Also: {what}" for what in others))))
        return first

    def report_left_out(self) -> None:
        """Tells the operator which guards did not run, so that nobody takes the refusal for the only obstacle."""

    def is_allowed(self) -> bool:
        """Runs only the guards."""
        return lifecycle.allows(self.life, self, self.trigger, self.dest)

    def keep_refusal(self, guard: Callable[[], object]) -> None:
        try:
            guard()
        except Interrupted:
            raise
        except MigrateError as refusal:
            self.refusals.append(refusal)

    # ---- called by the machine, in this order ----

    def run_rule(self, name: str) -> bool:
        rule, body = self.rules[name]
        if not (rule.only_if_clear and self.refusals):
            self.keep_refusal(lambda: body(self))
        elif not rule.asks:
            self.left_out.append(rule.name)
        return True

    def run_check(self, id_: str) -> bool:
        raise UnknownName(f"the check {id_} is on an arrow of {self.subject.kind} that can only have rules")

    def no_guard_blocks(self) -> bool:
        return not self.refusals

    def record(self) -> None:
        """Writes the transition and its rollback to the disk. One without steps has nothing to record before its commit."""

    def act(self) -> None:
        """Runs the steps, if there are any."""

    def commit(self) -> None:
        """Writes the new state to the journal."""
        raise NotImplementedError
