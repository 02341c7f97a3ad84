"""The checks of `migrate preflight` for the whole plan: one loop over its turns, in which each cause is shown once."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.results import merged
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.moves import registry
from portkey_migrate.moves.checks.whole_plan import checks_of_k3s, has_all_nodes
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.readiness.look_ahead import LookAhead, not_checked, require_access
from portkey_migrate.moves.readiness.turns import Turn, turns_of_apps, turns_of_tasks
from portkey_migrate.moves.readiness.walk import causes_of, run_ahead, walk
from portkey_migrate.moves.rollback import written
from portkey_migrate.moves.subjects.entry_checks import run_checks
from portkey_migrate.moves.subjects.subjects import Subjects

_K3S = "K3s"  # the subject of the results that concern the whole plan


def of_turn(turn: Turn, timed_out: set[str] | None = None) -> list[CheckRecord]:
    """The checks of a next move. For an app that runs on Talos, also how much was written there."""
    subjects = turn.subjects
    records = [*walk(turn, timed_out=timed_out)]
    if turn.subject.serves != "target" or turn.subject.state in subjects.full_lifecycle(turn.subject).one_way:
        return records
    return [*records, *filter(None, [written.measure(subjects, turn.subject, subjects.context(turn.subject))])]


def of_plan(subjects: Subjects) -> list[CheckRecord]:
    """The results for K3s, the apps, the nodes and the tasks. Until Talos is known, the apps get the checks that K3s alone can answer."""
    ahead = LookAhead(subjects, _repeated_tasks(subjects))
    context = subjects.phase_context(_K3S)
    preflight = _Preflight(ahead, context, run_checks(context, _K3S, checks_of_k3s(context), lambda _: None))
    for turn in (*turns_of_apps(subjects), *ahead.nodes, *turns_of_tasks(subjects)):
        preflight.add(turn)
    return preflight.merged()


def _repeated_tasks(subjects: Subjects) -> list[Task]:
    done = (task for name, task in subjects.plan.tasks.items() if task.method in METHODS and subjects.reached(f"task/{name}", "done"))
    return [task for task in done if METHODS[task.method].expires_after or METHODS[task.method].expiry_checks]


@dataclass
class _Preflight:
    """The results of the turns so far."""

    ahead: LookAhead
    context: Context  # of the whole plan
    records: list[CheckRecord]
    for_their_turns: list[tuple[Turn, CheckRecord]] = field(default_factory=list)  # the results of nodes that stop no other subject
    timed_out: set[str] = field(default_factory=set)  # as for `run_check`
    reaches_nodes: bool = True

    def add(self, turn: Turn) -> None:
        """Runs the checks of a turn. The results of the others are of use without access to the machines."""
        if turn.subject.kind == "app":
            self.records += of_turn(turn, self.timed_out)
        elif turn.subject.kind == "task":
            self.records += self._of_task(turn)
        elif self.reaches_nodes:
            try:
                self._add_node(turn)
            except (Unreachable, Usage) as error:
                record = not_checked(turn, error)
                self.records.append(record if self._is_before_conversions else replace(record, result=record.result.changed(verdict="warn")))
                self.reaches_nodes = False

    def merged(self) -> list[CheckRecord]:
        """One result of each check for the whole plan, and then those of single subjects. That one stands for a task that waits for its check."""
        for turn, record in self.for_their_turns:
            if self._is_new(record):
                self.records.append(record if self.context.plan.moves_at_once or turn.is_due or record.result.passes else _as_warning(record))
        by_check = grouped((record.check, record) for record in self.records if record.subject == _K3S)
        of_k3s = (replace(alike[0], result=merged((record.result for record in alike), alike[0].result)) for alike in by_check.values())
        others = (record for record in self.records if record.subject != _K3S)
        return [*of_k3s, *(record for record in others if not (record.subject.startswith("task/") and record.check in by_check))]

    @property
    def _is_before_conversions(self) -> bool:
        return bool(self.context.plan.k3s_machines) and has_all_nodes(self.context)

    def _add_node(self, turn: Turn) -> None:
        """What stops the first conversion concerns the whole plan. Only that is shown for a node that is in no phase."""
        is_unchanged = "source" in self.context.sides and not turn.has_begun
        stops_plan = is_unchanged and self._is_before_conversions
        is_planned = self.context.plan.phase_of(turn.subject.id) and (is_unchanged or not turn.before)
        if stops_plan:
            require_access(turn)
        elif not is_planned:
            return
        for record in walk(turn if is_unchanged else replace(turn, is_now=True)):
            check = registry.CHECKS.get(record.check)
            if stops_plan and (check is None or check.is_lasting) and record.result.settled_by != "time":
                if not self._has_cause(record):
                    self.records.append(self._for_whole_plan(record))
            elif is_planned:
                self.for_their_turns.append((turn, record))

    def _for_whole_plan(self, record: CheckRecord) -> CheckRecord:
        """A lasting result of a node. It offers no line for `later-machine`, which would not help the node whose turn it is."""
        result = self.ahead.with_missing_task(record).result
        weighed = self.ahead.weighed(record)
        if result.verdict == "warn" and not registry.check_by_id(record.check).warns_ahead:
            result = result.changed(verdict="skip", fix=())
        elif weighed.verdict != result.verdict:
            result = weighed.changed(fix=result.fixes)
        return replace(record, subject=_K3S, result=result)

    def _of_task(self, turn: Turn) -> Iterator[CheckRecord]:
        """The checks that its recipe runs ahead, and the refusals that wait for a commit in Git, so that one commit can settle all of them."""
        task = self.context.plan.tasks[turn.subject.name]
        if "source" not in self.context.sides:
            return
        shown = {record.check for record in self.records if record.subject == _K3S}
        for record in run_ahead(task, self.context, lambda check: check.id not in shown and (self.reaches_nodes or "hosts" not in check.reads)):
            if record.result.passes or self._has_new_remedy(record):  # the same check of an app can have shown it
                yield _as_warning(record) if record.result.settled_by == "time" else record
        if task.method == "check" or (task.destination is not None and task.destination.side == "source"):
            records = walk(turn, lambda check: "commit" in check.settled_by)
            yield from (_as_warning(record) for record in records if not record.result.passes)

    def _has_cause(self, record: CheckRecord) -> bool:
        """Whether the refusal of an app or of another check stands for this one."""
        others = (other for other in self.records if other.check != record.check or other.subject.startswith("app/"))
        return not record.result.passes and any(causes_of(record) & causes_of(other) for other in others if not other.result.passes)

    def _is_new(self, record: CheckRecord) -> bool:
        """Whether a result of a node has an accepted line, or a cause and a remedy, that no earlier one has."""
        if record.result.passes:
            accepted = {*other.result.accepted for other in self.records}
            return not accepted.issuperset(record.result.accepted)
        return not self._has_cause(record) and self._has_new_remedy(record)

    def _has_new_remedy(self, record: CheckRecord) -> bool:
        """Whether no earlier refusal of the same check has the remedy of this one. That of a task is only a warning."""
        alike = (other for other in self.records if other.check == record.check and not other.subject.startswith("task/"))
        refusals = (other for other in alike if not other.result.passes or "blocks_later" in other.data)
        return all(other.result.fixes != record.result.fixes for other in refusals)


def _as_warning(record: CheckRecord) -> CheckRecord:
    """The failed check of a later node or task as a warning, because the items before it can run meanwhile."""
    return replace(record, result=record.result.changed(verdict="warn"), data={**record.data, "blocks_later": True})
