"""Which apps the plan tries before their downtime, and what a question and `migrate plan` say about that."""

from __future__ import annotations

from portkey_migrate.core.model import App
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.model.trials import ACCEPT_FAILURE, FAILED, INCONCLUSIVE, SKIP
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.recipes.all_at_once import BEGIN

_TALOS_COMES_LATER = "in this plan, Talos exists only after K3s has stopped"


def app_to_try(subjects: Subjects, subject: Subject) -> App | None:
    """The entry of an app on K3s that the plan tries. One without a downtime needs none: its move starts it on Talos while K3s serves."""
    app = subjects.plan.entry(subject.id)
    if not isinstance(app, App) or app.trial == SKIP or subject.serves == "target":
        return None
    return app if subjects.method(subject).outage_states else None


def why_never_tried(subjects: Subjects, subject: Subject) -> str:
    """What rules a trial out, whatever the clusters have; "" if nothing does."""
    if subjects.strategy(subject) != ROLLING:
        return _TALOS_COMES_LATER
    return "the lab runs no code of an app" if subjects.journal.world.startswith("lab") else ""


def for_the_question(subjects: Subjects, subject: Subject) -> list[str]:
    """Sentences for the question before a downtime or a switchover."""
    if subject.method == BEGIN.name and any(app.trial != SKIP for app in subjects.plan.apps.values()):
        return [f"No app was tried: {_TALOS_COMES_LATER}."]
    app = app_to_try(subjects, subject)
    trial = subjects.journal.latest_trials().get(subject.id) if subject.serves != "target" else None
    if trial is None or trial.result is None:
        obstacle = trial.obstacle if trial is not None else why_never_tried(subjects, subject)
        return [f"It was not tried: {obstacle.rstrip('.')}."] if app is not None and obstacle else []
    if trial.result.outcome == FAILED and app is not None and app.trial == ACCEPT_FAILURE:
        return ["Its last trial failed, which the plan accepts."]
    return [f"Its last trial {trial.summary}.", *(trial.result.sentences[:1] if trial.result.outcome == INCONCLUSIVE else ())]


def for_the_preview(subjects: Subjects, subject: Subject) -> str:
    """The steps of a trial depend on the prepared objects, so `migrate plan` has one line for it; "" if the plan asks for none."""
    app = app_to_try(subjects, subject)
    if app is None or subjects.full_lifecycle(subject).is_past_prepared(subject.state):
        return ""
    if obstacle := why_never_tried(subjects, subject):
        return f"none, because {obstacle}"
    return f"before the downtime, if one can run. {'The plan accepts a failure' if app.trial == ACCEPT_FAILURE else 'A failure stops the move'}"
