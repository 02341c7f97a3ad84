"""Asks the operator for what a Pod needs after its start, such as the keys of a sealed Vault.

The question is no row of a recipe. It has to name a Pod that runs, and the step that starts that Pod waits until it is ready. So it is asked inside
that wait, once for each run of a container, and a command that continues after a kill looks at the Pods again.

| the Pod is not attended | what follows |
|---|---|
| in a move, by a no or within the `outage` | the step fails, and the move is rolled back |
| in a rollback, by a no | the rollback stops, and its command asks again |
| in a trial | the app counts as not tried |
| after a drain or a commit | a warning with the command, because no rollback would help |
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from portkey_migrate.core.cluster.context import is_ready
from portkey_migrate.core.errors import Interrupted, NotServed, Unreachable
from portkey_migrate.core.hints import Fix, LookAtPod
from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.plan import AfterStart
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.open_question import OpenQuestion
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import duration, listed
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves.after_start.occasions import Cause, Occasion, occasion_of
from portkey_migrate.moves.run import Run

_ASK_AGAIN = 30.0  # seconds after a yes, if the Pod is still not ready
_FOR_A_RESTART = 300.0  # seconds
_LOOK_AGAIN = 2.0  # seconds; the step can watch other objects than these Pods


class _WaitingPod(NamedTuple):
    run: str  # see `Attended.run_of`
    name: str  # `Pod vault-0 on Talos`
    entry: AfterStart
    command: str


@dataclass
class AttendedStarts:
    """What one transition remembers of the containers that need a person, each by its run."""

    run: Run
    settled: set[str] = field(default_factory=set)  # they need nobody any more
    asked_at: dict[str, float] = field(default_factory=dict)
    unanswered: set[str] = field(default_factory=set)  # no terminal was there

    def before(self, row: Row, item: Step | Undo) -> Occasion | None:
        """Called before a step is sent. What runs before a restart is not its concern."""
        occasion = occasion_of(item, self.run.context)
        if occasion is None or not occasion.is_restart:
            return occasion
        self.run.context.refresh()
        try:
            running = [attended.run_of(pod) for attended, pod in occasion.pods()]
        except Unreachable:  # in a rollback, a machine can leave a cluster that no longer answers
            return None if self.run.context.rolling_back else occasion
        self.settled.update(() if row.attempt else running)
        return occasion

    def wait_for(self, occasion: Occasion | None, row: Row, verify: Callable[[], CheckResult], timeout: float) -> CheckResult:
        """As `Run.wait_for`. An open question does not use up the time-out, but counts for the `outage`."""
        if occasion is None:
            return self.run.wait_for(row, verify, timeout)
        result = _Wait(self, occasion, row, verify).until_final(timeout)
        if not occasion.is_restart or not result.passes:
            return result
        afterwards = _Wait(self, occasion, row, lambda: _restart_has_ended(occasion), is_afterwards=True).until_final(_FOR_A_RESTART)
        return result if afterwards.passes else warn(". ".join([afterwards.message, *map(str, afterwards.fixes)]))


def _restart_has_ended(occasion: Occasion) -> CheckResult:
    names = [attended.member.name for attended in occasion.workloads if occasion.is_restarting(attended)]
    return not_yet(f"{listed(names)} will need you, but is not running yet", None, "Pods to start") if names else ok()


@dataclass
class _Wait:
    """One wait, which the questions interrupt."""

    starts: AttendedStarts
    occasion: Occasion
    row: Row
    verify: Callable[[], CheckResult]
    is_afterwards: bool = False  # a restart is done, and only its new Pods are awaited

    def __post_init__(self) -> None:
        self._run = self.starts.run
        self._clock = self._run.context.clock
        self._due: _WaitingPod | None = None
        self._failure: CheckResult | None = None  # of the step, while a question was open

    def until_final(self, timeout: float) -> CheckResult:
        while True:
            began = self._clock.monotonic()
            result = self._run.wait_for(self.row, self._look, max(timeout, 0.0))
            timeout -= self._clock.monotonic() - began
            if self._due is None:
                return result
            if (failure := self._ask(self._due)) is not None:
                return failure

    def _waiting_pods(self) -> list[_WaitingPod]:
        occasion = self.occasion
        place = "of the trial" if occasion.trial else f"on {CLUSTERS[occasion.side]}"
        waiting = []
        for attended, pod in occasion.pods():
            run = attended.run_of(pod)
            if run and run not in self.starts.settled and not (attended.entry.until_ready and is_ready(pod)):
                command = attended.command(occasion.context, occasion.side, pod)
                waiting.append(_WaitingPod(run, f"Pod {pod['metadata']['name']} {place}", attended.entry, command))
        return waiting

    def _look(self) -> CheckResult:
        """The result of the step. A question that is due ends the wait too."""
        self._due = None
        result = self.verify()
        is_restart_done = result.passes and self.occasion.is_restart and not self.is_afterwards
        if result.verdict in ("block", "unknown") or is_restart_done:
            return result
        waiting = self._waiting_pods()
        is_judged = result.passes and self.occasion.cause is Cause.TRIAL
        if is_judged and all(pod.run in self.starts.asked_at for pod in waiting):
            return result
        self._due = next(filter(self._is_due, waiting), None)
        if self._due is not None:
            return ok()
        if waiting:
            what = "; ".join([f"{waiting[0].name} may still need you", *([] if result.passes else [result.message])])
            result = not_yet(what, result.watch, "you").changed(fix=[*self._advice(waiting[0]), *result.fixes])
        return result if result.passes or result.retry_after is not None else result.having(retry_after=_LOOK_AGAIN)

    def _is_due(self, pod: _WaitingPod) -> bool:
        asked_at = self.starts.asked_at.get(pod.run)
        return pod.run not in self.starts.unanswered and (asked_at is None or self._clock.monotonic() - asked_at >= _ASK_AGAIN)

    def _advice(self, pod: _WaitingPod) -> list[Fix]:
        advice = Fix if self._run.context.rolling_back else LookAtPod
        return [advice("Its command is", pod.command)] if pod.command else []

    def _ask(self, pod: _WaitingPod) -> CheckResult | None:
        """Returns the result if the wait has failed."""
        self._run.journal.flush()
        heading = f"{pod.name} has started, and needs you.{self._deadline()}"
        with self._run.context.waiting_for_a_person():
            answer = self._run.operator.answer(OpenQuestion(pod.entry.ask, heading, pod.command, lambda: self._is_open(pod)))
        self.starts.asked_at[pod.run] = self._clock.monotonic()
        if self._run.hooks.stopping():
            raise Interrupted("interrupted at a question", safe="Every completed step is recorded.")
        if answer:
            if not pod.entry.until_ready:
                self.starts.settled.add(pod.run)
            return None
        if answer is not None:
            return self._give_up(pod, "the answer was no")
        if self._is_open(pod):
            return self._without_terminal(pod, heading)
        if self._failure is None and self._is_late() and self._still_waits(pod):
            return self._give_up(pod, "a longer wait would have left no time for a rollback within your limit (`outage`)")
        return self._failure

    def _without_terminal(self, pod: _WaitingPod, heading: str) -> CheckResult | None:
        """The owner can still do the work, if the Pod shows it."""
        if not pod.entry.until_ready or self.occasion.trial:
            return self._give_up(pod, "there is no terminal to ask on")
        self.starts.unanswered.add(pod.run)
        self._run.say({"event": "note", "text": f"{heading} Run: {pod.command}" if pod.command else f"{heading} {pod.entry.ask}"})
        return None

    def _give_up(self, pod: _WaitingPod, why: str) -> CheckResult | None:
        what = f"{pod.name} needs you after its start, and {why}"
        if not self.occasion.is_restart:
            return block(what, self._advice(pod))
        self.starts.settled.add(pod.run)
        self._run.say({"event": "note", "text": ". ".join([f"Warning: {what}", *map(str, self._advice(pod))])})
        return None

    def _deadline(self) -> str:
        left = self._run.hooks.seconds_until_rollback()
        return "" if left is None else f" The move is rolled back if you answer no, or in {duration(int(max(left, 0)))}."

    def _is_late(self) -> bool:
        left = self._run.hooks.seconds_until_rollback()
        return left is not None and left <= 0

    def _is_open(self, pod: _WaitingPod) -> bool:
        """The step goes on being verified: it lets the relays leave a slow start, and ends a trial that takes too much room."""
        if self._failure is not None or self._is_late() or self._run.hooks.stopping():
            return False
        self._run.context.refresh()
        with suppress(Unreachable, NotServed):
            if (result := self.verify()).verdict == "block":
                self._failure = result
        self._run.journal.flush()
        return self._failure is None and self._still_waits(pod)

    def _still_waits(self, pod: _WaitingPod) -> bool:
        try:
            return pod in self._waiting_pods()
        except Unreachable, NotServed:
            return True
