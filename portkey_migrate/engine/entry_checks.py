"""Runs the entry checks of a state: the checks that must pass before a transition to it begins. Every result is recorded."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from portkey_migrate import checks, items
from portkey_migrate.engine.waiting import RETRY_INTERVAL, check_until
from portkey_migrate.errors import Blocked, Unreachable
from portkey_migrate.items import Check, Item
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.results import CheckResult, block
from portkey_migrate.steps import Step

if TYPE_CHECKING:
    from portkey_migrate.engine.subjects import Subjects
    from portkey_migrate.engine.transition_runner import EventHandler
    from portkey_migrate.journal import Journal
    from portkey_migrate.journal.rows import Subject, Transition
    from portkey_migrate.recipes import Method
    from portkey_migrate.systems.context import Context


MAX_WAIT = 60.0  # seconds; a check that waits for a machine to start can take longer, but only during a move


@dataclass
class EntryChecks:
    journal: Journal
    say: EventHandler

    def run(self, context: Context, subject: Subject, to_state: str, method: Method, transition: Transition | None = None) -> list[CheckRecord]:
        """Runs and records all entry checks. Raises `Blocked` with the first that fails and the names of all others that do.

        `transition`: an interrupted one. Its own checks are left out, because they can wait for what it has begun, such as a backup.
        """
        rows = self.journal.rows(transition.id) if transition is not None else ()
        own = {id_ for row in rows for id_ in _checks_of(items.from_data(row.item))}
        records = run_entry_checks(context.refresh(), subject.id, to_state, method, self.say, without=own)
        if transition is not None:
            records = [replace(record, transition=transition.id) for record in records]
        self.journal.record_checks(records)
        self.journal.flush()
        failed = [record for record in records if not record.result.passes]
        if not failed:
            return records
        first = failed[0]
        raise Blocked(
            f"{first.check}: {first.result.message}", why=first.result.fix, hint=f"migrate preflight {subject.id}",
            check=first.check, result=first.result, checks=[record.check for record in failed],
        )  # fmt: skip


def run_entry_checks(
    context: Context, subject: str, to_state: str, method: Method, say: EventHandler, without: Collection[str] = ()
) -> list[CheckRecord]:
    """Runs each entry check of a state once."""
    definitions = checks.entry_checks_of(method.entry_checks.get(to_state, ""), method.guarantee.data, context.products)
    left_out = {*without, *method.skipped_checks}
    if to_state in method.before_target or (context.app is not None and not context.has_target):
        left_out |= {one.id for one in definitions if "target" in one.reads and one.needs_target}
    return run_checks(context, subject, [one for one in definitions if one.id not in left_out], say)


def run_checks(context: Context, subject: str, definitions: Sequence[checks.CheckDefinition], say: EventHandler) -> list[CheckRecord]:
    """Runs each check once. They share the results of LIST calls, so the number of calls does not grow with the number of checks."""
    now = context.now()  # one time for all, since they see the same state
    out = []
    for check in definitions:
        result = _run_check(context, check)
        if not check.blocks and result.verdict in ("block", "unknown"):
            result = result.changed(verdict="warn")
        uid = context.identity.get(check.reads[0] if check.reads else "", ("", ""))[0]
        out.append(CheckRecord(subject, check.id, result, now, None, uid, recorded_data(check)))
        say({"event": "check", "subject": subject, "name": check.id, "verdict": result.verdict, "why": result.message, "took": 0.0, "guard": True})
    return out


def _run_check(context: Context, check: checks.CheckDefinition) -> CheckResult:
    """One lost reply does not end the command. If the system does not answer twice, raises `Unreachable`."""
    try:
        try:
            result = check.run(context)
        except Unreachable:
            context.clock.sleep(RETRY_INTERVAL)
            result = check.run(context.refresh())
    except Blocked as error:
        return block(error.what, error.why)
    if result.verdict == "not-yet":
        result = check_until(context, check.id, min(check.timeout, MAX_WAIT))
    return result.changed(verdict="block") if result.verdict == "not-yet" else result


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
            out.update(dict.fromkeys(_checks_of(item)))
    return list(out)


def _checks_of(item: Item) -> Sequence[str]:
    """The checks that an item of a recipe runs itself."""
    return [item.check] if isinstance(item, Check) else item.required_checks if isinstance(item, Step) else ()
