"""What the engine asks the operator: whether a command of the plan may run, and whether a downtime may begin."""

import hashlib
import json
from collections.abc import Container, Iterable, Sequence

from portkey_migrate.apps.after_start.check import needs_you
from portkey_migrate.apps.after_start.workloads import attended_on_node
from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.items import Confirm, Item, Question
from portkey_migrate.core.model import App
from portkey_migrate.core.model.effects import end_of_rollbacks
from portkey_migrate.core.model.tasks import OwnCommand
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.text import duration, listed, shell_line
from portkey_migrate.journal import outages, trust
from portkey_migrate.journal.expected_downtime import Downtime, Downtimes, expected_downtimes
from portkey_migrate.journal.rows import Row, Subject
from portkey_migrate.machines.drain import Drain
from portkey_migrate.moves.after_start.occasions import Cause, cause_of
lazy from portkey_migrate.core.events import EventHandler
lazy from portkey_migrate.core.ports import OperatorPrompt
lazy from portkey_migrate.journal.writer import Journal
lazy from portkey_migrate.moves.subjects.subjects import Subjects

# ---- commands ----
# The plan may come from somebody else's repository, so the operator is asked before a command runs for the first time.

_SHORT = 12  # characters of a digest that the operator has to copy for `--confirm`


def confirm_commands(
    commands: Sequence[OwnCommand], command: str, journal: Journal, operator: OperatorPrompt, say: EventHandler, later: Sequence[OwnCommand] = ()
) -> None:
    """Asks once for all new and changed commands (docs/decisions/0054). Raises an error if the answer is not yes.

    `commands` run now, and `later` in the rest of the phase. `command`: the current one, for a hint.
    `-y` does not answer this question. `--confirm` does if it names the digest of exactly these commands.
    """
    if not (commands or later) or not trust.needs_seal(journal.world):  # commands in a lab are simulated
        return
    confirmed = trust.confirmed_commands(journal.lineage)
    due, new = _unconfirmed(commands, confirmed), _unconfirmed([*commands, *later], confirmed)
    # A script gets as far as its first new command, and may confirm only those that run now.
    if not operator.can_answer(severe=True) and (not due or operator.can_answer(severe=True, name=_digest_of_all(due))):
        new = due
    if not new:
        return
    say({"event": "commands", "commands": [f"{own.task}, {own.purpose}: {shell_line(own.words)}" for own in new.values()]})
    digest_of_all, tasks = _digest_of_all(new), listed([*dict.fromkeys(own.task for own in new.values())])
    meaning = "When it is a task's turn, `run` does its work, `done` checks it, and `undo` is for a rollback"
    answer = operator.answer(f"The plan has these commands for {tasks}. {meaning}. May they run on this computer?", digest_of_all)
    if answer is None:
        hint = f"migrate {command} --confirm {digest_of_all}"
        raise Usage(f"the commands of {tasks} are not confirmed, and there is no terminal to ask on", hint=hint)
    if not answer:
        raise Refused(f"the commands of {tasks} were not confirmed", hint="migrate plan")
    trust.confirm_commands(journal.lineage, new)


def _unconfirmed(commands: Sequence[OwnCommand], confirmed: Container[str]) -> dict[str, OwnCommand]:
    return {digest: command for command in commands if (digest := _digest(command)) not in confirmed}


def _digest_of_all(digests: Iterable[str]) -> str:
    return hashlib.sha256("".join(digests).encode()).hexdigest()[:_SHORT]


def _digest(command: OwnCommand) -> str:
    return hashlib.sha256(json.dumps([command.task, command.purpose, command.words]).encode()).hexdigest()


# ---- the expected downtime ----

#: What a rollback after the switchover does, by `Guarantee.writes`, and until when.
_ROLLBACK_KEEPS = {
    "kept": "with the new data is possible until {end}",
    "none": "is possible until K3s is decommissioned",
    "lost": "loses what was written on Talos",
    "unknown": "may lose what was written on Talos",
}


def downtimes_of(subjects: Subjects, id_: str) -> Downtimes:
    journal = subjects.journal
    transitions = journal.transitions(id_)
    rows: list[Row] = []
    for transition in transitions:
        rows += journal.rows(transition.id)
    trial = journal.latest_trials().get(id_)
    start_in_trial = trial.result.start_seconds if trial is not None and trial.result is not None else None
    return expected_downtimes(transitions, rows, journal.check_records(id_), start_in_trial or 0.0)


