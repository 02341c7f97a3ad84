"""What the trials on K3s mean for the downtime of all apps. Only `migrate try` starts one, because it shares its machine with the live apps."""

from collections.abc import Callable

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model.trials import RUN
from portkey_migrate.core.text import listed
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.questions.trial_statements import accepts_failure, failed_trials
from portkey_migrate.moves.recipes.all_at_once import BEGIN, EXPORT
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.trial_runs.trial_run import TrialRun


def before_task(execution: Execution, task: Subject, remove: Callable[[str], None]) -> None:
    """Removes all trials before the apps stop or K3s is exported. Raises `Blocked` if one has failed, and the plan does not accept that."""
    if task.method not in (BEGIN.name, EXPORT.name):
        return
    subjects = execution.subjects
    for app, trial in subjects.journal.latest_trials().items():
        if trial.is_left:
            remove(app)
    if task.method != BEGIN.name or task.state != subjects.full_lifecycle(task).first:
        return
    _refuse_after_failure(subjects)
    runs = (TrialRun(execution, f"app/{name}", remove, is_requested=False) for name in subjects.plan.apps)
    if run := next(filter(TrialRun.is_worth_proposing, runs), None):
        execution.say({"event": "note", "text": f"To test an app on K3s before the downtime: migrate try {arguments(run.app)}"})


def _refuse_after_failure(subjects: Subjects) -> None:
    trials = subjects.journal.latest_trials()
    failed = []
    for app in subjects.plan.apps.values():
        trial = trials.get(f"app/{app.name}")
        if app.trial == RUN and trial is not None and trial.failure is not None and not accepts_failure(subjects.plan, app):
            failed.append((app, trial.failure))
    if not failed:
        return
    why = " ".join(f"{app.name}: {failure.sentences[0]}" for app, failure in failed)
    raise Blocked(
        f"The trial of {listed([f'app/{app.name}' for app, _ in failed])} failed, so the downtime has not begun",
        why=why,
        safe="All apps still run on K3s.",
        hint=[*(Hint(f"migrate try app {app.name}", "after a repair") for app, _ in failed), Hint("migrate advance", "afterwards")],
        check="trial",
        result=failed_trials(subjects.plan, [app for app, _ in failed], why),
    )
