"""Runs one trial of a prepared app, for `migrate try` and for a move. The journal gets its verdict, or the reason why it could not run."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple, NoReturn

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Interrupted, LogExcerpt, MigrateError, Refused, Unreachable, Usage
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.trials import COPY_LIMIT, JUDGING_STEP, PASSED, TRIAL, TrialResult, side_of_trials, trial_task
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.enforcement import enforcement_on_k3s
from portkey_migrate.inspection.network.plugins import policy_enforcer
from portkey_migrate.inspection.workloads.pod_problems import log_excerpts
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves.checks.permissions import APPLY_ROLES, FOR_TRIAL, FOR_TRIAL_ON_K3S, not_granted
from portkey_migrate.moves.engine.execution import STEP_FAILURES, Execution
from portkey_migrate.moves.questions.trial_statements import why_never_tried
from portkey_migrate.moves.trial.draft import Draft, read_draft, read_outline
from portkey_migrate.moves.trial.recipe import Afterwards, namespace_of
from portkey_migrate.moves.triggers.trial import RefuseTrial, StartTrial
from portkey_migrate.systems.kube import kube_of


class Judged(NamedTuple):
    """A trial that has come to a verdict."""

    result: TrialResult
    draft: Draft
    logs: Sequence[LogExcerpt]  # of an app that did not work


class _NotPermitted(Blocked):
    """The role of `migrate` lacks a permission for a trial."""


class BrokenOff(Refused):
    """A trial has ended without a verdict, although the app and the cluster allow one."""


@dataclass
class TrialRun:
    """A run never continues an earlier one, whose copy of the data would be out of date."""

    execution: Execution
    app: str  # its id
    remove: Callable[[str], None]  # removes the trial of an app, if it has one
    is_requested: bool  # by `migrate try`. Otherwise the plan asks for it

    def __post_init__(self) -> None:
        self.subjects = self.execution.subjects
        self.task = trial_task(self.app)
        self.side = side_of_trials(self.subjects.strategy(self.subjects.find(self.app)))

    @property
    def move(self) -> str:
        """The command that moves the app."""
        return f"migrate advance {arguments(self.app)}" if self.side == "target" else "migrate advance"

    @property
    def state_afterwards(self) -> str:
        return f"The trial is removed. {self.app} is prepared, and still runs on K3s."

    def is_worth_proposing(self) -> bool:
        """Whether the app is prepared and has had no trial, and nothing is known to keep one from running. It only reads."""
        app = self.subjects.find(self.app)
        if app.state != "prepared" or why_never_tried(self.subjects, app) or self.app in self.subjects.journal.latest_trials():
            return False
        try:
            read_outline(self._context_for_a_trial(), namespace_of(self.app), COPY_LIMIT)
        except Refused, Unreachable:
            return False
        return True

    def run(self, limit: int, afterwards: Afterwards = Afterwards.REMOVED, context_of_checks: Context | None = None) -> Judged | Refused:
        """Returns the refusal if the trial cannot run, which says nothing about the app.

        `limit`: the bytes up to which a volume is copied. `context_of_checks` is reused, so that the clusters are not read again.
        """
        if self.subjects.plan.entry(self.task) is not None:
            raise Usage(f"a trial needs the name of {self.task}", why="give that task of the plan another name", hint="migrate lint")
        again = Hint(f"migrate {'try' if self.is_requested else 'advance'} {arguments(self.app)}", "begins again")
        try:
            return self._run(limit, afterwards, context_of_checks)
        except (Interrupted, Unreachable) as stopped:
            stopped.safe = "K3s serves the app as before. The next command removes what is left of the trial."
            stopped.hint = (again, Hint(f"migrate rollback {arguments(self.app)}", "only removes the trial"))
            raise

    def _run(self, limit: int, afterwards: Afterwards, context_of_checks: Context | None) -> Judged | Refused:
        if self.subjects.journal.transitions(self.task):
            context_of_checks = None  # it may have seen objects of the earlier trial
        self.remove(self.app)
        self.subjects.journal.add_subject(Subject("task", self.task.partition("/")[2], "todo", 0, TRIAL, position=-1))
        try:
            draft = read_draft(self._context_for_a_trial(context_of_checks), namespace_of(self.app), limit)
        except _NotPermitted as error:
            return self._record_refusal(error, error.safe, BrokenOff)
        except Blocked as error:
            return self._record_refusal(error, error.safe, Refused)
        task = self.subjects.find(self.task)
        lifecycle = self.subjects.full_lifecycle(task)
        start = StartTrial(lifecycle, task, "done", self.execution, _raise, "done", draft, asks=self.is_requested, afterwards=afterwards)
        try:
            declined = start.try_to_fire()
        except Unreachable:
            raise
        except STEP_FAILURES as error:
            self.remove(self.app)
            return self._record_refusal(error, self.state_afterwards, BrokenOff)
        if declined is not None:
            raise declined
        result = TrialResult.required(start.context.results[JUDGING_STEP])
        has_passed = result.outcome == PASSED
        logs = [] if has_passed else [*_logs(start.context.refresh(), draft)]
        if afterwards is Afterwards.REMOVED or (afterwards is Afterwards.STOPPED and not has_passed):
            self.remove(self.app)
        return Judged(result, draft, logs)

    def _context_for_a_trial(self, context_of_checks: Context | None = None) -> Context:
        """The context of the app. Only `migrate try` takes the time to probe a network plugin that `migrate` does not know."""
        context = context_of_checks or self.subjects.context(self.subjects.find(self.app))
        if not self.is_requested and self.side == "source" and not enforcement_on_k3s(context).program:
            raise Blocked("K3s does not enforce NetworkPolicies, which cut a trial off")
        if not self.is_requested and self.side == "target" and policy_enforcer(context, "target") == "":
            raise Blocked("nothing on Talos is known to enforce NetworkPolicies, which cut a trial off")
        if lacking := [*map(str, not_granted(context, FOR_TRIAL if self.side == "target" else FOR_TRIAL_ON_K3S))]:
            raise _NotPermitted(f"missing permissions: {listed(lacking)}", why=APPLY_ROLES, hint="migrate roles")
        return context

    def _record_refusal(self, error: MigrateError, safe: str, refusal: type[Refused]) -> Refused:
        reason = error.result.message if error.result is not None else error.what
        task = self.subjects.find(self.task)
        RefuseTrial(self.subjects.full_lifecycle(task), task, "done", self.execution, _raise, "done", reason).fire()
        hint = error.hint or Hint(self.move, "moves it without a trial")
        return refusal(f"{self.app} cannot be tried: {reason}", why=error.why, safe=safe, hint=hint)


def _raise(_transition: Transition, _task: Subject, error: MigrateError) -> NoReturn:
    raise error


def _logs(context: Context, draft: Draft) -> Iterator[LogExcerpt]:
    """Of the containers that are not ready. If these say nothing, or the app answers wrongly, any other one can say why."""
    pods = context.list(draft.side, "Pod", draft.namespace)
    failing = [log for pod in pods for log in log_excerpts(context, Ref(draft.side, "Pod", draft.namespace, pod["metadata"]["name"]), [pod])]
    yield from failing
    for pod in () if any(log.lines for log in failing) else draft.pods:
        for container in pod.spec["containers"]:
            if lines := kube_of(context, draft.side).log_end(namespace=draft.namespace, pod=pod.name, container=container["name"])["lines"]:
                yield LogExcerpt(f"container {container['name']} of Pod {pod.name}", tuple(lines))