def fill_in(question: str, downtimes: Downtimes, method: Method, wait: float = 0.0) -> str:
    """The question as the operator reads it. `wait`: the seconds for which connections wait.

    A question may contain `{down}` (the move), `{waiting}`, `{automatic_rollback}`, `{requested_rollback}` and `{rollback_keeps}`.
    They are filled when the operator is asked, so that the recorded question is the same in every run.
    """
    if "{" not in question:
        return question
    return question.format(
        waiting=waiting(downtimes.move, wait),
        down=downtimes.move,
        automatic_rollback=downtimes.rollback,
        requested_rollback=downtimes.rollback,
        rollback_keeps=rollback_keeps(method),
    )


def waiting(downtime: Downtime, wait: float) -> str:
    """The end of a sentence about an expected downtime; "" if no connection waits."""
    may_fail = " (connection-wait), so some users may see errors" if (downtime.seconds or 0.0) >= wait else ""
    return f"; new connections wait for up to {duration(wait)}{may_fail}" if wait else ""


def rollback_keeps(method: Method) -> str:
    """The rest of a sentence that begins with "A rollback"."""
    return _ROLLBACK_KEEPS[method.guarantee.writes].format(end=end_of_rollbacks(method.guarantee.data))


# ---- confirmations, and whether anybody could give them ----


def ask(subjects: Subjects, question: str, command: str, *, typed: bool = False, otherwise: str = "migrate status") -> None:
    """Raises an error if the answer is not yes. `typed`: data can be lost, so `-y` is not enough."""
    operator, plan = subjects.ports.operator, subjects.plan.name
    if not operator.can_answer(severe=typed, name=plan):
        raise Usage(f"there is no terminal to ask on: {question}", hint=f"{command} --confirm {plan}" if typed else f"{command} -y")
    if not (operator.confirm_typed(question, plan) if typed else operator.confirm(question)):
        raise Refused("the answer was no", hint=otherwise)


def refuse_without_operator(subjects: Subjects, subject: Subject, goal: str, ahead: Sequence[Item], verb: str = "advance") -> None:
    """Refuses a move that will ask the operator if nobody can answer."""
    operator, plan, command = subjects.ports.operator, subjects.plan.name, f"migrate {verb} {arguments(subject.id)}"
    if (work := _work_after_starts(subjects, subject, ahead)) and not operator.can_answer(severe=True):
        what = f"{subject.id}: the move to {goal} needs an answer that `-y` cannot give, and there is no terminal to ask on"
        raise Usage(what, why=work, hint=Hint(command, "on a terminal"))
    for item in ahead:
        match item:
            case Question() if not operator.can_answer(severe=True):
                need, hint = "an answer that `-y` cannot give", Hint(command, "on a terminal")
            case Confirm() if not operator.can_answer(severe=item.typed, name=plan):
                need, hint = "a confirmation", Hint(f"{command} --confirm {plan}" if item.typed else f"{command} -y")
            case _:
                continue
        question = item.question
        if isinstance(item, Confirm):
            question = fill_in(question, downtimes_of(subjects, subject.id), subjects.method(subject), wait=subjects.plan.connection_wait)
        raise Usage(f"{subject.id}: the move to {goal} needs {need}, and there is no terminal to ask on", why=question, hint=hint)


def _work_after_starts(subjects: Subjects, subject: Subject, ahead: Sequence[Item]) -> str:
    """What the Pods need that these items start; "" if nobody. An app that is down is not kept so for a question that can close by itself."""
    starts_app = any(cause_of(item) in (Cause.START, Cause.GITOPS) for item in ahead)
    if starts_app and isinstance(app := subjects.plan.entry(subject.id), App) and app.after_start:
        is_down = outages.is_down(subjects.journal.transitions(subject.id))
        entries = [entry for entry in app.after_start if not (is_down and entry.until_ready)]
        return needs_you(app.name, entries, "after each start") if entries else ""
    drains_k3s = any(isinstance(item, Drain) and item.side == "source" for item in ahead)
    if not drains_k3s or not any(other.after_start for other in subjects.plan.apps.values()):
        return ""
    drained = attended_on_node(subjects.context(subject), "source", subject.name)
    return "; ".join(needs_you(attended.app, [attended.entry], "after each start") for attended in drained)
