"""The items of a recipe: steps, undos of steps, checks, and questions to the operator."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from portkey_migrate.core import steps


@dataclass(frozen=True)
class Undo:
    """Undoes a step with the values that were recorded before it ran."""

    step: steps.Step
    required_checks: tuple[str, ...] = ()  # checks that must pass before every attempt
    over: steps.Step | None = None  # expects the values that this step has written
    only_if: tuple[str, ...] = ()  # like `required_checks`, but if one fails the object is left in place and the rollback continues

    @property
    def name(self) -> str:
        return f"undo-{self.step.name}"


#: As `Check.follows`: every rollback runs the check.
ALWAYS = "*"


@dataclass(frozen=True)
class Check:
    """Runs a check at this point. If it does not pass, the transition fails."""

    check: str
    timeout: float = 0.0  # 0: the check's own
    follows: str = ""  # a rollback runs it only if this step was begun, and then always
    for_each_node: bool = False  # it is a check of a conversion, and is asked ahead for all nodes
    #: In the recipe of a task: K3s and the plan can decide it before that task, and its refusal stops the plan. The journal does not store this.
    runs_ahead: bool = field(default=False, compare=False)

    @property
    def name(self) -> str:
        return self.check


@dataclass(frozen=True)
class Confirm:
    """Asks the operator before the steps that take the app down or switch users over: y/N, or `-y`."""

    question: str
    typed: bool = False  # the operator types the name of the plan, or gives it with `--confirm`: for what cannot be undone easily

    @property
    def name(self) -> str:
        return "confirm"


@dataclass(frozen=True)
class Question:
    """The question of an `ask` task. The answer is recorded with the operator's name and the time."""

    question: str
    follows: str = ""  # a rollback asks it only if this step was begun, and then always

    @property
    def name(self) -> str:
        return "question"


Item = steps.Step | Undo | Check | Confirm | Question
Recipe = Mapping[str, Sequence[Item]]


def undo(items: Iterable[Item], required_checks: tuple[str, ...] = (), only_if: tuple[str, ...] = ()) -> list[Item]:
    """The undos of all steps, the last step first. Checks and questions are left out."""
    return [Undo(item, required_checks, only_if=only_if) for item in reversed([*items]) if isinstance(item, steps.Step)]


def step_of(item: steps.Step | Undo) -> steps.Step:
    """The step that an item runs or undoes."""
    return item.step if isinstance(item, Undo) else item
