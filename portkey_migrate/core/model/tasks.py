"""The data types of tasks: commands that the plan defines, and copied objects."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from portkey_migrate.core.model.changes import Side
from portkey_migrate.core.model.operator_state import OperatorState

#: What a command can contain, for example `{target}`: the contexts of both clusters, the operator's Git checkout, and the folder with phases/.
PLACEHOLDERS = ("source", "target", "repo", "plan")
IN_THE_PLAN = "{plan}/"
#: In the snapshot commands of an app: a name that is unique for each move.
MOVE = "move"
#: Other text in braces, such as JSON or a template of kubectl (`{range .items[*]}…{end}`), is not a placeholder.
PLACEHOLDER = re.compile(r"(?<![{$])\{(?!end\})([a-z]+)\}(?!\})")
#: After `--values` of Helm: the values that K3s has in this release or object, which are read when the command runs.
VALUES_OF_K3S = re.compile(r"k3s:((?:release|Application|HelmChartConfig)/[a-z0-9-]+/[a-z0-9.-]+)")
#: The method of a task with the key `copies`.
COPY_SETTINGS = "copy-settings"
#: The task that copies the components of K3s, and the one that completes their Helm releases after the apps.
COPY_PLATFORM, COPY_HELM_RELEASES = "copy-platform", "copy-helm-releases"
#: The task that copies, when K3s is about to end, the objects with which both clusters would act on an outside system.
COPY_WHAT_ACTS_OUTSIDE = "copy-what-acts-outside"

#: The strategies: apps and machines move one after the other, or all apps stop, every machine gets Talos, and then all start there.
ROLLING, ALL_AT_ONCE = "rolling", "all-at-once"
#: If everything moves at once: the state in which apps wait for Talos, and the method of their machines.
EXPORTED, STOPPED_NODE = "transferred", "convert-stopped"

#: The task that moves the addresses of K3s' ingress to Talos.
MOVE_INGRESS_ADDRESS = "move-ingress-address"
#: The task that copies the files in which Traefik keeps the certificates that it has ordered.
COPY_TRAEFIK_CERTIFICATES = "copy-traefik-certificates"
#: The task after which nothing can return to K3s.
FREE_K3S_DISKS = "free-k3s-disks"
GIT_TAKES_OVER = "git-takes-over"
#: The task that waits for the operator's Talos cluster. The rest is planned again after it.
TALOS_RUNS = "talos-runs"
#: The method of the task that `migrate finish` adds to the journal, and that task.
FINISH, FINISH_TASK = "finish", "task/migrate-finish"
CLOSE_ROUTES = "close-routes"
REFRESH, REFRESH_TASK = "refresh", "task/migrate-refresh"
#: The method of an app that the operator has moved by hand.
ADOPTED = "adopted"
#: In place of the cluster that serves an app: it was deleted.
NOWHERE = "nowhere"


def method_text(method: str, strategy: str) -> str:
    """A method for a message in which it may differ from another one only by its strategy."""
    return f"{method} ({strategy})" if strategy == ALL_AT_ONCE else method


def waits_for_talos(state: str, strategy: str) -> bool:
    """Whether an app has stopped and was exported, and all machines have to run Talos before it starts again."""
    return state == EXPORTED and strategy == ALL_AT_ONCE


Words = tuple[str, ...]  # a command without a shell: a program and its arguments


@dataclass(frozen=True)
class OwnCommand:
    """A command that the plan defines. The operator has to confirm it before it runs for the first time."""

    task: str
    purpose: str  # run, done or undo
    words: Words


def own_commands(task: str, run: Sequence[Sequence[str]], done: str | Sequence[str], undo: Sequence[Sequence[str]]) -> tuple[OwnCommand, ...]:
    """All commands of a task."""
    purposes = (("run", run), ("done", () if isinstance(done, str) else (done,)), ("undo", undo))
    return tuple(OwnCommand(task, purpose, tuple(words)) for purpose, several in purposes for words in several)


@dataclass(frozen=True)
class Commands:
    """The commands of one task."""

    run: tuple[Words, ...] = ()  # in order
    done: str | Words = ""  # decides whether they were successful: the id of a check, or a command that then exits with 0
    undo: tuple[Words, ...] = ()
    timeout: float = 600.0  # seconds

    def of(self, task: str) -> tuple[OwnCommand, ...]:
        return own_commands(task, self.run, self.done, self.undo)


@dataclass(frozen=True)
class CopiedObjects:
    """The objects that a task copies to the target, or removes from it."""

    objects: tuple[str, ...]  # KIND/NAMESPACE/NAME; of `migrate finish` with SYSTEM/ before it
    side: Side = "target"  # only a trial can have its objects on K3s
    later: tuple[str, ...] = ()  # further ones, which need the running workloads among `objects`
    operator_state: OperatorState = field(default_factory=OperatorState)
