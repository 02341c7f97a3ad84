"""Computes what `migrate plan APP` shows: every step that would run, with its undo. It only reads."""

from dataclasses import dataclass
from typing import Any, NamedTuple

from portkey_migrate.core.errors import MigrateError, NotServed, Unreachable
from portkey_migrate.core.items import Check, Confirm, Item, Question
from portkey_migrate.core.model import CLUSTERS, Change, products, split_path
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import shell_line
from portkey_migrate.journal import outages
from portkey_migrate.moves.conversions.changed_machines import INSTALLED, changed_machine
from portkey_migrate.moves.questions.questions import downtimes_of, fill_in
from portkey_migrate.moves.questions.trial_statements import for_the_preview
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.traffic.stand_ins.discovery import with_stand_ins


@dataclass(frozen=True)
class Line:
    """One row of the plan screen. Its fields are also keys of the JSON output."""

    n: int
    transition: str
    name: str
    sign: str  # + create, ~ change, - delete, = already as needed, ? a check, "" a question
    object: str
    change: str
    undo: str
    down: bool = False
    switchover: bool = False


@dataclass(frozen=True)
class PlanView:
    subject: str
    method: str
    state: str
    lines: tuple[Line, ...]
    outage: float  # budget, seconds; 0: none
    plan_hash: str
    words: dict[str, str]
    items: tuple[Item, ...] = ()  # one for each line
    problems: tuple[str, ...] = ()  # why the objects of some steps could not be read


class _StepPreview(NamedTuple):
    sign: str
    object: str
    change: str
    undo: str
    was_read: bool = True  # False: its cluster has not answered, and `change` says why


def preview(subjects: Subjects, id_: str) -> PlanView:
    """All remaining items of the recipe, with the changes that they would make to the current objects."""
    subject = subjects.find(id_)
    method, life, entry = subjects.method(subject), subjects.lifecycle(subject), subjects.entry(subject)
    context = subjects.context(subject)
    context.key = "pm-next"
    if not life.reached(subject.state, INSTALLED) and (change := changed_machine(subjects, subject)) is not None:
        context.machine = change.machine
    lines: list[Line] = []
    items: list[Item] = []
    problems: list[str] = []
    down = outages.is_down(subjects.journal.transitions(id_))
    for state, recipe in method.forward(entry, context.subject_inventory).items():
        down = down and state != "protected"
        for item in with_stand_ins(recipe, context) if not life.reached(subject.state, state) else ():
            items.append(item)
            n = len(items)
            down = down or (bool(method.outage_task) and state in method.outage_states)  # another subject has asked
            if isinstance(item, Step):
                step = _step(item, context)
                problems += [] if step.was_read or step.change in problems else [step.change]
                undo = {OnRollback.STAYS: "stays", OnRollback.IMPOSSIBLE: "stays", OnRollback.NOTHING: "-"}.get(item.on_rollback, step.undo)
                lines.append(Line(n, state, item.name, step.sign, step.object, step.change, undo, down, item.switchover))
                down = down and not item.switchover
            elif isinstance(item, Confirm):
                question = fill_in(item.question, downtimes_of(subjects, id_), method, wait=subjects.plan.connection_wait)
                lines.append(Line(n, state, "confirm", "", "you", question, "", down))
                down = state in method.outage_states
            elif isinstance(item, Question):
                lines.append(Line(n, state, "question", "", "you", item.question, "", down))
            elif isinstance(item, Check):
                lines.append(Line(n, state, item.check, "?", "", "checked at this point of the move", "", down))
    outage = entry.outage if method.outage_states else 0.0
    words = dict(method.words)
    if trial := for_the_preview(subjects, subject):
        words["trial"] = trial
    if context.inventory is not None:
        words["products"] = products(context.inventory.platforms)
    return PlanView(id_, method.name, subject.state, tuple(lines), outage, subjects.plan.hash, words, tuple(items), tuple(problems))


def _step(step: Step, context: Any) -> _StepPreview:
    """If the object does not exist yet, the change shows only the new values."""
    if own := step.commands():
        texts = {purpose: "; ".join(shell_line(one.words) for one in own if one.purpose == purpose) for purpose in ("run", "done", "undo")}
        return _StepPreview("~", "", texts["run"] or texts["done"], texts["undo"] or "no command; what was installed stays")
    ref = None
    try:
        ref = step.ref(context)
        observed = context.get(ref)
        desired = step.desired(observed, context)
    except MigrateError as error:
        # Other systems, such as a machine that is still to get Talos, need not answer yet.
        is_unread = isinstance(error, (NotServed, Unreachable)) and (ref is None or ref.system in CLUSTERS)
        return _StepPreview("~", str(ref or ""), error.what, "restores the recorded values", was_read=not is_unread)
    before = None if observed.object is None else observed.fields(list(desired or {}))
    change = Change(ref, before, desired)
    if change.is_noop or desired == {}:
        return _StepPreview("=", str(ref), "already as needed", "-")
    sign = {"create": "+", "patch": "~", "delete": "-"}[change.call]
    if observed.object is None and "create" not in step.verbs:
        return _StepPreview("~", str(ref), _changed_fields(None, desired), "restores the recorded values")
    if sign == "~":
        return _StepPreview(sign, str(ref), _changed_fields(before, desired), _changed_fields(desired, before))
    return _StepPreview(sign, str(ref), "", "remove" if sign == "+" else "create again")


def _changed_fields(before: Any, after: Any) -> str:
    """The fields that differ, for example `replicas 1 -> 0`."""
    parts = []
    for path, value in after.items():
        if (was := (before or {}).get(path)) != value:
            values = " -> ".join("-" if side is None else str(side) for side in (was, value))
            parts.append(split_path(path)[-1] + ("" if isinstance(value, (list, dict)) or isinstance(was, (list, dict)) else f" {values}"))
    return ", ".join(parts[:3])
