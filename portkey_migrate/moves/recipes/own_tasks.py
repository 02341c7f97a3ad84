"""The operator's own tasks: `ask` needs their answer, `check` needs a check to pass, and `run` runs their commands."""

from portkey_migrate.apps.platform.charts import passwords
from portkey_migrate.apps.platform.installation import RunCommands
from portkey_migrate.core.items import Check, Question, Recipe, Undo
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo


def _ask(task: Task, inventory: None) -> Recipe:
    return {"done": [Question(task.text)]}


def _check(task: Task, inventory: None) -> Recipe:
    return {"done": [Check(task.text)]}


def _step(task: Task) -> RunCommands:
    own = task.commands
    return RunCommands(task.name, own.run, own.done, own.undo, own.timeout)


def _run(task: Task, found: CopiedObjects | None) -> Recipe:
    return {"done": passwords.around(_step(task), task, found)}


def _undo(task: Task, inventory: None) -> Recipe:
    return {"todo": [Undo(_step(task))]}


ASK = Method("ask", _ask, nothing_to_undo, kind="task", connects=False)
CHECK = Method("check", _check, nothing_to_undo, kind="task")
RUN = Method(
    "run", _run, _undo, words={"moves": "runs your own commands", "stays": "what its commands have installed stays"}, kind="task", rolls_back=False
)
OWN_TASKS = (ASK, CHECK, RUN)
