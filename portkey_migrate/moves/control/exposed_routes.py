"""Keeps a route closed on Talos for as long as it admits a client that K3s keeps out.

Any transition of an app can find that, and not each failure is followed by a rollback. So a task of its own closes the route. No plan names it.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NoReturn

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import CLOSE_ROUTES
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.subjects.entry_checks import failure_of, run_checks
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.rule import rule_of
from portkey_migrate.traffic.answers.at_commit import app_works_before_the_commit
from portkey_migrate.traffic.answers.checks import target_ingress_answers
from portkey_migrate.traffic.answers.closed_routes import closing, opening
from portkey_migrate.traffic.answers.exposure import routes_keep_their_logins


@dataclass
class _ChangeRoutes(Advance):
    """Advances the task, however often it was done before."""

    steps: Sequence[Step]

    @rule_of(Advance.is_in_the_plan)
    def is_in_the_plan(self) -> None:
        """Its app stands for it."""

    def record(self) -> None:
        self._recipe = {self.dest: self.steps}
        super().record()


@dataclass
class ExposedRoutes:
    """Those of one app."""

    execution: Execution
    fail: Callable[[Transition, Subject, MigrateError], NoReturn]
    app: Subject

    @contextmanager
    def watching(self, *, stays: bool) -> Iterator[None]:
        """Around an advance of the app. A route that was closed stays open only if it keeps out whom K3s kept out.

        `stays`: the app is asked for the state that it has, so no transition would look at its routes.
        """
        unproved = self._open() if self.app.kind == "app" else []
        try:
            if unproved and self._can_be_compared():
                # An app that has run on Talos for days may answer otherwise by now, and K3s may have ended.
                self._require(app_works_before_the_commit if self._has_reached("protected") else target_ingress_answers)
                unproved = []
            elif stays and self._rests_with_routes():
                self._require(routes_keep_their_logins)
            yield
        except MigrateError as error:
            self._close([*dict.fromkeys((*unproved, *_open_routes_in(error)))], error)
            raise

    @property
    def _task(self) -> str:
        return f"task/{CLOSE_ROUTES}-of-{self.app.name}"

    def _context(self) -> Context:
        return self.execution.subjects.phase_context(self._task)

    def _open(self) -> list[Ref]:
        journal = self.execution.subjects.journal
        rows = (row for transition in journal.transitions(self._task) for row in journal.rows(transition.id))
        ever_closed = [*dict.fromkeys(row.change.ref for row in rows if row.change is not None)]
        if not ever_closed or not (context := self._context()).has_target:
            return []
        steps = opening(context, ever_closed)
        self._send(steps)
        return [step.object for step in steps]

    def _can_be_compared(self) -> bool:
        """The preparation of a `planned` app compares the answers itself. So does the next transition of one that has no relays."""
        return self._has_reached("started" if self.execution.subjects.plan.moves_at_once else "prepared")

    def _has_reached(self, state: str) -> bool:
        return self.execution.subjects.reached(self.app.id, state)

    def _rests_with_routes(self) -> bool:
        """An interrupted move or rollback goes on at once, because the app can be down."""
        if self.app.kind != "app" or not self._can_be_compared():
            return False
        interrupted = self.execution.subjects.journal.open_transition(self.app.id)
        return interrupted is None or outages.is_commit(interrupted)

    def _require(self, check: CheckDefinition) -> None:
        records = run_checks(self.execution.subjects.context(self.app), self.app.id, [check], self.execution.say)
        if (failure := failure_of(self.app.id, records)) is not None:
            raise failure

    def _close(self, routes: Sequence[Ref], error: MigrateError) -> None:
        """The operator gets the error of the app, which also says how the routes stand."""
        if not routes:
            return
        names = listed([f"{ref.kind.partition('.')[0]} {ref.namespace}/{ref.name}" for ref in routes])
        try:
            steps = closing(self._context(), routes)
            self._send(steps)
        except MigrateError as failure:
            state = f"{names} is still open on Talos, and could not be closed: {failure.what}. Repair or delete it there now."
        else:
            if not steps:  # a rollback has deleted them
                return
            state = f"{names} is closed on Talos. After your repair there, the next `migrate advance` opens it and compares again."
            error.hint = [Hint(f"migrate advance {arguments(self.app.id)}", "after the repair"), *filter(_is_rollback, error.hints)]
        error.safe = state if error.has_default_state else f"{error.safe} {state}"

    def _send(self, steps: Sequence[Step]) -> None:
        subjects = self.execution.subjects
        if interrupted := subjects.journal.open_transition(self._task):
            subjects.journal.end_transition(interrupted.id, state=interrupted.leaves, outcome="blocked", why="the routes were read again")
        if steps:
            subjects.journal.add_subject(Subject("task", self._task.partition("/")[2], "done", 0, CLOSE_ROUTES, position=-1))
            task = subjects.find(self._task)
            _ChangeRoutes(subjects.full_lifecycle(task), task, "done", self.execution, self.fail, "done", steps).fire()


def _open_routes_in(error: BaseException | None) -> Iterator[Ref]:
    """The error of a rollback can have taken the place of the one that a check has raised. A refusal can be its own cause."""
    seen: list[BaseException] = []
    while error is not None and error not in seen:
        seen.append(error)
        if isinstance(error, MigrateError) and error.result is not None:
            yield from (ObjectKey.parse(name).ref("target") for name in error.result.open_routes)
        error = error.__cause__ or error.__context__


def _is_rollback(hint: Hint) -> bool:
    return hint.command.split()[1:2] == ["rollback"]
