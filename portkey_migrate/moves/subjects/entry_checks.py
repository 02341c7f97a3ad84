"""Runs checks outside of a recipe: the entry checks on the arrow of a transition, and those of `preflight` and `guard`."""

import textwrap
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from portkey_migrate.core import checks, events
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.events import EventHandler
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.steps import Step
from portkey_migrate.inspection.platform.provided import counting_on_tasks, result_of_refusal
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.subjects.waiting import RETRY_INTERVAL, check_until

MAX_WAIT = 60.0  # seconds; a check that waits for a machine to start can take longer, but only during a move


def failure_of(subject: str, records: Sequence[CheckRecord]) -> Blocked | None:
    """The error that begins with the first check that has failed. Its fix names the others, each with its own fix. None: all have passed."""
    failed = [record for record in records if not record.result.passes]
    if not failed:
        return None
    first = failed[0]
    what, hint = f"{first.check}: {first.result.message}", f"migrate preflight {arguments(subject)}"
    lines = [*first.result.fixes]
    for record in failed[1:]:
        lines += [*fix_comment(f"also failed: {record.check}: {record.result.message}"), *record.result.fixes]
    open_routes = [*record.result.open_routes for record in failed]
    result = first.result.changed(fix=lines).having(open_routes=open_routes)
    return Blocked(what, why=result.fix, hint=hint, check=first.check, result=result)


def fix_comment(text: str) -> list[Fix]:
    """A comment above lines to copy. The screen does not wrap such lines, so it is wrapped here."""
    lines = textwrap.wrap(text, 64, initial_indent="# ", subsequent_indent="# ", break_long_words=False, break_on_hyphens=False)
    return [Fix(to_copy=line) for line in lines]


def run_checks(context: Context, subject: str, definitions: Sequence[checks.CheckDefinition], say: EventHandler) -> list[CheckRecord]:
    """Runs each check once. They share the results of LIST calls, so the number of calls does not grow with the number of checks."""
    now = context.now()  # one time for all, since they see the same state
    return [run_check(context, subject, check, now, say) for check in definitions]


def run_check(
    context: Context, subject: str, check: checks.CheckDefinition, now: datetime, say: EventHandler, *, timed_out: set[str] | None = None
) -> CheckRecord:
    """Runs one check and reports its result.

    `timed_out`: for a command with many subjects. It collects the checks whose wait has ended without a result, and these do not wait again.
    """
    result = check.weigh(counting_on_tasks(context, check.settled_by_tasks, _result_of(context, check, set() if timed_out is None else timed_out)))
    uid = context.identity.get(check.reads[0] if check.reads else "", ("", ""))[0]
    event: events.Result = {"event": "check", "subject": subject, "name": check.id, "verdict": result.verdict, "why": result.message, "took": 0.0}
    say({**event, "guard": True, "loss": True} if result.loss else {**event, "guard": True})
    return CheckRecord(subject, check.id, result, now, None, uid, recorded_data(check))


def _result_of(context: Context, check: checks.CheckDefinition, timed_out: set[str]) -> CheckResult:
    """One lost reply does not end the command. If the system does not answer twice, raises `Unreachable`."""
    try:
        try:
            result = check.run(context)
        except Unreachable:
            context.clock.sleep(RETRY_INTERVAL)
            result = check.run(context.refresh())
    except Blocked as error:
        return result_of_refusal(context, error)
    if result.verdict == "not-yet" and check.id not in timed_out:
        result = check_until(context, check.id, min(check.timeout, MAX_WAIT))
    if result.verdict != "not-yet":
        return result
    timed_out.add(check.id)
    return result.changed(verdict="block")


def recorded_data(check: checks.CheckDefinition) -> Mapping[str, Any]:
    """What the journal records about the check itself."""
    about_data = bool(check.data) and check.data != checks.NO_DATA
    return {"blocks": check.blocks, "says": check.summary, "effect": check.confirms, "about_data": about_data}


def remaining_checks(subjects: Subjects, subject: Subject) -> list[str]:
    """The checks that the rest of the recipe will run, in their order. They depend on changes that were not made yet."""
    method, life = subjects.method(subject), subjects.lifecycle(subject)
    recipe = method.forward(subjects.entry(subject), subjects.context(subject).subject_inventory)
    out: dict[str, None] = {}
    for state, to_do in recipe.items():
        for item in to_do if not life.reached(subject.state, state) else ():
            out.update(dict.fromkeys(checks_of(item)))
    return list(out)


def checks_of(item: Item) -> Sequence[str]:
    """The checks that an item of a recipe runs itself."""
    return [item.check] if isinstance(item, Check) else item.required_checks if isinstance(item, Step) else ()
