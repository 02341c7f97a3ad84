"""What later moves would refuse, and whether that stops the plan now. A check or its result says with `settled_by` whether a refusal lasts."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.errors import Blocked, MigrateError, Unreachable, Usage
from portkey_migrate.core.findings import accepts, judged
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, merged, skip, unknown
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.platform.provided import task_for_method
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.moves import registry
from portkey_migrate.moves.readiness.turns import Turn, turns_of_apps, turns_of_nodes
from portkey_migrate.moves.readiness.walk import causes_of, refusal, run_ahead, walk
from portkey_migrate.moves.recipes.all_at_once import while_all_run
from portkey_migrate.moves.subjects.entry_checks import run_checks
from portkey_migrate.moves.subjects.subjects import Subjects

ASK_DOCTOR = Fix(to_copy="migrate doctor")
_NOT_CHECKED = "nodes-can-be-read"  # stands in a result in the place of a check


@dataclass
class LookAhead:
    """One reading of the systems, which all its answers share."""

    subjects: Subjects
    repeated: Sequence[Task] = ()  # see `Turn`. A move counts on no repetition, because that could fail when the apps are down

    # ---- apps ----

    def blockers(self) -> dict[str, list[CheckRecord]]:
        """The lasting refusals of each app whose move has not begun, by the objects of K3s alone. No request is sent to an app."""
        return {turn.subject.name: _lasting_refusals(turn, _is_told_by_objects) for turn in turns_of_apps(self.subjects.of_source())}

    def stranded(self) -> dict[str, CheckResult]:
        """The apps that have workloads on K3s and cannot move, each with its first refusal. An entry that selects nothing keeps nothing there."""
        subjects = self.subjects.sharing_reads()
        apps = read_assignment(subjects.phase_context("K3s")).apps
        turns = (turn for turn in turns_of_apps(subjects) if apps[turn.subject.name].workloads)
        failed = {turn.subject.name: _lasting_refusals(turn, _stops_the_plan) or _before_common_stop(turn) for turn in turns}
        return {name: _with_causes(records[0]) for name, records in failed.items() if records}

    # ---- tasks ----

    def obstacles_of_tasks(self, but: str) -> Iterator[CheckResult]:
        """The lasting refusals of the checks that other tasks run ahead. Finished tasks count too, because a copy is repeated when K3s changes."""
        context = self.subjects.sharing_reads().phase_context("K3s")
        records = (*run_ahead(task, context) for name, task in self.subjects.plan.tasks.items() if f"task/{name}" != but)
        return (_with_causes(record) for record in records if _lasts(record))

    # ---- nodes ----

    @cached_property
    def nodes(self) -> list[Turn]:
        return turns_of_nodes(self.subjects.sharing_reads(), self.repeated)

    def obstacles(self, but: str) -> Iterator[CheckResult]:
        """For each node except this subject, the refusals that would last until its turn. A node that cannot be read is the last."""
        for turn in (turn for turn in self.nodes if turn.subject.id != but and not turn.has_begun):
            try:
                require_access(turn)
                records = [record for record in walk(turn, lambda check: check.is_lasting) if _lasts(record)]
            except (Unreachable, Usage) as error:
                yield _with_causes(not_checked(turn, error))
                return
            for record in map(self.with_missing_task, records):
                result = _with_causes(record).changed(message=f"the plan stops at {record.subject}: {record.result.message}")
                yield self.weighed(replace(record, result=result))

    def for_each_node(self, check: str) -> CheckResult:
        """One check of a conversion, for all nodes that are still to be converted."""
        results = []
        for turn in (turn for turn in self.nodes if not turn.has_begun):
            results += [self.with_missing_task(record).result for record in walk(turn, lambda other: other.id == check)]
        return merged(results, skip("an earlier item of the plan resolves it"))

    def weighed(self, record: CheckRecord) -> CheckResult:
        """The plan can accept an obstacle that its owner will remove before the turn of the node. A loss has a line of its own."""
        plan = self.subjects.plan
        result = record.result
        finding = Finding(record.subject, "later-machine", record.check)
        if result.passes or plan.moves_at_once:
            return result
        if not plan.phase_of(record.subject):
            return result.changed(verdict="warn")
        return result if result.loss and not accepts(plan, finding) else judged(plan, [finding], result)

    def with_missing_task(self, record: CheckRecord) -> CheckRecord:
        """A refusal that only a task can settle gets the line for that task, if the plan lacks it."""
        check = registry.CHECKS.get(record.check)
        methods = check.settled_by_tasks if check is not None and record.result.verdict == "block" else ()
        if not methods or task_for_method([*self.subjects.plan.tasks.values()], methods[0]):
            return record
        fix = [FileEdit(f"add this line to the phase of {record.subject}, before that item:"), FileEdit(to_copy=f"- {{ task: {methods[0]} }}")]
        return replace(record, result=record.result.changed(fix=fix))


class _NoAccess(Unreachable):
    """The survey of a machine has failed."""


def require_access(turn: Turn) -> None:
    """Raises if the survey of a node has failed, which each check of the hardware would report again. `walk` reports a node that K3s lacks."""
    with suppress(Unreachable, Blocked):  # a single lost reply
        _ = turn.context
    with suppress(Blocked):
        machine = turn.context.machine
        if machine is not None and machine.hardware is not None and machine.hardware.unread:
            raise _NoAccess(machine.hardware.unread)


def not_checked(turn: Turn, error: MigrateError) -> CheckRecord:
    """The result for a node that cannot be read, and for the later ones. Its cause is the topic under which `migrate doctor` says why."""
    name = turn.subject.name
    topic = "Proxmox" if turn.subjects.plan.nodes[name].vm and not isinstance(error, _NoAccess) else f"machine {name}"
    why = ": ".join(filter(None, ("the nodes were not checked", error.what, error.why)))
    return CheckRecord("K3s", _NOT_CHECKED, unknown(why, ASK_DOCTOR).caused_by(topic), turn.subjects.ports.clock.now())


def _is_told_by_objects(check: CheckDefinition) -> bool:
    return check.blocks and not check.settled_by and not check.probes


def _stops_the_plan(check: CheckDefinition) -> bool:
    """Of an app. A check that needs Talos asks for what earlier tasks, nodes and apps can still bring there."""
    return "time" not in check.settled_by and not check.waits_for_target


def _lasts(record: CheckRecord) -> bool:
    return not record.result.passes and record.result.settled_by != "time"


def _lasting_refusals(turn: Turn, is_wanted: Callable[[CheckDefinition], bool]) -> list[CheckRecord]:
    """The refusals of an app whose move has not begun. If its move cannot be planned with Talos as it is now, K3s alone decides."""
    subjects = turn.subjects
    if subjects.recorded_method(turn.subject):
        return []
    try:
        subjects.method(turn.subject).forward(subjects.entry(turn.subject), turn.context.subject_inventory)
    except Blocked as error:
        if subjects.phase_context("K3s").has_target:
            return _lasting_refusals(Turn(subjects.of_source(), turn.subject), _is_told_by_objects)
        return [refusal(turn, error)]
    return [record for record in walk(turn, is_wanted) if _lasts(record)]


def _before_common_stop(turn: Turn) -> list[CheckRecord]:
    """All refusals of a prepared app that stops together with the others, because those would be down already."""
    subjects = turn.subjects
    app = turn.subject
    is_next = subjects.recorded_method(app) and subjects.method(app).outage_task and app.state == subjects.lifecycle(app).prepared
    if not is_next:
        return []
    now = replace(turn, is_now=True)
    records = [*walk(now)]
    with suppress(Blocked):  # `walk` reports it
        records += run_checks(now.context, app.id, [*map(registry.check_by_id, while_all_run(now.context))], lambda _: None)
    return [record for record in records if not record.result.passes]


def _with_causes(record: CheckRecord) -> CheckResult:
    return record.result.caused_by(*causes_of(record))
