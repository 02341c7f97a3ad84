"""Which apps the plan tries before their downtime, and what a question and `migrate plan` say about that."""

from portkey_migrate.core.findings import accepts, judged
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import App, Plan
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.model.trials import FAILED, INCONCLUSIVE, PASSED, SKIP
from portkey_migrate.core.text import listed
from portkey_migrate.journal.rows import Subject
from portkey_migrate.journal.trials import RecordedTrial
from portkey_migrate.moves.recipes.all_at_once import BEGIN
from portkey_migrate.moves.subjects.subjects import Subjects


def app_to_try(subjects: Subjects, subject: Subject) -> App | None:
    """The entry of an app on K3s that its move tries. One without a downtime needs none: its move starts it on Talos while K3s serves."""
    app = subjects.plan.entry(subject.id)
    if not isinstance(app, App) or app.trial == SKIP or subject.serves == "target" or subjects.strategy(subject) != ROLLING:
        return None
    return app if subjects.method(subject).outage_states else None


def why_never_tried(subjects: Subjects, subject: Subject) -> str:
    """What rules a trial out, whatever the clusters have; "" if nothing does."""
    if subjects.strategy(subject) != ROLLING and any((task.method, task.state) == (BEGIN.name, "done") for task in subjects.journal.subjects()):
        return "the downtime of all apps has begun"
    return "the lab runs no code of an app" if subjects.journal.world.startswith("lab") else ""


def accepts_failure(plan: Plan, app: App) -> bool:
    return accepts(plan, Finding(f"app/{app.name}", "trial"))


def failed_trials(plan: Plan, apps: list[App], why: str) -> CheckResult:
    return judged(
        plan, [Finding(f"app/{app.name}", "trial") for app in apps], block(why, "if the cause is in the app's manifests or data, correct them on K3s")
    )


def for_the_question(subjects: Subjects, subject: Subject) -> list[str]:
    """Sentences for the question before a downtime or a switchover."""
    if subject.method == BEGIN.name:
        return _about_all_apps(subjects)
    app = app_to_try(subjects, subject)
    trial = subjects.journal.latest_trials().get(subject.id) if subject.serves != "target" else None
    if trial is None or trial.result is None:
        obstacle = trial.obstacle if trial is not None else why_never_tried(subjects, subject)
        return [f"Its trial on Talos was skipped: {obstacle.rstrip('.')}."] if app is not None and obstacle else []
    if trial.result.outcome == PASSED and app is not None:
        return []  # the move has just printed that
    if trial.result.outcome == FAILED and app is not None and accepts_failure(subjects.plan, app):
        return ["Its last trial failed, which the plan accepts."]
    return [f"Its last trial {trial.summary}.", *(trial.result.sentences[:1] if trial.result.outcome == INCONCLUSIVE else ())]


def _about_all_apps(subjects: Subjects) -> list[str]:
    trials = subjects.journal.latest_trials()
    if not trials:
        return ["No app was tried."]
    apps = grouped((_outcome(subjects.plan, app, trials.get(f"app/{name}")), name) for name, app in subjects.plan.apps.items())
    return [*(f"{outcome}: {listed(names, len(names))}." for outcome, names in sorted(apps.items(), reverse=True)), "Talos itself was not tried."]


def _outcome(plan: Plan, app: App, trial: RecordedTrial | None) -> str:
    if trial is None or trial.last_verdict is None:
        return "Not tried"
    result = trial.last_verdict.result
    if result.outcome == FAILED and accepts_failure(plan, app):
        return "Trial on K3s failed, which the plan accepts"
    return f"Trial on K3s {result.outcome}{', without some Pods, data or devices' if result.lacked_mounts else ''}"


def for_the_preview(subjects: Subjects, subject: Subject) -> str:
    """The steps of a trial depend on the prepared objects, so `migrate plan` has one line for it; "" if the plan asks for none."""
    app = app_to_try(subjects, subject)
    if app is None or subjects.full_lifecycle(subject).is_past_prepared(subject.state):
        return ""
    if obstacle := why_never_tried(subjects, subject):
        return f"none, because {obstacle}"
    after_failure = "The plan accepts a failure" if accepts_failure(subjects.plan, app) else "A failure stops the move"
    return f"before the downtime, if one can run. {after_failure}"
