"""Steps: each one changes one object. A recipe lists them, and `moves/engine/sender.py` calls their methods. CONTRIBUTING.md adds one.

A step defines the object, the wanted values, and how to verify the result. It does not wait or write to the journal, and it is the same in a
move and in a rollback. It is a dataclass whose fields can be stored as JSON, so the engine can create it again from a row of the journal.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import Field, asdict, dataclass, field, fields
from enum import Enum, auto
from operator import attrgetter
from typing import Any, ClassVar, dataclass_transform

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, LogExcerpt, SendRefused, UnknownName
from portkey_migrate.core.hints import Fixes
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, effects
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.model.stored_values import OtherFieldsError, decode
from portkey_migrate.core.model.tasks import OwnCommand
from portkey_migrate.core.titles import Title

_ATTRIBUTE = re.compile(r"\{(.+?)\}")


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class _Dataclass:
    """Makes each class that is derived from it a frozen dataclass.

    They share the methods below. `dataclass` would compile them again for each of the hundreds of steps, at each start of a command.
    """

    __dataclass_fields__: ClassVar[dict[str, Field[Any]]]

    def __init_subclass__(cls) -> None:
        dataclass(frozen=True, eq=False, repr=False)(cls)

    def __field_values(self) -> dict[str, Any]:
        return {one.name: getattr(self, one.name) for one in fields(self)}

    def __eq__(self, other: object) -> bool:
        if type(other) is not type(self):
            return NotImplemented
        return self.__field_values() == other.__field_values()

    def __hash__(self) -> int:
        return hash(tuple(self.__field_values().values()))

    def __repr__(self) -> str:
        values = ", ".join(f"{name}={value!r}" for name, value in self.__field_values().items())
        return f"{type(self).__qualname__}({values})"


class OnRollback(Enum):
    """What a rollback does about a step. Those that undo it differ in what happens if somebody else has changed the object since."""

    UNDO = auto()  # after a change by others, the rollback stops for the operator
    UNDO_UNLESS_CHANGED = auto()  # after a change by others, the object stays as it is, and the rollback goes on
    UNDO_ANY_VALUE = auto()  # a value of others is replaced. If the object was deleted, the rollback stops
    UNDO_UNLESS_DELETED = auto()  # a value of others is replaced. If the object was deleted, the rollback goes on
    REMOVE_HELPER = auto()  # the call also creates another object. `rollback` deletes that one, when no late request can create it any more
    NOTHING = auto()  # the rollback passes over it
    STAYS = auto()  # the rollback leaves its result in place, and says so. A repeated move finds it done
    IMPOSSIBLE = auto()  # for example an erased disk: after its first attempt the subject can only continue

    @property
    def has_undo(self) -> bool:
        return self not in (OnRollback.NOTHING, OnRollback.STAYS, OnRollback.IMPOSSIBLE)


class Retry(Enum):
    """How a step is sent again. The engine always reads the object first."""

    AS_RECORDED = auto()  # the same change, if the object still has its old values
    RENEWED = auto()  # like AS_RECORDED, but `sent_only` is computed again, so that it follows the plan and the nodes
    AND_OUTWAIT = auto()  # like AS_RECORDED, and then it waits until no late request can create the object, which a later step deletes
    AFTER_ANY_FAILURE = auto()  # whatever the object shows, because a failed attempt may have done a part that cannot be seen
    IN_PARTS = auto()  # one call does only a part, for example evicts one Pod, so it is sent until the object has the wanted values
    IN_PARTS_WITH_PAUSES = auto()  # like IN_PARTS, with a pause after a conflict, which means that something else has to happen first

    @property
    def is_in_parts(self) -> bool:
        return self in (Retry.IN_PARTS, Retry.IN_PARTS_WITH_PAUSES)


class Sharing(Enum):
    """Who else changes the object of a step. Parallel moves take turns at an object that several apps change."""

    NONE = auto()
    IN_TURNS = auto()  # each of several apps makes and undoes a change of its own
    WITH_APPS = auto()  # several apps need the same change: the first one makes it, the last one undoes it (`moves/subjects/shared_steps.py`)
    WITH_CONTROLLERS = auto()  # controllers set its fields too, so the step and its undo replace whatever value they find
    WITH_APPS_AND_CONTROLLERS = auto()

    @property
    def is_with_apps(self) -> bool:
        return self in (Sharing.WITH_APPS, Sharing.WITH_APPS_AND_CONTROLLERS)


class PodStart(Enum):
    """The part that a step has in starting or ending the Pods of an app (`moves/engine/batches.py`)."""

    NONE = auto()
    AWAITED = auto()  # Pods may have to start or to end, which can take longer than `timeout`
    TOGETHER = auto()  # like AWAITED, and it starts its Pods without waiting for those of the steps directly before it
    ENDS_WAITING = auto()  # after a start, it takes a relay out of the app's Services. It is sent earlier if that start is slow


class Step(_Dataclass):
    """One change of one object, made by one call. A step sets those of the constants below that differ, and annotates its fields."""

    kind: ClassVar[str] = ""  # its id in the journal: never renamed and never reused
    name_format: ClassVar[str]  # of its `name`, which is also a key of the journal. Its attributes stand in braces
    timeout: ClassVar[float] = 60.0  # seconds within which it must be verified
    send_timeout: ClassVar[float] = 0.0  # seconds within which its call must succeed, and its undo be verified; 0: `timeout`
    verbs: ClassVar[tuple[str, ...]] = ("get", "patch")  # verbs that it and its undo need, for the check `permissions-suffice`
    on_rollback: ClassVar[OnRollback] = OnRollback.UNDO
    retry: ClassVar[Retry] = Retry.AS_RECORDED
    sharing: ClassVar[Sharing] = Sharing.NONE
    pod_start: ClassVar[PodStart] = PodStart.NONE
    needs_target: ClassVar[bool] = False  # its object is on K3s, but a rollback without Talos postpones it

    @property
    def name(self) -> str:
        """Unique in a recipe, for example `scale-to-0:source/vaultwarden`."""
        return _ATTRIBUTE.sub(lambda found: str(attrgetter(found[1])(self)), self.name_format)

    @property
    def title(self) -> Title:
        """Its line in the progress. A cutover has to fit on one screen, so most steps have none."""
        return Title()

    @property
    def switchover(self) -> bool:
        """Whether its first attempt leads users to the target. From then on, no rollback is automatic."""
        return False

    @property
    def required_checks(self) -> tuple[str, ...]:
        """Checks that must pass immediately before each attempt, because an earlier result may be out of date."""
        return ()

    @property
    def effect(self) -> str:
        """What it changes for the users or the data of an app (`core/model/effects.py`). "": nothing."""
        return ""

    @property
    def batch(self) -> str:
        """Steps that follow each other and have the same batch are all sent before the first one is waited for. "": it runs alone."""
        return ""

    @property
    def takes_back(self) -> str:
        """The name of a step without an undo whose change this one removes. It waits until no late request of that step can land."""
        return ""

    @property
    def undo_effect(self) -> str:
        """The same of its undo."""
        return effects.undone(self.effect)

    def ref(self, context: Context) -> Ref:
        raise NotImplementedError

    def commands(self, change: Change | None = None) -> Sequence[OwnCommand]:
        """Commands from the plan that it runs. `change`: the recorded change, for an undo."""
        return ()

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """Reads the object. `attempted`: an earlier attempt may have changed it."""
        return context.get(ref)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """Every verb and object that it and its undo may need, so that missing permissions for a rollback are found before the move."""
        return [(verb, self.ref(context)) for verb in self.verbs]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """The wanted values, given the object as it was first read. None: the object is to be deleted."""
        raise NotImplementedError

    def sent_only(self, context: Context) -> Fields:
        """Fields that are sent with the change but not compared."""
        return {}

    def first_change(self, observed: Observation, context: Context) -> Change:
        """The change of an object that the step has not touched yet. For any other, its own new value would be taken for the original one."""
        ref, after = self.ref(context), self.desired(observed, context)
        if observed.object is None:
            return Change(ref, None, after, self.sent_only(context))
        return Change(ref, {} if after is None else observed.fields(list(after)), after, self.sent_only(context))

    def reason_to_leave(self, context: Context) -> str:
        """Why its change is not wanted any more, asked before each attempt. An interrupted command may have recorded it long ago. "": it is."""
        return ""

    def is_sent_if_in_place(self, change: Change, context: Context) -> bool:
        """Whether the object gets an annotation if somebody else has made the change, or its undo, before the first attempt."""
        return False

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """The changes that undo this one. They are computed and recorded before the first attempt."""
        return (change.inverse,) if self.on_rollback.has_undo else ()

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        """The recorded undo, with what can only be decided at the time of the rollback in its `sent_only`."""
        return undo

    def delete_to_send(self, undo: Change, observed: Observation) -> Change:
        """The same for an undo that deletes, which has the uid of its object by now."""
        return undo

    def seconds_to_verify(self, context: Context) -> float:
        """`timeout`, unless the object itself says how long its controller may take."""
        return self.timeout

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Checks once whether the change, or its undo, has taken effect."""
        status = change.compare(context.get(change.ref))
        return (
            ok()
            if status == "after"
            else not_yet(
                f"{change.ref} {'is not changed yet' if status == 'before' else 'has neither its old nor its new values'}",
                watch=Ref(change.ref.system, change.ref.kind, change.ref.namespace, ""),
            )
        )

    def fix_for(self, refusal: SendRefused) -> Fixes:
        """What the operator can do about a refused call, if the system's own words do not say that."""
        return ""

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        """Logs that explain why the change was not verified, for the operator's terminal only."""
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """For a step that only a rollback has: whether it is needed even if the switchover was not reached."""
        return False

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]] | None:
        """Commands for the rollback runbook. None: those of the system are correct."""
        return None

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        """The change for the rollback runbook, from recorded values only. None: it depends on the object's current state."""
        return None

    def data(self) -> dict[str, Any]:
        return {"kind": self.kind, "args": asdict(self)}


def inventory_of(context: Context) -> AppInventory:
    if context.inventory is None:
        raise Blocked("the app's inventory was not read yet")
    return context.inventory


class WithoutChange(Step):
    """A step that sends nothing. Its `verify` waits for an object, or records it."""

    verbs: ClassVar[tuple[str, ...]] = ("get",)
    on_rollback = OnRollback.NOTHING

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        return Observation({})

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {}


def decode_step(data: Mapping[str, Any], known: Mapping[str, type[Step]]) -> Step:
    """Creates the step of a stored row. Raises `UnknownName` (exit 8) for a kind that is not `known`."""
    kind = known.get(data["kind"])
    if kind is None:
        raise UnknownName(f"the journal contains a step {data['kind']!r}, which this version does not know")
    try:
        return decode(kind, data["args"])
    except OtherFieldsError as error:
        what = f"the journal contains a step {data['kind']!r} with other arguments than this version knows"
        raise UnknownName(what, why=f"another version of portkey-migrate wrote it, and is needed to continue or roll back ({error})") from None
