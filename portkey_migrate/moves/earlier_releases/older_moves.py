"""Completes the upgrade of a journal: the moves that an older format recorded get the rollback recipes of this version."""

from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import App
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves import methods
from portkey_migrate.moves.recorded.stored_recipes import RollbackRecipe
from portkey_migrate.moves.subjects.subjects import Subjects


def add_rollback_recipes(subjects: Subjects) -> None:
    """Every command that writes calls this, so it also completes an upgrade that was killed. It asks no cluster."""
    for id_ in subjects.journal.subjects_without_rollback_recipe():
        try:
            recipe = _fitting_recipe(subjects, subjects.find(id_))
        except MigrateError:
            continue  # a command for this subject reports the error, and the others can move
        if recipe is not None:
            subjects.journal.add_rollback_recipe(subjects.journal.transitions(id_)[-1].id, recipe.data())
    subjects.journal.flush()


def _fitting_recipe(subjects: Subjects, subject: Subject) -> RollbackRecipe | None:
    """None if the plan no longer describes what was done. A stored recipe is final, but a plan can be corrected before the next command."""
    if subject.state in subjects.full_lifecycle(subject).one_way:
        return None
    method, entry = methods.method_for(subjects.recorded_method(subject), subject.strategy), subjects.entry(subject)
    if method is None or not (subjects.plan.method_of(subject.id) == method.name or isinstance(entry, App)):  # an app has its inventory
        return None
    recipe = RollbackRecipe.of(method, entry, subjects.inventory(subject))
    fits = not any(recipe.unknown_undos(state, (row for _, row in subjects.started_rows(subject, state))) for state in recipe.back)
    return recipe if fits else None
