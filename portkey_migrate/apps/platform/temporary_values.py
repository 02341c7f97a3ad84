"""The values of a chart that serve only the migration. Git never gets them, and the task `remove-zero-replicas` takes the replicas out of Helm."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace

from portkey_migrate.apps.platform.installation import RunCommands
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check, Recipe
from portkey_migrate.core.model import Task, flatten
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.model.tasks import Words
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.text import listed
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.helm_values import read_values

REMOVE_ZERO_REPLICAS = "remove-zero-replicas"
_REAL_CASE = "test_managed_by_git.py::test_git_manages_what_it_managed_before"
_ZERO_REPLICAS = re.compile(r"--set[ =](\S*replicas)=0")
_TIMEOUT = 1200.0  # seconds, as for the installation


def zero_replicas(installation: helm.Installation) -> list[str]:
    """The paths of the values that keep an app stopped until its move. A plan gives them with `--set`, and lasting ones as overrides."""
    return [found[1] for option in installation.options if (found := _ZERO_REPLICAS.fullmatch(" ".join(option)))]


def lasting_tasks(tasks: Iterable[Task]) -> list[Task]:
    """The tasks as they would be without the migration."""
    return [replace(task, commands=replace(task.commands, run=tuple(map(_with_replicas, task.commands.run)))) for task in tasks]


def _commands(context: Context) -> Iterator[Words]:
    for task in context.plan.tasks.values():
        yield from task.commands.run


def _with_replicas(words: Words) -> Words:
    if (installation := helm.installation(words)) is None:
        return words
    kept = tuple(option for option in installation.options if not _ZERO_REPLICAS.fullmatch(" ".join(option)))
    return words if kept == installation.options else replace(installation, options=kept).words


def _stopping(commands: Iterable[Words]) -> list[helm.Installation]:
    """The releases whose last command has 0 replicas."""
    last = {installation.key: installation for installation in helm.installations(commands)}
    return [installation for installation in last.values() if zero_replicas(installation)]


def releases_with_zero_replicas(context: Context) -> Iterator[str]:
    """Those whose next `helm upgrade` would stop an app. That of a forgotten app stays as it is."""
    installed = [name for name, app in context.plan.apps.items() if app.installed]
    if installed and all(context.migration.reached(f"app/{name}", "forgotten") for name in installed):
        return
    for installation in _stopping(_commands(context)):
        try:
            values = flatten(read_values(kube_of(context, "target"), installation.key).values)
        except Blocked:  # Talos has the app in another way
            continue
        if any(values.get(path) == 0 for path in zero_replicas(installation)):
            yield f"{installation.key.namespace}/{installation.release}"


@check(for_tasks=True, real_case=_REAL_CASE, reads=("target",), sources="facts/platform-components#values-of-a-release")
def no_release_has_zero_replicas(context: Context) -> CheckResult:
    """No Helm release on Talos still has the 0 replicas that the plan installed it with."""
    if releases := list(releases_with_zero_replicas(context)):
        fix = Fix(to_copy=f"migrate advance task {REMOVE_ZERO_REPLICAS}")
        return block(f"the next `helm upgrade` of {listed(releases)} would stop its app, because the release has 0 replicas", fix, cluster="target")
    return ok("no release still has the 0 replicas that it was installed with", cluster="target")


@check(for_tasks=True, real_case=_REAL_CASE, sources="facts/platform-components#values-of-a-release")
def installed_apps_are_committed(context: Context) -> CheckResult:
    """Each app with `installed: true` is committed, so Helm starts nothing on Talos that runs on K3s."""
    migration = context.migration
    for name in (name for name, app in context.plan.apps.items() if app.installed):
        has_left = migration.reached(f"app/{name}", "committed") or migration.reached(f"app/{name}", "forgotten")
        if not has_left or migration.has_open_rollback(f"app/{name}"):
            return block(f"{name} is not committed, so Helm would start it on both clusters", Fix(to_copy=f"migrate advance app {name}"))
    return ok("each installed app is committed")


def _forward(task: Task, _inventory: None) -> Recipe:
    stopping = _stopping(words for _, commands in task.runs for words in commands)
    run = tuple(_with_replicas(replace(installation, verb="upgrade").words) for installation in stopping)
    return {"done": [Check("installed-apps-are-committed"), RunCommands(task.name, run, "no-release-has-zero-replicas", (), _TIMEOUT)]}


_WORDS = {"moves": "installs the monitoring again, without the override to 0 replicas", "back": "the release stays as it is", "data": "none"}
REMOVE_ZERO_REPLICAS_TASK = Method(REMOVE_ZERO_REPLICAS, _forward, nothing_to_undo, words=_WORDS, kind="task", needs_k3s=True)
