"""Installs components on Talos with the commands and charts of the plan.

Each chart is downloaded and rendered while K3s still runs: a repository that is gone, or a wrong value, would otherwise show in the downtime.
"""

from collections.abc import Sequence
from typing import ClassVar, Protocol, TypedDict, cast

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, NotServed, OutcomeUnknown, Unreachable
from portkey_migrate.core.items import Check, Item, Recipe
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, unknown
from portkey_migrate.core.model.tasks import MOVE, OwnCommand, Words, own_commands
from portkey_migrate.core.ports import NOT_EXECUTABLE, NOT_FOUND, TIMED_OUT
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.steps import OnRollback, Retry, Step
from portkey_migrate.core.text import shell_line
from portkey_migrate.core.titles import Title
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.rendered_charts import RenderedObject

# ---- the operator's own commands ----

SYSTEM, UNDO = "commands", "Undo"
_NOT_STARTED = (NOT_EXECUTABLE, NOT_FOUND)
_NO_RELEASE = "release: not found"
_PAUSE = 5.0  # seconds between two evaluations of `done`


class Outcome(TypedDict):
    code: int
    last_line: str
    status: str  # of the release, if the command is a `helm history`; "": there is none


class Commands(Protocol):
    """What steps ask `commands.session.commands.Commands`."""

    def outcome(self, task: str, words: Words, *, is_history: bool = False) -> Outcome: ...
    def rendered(self, task: str, command: Words, kubernetes: str, *, again: bool) -> Sequence[RenderedObject]: ...


def commands_of(context: Context) -> Commands:
    return cast("Commands", context.system(SYSTEM))


