"""How a trigger declares a rule: a guard that the engine decides, mostly from the plan and the journal."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

#: A method of a trigger's model. It raises an error to refuse.
Body = Callable[[Any], None]
_MARK = "declared_rule"


@dataclass(frozen=True, order=True)
class Rule:
    """Decorates the body of a rule. It runs only on the arrows that name it (`moves/state_machines/`)."""

    name: str
    meaning: str
    only_if_clear: bool = False  # it connects to the clusters or asks the operator, so it is left out after another rule has refused
    asks: bool = False  # it is about a question to the operator, and not about the subject

    def __call__[B: Body](self, body: B) -> B:
        setattr(body, _MARK, self)
        return body


def rule_of(body: Body) -> Rule:
    """The rule that decorates a method. Another trigger that decides the same rule in its own way uses it as its decorator."""
    rule: Rule = getattr(body, _MARK)
    return rule


def rules_declared_in(model: type) -> dict[str, tuple[Rule, Body]]:
    """The rules of a class by their names, without the inherited ones."""
    return {rule_of(body).name: (rule_of(body), body) for body in vars(model).values() if hasattr(body, _MARK)}


#: It has no body of its own, because each trigger asks another question.
OPERATOR_AGREES = Rule("operator-agrees", "The operator has confirmed what is given up, if anything is", only_if_clear=True, asks=True)
