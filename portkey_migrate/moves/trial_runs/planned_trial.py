"""The trial that the key `trial` of the plan asks for before a downtime: whether it runs, and whether the move goes on after it.

| the app's latest trial | by default | if the plan accepts a failure |
|---|---|---|
| none, interrupted, refused, or no longer current | a trial runs | a trial runs |
| passed | the move goes on | the move goes on |
| inconclusive, or it has just broken off | the operator has to type a confirmation | the move goes on |
| failed | a trial runs, because the app may be repaired | the move goes on |

What follows depends on the latest verdict. So a trial that cannot run does not undo one that has failed, or was inconclusive.
"""

from collections.abc import Sequence
from datetime import timedelta

from portkey_migrate.apps.workloads.saved_addresses import saved_addresses
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, LogExcerpt
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import App
from portkey_migrate.core.model.results import ok, worst_of
from portkey_migrate.core.model.trials import COPY_LIMIT, INCONCLUSIVE, PASSED, TrialResult
from portkey_migrate.journal.trials import RecordedTrial
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.questions.trial_statements import accepts_failure, failed_trials
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.trial.recipe import Afterwards
from portkey_migrate.moves.trial.volumes import CopyForTrial
from portkey_migrate.moves.trial_runs.trial_run import BrokenOff, Judged, TrialRun

#: The data of an app and the nodes of Talos change, and no check shows whether that matters for its start.
_CURRENT_FOR = timedelta(hours=1)


def try_before_downtime(run: TrialRun, app: App, context_of_checks: Context) -> None:
    """Raises an error if the trial has failed, is inconclusive or has broken off, and the operator does not accept that."""
    journal = run.subjects.journal
    trial = journal.latest_trials().get(run.app)
    logs: Sequence[LogExcerpt] = ()
    has_broken_off = False
    if trial is None or not _is_current(run, trial) or _unaccepted_failure(run, app, trial):
        ended = run.run(_copy_limit(run, trial), Afterwards.STOPPED, context_of_checks)
        logs = ended.logs if isinstance(ended, Judged) else ()
        has_broken_off = isinstance(ended, BrokenOff)
        trial = journal.latest_trials()[run.app]
    if failure := _unaccepted_failure(run, app, trial):
        raise _refusal(run, app, failure, trial.obstacle, logs)
    run.execution.say({"event": "note", "text": _note(run.app, trial)})
    if trial.result is None or trial.result.outcome == INCONCLUSIVE or trial.result.lacked_mounts:
        _look_for_saved_addresses(run, context_of_checks)
    is_inconclusive = trial.last_verdict is not None and trial.last_verdict.result.outcome == INCONCLUSIVE
    if (is_inconclusive or has_broken_off) and not accepts_failure(run.subjects.plan, app):
        question = (
            f"No trial has shown that {app.name} can start again. If the cause is in the app, it will stay down on both clusters. "
            f"{'If it only lacks what a trial is cut off from, it will start. ' if is_inconclusive else ''}Move it anyway?"
        )
        ask(run.subjects, question, f"{run.move} -y", typed=True, otherwise=f"migrate try {arguments(run.app)} --keep")


def _look_for_saved_addresses(run: TrialRun, context: Context) -> None:
    """For an app that no trial has seen at work on all its data."""
    result = worst_of(saved_addresses(context), ok())
    if not result.passes:
        raise Blocked(f"{run.app} may not work after a restart, so its downtime has not begun", why=result.message, check="trial", result=result)
    if result.verdict == "warn":
        run.execution.say({"event": "note", "text": f"Warning: {result.message}"})


def _is_current(run: TrialRun, trial: RecordedTrial) -> bool:
    """After a downtime, the app has failed on Talos, or has come back with other data."""
    was_down = any(move.down_from is not None and move.down_from >= trial.at for move in run.subjects.journal.transitions(run.app))
    return trial.result is not None and not was_down and timedelta() <= run.subjects.ports.clock.now() - trial.at < _CURRENT_FOR


def _unaccepted_failure(run: TrialRun, app: App, trial: RecordedTrial) -> TrialResult | None:
    return None if accepts_failure(run.subjects.plan, app) else trial.failure


def _copy_limit(run: TrialRun, trial: RecordedTrial | None) -> int:
    """A higher `--copy-up-to` goes on to hold. An app that has failed on its data would pass on an empty volume."""
    rows = run.subjects.journal.rows(trial.last_verdict.transition) if trial is not None and trial.last_verdict is not None else []
    steps = (stored_items.from_data(row.item) for row in rows)
    return max([COPY_LIMIT, *(step.limit for step in steps if isinstance(step, CopyForTrial))])


def _note(app: str, trial: RecordedTrial) -> str:
    """The question repeats a doubtful result, but `-y` does not show that."""
    if trial.result is None:
        return f"Warning: {app} was not tried: {trial.obstacle}"
    if trial.result.outcome == PASSED:
        return " ".join([f"The trial of {app} {trial.summary}.", *trial.result.sentences[1:]])
    return " ".join([f"Warning: the trial of {app} {trial.summary}.", *trial.result.sentences])


def _refusal(run: TrialRun, app: App, failure: TrialResult, obstacle: str, logs: Sequence[LogExcerpt]) -> Blocked:
    """`obstacle`: why the trial could not be repeated; "" if it has just failed."""
    why = " ".join([*failure.sentences, *([f"It could not be tried again: {obstacle}."] if obstacle else [])])
    hints = [Hint(f"migrate advance {arguments(run.app)}", "afterwards")]
    if not obstacle:
        hints.append(Hint(f"migrate try {arguments(run.app)} --keep", "to look at it"))
    return Blocked(
        f"The trial of {run.app} failed, so its downtime has not begun",
        why=why,
        safe=run.state_afterwards,
        hint=hints,
        check="trial",
        result=failed_trials(run.subjects.plan, [app], why),
        log_excerpts=logs,
    )
