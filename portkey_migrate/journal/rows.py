"""The rows of the journal, for the engine and for the screens. `tables.py` declares how they are stored; a test compares the columns.

JSON is written with sorted keys, so the same rows always give the same bytes. It is ASCII, so that an invalid character in an object's label cannot
prevent a write.
"""

import json
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from functools import partial
from types import MappingProxyType
from typing import Any, ClassVar, Literal, NamedTuple

from portkey_migrate.core.model import Change, Direction, Ref
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.journal.earlier_releases.changes import todays_change
from portkey_migrate.journal.earlier_releases.transitions import with_strategy, without_false_outages
from portkey_migrate.journal.formats import converted, decoded, stamped
from portkey_migrate.journal.stored_texts import PURPOSES, Purpose, read_fixes

Outcome = Literal["done", "rolled-back", "blocked", "parked"]
Decoders = Mapping[str, Callable[[Any], Any]]  # by column: the function that turns a cell into the value of its field

#: The first transition that changed something in the pinned clusters, or that recorded the objects of an app in them.
PINS_USED_BY = (
    "SELECT subject FROM transitions t WHERE outcome IS NOT 'blocked' AND (found <> '{}' OR EXISTS (SELECT 1 FROM rows r"
    " WHERE r.\"transition\" = t.id AND r.attempt > 0 AND json_extract(r.change, '$.ref[0]') IN ('source', 'target'))) ORDER BY id LIMIT 1"
)


# ---- values ----


def when(at: datetime | None) -> str | None:
    """A time as it is stored: UTC with six decimals, so that the texts sort by time."""
    return None if at is None else at.astimezone(UTC).isoformat(timespec="microseconds")


def text(value: object) -> str:
    return json.dumps(value, default=_plain, separators=(",", ":"), sort_keys=True, allow_nan=False)


def _plain(value: object) -> object:
    """Converts values of check results that JSON does not support."""
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, set | frozenset):
        return sorted(value)
    if isinstance(value, datetime | date):
        return value.isoformat()
    message = f"{type(value).__name__} cannot be journaled"
    raise TypeError(message)


def change_text(change: Change | None) -> str | None:
    return None if change is None else text(_change_data(change))


def undo_text(undo: Sequence[Change]) -> str:
    return text([_change_data(change) for change in undo])


def result_text(result: CheckResult | None) -> str | None:
    if result is None:
        return None
    ref = result.watch
    data = {**vars(result), "fixes": None, "causes": None, "parts": None, "fix": result.fix}
    data["watch"] = None if ref is None else [ref.system, ref.kind, ref.namespace, ref.name]
    return text(stamped({key: value for key, value in data.items() if value or key == "verdict"}))


def _change_data(change: Change) -> dict[str, Any]:
    ref = change.ref
    data: dict[str, Any] = {"ref": [ref.system, ref.kind, ref.namespace, ref.name], "before": change.before, "after": change.after}
    return stamped({**data, **{name: value for name, value in (("along", change.sent_only), ("uid", change.uid)) if value}})


def _change(stored: Mapping[str, Any]) -> Change:
    data = converted("change", stored)
    return todays_change(Change(Ref(*data["ref"]), data["before"], data["after"], data.get("along", {}), data.get("uid", "")))


def _result(stored: str) -> CheckResult:
    data = decoded("result", stored)
    if "watch" in data:
        data["watch"] = Ref(*data["watch"])
    fixes = read_fixes(data.pop("fix", ""))
    return CheckResult(**data, fixes=fixes)


# ---- rows ----


@dataclass(frozen=True)
class Pin:
    table: ClassVar = "pins"
    decoders: ClassVar[Decoders] = {"at": datetime.fromisoformat, "verified": bool}

    role: str  # source | target
    uid: str
    ca_sha256: str
    at: datetime
    who: str
    context: str = ""  # the context when it was pinned, shown to operators but never compared
    server: str = ""
    version: str = ""  # "K3s v1.33.4"
    verified: bool = True  # False: the operator accepted a server whose TLS certificate is not verified


@dataclass(frozen=True)
class Subject:
    table: ClassVar = "subjects"
    decoders: ClassVar[Decoders] = {"since": datetime.fromisoformat, "soak_until": datetime.fromisoformat}

    kind: str
    name: str
    state: str
    version: int  # increases with every new state, to detect concurrent changes
    method: str = ""  # the plan's method; see `recorded_method` for a subject that was begun
    phase: str = ""  # its phase in the plan
    position: int = 0  # its position in the plan; -1: it is no longer in the plan
    since: datetime | None = None
    gate: str = ""  # why `advance` stops here
    soak_until: datetime | None = None
    outage: float = 0.0  # the outage budget in seconds, kept here for screens that do not read the plan
    serves: str = ""  # where users were routed last: source, target or nobody; "": as before the migration
    strategy: str = field(default="", kw_only=True)  # no column: that of its move, else of the plan. "": it was not looked up

    @property
    def id(self) -> str:
        return f"{self.kind}/{self.name}"


