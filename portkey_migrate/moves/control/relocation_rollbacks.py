"""Chooses the triggers for the rollback of a relocation, and decides what follows one that fails.

A rollback that fails before the app has started with its new directories is given up by itself, and the app runs as before. Any other one is
parked, and holds up no other app. The operator then repeats it, returns to the old files, or gives it up with `migrate advance`.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import NoReturn

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, MigrateError, NeedsOperator, RolledBack, Unreachable
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.text import listed
from portkey_migrate.data.relocation import checks, way_back
from portkey_migrate.data.relocation.placement import silent_machines
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves.control import failed_moves
from portkey_migrate.moves.earlier_releases.relocations import load_relocations
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.rollback.relocations import DONE, TODO, BegunRelocations
from portkey_migrate.moves.rollback.waivers import WITHOUT_COPY
from portkey_migrate.moves.triggers.back import ResumeRollback
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.relocation import AbortRelocation, AbortRollback, GiveUpRollback, ReturnVolumes

_REQUESTED = "requested by the operator"


@dataclass
class RelocationRollbacks:
    """The rollbacks of one task."""

    execution: Execution
    fire: Callable[[Model], None]
    id: str

    def __post_init__(self) -> None:
        self._subjects = self.execution.subjects
        self._life = self._subjects.lifecycle(self._subject)
        self._command = f"migrate rollback {arguments(self.id)}"

    @property
    def _subject(self) -> Subject:
        return self._subjects.find(self.id)

    def _begun(self) -> BegunRelocations:
        return load_relocations(self._subjects, self._subject)

    # ---- commands ----

    def roll_back(self, *, without_copy: bool = False, only_if_needed: bool = False) -> Transition | None:
        """The transition that has ended the rollback; None if there was nothing to roll back.

        `only_if_needed`: the option was given for many subjects, so a task that can copy its files back does that.
        """
        open_ = self._subjects.journal.open_transition(self.id)
        if open_ is None and self._subject.state == TODO:
            return None
        begun = self._begun()
        if begun.has_nothing_to_do:
            return self._begin(begun, to_old_files=False)
        if without_copy and only_if_needed:
            without_copy = way_back.why_no_copy_back(begun.first, begun.context) is not None
        to_old_files = without_copy or way_back.has_lost_its_node(begun.first, begun.context)
        if open_ is None or open_.direction == "forward":
            return self._begin(begun, to_old_files=to_old_files)
        if begun.replaces(open_, to_old_files=to_old_files):
            return self._replace(open_, begun, to_old_files=to_old_files)
        self._resume(open_, begun)
        return open_ if open_.reaches == TODO else self.roll_back(without_copy=without_copy)

    def before_advance(self, open_: Transition) -> Transition | None:
        """Ends the open rollback. Returns the transition if that has rolled the task back, and None if `migrate advance` can go on."""
        begun = self._begun()
        if open_.outcome == "parked" and not begun.has_nothing_to_do:
            way = begun.end_of_last(waits=False)
            self.fire(GiveUpRollback(self._life, self._subject, way.reaches, self.execution, self._park, "given up by the operator", (), begun, way))
            return None
        if open_.reaches == DONE:
            self._resume(open_, begun)
            return None
        return self.roll_back()

    def abort(self, why: str) -> AbortRelocation:
        """The trigger for a relocation that has failed."""
        return AbortRelocation(self._life, self._subject, TODO, self.execution, self._park, why, (), self._begun())

    # ---- triggers ----

    def _begin(self, begun: BegunRelocations, *, to_old_files: bool, is_agreed: bool = False) -> Transition:
        back = ReturnVolumes(self._life, self._subject, TODO, self.execution, self._fail, _REQUESTED, (), begun, to_old_files, is_agreed)
        self.fire(back)
        return back.transition

    def _replace(self, open_: Transition, begun: BegunRelocations, *, to_old_files: bool) -> Transition:
        try:
            return self._begin(begun, to_old_files=to_old_files, is_agreed=True)
        except Blocked as refusal:
            if self._subjects.journal.open_transition(self.id) != open_:
                raise
            self.stop(open_, refusal)

    def _resume(self, open_: Transition, begun: BegunRelocations) -> None:
        """A copy from a node that has gone off since would only wait, and one into a PVC that is gone would serve nobody."""
        if begun.has_copies_left(open_) and begun.all[-1].copied == begun.all[-1].volumes:
            result = checks.volumes_can_return(begun.context)
            if not result.passes:
                id_ = checks.volumes_can_return.id
                self.stop(open_, Blocked(f"{id_}: {result.message}", why=result.fix, check=id_, result=result))
        self.fire(ResumeRollback(self._life, self._subject, open_.reaches, self.execution, self._fail, open_.why, open_))

    # ---- failures ----

    def stop(self, open_: Transition, refusal: Blocked) -> NoReturn:
        """Treats a check that refuses the rest of an open rollback like a step that has failed."""
        self._fail(open_, self._subject, self._begun().context, refusal)

    def _fail(self, back: Transition, subject: Subject, context: Context, error: MigrateError) -> NoReturn:
        begun = self._begun()
        try:
            way = begun.end_of_last(waits=True) if self._can_be_given_up(back, begun) else None
        except Unreachable:
            way = None
        if way is None:
            self._park(back, subject, context, error)
        was_down = begun.is_down
        self.fire(AbortRollback(self._life, self._subject, DONE, self.execution, self._park, error.what, (), begun, way))
        first = begun.first
        safe = f"The rollback was given up, so {self.id} is {DONE}, and {first.destination.app} keeps its files on {listed(first.machines)}."
        raise (RolledBack if was_down else Blocked)(
            error.what,
            why=error.why or (error.result.fix if error.result is not None else ""),
            safe=safe,
            hint=Hint(self._command, "after that fix"),
            check=error.check or error.step,
            result=error.result,
            failed=error,
        ) from error

    def _can_be_given_up(self, back: Transition, begun: BegunRelocations) -> bool:
        """An app that was stopped needs its node to start again."""
        last = begun.all[-1]
        if (back.leaves, back.reaches) != (DONE, TODO) or not last.is_rollback or begun.may_have_started(last):
            return False
        return not (begun.is_down and silent_machines(last, last.origins, begun.context))

    def _park(self, back: Transition, subject: Subject, _context: Context, error: MigrateError) -> NoReturn:
        self._subjects.journal.park(back.id, error.what)
        parked: NeedsOperator = failed_moves.parked(self._subjects, back, subject, error, "the rollback is not complete, but other apps can move")
        parked.hint = [
            Hint(self._command, "tries again"),
            *([Hint(f"{self._command} {WITHOUT_COPY}", "uses the old files")] if self._begun().all[-1].is_rollback else ()),
            Hint(f"migrate advance {arguments(self.id)}", "gives the rollback up"),
        ]
        raise parked from error
