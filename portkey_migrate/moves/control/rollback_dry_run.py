"""What `migrate rollback --dry-run` finds: it chooses the trigger and runs its guards as the real rollback does, and stops at the first question."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from typing import Any, NoReturn

from portkey_migrate.core.errors import Blocked, Interrupted, MigrateError
from portkey_migrate.core.events import Event
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.control.relocation_rollbacks import RelocationRollbacks
from portkey_migrate.moves.control.transitions import Transitions
from portkey_migrate.moves.rollback.waivers import Waiver, offer_without_talos
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.model import Model


@dataclass
class Outlook:
    """What a rollback would meet now."""

    refusals: list[MigrateError] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    checked: list[str] = field(default_factory=list)  # the subjects whose guards have run
    not_checked: list[str] = field(default_factory=list)  # their guards depend on what the real command does before them

    def add_note(self, event: Event) -> None:
        if event["event"] == "note":
            self.notes.append(event["text"])

    @contextmanager
    def keeping_refusal(self, id_: str, waiver: Waiver) -> Iterator[None]:
        try:
            with suppress(_WouldGoOn):
                yield
        except Interrupted:
            raise
        except MigrateError as refusal:
            offer_without_talos(refusal, id_, waiver)
            self.refusals.append(refusal)


def look_ahead(subjects: Subjects, id_: str, to: str | None, waiver: Waiver) -> Outlook:
    """`subjects`: of a read-only command. `id_` can also be a phase, or `all`."""
    outlook = Outlook()
    is_for_several = id_ == "all" or id_.startswith("phase/")
    older = subjects.journal.subjects_without_rollback_recipe()  # only a command that writes completes the journal of an earlier release
    if id_ in older or (is_for_several and any(name.startswith("app/") for name in older)):
        return Outlook(not_checked=[id_])
    journal: Any = _WithoutMeasurements(subjects.journal)
    subjects = replace(subjects, journal=journal, ports=replace(subjects.ports, operator=_NobodyIsAsked()))
    guards = _GuardsOnly(subjects, outlook.add_note, waiver=waiver)
    if not is_for_several:
        outlook.checked.append(id_)
        with outlook.keeping_refusal(id_, waiver):
            guards.rollback(id_, to)
        return outlook
    with outlook.keeping_refusal(id_, waiver):
        order = Phases(guards).rollbacks_ahead(id_)
        outlook.checked += _independent(subjects, order)
        outlook.not_checked += [subject.id for subject in order if subject.id not in outlook.checked]
    for name in outlook.checked:
        with outlook.keeping_refusal(name, waiver):
            to_state = None if waiver.talos_is_off else subjects.full_lifecycle(subjects.find(name)).first
            guards.rollback(name, to_state, among_others=waiver.talos_is_off, is_named=False)
    return outlook


def _independent(subjects: Subjects, order: Sequence[Subject]) -> Iterator[str]:
    """The subjects that the rollbacks before them do not affect. That of a task or a machine can affect any."""
    for place, subject in enumerate(order):
        earlier = order[:place]
        if earlier and (subject.kind != "app" or earlier[-1].kind != "app"):
            return
        if not any(subjects.needs(other, subject.id) for other in earlier):
            yield subject.id


class _WouldGoOn(Exception):
    """The real rollback would now ask the operator, or begin."""


class _RefusalsOnly(RelocationRollbacks):
    def stop(self, open_: Transition, refusal: Blocked) -> NoReturn:
        raise refusal


class _GuardsOnly(Transitions):
    def _relocation(self, id_: str) -> RelocationRollbacks:
        return _RefusalsOnly(self.execution, self.fire_rollback, id_)

    def fire_rollback(self, back: Model) -> NoReturn:
        raise back.refusal() or _WouldGoOn

    def remove_trial(self, id_: str) -> None:
        """No guard depends on it."""

    @contextmanager
    def _command_on(self, id_: str) -> Iterator[None]:
        yield


class _NobodyIsAsked:
    """An `OperatorPrompt`. Whether there is a terminal depends on how the real command is called."""

    def can_answer(self, *, severe: bool, name: str = "") -> bool:
        return True

    def confirm(self, question: str) -> bool:
        raise _WouldGoOn

    def confirm_typed(self, question: str, name: str) -> bool:
        raise _WouldGoOn

    def answer(self, question: str, name: str = "") -> str | None:
        raise _WouldGoOn


@dataclass
class _WithoutMeasurements:
    """A read-only journal that drops what is measured for the question."""

    journal: Any

    def __getattr__(self, name: str) -> Any:
        return getattr(self.journal, name)

    def record_checks(self, records: object) -> None:
        """The real rollback measures again."""

    def flush(self) -> None:
        """Nothing was written."""
