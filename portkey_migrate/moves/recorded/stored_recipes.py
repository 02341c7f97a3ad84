"""The rollback recipe that a move stores in the journal, so that its rollback depends neither on a later version nor on a later plan.

For each state to which the subject can return, it has the items of the rollback, and the steps of the move that this rollback leaves as they are.
A recorded undo that is in neither list would be lost, and `undos.py` refuses that rollback.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, fields, replace
from functools import cached_property, lru_cache
from typing import Any, get_origin

from portkey_migrate.core.items import Item, Recipe, Undo
from portkey_migrate.core.model import Entry, Inventory, stored_values
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import formats
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.traffic.stand_ins.steps import is_stand_in

#: The fields of a method that are data. A rollback reads its checks, texts and estimates from them.
_SETTINGS = tuple(field.name for field in fields(Method) if get_origin(field.type) is not Callable)


@dataclass(frozen=True)
class RollbackRecipe:
    settings: Mapping[str, Any]  # of the method
    states: Sequence[str]  # through which the method moves a subject
    back: Mapping[str, Sequence[Mapping[str, Any]]]  # by state: the stored items of a rollback to it
    undone: Mapping[str, Sequence[str]]  # by state: the names of the steps that this rollback undoes
    skipped: Mapping[str, Sequence[str]]  # by state: the names of the steps that it leaves as they are

    @classmethod
    def of(cls, method: Method, entry: Entry, inventory: Inventory | None) -> RollbackRecipe:
        """The recipe of this version. It declares every step of its own move as skipped that its rollback does not undo."""
        forward, back = method.forward(entry, inventory), method.back(entry, inventory)
        steps = {name for part in forward.values() for name, item in zip(row_names(part), part, strict=True) if isinstance(item, Step)}
        undone = {state: {item.step.name for item in part if isinstance(item, Undo)} for state, part in back.items()}
        return cls(
            {name: getattr(method, name) for name in _SETTINGS} | {"guarantee": asdict(method.guarantee)},
            list(forward),
            {state: [formats.stamped(stored_items.to_data(item)) for item in part] for state, part in back.items()},
            {state: sorted(names) for state, names in undone.items()},
            {state: sorted(steps - names) for state, names in undone.items()},
        )

    def data(self) -> dict[str, Any]:
        return {field.name: getattr(self, field.name) for field in fields(self)}

    @cached_property
    def items(self) -> Recipe:
        return {state: [stored_items.from_data(formats.converted("item", item)) for item in part] for state, part in self.back.items()}

    def unknown_undos(self, state: str, rows: Iterable[Row]) -> list[Row]:
        """The rows with a recorded undo that a rollback to `state` neither undoes nor declares as skipped."""
        known = {*self.undone.get(state, ()), *self.skipped.get(state, ())}
        return [row for row in rows if row.name not in known and row.undo and not is_stand_in(row.item)]

    def following(self, earlier: RollbackRecipe, started_rows: Callable[[str], Iterable[Row]]) -> RollbackRecipe:
        """This recipe for a move that began with another one. The earlier rollback to a state stays if this one does not know all that was done."""
        kept = [state for state in earlier.back if self.unknown_undos(state, started_rows(state))]
        return replace(
            self,
            back={**self.back, **{state: earlier.back[state] for state in kept}},
            undone={**self.undone, **{state: earlier.undone[state] for state in kept}},
            skipped={**self.skipped, **{state: earlier.skipped[state] for state in kept}},
        )

    def method(self, todays: Method | None) -> Method:
        """The method with this rollback. If this version no longer has it, the result has its states but no step that leads forward."""
        if todays is not None:
            return replace(todays, back=lambda *_: self.items, rollback_checks=tuple(self.settings["rollback_checks"]))
        settings = {name: value for name, value in self.settings.items() if name in _SETTINGS}
        return stored_values.decode(Method, {**settings, "forward": lambda *_: dict.fromkeys(self.states, ()), "back": lambda *_: self.items})


@lru_cache(maxsize=64)
def decode(stored: str) -> RollbackRecipe:
    return RollbackRecipe(**formats.decoded("recipe", stored))


def row_names(part: Sequence[Item]) -> list[str]:
    """The names of the rows of a transition. An item that is repeated gets a number."""
    seen, names = dict[str, int](), list[str]()
    for item in part:
        seen[item.name] = seen.get(item.name, 0) + 1
        names.append(item.name if seen[item.name] == 1 else f"{item.name}#{seen[item.name]}")
    return names
