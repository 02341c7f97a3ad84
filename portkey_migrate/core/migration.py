"""What checks and steps can ask about the migration as a whole. The engine answers from the journal (`moves/subjects/subjects.py`)."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Inventory, Ref
from portkey_migrate.core.model.results import CheckResult, unknown


@dataclass(frozen=True)
class PlannedCall:
    """One call that a recipe can send, or a read that it needs, for `permissions-suffice`."""

    verb: str
    ref: Ref


class Ahead(Protocol):
    """What checks ask of `moves/readiness/look_ahead.py`."""

    def stranded(self) -> Mapping[str, CheckResult]: ...
    def obstacles(self, but: str) -> Iterable[CheckResult]: ...
    def obstacles_of_tasks(self, but: str) -> Iterable[CheckResult]: ...
    def for_each_node(self, check: str) -> CheckResult: ...


class Migration(ABC):
    """The migration, seen from the subject of a `Context`."""

    # ---- about any subject ----

    @abstractmethod
    def reached(self, subject: str, state: str) -> bool:
        """Whether a subject is in this state or a later one."""

    @abstractmethod
    def has_open_rollback(self, subject: str) -> bool:
        """Whether a rollback has begun. A subject keeps its state until that ends."""

    @abstractmethod
    def recorded(self, subject: str) -> Inventory | None:
        """The inventory of a subject, as its latest transition recorded it."""

    def ever_recorded(self, subject: str) -> Sequence[Inventory]:
        """The inventories of all transitions of a subject that were not refused, the oldest first."""
        return ()

    def rows_since_done(self, subject: str) -> Sequence[Any]:
        """The attempted rows of a subject since it has last completed a transition forward."""
        return ()

    @abstractmethod
    def expected(self, subject: str) -> Inventory | None:
        """The recorded inventory, or that on K3s for a subject that was not begun. Can raise `Blocked`."""

    @abstractmethod
    def passed_entry_check(self, subject: str, check: str) -> CheckResult | None:
        """The newest result with which an entry check has passed."""

    def result_of_row(self, subject: str, name: str) -> CheckResult | None:
        """The newest result with which a row of a subject's recipes has ended."""
        return None

    @abstractmethod
    def sent_rows(self, kind: str = "") -> Sequence[Any]:
        """The journal's attempted rows of all subjects, or of those of one kind, the oldest first."""

    @abstractmethod
    def ahead(self) -> Ahead:
        """What the later moves of the plan would refuse."""

    def read_again(self) -> None:  # noqa: B027 (a migration without a journal has read nothing)
        """Discards what `ahead`, `expected` and `unassigned` have read."""

    @abstractmethod
    def unassigned(self) -> Sequence[str]:
        """The workloads, claims and routes that would end with K3s. Can raise `Blocked`."""

    # ---- about the move of this subject. The defaults are for a context that moves none, such as that of a phase ----

    def discover(self) -> Inventory | None:
        """The inventory as the source cluster has it, not as it was recorded."""
        return None

    def planned_calls(self) -> Sequence[PlannedCall]:
        """The calls that the recipe can send. This reads from the clusters."""
        return ()

    def target_has_writes(self) -> bool:
        """Whether a rollback has left writes on the volumes of Talos that K3s lacks."""
        return False

    def is_down(self) -> bool:
        """Whether its downtime has begun, and has not ended."""
        return False

    def start_of_downtime(self) -> datetime | None:
        """When the downtime of this move or rollback began. None: none is recorded."""
        return None

    def end_of_row(self, name: str) -> datetime | None:
        """When the row `name` last ended. None: it has not ended since the downtime of this move or rollback began."""
        return None

    def other_users(self, ref: Ref, step: str = "") -> Sequence[str]:
        """The other apps whose moves need an object, or the step of that name on it (`moves/subjects/shared_steps.py`)."""
        return ()

    def as_script(self, name: str, command: str) -> str:
        """A short command for the operator that runs a long one, or that one itself if it cannot be saved."""
        return command

    def run_check(self, id_: str) -> CheckResult:
        """Runs a check once."""
        return unknown(f"{id_} cannot be run here")


class NothingBegun(Migration):
    """The answers for a context that looks at a system without the journal, as `migrate doctor` does."""

    def reached(self, subject: str, state: str) -> bool:
        return False

    def has_open_rollback(self, subject: str) -> bool:
        return False

    def recorded(self, subject: str) -> Inventory | None:
        return None

    def expected(self, subject: str) -> Inventory | None:
        return None

    def passed_entry_check(self, subject: str, check: str) -> CheckResult | None:
        return None

    def sent_rows(self, kind: str = "") -> Sequence[Any]:
        return ()

    def ahead(self) -> Ahead:
        raise Blocked("it is not known here which apps and nodes can move")

    def unassigned(self) -> Sequence[str]:
        raise Blocked("it is not known here what would be lost when K3s is decommissioned")
