"""Decides when a copy of the journal is stored outside this computer (docs/decisions/0112).

No step is sent before a copy has either its attempt, or a forecast of exactly its change. There are three exceptions, which a restore finds in the
clusters (`catch_up.py`): the steps in the downtime of one app, whose forecast is stored when the operator confirms it, the copies of the platform's
objects, and rollbacks.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import NamedTuple, Protocol

from portkey_migrate.core import items
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import has_annotations, key_prefix
from portkey_migrate.core.errors import MigrateError, Refused, Unreachable
from portkey_migrate.core.events import Event
from portkey_migrate.core.model import Change, Observation, Ref, matches, unflatten
from portkey_migrate.core.model.tasks import COPY_HELM_RELEASES, COPY_PLATFORM, COPY_WHAT_ACTS_OUTSIDE
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import outages
from portkey_migrate.journal.forecasts import Expected, Forecast
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.moves import kinds
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.stored_recipes import row_names
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.helm import merged

#: These tasks have a step for each of hundreds of objects. Their results stay in a rollback, and name the transition that has written them.
COPYING_TASKS = (COPY_PLATFORM, COPY_HELM_RELEASES, COPY_WHAT_ACTS_OUTSIDE)

# ---- the forecast ----
# It only reads, while the objects still have their original values.


class Ahead(NamedTuple):
    """An item between the state of a subject and its next gate."""

    state: str  # that its transition reaches
    name: str
    item: items.Item
    row: Row | None  # None: its transition has not begun


def items_ahead(subjects: Subjects, subject: Subject) -> Iterator[Ahead]:
    """All rows of the unfinished transition forward, and the items of the later ones."""
    life, open_, inventory = subjects.lifecycle(subject), subjects.journal.open_transition(subject.id), subjects.inventory(subject)
    if inventory is None or (open_.direction == "back" if open_ is not None else subject.state == life.first):
        return
    state = subject.state
    if open_ is not None:
        yield from (Ahead(open_.reaches, row.name, stored_items.from_data(row.item), row) for row in subjects.journal.rows(open_.id))
        state = open_.reaches
    goal, recipe = life.next_gate(subject.state) or state, subjects.method(subject).forward(subjects.entry(subject), inventory)
    for later in life.states[life.states.index(state) + 1 : life.states.index(goal) + 1]:
        yield from (Ahead(later, name, item, None) for name, item in zip(row_names(recipe[later]), recipe[later], strict=True))


def forecast(subjects: Subjects, subject: Subject, context: Context) -> Forecast:
    """The changes that the next steps will make. For an app with a downtime of its own, they reach up to the next gate.

    Any other forecast ends before the first step that needs a new copy anyway. So a preparation reads each object about once more.
    """
    life, journal = subjects.lifecycle(subject), subjects.journal
    is_whole = subject.state != life.first and not subjects.method(subject).outage_task
    newest, open_ = journal.transitions(subject.id)[-1], journal.open_transition(subject.id)
    keys = {open_.reaches: open_.key} if open_ is not None else {}
    next_id = journal.next_transition_id() - len(keys)
    context = replace(context, changes=dict(context.changes), memory={}, rolling_back=False, _lists={}, _remembered={})
    steps: dict[str, dict[str, Expected]] = {}
    earlier: dict[Ref, list[Change]] = {}
    for ahead in items_ahead(subjects, subject):
        context.key = keys.setdefault(ahead.state, f"{key_prefix(journal.lineage)}-{next_id + len(keys)}")
        if not isinstance(ahead.item, Step) or (ahead.row is not None and ahead.row.done_at is not None):
            continue
        if ahead.row is not None and ahead.row.change is not None:
            earlier.setdefault(ahead.row.change.ref, []).append(ahead.row.change)  # it is about to be sent
            context.changes = {**context.changes, ahead.name: ahead.row.change}
            continue
        try:
            expected = _expected(ahead.item, context, earlier)
        except Unreachable:
            break  # each further step would wait for the same time-out
        if not is_whole and (ahead.row is None or expected is None or not (expected.shows or expected.change.is_noop)):
            break
        if expected is not None:
            steps.setdefault(ahead.state, {})[ahead.name] = expected
            earlier.setdefault(expected.change.ref, []).append(expected.change)
            context.changes = {**context.changes, ahead.name: expected.change}
    return Forecast(newest.id, context.now(), steps)


def _expected(step: Step, context: Context, earlier: Mapping[Ref, list[Change]]) -> Expected | None:
    """None: it depends on what an earlier step will create. Other systems than the clusters are not read: their steps create what is missing."""
    try:
        ref = step.ref(context)
        is_in_a_cluster = has_annotations(ref)
        observed = step.observe(ref, context, attempted=False) if is_in_a_cluster else Observation(None)
        if is_in_a_cluster and observed.object is None and ("create" not in step.verbs or ref in earlier):
            return None
        change = step.first_change(_after(observed, earlier.get(ref, [])), context)
        undo = () if change.is_noop else step.rollback(change, context)
    except Unreachable:
        raise
    except MigrateError, LookupError, TypeError, ValueError, StopIteration:  # a step may rely on the steps before it
        return None
    # An object does not show a step that gives it values which it has now, or has after any of the steps before.
    changes = earlier.get(ref, [])
    returns = any(matches(_after(observed, changes[:count]).object, change.after) for count in range(len(changes) + 1))
    return Expected(change, undo, context.key, shows=is_in_a_cluster and not change.is_noop and not returns)


def _after(observed: Observation, changes: list[Change]) -> Observation:
    """The object as earlier steps will leave it."""
    for change in changes if observed.object is not None else ():
        observed = replace(observed, object=merged(observed.object or {}, unflatten(change.after or {})))
    return observed


# ---- when a copy is stored ----


class CopyStore(Protocol):
    def store(self, subject_id: str) -> bool:
        """Stores the journal as it is now. False: no place has taken it, and the operator was warned."""
        ...


@dataclass
class WriteAhead:
    """Stores the copies of one command. A copy that cannot be stored never stops a move."""

    subjects: Subjects
    copies: CopyStore
    before_row: Callable[[Transition, items.Item, Context], None]  # raises an error if the item leads to an erasure that the copies do not cover
    _stored: dict[int, Mapping[str, Expected]] = field(default_factory=dict)  # by transition: its forecast in the latest copy
    _created: dict[int, set[Ref]] = field(default_factory=dict)  # by transition: what it has created since that copy
    _arrived: set[str] = field(default_factory=set)  # subjects that have come to a gate, and have no forecast from there

    def before_attempt(self, transition: Transition, row: Row, context: Context) -> None:
        """Called when the journal has the attempt, and before it is sent."""
        if transition.direction == "back" or row.attempt > 1:
            return
        expected, change = self._stored.get(transition.id, {}).get(row.name), row.change
        is_repeatable = transition.id in self._stored and _can_be_repeated(transition, row)
        # A restore knows only by its object that a creation has happened, so that object must not go before a copy has the reply.
        hides_a_step = change is not None and change.after is None and change.ref in self._created.get(transition.id, ())
        if hides_a_step or (not is_repeatable and (expected is None or not expected.is_like(row))):
            self.store(transition, context)
        if change is not None and change.call == "create" and has_annotations(change.ref):
            self._created.setdefault(transition.id, set()).add(change.ref)

    def store(self, transition: Transition, context: Context) -> None:
        """Stores a copy with a new forecast, unless that would lengthen the downtime of this app."""
        if transition.direction == "back" or self._is_down(transition.subject):
            return
        steps = self._record_forecast(transition.subject, context).get(transition.reaches, {})
        self._stored[transition.id] = steps if self.copies.store(transition.subject) else {}
        self._created.pop(transition.id, None)

    def on_event(self, event: Event) -> None:
        """Stores a copy at each gate. That of a rollback waits for the end of the command, because other apps may be down."""
        if event["event"] != "state":
            return
        subject = self.subjects.find(event["subject"])
        if self.subjects.full_lifecycle(subject).rests(subject.state):
            self._arrived.add(subject.id)
            if event.get("direction") != "back" and kinds.by_name(subject.kind).has_steps:
                self.renew_forecasts([subject.id])
                self.copies.store(subject.id)

    def renew_forecasts(self, subject_ids: Iterable[str] | None = None) -> None:
        """For apps that are prepared, so that also a copy which is not renewed has the original values of their next move.

        None: for those that this command has rolled back.
        """
        for id_ in sorted(self._arrived if subject_ids is None else subject_ids):
            self._arrived.discard(id_)
            subject = self.subjects.find(id_)
            if subject.state == self.subjects.full_lifecycle(subject).prepared and self.subjects.journal.open_transition(id_) is None:
                with suppress(Refused, Unreachable):
                    self._record_forecast(id_, self.subjects.context(subject))

    def _is_down(self, id_: str) -> bool:
        """If everything moves at once, all apps are down for hours, and the only copies of that time are made in it."""
        return outages.is_down(self.subjects.journal.transitions(id_)) and not self.subjects.method(self.subjects.find(id_)).outage_task

    def _record_forecast(self, id_: str, context: Context) -> Mapping[str, Mapping[str, Expected]]:
        subject = self.subjects.find(id_)
        life = self.subjects.full_lifecycle(subject)
        is_moving = subject.state == life.prepared or self.subjects.journal.open_transition(id_) is not None
        if not (life.prepared and is_moving) or ("target" in context.systems and "target" not in context.identity):
            return {}
        made = forecast(self.subjects, subject, context)
        self.subjects.journal.record_forecast(id_, made)
        return made.steps


def _can_be_repeated(transition: Transition, row: Row) -> bool:
    """Whether a restore needs no record of the step, because it has no original value to keep. The end of a migration has hundreds of deletions."""
    if row.change is None or row.undo or not has_annotations(row.change.ref):
        return False
    return row.change.after is None or transition.method in COPYING_TASKS
