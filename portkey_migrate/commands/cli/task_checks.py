"""The checks of tasks, for the diagrams. They are not on an arrow but in a recipe, because each task has other ones."""

from collections.abc import Sequence

from portkey_migrate.core.model import Entry, Task
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.subjects.entry_checks import checks_of


def of_task(task: Entry | None) -> dict[str, Sequence[str]]:
    """The checks in the recipe of a task, under the name of its method. Empty for another kind, and for a method that this version lacks."""
    if not isinstance(task, Task) or (method := methods.METHODS.get(task.method)) is None:
        return {}
    ids = (id_ for part in kinds.typical_recipe(method, task).values() for item in part for id_ in checks_of(item))
    return {method.name: [*dict.fromkeys(filter(None, ids))]}


def of_kind(kind: str) -> dict[str, Sequence[str]]:
    """The same for every method of tasks. Empty for another kind."""
    tasks = [Task(name, name) for name, method in methods.METHODS.items() if method.kind == kind == "task"]
    return {name: ids for task in tasks for name, ids in of_task(task).items()}