class RunCommands(Step):
    """Runs the commands of a task, unless the task is already done.

    A command cannot be sent under a version, and its exit status does not show whether it reached its goal. So `done` decides: it is evaluated
    before the first attempt, after the commands have ended, and after an interruption, when nobody knows how far they came. It does not overrule a
    command that has failed, and a Helm release that the commands install must be deployed as well.
    """

    kind = "commands"
    name_format = "run:{task}"
    title = Title("Run the commands", undo="Run the undo commands")
    retry = Retry.AFTER_ANY_FAILURE
    verbs: ClassVar[tuple[str, ...]] = ()
    task: str = ""
    run: tuple[Words, ...] = ()  # (): the task only waits for `done`
    done: str | Words = ""
    undo: tuple[Words, ...] = ()
    limit: float = 0.0

    @property
    def timeout(self) -> float:  # type: ignore[override]  # the plan sets it for each task
        return self.limit

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, "Run", "", self.task)

    def commands(self, change: Change | None = None) -> Sequence[OwnCommand]:
        if change is not None and change.ref.kind == UNDO:
            return own_commands(self.task, (), self.done, change.sent_only["run"])
        return own_commands(self.task, self.run, self.done, self.undo)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """After an attempt, raises `Unreachable` if a cluster does not answer, and `OutcomeUnknown` if `done` cannot decide."""
        context.get(ref)  # raises an error while a process of an earlier attempt is running
        if ref.kind == UNDO and not attempted:
            return Observation({"undone": False})  # also if the task is not done, because its commands may have done a part
        answer = self._evaluate(context) if ref.kind == UNDO else self._evaluate_with_releases(context, attempted=attempted)
        if attempted and not answer.passes:
            self._refuse_unknown_outcome(ref, answer, context)
        if answer.reason == "not-started":
            raise Blocked(answer.message, why="the command in `done` cannot be started")
        if answer.reason == "unreadable":
            raise Blocked(answer.message, why="it is unknown whether the release is installed. Use Helm 3 or 4", hint="migrate doctor")
        return Observation({"undone": not answer.passes} if ref.kind == UNDO else {"done": answer.passes})

    def _refuse_unknown_outcome(self, ref: Ref, answer: CheckResult, context: Context) -> None:
        """After an attempt that failed or was interrupted, `done` may not show how far the commands came. Then the operator has to decide."""
        if answer.verdict != "unknown":
            self._require_clusters(context)
        why = answer.message if answer.verdict == "unknown" else ""
        if not why and ref.kind == UNDO and len(self.undo) > 1:
            why = f"{self.task} is no longer done, but some of its {len(self.undo)} undo commands may not have run"
        if why:
            raise OutcomeUnknown(f"{self.name}: nobody knows whether the last attempt was successful", why=why)

    def _require_clusters(self, context: Context) -> None:
        """Raises `Unreachable` if a cluster in `done` does not answer: `kubectl` exits with 1 then, as if the task were not done."""
        words = self.done if isinstance(self.done, tuple) else ()
        for side in ("source", "target"):
            if any(f"{{{side}}}" in word for word in words):
                kube_of(context, side).version()

    def desired(self, observed: Observation, context: Context) -> Fields:
        if not self.run and not (observed.object or {}).get("done"):
            raise Blocked(f"{self.task} is not done yet: {self._evaluate(context).message}")
        return {"done": True}

    def sent_only(self, context: Context) -> Fields:
        return {"run": tuple(self._filled_in(words, context) for words in self.run), "timeout": self.limit}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        if not self.undo:
            return ()
        return (Change(Ref(SYSTEM, UNDO, "", self.task), {"undone": False}, {"undone": True}, {"run": self.undo, "timeout": self.limit}),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.ref.kind == UNDO:
            return ok("undone")
        answer = self._evaluate_with_releases(context, attempted=not change.is_noop)
        if answer.passes:
            return ok("was already done, nothing was run" if change.is_noop else answer.message)
        why = f"the commands have ended, but the task is not done yet: {answer.message}"
        return not_yet(why, None, "the commands to take effect", retry_after=_PAUSE).normal_for(30)

    def _filled_in(self, words: Words, context: Context) -> Words:
        """A command with the placeholders replaced that only this step knows."""
        return words

    def _evaluate_with_releases(self, context: Context, *, attempted: bool) -> CheckResult:
        """The Pods of a release also start if Helm has failed at a later object (facts/platform-components#helm).

        Before the first attempt a release may be missing: the operator has then installed the component in another way.
        """
        answer = self._evaluate(context)
        for command in dict.fromkeys(installation.history() for installation in helm.installations(self.run)) if answer.passes else ():
            found = commands_of(context).outcome(self.task, command, is_history=True)
            if found["status"] == helm.DEPLOYED or (not attempted and _NO_RELEASE in found["last_line"]):
                continue
            if found["status"]:
                return not_yet(f"its Helm release is {found['status']}")
            if not found["code"]:
                return unknown(f"the output of `helm history` has no status: {found['last_line'] or 'it is empty'}", reason="unreadable")
            return _unsuccessful(command, found)
        return answer

    def _evaluate(self, context: Context) -> CheckResult:
        """The result of `done`. `unknown`: it could not be evaluated."""
        if not self.done:
            return unknown("the plan no longer says when the task is done")
        if isinstance(self.done, str):
            try:
                return context.migration.run_check(self.done)
            except (Unreachable, NotServed) as error:
                return unknown(error.what)
        ended = commands_of(context).outcome(self.task, self._filled_in(tuple(self.done), context))
        return _unsuccessful(self.done, ended) if ended["code"] else ok(f"{shell_line(self.done[:1])} confirms it")


def _unsuccessful(command: Words, ended: Outcome) -> CheckResult:
    code = ended["code"]
    message = f"{shell_line(command[:1])}: {ended['last_line'] or f'exit status {code}'}"
    if code in _NOT_STARTED:
        return unknown(message, reason="not-started")
    return unknown(message) if code == TIMED_OUT or code < 0 else not_yet(message)


class SnapshotFiles(RunCommands):
    """Takes a snapshot of the app's files with the operator's own command, while nobody writes. A rollback leaves it in place."""

    kind = "snapshot-files"
    name_format = "snapshot-files:{task}"
    title = Title("Take a snapshot of the data")
    on_rollback = OnRollback.STAYS
    retry = Retry.AS_RECORDED  # a snapshot cannot be taken twice under one name

    def _filled_in(self, words: Words, context: Context) -> Words:
        return tuple(word.replace(f"{{{MOVE}}}", context.key) for word in words)


# ---- charts ----

CHART = "Chart"
COMPARISON = "releases-are-as-on-k3s"


class DownloadChart(Step):
    """Downloads the chart of one command of the plan unless it is there, and renders it. A rollback leaves it in place."""

    kind = "download-chart"
    title = Title("Download the charts")
    on_rollback = OnRollback.NOTHING
    verbs = ()
    timeout = 600.0
    task: str
    number: int  # of the command in the task's `run`, from 1
    command: Words

    @property
    def name(self) -> str:
        return f"chart:{self.task}" + (f"/{self.number}" if self.number > 1 else "")

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, CHART, "", self.task)

    def commands(self, change: Change | None = None) -> Sequence[OwnCommand]:
        """The operator confirms the installation itself, because it names the program, the repository and the files that are read."""
        return (OwnCommand(self.task, "run", tuple(self.command)),)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """The values may have changed since an earlier attempt, so the chart never counts as rendered."""
        context.get(ref)  # raises an error while a process of an earlier attempt is running
        return Observation({"rendered": False})

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"rendered": True}

    def sent_only(self, context: Context) -> Fields:
        """If the plan names no version of Kubernetes, Helm assumes its own."""
        return {"chart": self.command, "kubernetes": context.plan.target.facts.get("kubernetes", ""), "timeout": self.timeout}

    def verify(self, change: Change, context: Context) -> CheckResult:
        (installation,) = helm.installations([self.command])
        return ok(f"{' '.join(filter(None, (installation.chart, installation.version)))} is downloaded and renders")


def downloads(task: Task) -> list[Item]:
    """The downloads of all charts, and their comparison with K3s."""
    charts = charts_of_plan(task)
    return [*charts, Check(COMPARISON)] if charts else []


def charts_of_plan(task: Task) -> list[DownloadChart]:
    """One step for each command of the plan that installs a chart."""
    return [
        DownloadChart(name, number, command)
        for name, commands in task.runs
        for number, command in enumerate(commands, 1)
        if helm.installation(command) is not None
    ]


# ---- task `download-charts` ----


def _download_charts(task: Task, inventory: None) -> Recipe:
    return {"done": downloads(task)}


DOWNLOAD_CHARTS_TASK = Method(
    "download-charts",
    _download_charts,
    nothing_to_undo,
    words={"moves": "downloads the Helm charts of the plan, and compares them with K3s", "back": "the charts stay in state/charts/", "data": "none"},
    kind="task",
    needs_k3s=True,
)
