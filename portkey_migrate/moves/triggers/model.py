"""The base class of the triggers. `moves/control/transitions.py` creates one for each transition, and fires it.

The guards run first: the first refusal names the others, and a guard that is left out after it is named too. Then come `record`, `act` and `commit`.
To follow a move from here, open these three in `forward.py` or `back.py`; `act` calls `Execution.run`.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import ClassVar

from portkey_migrate.core.errors import Interrupted, MigrateError, UnknownName
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.state_machines import lifecycle
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle, Stages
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
        """A rule is replaced only by a method that `@rule_of` marks, so that nobody changes a guard unseen."""
        declared = rules_declared_in(cls)
        for name, (_, body) in cls.rules.items():
            if body.__name__ in vars(cls) and name not in declared:
                raise TypeError(f"{cls.__name__}.{body.__name__} replaces the rule {name}, and needs @rule_of")
        cls.rules = {**cls.rules, **declared}

    def __post_init__(self) -> None:
        self.state = self.subject.state

    def fire(self) -> None:
        """Raises the refusal if a guard blocks."""
        if (refusal := self.try_to_fire()) is not None:
            raise refusal

    def try_to_fire(self) -> MigrateError | None:
        """Returns the refusal if a guard blocks. An error of a later stage is raised."""
        with log.bound(subject=self.subject.id, trigger=self.trigger):
            if lifecycle.fire(self.life, self, self.trigger, self.dest, Stages(self.record, self.act, self.commit)):
                return None
            return self._first_refusal()

    def refusal(self) -> MigrateError | None:
        """Runs only the guards, and returns what `try_to_fire` would return."""
        return None if self.is_allowed() else self._first_refusal()

    def _first_refusal(self) -> MigrateError:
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

    def run_rule(self, name: str) -> None:
        rule, body = self.rules[name]
        if not (rule.only_if_clear and self.refusals):
            self.keep_refusal(lambda: body(self))
        elif not rule.asks:
            self.left_out.append(rule.name)

    def run_check(self, id_: str) -> None:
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
