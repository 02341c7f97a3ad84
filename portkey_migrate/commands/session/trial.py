"""`migrate try`: runs the trial of an app, removes it, and words its result."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NoReturn

from portkey_migrate.apps.workloads.pod_problems import log_excerpts
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Interrupted, LogExcerpt, MigrateError, Refused, Unreachable, Usage
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.model.trials import INCONCLUSIVE, JUDGING_STEP, PASSED, TRIAL, TrialResult, trial_task
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves.engine.transitions import Outcome, Transitions
from portkey_migrate.moves.readiness.permissions import APPLY_ROLES, FOR_TRIAL, not_granted
from portkey_migrate.moves.trial.draft import Draft, read_draft
from portkey_migrate.moves.trial.recipe import namespace_of
from portkey_migrate.moves.triggers.forward import refuse_incomplete_rollback
from portkey_migrate.moves.triggers.trial import StartTrial
from portkey_migrate.systems.kube import kube_of

_IS_CURRENT = "objects-are-as-prepared"  # after a fix on K3s, a trial of the older objects would fail again
_LOCAL_PORT = 8080  # of the first `kubectl port-forward`


@dataclass
class Trial:
    """One run for one app. It never continues an earlier one, whose copy of the data would be out of date."""

    transitions: Transitions
    app: str  # its id

    def __post_init__(self) -> None:
        self.subjects, self.task = self.transitions.subjects, trial_task(self.app)

    def run(self, *, keep: bool, limit: int) -> Outcome:
        """`limit`: the bytes up to which a volume is copied."""
        self._refuse_unless_prepared()
        try:
            self.transitions.remove_trial(self.app)
            draft = self._draft(limit)
            self.subjects.journal.add_subject(Subject("task", self.task.partition("/")[2], "todo", 0, TRIAL, position=-1))
            task = self.subjects.find(self.task)
            start = StartTrial(self.subjects.full_lifecycle(task), task, "done", self.transitions.execution, self._give_up, "done", draft)
            start.fire()
            result = TrialResult(**start.context.results[JUDGING_STEP].values)
            logs = [*_logs(start.context.refresh(), draft)] if result.start_seconds is None else []
            if not keep:
                self.transitions.remove_trial(self.app)
        except Interrupted as stopped:
            stopped.hint = (
                Hint(f"migrate try {arguments(self.app)}", "begins again"),
                Hint(f"migrate rollback {arguments(self.app)}", "only removes the trial"),
            )
            raise
        return self._outcome(result, logs, draft.namespace, [*_port_forwards(start.context, draft)] if keep else None)

    def _refuse_unless_prepared(self) -> None:
        app = self.subjects.find(self.app)
        life = self.subjects.full_lifecycle(app)
        if self.transitions.rehearsal:
            raise Refused("a trial runs the code of an app, and the lab has none", hint=f"migrate advance {arguments(self.app)}")
        if app.strategy != ROLLING:
            raise Refused(f"{self.app} cannot be tried: in this plan, Talos exists only after K3s has stopped", hint="migrate status")
        if self.subjects.plan.entry(self.task) is not None:
            raise Usage(f"`migrate try` needs the name of {self.task}", why="give that task of the plan another name", hint="migrate lint")
        is_moving = self.subjects.journal.open_transition(self.app) is not None
        if app.state != life.prepared or is_moving:
            hint = f"migrate advance {arguments(self.app)} --to prepared" if app.state == life.first else f"migrate status {arguments(self.app)}"
            raise Refused(
                f"{self.app} {'has an unfinished move' if is_moving else f'is {app.state}'}, and only a prepared app can be tried", hint=hint
            )
        refuse_incomplete_rollback(self.subjects, app)
        self.transitions.execution.refuse_while_others_unfinished(app)

    def _draft(self, limit: int) -> Draft:
        context = self.subjects.context(self.subjects.find(self.app))
        if lacking := [*map(str, not_granted(context, FOR_TRIAL))]:
            raise Refused(f"missing permissions: {listed(lacking)}", why=f"{APPLY_ROLES}, with their rules for `migrate try`", hint="migrate roles")
        if not (current := context.migration.run_check(_IS_CURRENT)).passes:
            raise Blocked(f"{self.app} cannot be tried: {current.message}", why=current.fix, check=_IS_CURRENT, result=current)
        try:
            return read_draft(context, namespace_of(self.app), limit)
        except Blocked as error:
            raise self._refusal(error, error.safe) from error

    def _give_up(self, transition: Transition, task: Subject, error: MigrateError) -> NoReturn:
        """After a step that has failed. That says nothing about the app."""
        if isinstance(error, Unreachable):
            error.safe, error.hint = (
                "K3s serves the app as before. The next command removes what is left of the trial.",
                f"migrate try {arguments(self.app)}",
            )
            raise error
        self.transitions.remove_trial(self.app)
        raise self._refusal(error, self._is_removed) from error

    def _refusal(self, error: MigrateError, safe: str) -> Refused:
        reason = error.result.message if error.result is not None else error.what
        hint = error.hint or Hint(f"migrate advance {arguments(self.app)}", "moves it without a trial")
        return Refused(f"{self.app} cannot be tried: {reason}", why=error.why, safe=safe, hint=hint)

    @property
    def _is_removed(self) -> str:
        return f"The trial is removed. {self.app} is prepared, and still runs on K3s."

    def _outcome(self, result: TrialResult, logs: list[LogExcerpt], namespace: str, forwards: list[str] | None) -> Outcome:
        """`forwards`: None if the trial is removed."""
        headline, findings = f"The trial of {self.app} {result.summary}", [f"{finding.rstrip('.')}." for finding in result.findings]
        details = {"result": result.outcome, "startSeconds": result.start_seconds, "findings": findings, "namespace": namespace}
        details |= {"kept": forwards is not None, "portForward": forwards or []}
        state = self._is_removed if forwards is None else f"It goes on running in the namespace {namespace}. What you change in it is thrown away."
        kept = [
            *(f"To look at it: `{command}`" for command in forwards or ()),
            *([] if forwards is None else [f"To remove it: migrate rollback {arguments(self.app)}"]),
        ]
        if result.outcome == PASSED:
            lines = (f"{headline}.", *findings, state, *kept, f"Next, switch users over to Talos: migrate advance {arguments(self.app)}")
            return Outcome(self.app, "prepared", lines=lines, details={"trial": details})
        hints = [Hint(f"migrate try {arguments(self.app)} --keep", "leaves it running")] if forwards is None else []
        has_worked = result.start_seconds is not None
        hints += [] if has_worked else [Hint(f"migrate try {arguments(self.app)}", "after a fix")]
        hints += [Hint(f"migrate advance {arguments(self.app)}", "moves it all the same")] if has_worked or result.outcome == INCONCLUSIVE else []
        error = Refused(headline, why=" ".join(findings), safe=state, hint=hints, log_excerpts=logs)
        return Outcome(self.app, "prepared", error.exit, tuple(kept), error, details={"trial": details})


def with_proposal(outcome: Outcome, transitions: Transitions) -> Outcome:
    """Adds to the result of `advance` that its prepared apps can be tried."""
    subjects = transitions.subjects
    if transitions.rehearsal or subjects.plan.strategy != ROLLING:
        return outcome
    prepared = (app for app in subjects.journal.subjects() if (app.kind, app.state) == ("app", "prepared"))
    names = [app.name for app in prepared if outcome.subject == app.id or outcome.subject.startswith("phase/")]
    proposal = f"To test it on Talos first: migrate try app {names[0]}" if len(names) == 1 else "To test one on Talos first: migrate try app NAME"
    return replace(outcome, lines=(*outcome.lines, proposal)) if names else outcome


def _logs(context: Context, draft: Draft) -> Iterator[LogExcerpt]:
    """Of the containers that are not ready. If these say nothing, or the app answers wrongly, any other one can say why."""
    pods = context.list("target", "Pod", draft.namespace)
    failing = [log for pod in pods for log in log_excerpts(context, Ref("target", "Pod", draft.namespace, pod["metadata"]["name"]), [pod])]
    yield from failing
    for pod in () if any(log.lines for log in failing) else draft.pods:
        for container in pod.spec["containers"]:
            if lines := kube_of(context, "target").log_end(namespace=draft.namespace, pod=pod.name, container=container["name"])["lines"]:
                yield LogExcerpt(f"container {container['name']} of Pod {pod.name}", tuple(lines))


def _port_forwards(context: Context, draft: Draft) -> Iterator[str]:
    """For the Services that users reach, or else for all."""
    asked = [(address.partition(".")[0], address.rpartition(":")[2]) for place in draft.places.values() for address in [place.request["address"]]]
    ports = [(key.name, port["port"]) for key, spec in draft.services.items() for port in spec["ports"] if port.get("protocol", "TCP") == "TCP"]
    for local, (service, port) in enumerate(dict.fromkeys(asked or ports), _LOCAL_PORT):
        yield f"{kube_of(context, 'target').kubectl()} {shell_line(['-n', draft.namespace, 'port-forward', f'svc/{service}', f'{local}:{port}'])}"
