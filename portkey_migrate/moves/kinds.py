from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar, Generic, TypeVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import Entry, Inventory, Plan, Task
from portkey_migrate.core.model.stored_values import OtherFieldsError, decode
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle

_Inventory = TypeVar("_Inventory", bound=Inventory)


class Kind(Generic[_Inventory]):
    """One kind. Some kinds have no section in the plan. Their subjects are defined in the phases."""

    name: ClassVar[str]
    has_steps: ClassVar[bool] = True  # False: its state follows from other subjects, like that of a phase
    changes_machines: ClassVar[bool] = False  # then only one subject is moved at a time, and only if the snapshots are new enough
    inventory: type[_Inventory] | None = None  # the dataclass that `discover` returns
    by_strategy: ClassVar[Mapping[str, Lifecycle]] = {}  # the state machines that take the place of `lifecycle` with some strategies
    by_method: ClassVar[Mapping[str, Lifecycle]] = {}  # those of methods that have the same one with each strategy
    meanings: ClassVar[Mapping[str, str]] = {}  # what is true in each state, for docs/supported.md

    def lifecycle(self, method: str) -> Lifecycle:
        """The states of a subject that is moved by this method. An unknown or empty method has all states of the kind."""
        raise NotImplementedError

    def entry(self, plan: Plan, name: str, method: str, recorded: Mapping[str, Any], text: str) -> Entry:
        """The subject as the plan describes it. If it was removed from the plan, it is built from `recorded` and `text`.

        `recorded`: the inventory in its transitions. `text`: the question or the check of a task.
        """
        known = plan.entry(f"{self.name}/{name}")
        return known if known is not None and known.method == method else Task(name, method, text)

    def discover(self, entry: Entry, context: Context, data: str) -> Inventory | None:
        """Reads the objects of a subject from the source cluster. `data`: the value of `Guarantee.data`."""
        return None

    def restore(self, recorded: Mapping[str, Any]) -> _Inventory | None:
        """The inventory that was recorded with a transition. A later version can add fields without a new format."""
        if not recorded or self.inventory is None:
            return None
        try:
            return decode(self.inventory, recorded)
        except OtherFieldsError as error:
            raise UnknownName(
                f"the journal describes one {self.name} with other fields than this version knows",
                why=f"another version of portkey-migrate began its move, and is needed to continue or roll back ({error})",
                hint="migrate history",
            ) from None

    def typical(self, name: str, data: str) -> Any:
        """An inventory with everything that a method can move, to read its recipe without asking a cluster. `data`: as in `discover`."""
        return None

    def depends_on_clusters(self, method: str) -> bool:
        """Whether its state must be reset when other clusters are pinned, because it is only the result of checks."""
        return False
