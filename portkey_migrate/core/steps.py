"""Steps: each one changes one object.

A step defines the object, the wanted values, and how to verify the result. It does not wait or write to the journal, and it is the same in a
move and in a rollback. It is a dataclass whose fields can be stored as JSON, so the engine can create it again from a row of the journal.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from operator import attrgetter
from typing import Any, ClassVar, NamedTuple, dataclass_transform

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, UnknownName
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, effects
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.model.stored_values import OtherFieldsError, decode
from portkey_migrate.core.model.tasks import OwnCommand

_ATTRIBUTE = re.compile(r"\{(.+?)\}")


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class _Dataclass:
    """Makes each class that is derived from it a frozen dataclass."""

    def __init_subclass__(cls) -> None:
        dataclass(frozen=True)(cls)


class LogExcerpt(NamedTuple):
    """The last lines of a container's log, without secrets. It must not be recorded."""

    title: str
    lines: tuple[str, ...] = ()
    command: str = ""  # shows the log, if `migrate` may not read it


class Step(_Dataclass):
    """One change of one object, made by one call. A step sets those of the constants below that differ, and annotates its fields."""

    kind: ClassVar[str] = ""  # its id in the journal: never renamed and never reused
    name_format: ClassVar[str]  # of its `name`, which is also a key of the journal. Its attributes stand in braces
    undoes_nothing: ClassVar[bool] = False  # a rollback passes over it
    timeout: ClassVar[float] = 60.0  # seconds within which it must be verified
    send_timeout: ClassVar[float] = 0.0  # seconds within which its call must succeed, and its undo be verified; 0: `timeout`
    verbs: ClassVar[tuple[str, ...]] = ("get", "patch")  # verbs that it and its undo need, for the check `permissions-suffice`
    repeats: ClassVar[bool] = False  # one call does only a part, for example evicts one Pod: it is repeated until the object has the wanted values
    waits_after_conflict: ClassVar[bool] = False  # a conflict means that something has to happen first, and not only that the object has changed
    repeats_after_failure: ClassVar[bool] = False  # an attempt that failed may have done a part, which the object does not show
    one_way: ClassVar[bool] = False  # it has no undo, for example a removed etcd member: after its first attempt the subject can only continue
    starts_together: ClassVar[bool] = False  # it starts Pods without waiting for those of the steps directly before it
    ends_waiting: ClassVar[bool] = False  # after a start, it takes a relay out of the app's Services. It is sent earlier if that start is slow
    renews_sent_only: ClassVar[bool] = False  # each attempt computes `sent_only` again, so that it follows the plan and the nodes
    stays: ClassVar[bool] = False  # a rollback leaves its result in place, and says so. A repeated move finds it done
    exclusive: ClassVar[bool] = False  # parallel moves run it one after the other on one object, as they do a shared step
    shared: ClassVar[bool] = (
        False  # several apps can need it: the first one makes the change, the last one undoes it (`moves/engine/shared_steps.py`)
    )
    stays_if_changed: ClassVar[bool] = False  # a rollback leaves its object in place if somebody else has changed it, and does not stop
    creates_helper: ClassVar[bool] = False  # its call also creates the object that its undo deletes, so that undo waits for a late request
    is_deleted_soon: ClassVar[bool] = False  # a later step deletes its object, so it waits until no late request can create that again
    overrides_others: ClassVar[bool] = False  # controllers set its fields too, so it and its undo replace whatever value they find
    undoes_any_value: ClassVar[bool] = False  # its undo also replaces a value that somebody else has set since
    waits_for_pods: ClassVar[bool] = False  # Pods of the app may have to start or to end, which can take longer than `timeout`
    needs_target: ClassVar[bool] = False  # its object is on K3s, but a rollback without Talos postpones it

    @property
    def name(self) -> str:
        """Unique in a recipe, for example `scale-to-0:source/vaultwarden`."""
        return _ATTRIBUTE.sub(lambda found: str(attrgetter(found[1])(self)), self.name_format)

    @property
    def switchover(self) -> bool:
        """Whether new writes may land on the target from its first attempt."""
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
        return () if self.undoes_nothing else (change.inverse,)

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        """The recorded undo, with what can only be decided at the time of the rollback in its `sent_only`."""
        return undo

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