@dataclass(frozen=True)
class Transition:
    table: ClassVar = "transitions"
    decoders: ClassVar[Decoders] = {
        "found": partial(decoded, "inventory"),
        "by_itself": bool,
        "guarantee": json.loads,
        **dict.fromkeys(("begun", "ended", "down_from", "down_to"), datetime.fromisoformat),
    }

    id: int
    subject: str  # "app/speedtest"
    leaves: str
    reaches: str
    direction: Direction
    method: str
    key: str  # `pm-<4 hex digits of the lineage>-<id>`, the prefix of all names that it creates
    plan_hash: str
    tool_version: str
    found: Mapping[str, Any]  # the app's inventory when the transition began
    begun: datetime
    of: int | None = None  # of a rollback: the first transition that it undoes
    by_itself: bool = False  # an automatic rollback
    why: str = ""  # of a rollback: its reason
    ended: datetime | None = None
    down_from: datetime | None = None
    down_to: datetime | None = None
    outcome: Outcome | None = None
    error: str = ""
    who: str = ""  # the operator who began it
    guarantee: Mapping[str, str] = field(default_factory=dict)  # of its method: what happens to data; see `recipes.Guarantee`

    @property
    def gives_up_rollback(self) -> bool:
        """Whether it ends the rollback of a relocation, and leaves the volumes on their new node."""
        return (self.method, self.direction, self.reaches) == (RELOCATE, "back", "done")

    @property
    def is_repetition(self) -> bool:
        return self.direction == "forward" and self.of is not None

    @property
    def purpose(self) -> Purpose | None:
        return PURPOSES.get(self.why)

    @property
    def strategy(self) -> str:
        return str(self.found.get("strategy", ROLLING))


@dataclass(frozen=True)
class NewRow:
    """A row of a transition that is about to begin."""

    name: str
    item: Mapping[str, Any]  # items.to_data(item)
    change: Change | None = None  # in a rollback: the recorded undo
    undoes: tuple[int, int] | None = None  # (transition, n) of the forward row


@dataclass(frozen=True)
class Row:
    table: ClassVar = "rows"
    decoders: ClassVar[Decoders] = {
        "item": partial(decoded, "item"),
        "change": lambda stored: _change(json.loads(stored)),
        "undo": lambda stored: tuple(map(_change, json.loads(stored))),
        "result": _result,
        **dict.fromkeys(("sent_at", "doubt_until", "done_at"), datetime.fromisoformat),
    }

    transition: int
    n: int
    name: str
    item: Mapping[str, Any]
    change: Change | None = None
    undo: tuple[Change, ...] = ()
    undoes_transition: int | None = None
    undoes_n: int | None = None
    attempt: int = 0
    sent_at: datetime | None = None
    sent_under: str = ""
    reply: str = ""  # to the latest attempt: "" (none yet), "ok", "conflict", "no-reply" or "refused …"
    doubt_until: datetime | None = None  # until then, a POST without a reply may still take effect
    result: CheckResult | None = None
    done_at: datetime | None = None

    @property
    def undoes(self) -> tuple[int, int] | None:
        """In a rollback: the transition and the number of the row that it undoes."""
        return None if self.undoes_transition is None or self.undoes_n is None else (self.undoes_transition, self.undoes_n)

    @property
    def in_doubt(self) -> bool:
        """Whether an attempt has no reply, so that its request may still take effect."""
        return self.attempt > 0 and (self.reply in ("", "no-reply") or self.doubt_until is not None)


@dataclass(frozen=True)
class CheckRecord:
    """The recorded result of an entry check."""

    table: ClassVar = "check_results"
    decoders: ClassVar[Decoders] = {"result": _result, "at": datetime.fromisoformat, "data": json.loads}

    subject: str
    check: str
    result: CheckResult
    at: datetime
    transition: int | None = None
    cluster_uid: str = ""
    data: Mapping[str, Any] = field(default_factory=dict)


type AnyRow = Pin | Subject | Transition | Row | CheckRecord


def column_names[R: AnyRow](row: type[R]) -> tuple[str, ...]:
    """The columns of a row, in the order of its fields."""
    return row.__match_args__


def from_cells[R: AnyRow](row: type[R], cells: Sequence[Any]) -> R:
    """A row from its cells, in the order of `column_names`. A NULL gives the default of its field."""
    decoders = row.decoders
    named = zip(column_names(row), cells, strict=True)
    fields = {name: decoders[name](cell) if name in decoders else cell for name, cell in named if cell is not None}
    return row(**with_strategy(row.table, fields))


def in_todays_form[R: AnyRow](row: type[R], rows: list[R]) -> list[R]:
    """The result of a query, with the conversions that depend on other rows."""
    return [*without_false_outages(rows)] if row is Transition else rows


def select[R: AnyRow](db: sqlite3.Connection, row: type[R], rest: str = "", values: Sequence[Any] | Mapping[str, Any] = ()) -> list[R]:
    """The rows of a table. `rest`: the part of the SELECT after the name of the table."""
    columns = ", ".join(f'"{name}"' for name in column_names(row))  # quoted because `transition` and `check` are words of SQL
    return in_todays_form(row, [from_cells(row, cells) for cells in db.execute(f"SELECT {columns} FROM {row.table} {rest}", values)])


class Position(NamedTuple):
    """How far a journal has come. Of two copies of a journal, the newer one has the greater position."""

    takeovers: int  # how often an operator has taken the migration over without the newest copy, which is outdated from then on
    attempts: int  # of all steps
    transitions: int


class Statement(NamedTuple):
    """What a transition without steps records besides the state."""

    method: str
    found: Mapping[str, Any] = MappingProxyType({})  # the inventory; without one, the last one stays
    guarantee: Mapping[str, str] = MappingProxyType({})
    serves: str = ""
    recipe: Mapping[str, object] | None = None  # of its rollback


def recorded_method(newest: Any, *, at_first: bool) -> str:
    """The method with which the move of a subject began, or "" if it is in its first state.

    A subject keeps this method until then, because the rollback of another one would not undo all changes. `newest`: its latest transition, or None.
    `at_first`: the subject is in its first state.
    """
    if newest is None or (newest.ended is not None and at_first):
        return ""
    return str(newest.method)
