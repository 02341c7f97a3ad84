"""The one walk over the arrows: it runs the checks of a subject's next move, without making that move."""

from collections.abc import Callable, Iterator
from copy import copy
from itertools import takewhile

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.results import block
from portkey_migrate.core.steps import Step
from portkey_migrate.inspection.platform.provided import look_ahead
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.readiness.turns import Turn
from portkey_migrate.moves.subjects.entry_checks import run_check, run_checks

_AS_PLANNED = "app-is-as-planned"


def walk(turn: Turn, is_wanted: Callable[[CheckDefinition], bool] = lambda _: True, timed_out: set[str] | None = None) -> Iterator[CheckRecord]:
    """The result of each wanted check that can be decided before this turn. `timed_out`: as for `run_check`."""
    subject = turn.subject
    life = turn.subjects.full_lifecycle(subject)
    if subject.state in life.one_way or turn.subjects.lifecycle(subject).next(subject.state) in life.one_way:
        return
    try:
        context = turn.context
    except Blocked as error:
        yield refusal(turn, error)
        return
    now = context.now()
    for check in _next_checks(turn, context):
        if is_wanted(check) and not turn.comes_after(*check.settled_by):
            record = run_check(turn.later_context if check.foresees else context, subject.id, check, now, lambda _: None, timed_out=timed_out)
            if record.result.settled_by is None or not turn.comes_after(record.result.settled_by):
                yield record


def run_ahead(task: Task, of_plan: Context, is_wanted: Callable[[CheckDefinition], bool] = lambda _: True) -> list[CheckRecord]:
    """The results of the checks inside the recipe of a task that also run before its turn. They count on the tasks before it."""
    items = METHODS[task.method].forward(task, None)["done"] if task.method in METHODS else ()
    checks = [registry.check_of(item) for item in items if isinstance(item, Check) and item.runs_ahead]
    if not checks:
        return []
    context = copy(of_plan)
    look_ahead(context, f"task/{task.name}")
    return run_checks(context, of_plan.subject, [*filter(is_wanted, checks)], lambda _: None)


def refusal(turn: Turn, error: Blocked) -> CheckRecord:
    """A refusal to read or to plan a subject, as a failed check."""
    result = error.result or block(error.what, error.advice or [Fix(to_copy=str(hint)) for hint in error.hints])
    return CheckRecord(turn.subject.id, error.check or _AS_PLANNED, result, turn.subjects.ports.clock.now())


def causes_of(record: CheckRecord) -> set[str]:
    """The ids of what a result is about. Two refusals that share one need the same remedy, so the first stands for both."""
    check = registry.CHECKS.get(record.check)
    # A node or a task that cannot be read is refused under the same id as an app, but needs another remedy.
    own = "item-is-as-planned" if record.check == _AS_PLANNED and not record.subject.startswith("app/") else record.check
    return {own, *record.result.causes, *(check.causes if check is not None else ())}


def _next_checks(turn: Turn, context: Context) -> list[CheckDefinition]:
    """Those on the arrow, or else those before the first step. For a finished task, those that tell whether its result is still valid."""
    method = turn.subjects.method(turn.subject)
    life = turn.subjects.lifecycle(turn.subject)
    state = life.next(turn.subject.state)
    if state is None:
        return [registry.check_by_id(id_) for id_ in method.expiry_checks]
    if life.checks_before(state):
        return kinds.entry_checks(method, life, state, context)
    items = method.forward(turn.subjects.entry(turn.subject), context.subject_inventory).get(state, ())
    return [registry.check_of(item) for item in takewhile(lambda item: not isinstance(item, Step), items) if isinstance(item, Check)]
