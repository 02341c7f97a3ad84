"""What later moves would refuse, and whether that stops the plan now. Each check says with `settled_by` whether its refusal lasts."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property

from portkey_migrate.core.errors import Blocked, MigrateError, Unreachable, Usage
from portkey_migrate.core.findings import accepts, judged
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import App, Task
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import LOSS, CheckResult, merged, skip, unknown
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.platform.provided import task_for_method
from portkey_migrate.inspection.workloads.images import has_data
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.machines.k3s.hosts import machine_firmware_fits
from portkey_migrate.machines.k3s.local_data import WAITS_FOR_APPS
from portkey_migrate.moves import registry
from portkey_migrate.moves.readiness.turns import Turn, turns_of_nodes
from portkey_migrate.moves.readiness.walk import causes_of, refusal, walk
from portkey_migrate.moves.subjects.entry_checks import run_check
from portkey_migrate.moves.subjects.subjects import Subjects

ASK_DOCTOR = Fix(to_copy="migrate doctor")


@dataclass
class LookAhead:
    """One reading of the systems, which all its answers share."""

    subjects: Subjects
    repeated: Sequence[Task] = ()  # see `Turn`. A move counts on no repetition, because that could fail when the apps are down

    # ---- apps ----

    def blockers(self, *, with_commits: bool = False) -> dict[str, list[CheckRecord]]:
        """The lasting refusals of each app whose move has not begun, by the objects of K3s alone. No request is sent to an app."""
        settlers = {"commit"} if with_commits else set()
        return {turn.subject.name: [] if self.subjects.recorded_method(turn.subject) else _blockers(turn, settlers) for turn in self._apps}

    def stranded(self) -> dict[str, CheckResult]:
        """The apps that have workloads on K3s and cannot move, each with its first refusal. An entry that selects nothing keeps nothing there."""
        apps = read_assignment(self._source.phase_context("K3s")).apps
        blockers = self.blockers(with_commits=True)
        failed = {turn.subject.name: blockers[turn.subject.name] or _before_common_stop(turn) for turn in self._apps}
        return {name: _with_causes(records[0]) for name, records in failed.items() if records and apps[name].workloads}

    @cached_property
    def _source(self) -> Subjects:
        return self.subjects.of_source()

    @cached_property
    def _apps(self) -> list[Turn]:
        plan = self.subjects.plan
        return [Turn(self._source, self._source.find(id_)) for id_ in plan.subjects() if isinstance(plan.entry(id_), App)]

    # ---- nodes ----

    @cached_property
    def nodes(self) -> list[Turn]:
        return turns_of_nodes(self.subjects.sharing_reads(), self.repeated)

    def has_begun(self, turn: Turn) -> bool:
        return turn.subject.state != self.subjects.full_lifecycle(turn.subject).first

    def lasting_results(self, but: str = "") -> Iterator[CheckRecord]:
        """For each node except this subject, the checks whose refusal would last until its turn. A node that cannot be read is the last."""
        for turn in (turn for turn in self.nodes if turn.subject.id != but and not self.has_begun(turn)):
            try:
                _require_access(turn)
                yield from map(self._with_missing_task, walk(turn, lambda check: check.is_lasting))
            except (Unreachable, Usage) as error:
                yield self._not_checked(turn, error)
                return

    def obstacles(self, but: str) -> Iterator[CheckResult]:
        """Those that fail, for `plan-can-finish`."""
        for record in (record for record in self.lasting_results(but) if not record.result.passes or ASK_DOCTOR in record.result.fixes):
            where = "" if record.subject == "K3s" else f"the plan stops at {record.subject}: "
            yield self.weighed(replace(record, result=_with_causes(record).changed(message=where + record.result.message)))

    def for_each_node(self, check: str) -> CheckResult:
        """One check of a conversion, for all nodes that are still to be converted."""
        results = []
        for turn in (turn for turn in self.nodes if not self.has_begun(turn)):
            records = walk(turn, lambda other: other.id == check)
            results += [self._with_missing_task(record).result for record in records if not waits_for_apps(turn, record)]
        return merged(results, skip("an earlier item of the plan resolves it"))

    def weighed(self, record: CheckRecord) -> CheckResult:
        """The plan can accept an obstacle that its owner will remove before the turn of the node. A loss has a line of its own."""
        plan = self.subjects.plan
        result = record.result
        finding = Finding(record.subject, "later-machine", record.check)
        if result.passes or plan.moves_at_once or record.subject == "K3s":
            return result
        if not plan.phase_of(record.subject):
            return result.changed(verdict="warn")
        return result if LOSS in result.values and not accepts(plan, finding) else judged(plan, [finding], result)

    def topic_of_doctor(self, turn: Turn, error: MigrateError) -> str:
        """Where `migrate doctor` reports why a node cannot be read."""
        is_vm = bool(self.subjects.plan.nodes[turn.subject.name].vm)
        return "Proxmox" if is_vm and not isinstance(error, _NoAccess) else f"machine {turn.subject.name}"

    def _with_missing_task(self, record: CheckRecord) -> CheckRecord:
        """A refusal that only a task can settle gets the line for that task, if the plan lacks it."""
        methods = registry.check_by_id(record.check).settled_by_tasks if record.result.verdict == "block" else ()
        if not methods or task_for_method([*self.subjects.plan.tasks.values()], methods[0]):
            return record
        fix = [FileEdit(f"add this line to the phase of {record.subject}, before that item:"), FileEdit(to_copy=f"- {{ task: {methods[0]} }}")]
        return replace(record, result=record.result.changed(fix=fix))

    def _not_checked(self, turn: Turn, error: MigrateError) -> CheckRecord:
        """The result for nodes that cannot be read. Releases have given it the id of one check."""
        why = ": ".join(filter(None, ("the nodes were not checked", error.what, error.why)))
        result = unknown(why, ASK_DOCTOR)
        return CheckRecord("K3s", machine_firmware_fits.id, result.caused_by(self.topic_of_doctor(turn, error)), self.subjects.ports.clock.now())


def waits_for_apps(turn: Turn, record: CheckRecord) -> bool:
    """Whether a check refuses only because of data that earlier apps take along."""
    return bool(turn.leaving_apps) and WAITS_FOR_APPS in record.result.values


class _NoAccess(Unreachable):
    """The survey of a machine has failed."""


def _require_access(turn: Turn) -> None:
    """Each check of the hardware would report a failed survey again. `walk` reports a node that K3s lacks."""
    with suppress(Unreachable, Blocked):  # a single lost reply
        _ = turn.context
    with suppress(Blocked):
        machine = turn.context.machine
        if machine is not None and machine.hardware is not None and machine.hardware.unread:
            raise _NoAccess(machine.hardware.unread)


def _blockers(turn: Turn, settlers: set[str]) -> list[CheckRecord]:
    """The refusals that nothing else than `settlers` can settle."""
    try:
        turn.subjects.method(turn.subject).forward(turn.subjects.entry(turn.subject), turn.context.subject_inventory)
    except Blocked as error:
        return [refusal(turn, error)]
    return [record for record in walk(turn, lambda check: check.blocks and settlers.issuperset(check.settled_by)) if not record.result.passes]


def _before_common_stop(turn: Turn) -> list[CheckRecord]:
    """All refusals of a prepared app that stops together with the others, because those would be down already."""
    subjects = turn.subjects
    app = turn.subject
    is_next = subjects.recorded_method(app) and subjects.method(app).outage_task and app.state == subjects.lifecycle(app).prepared
    if not is_next:
        return []
    now = replace(turn, is_now=True)
    return [record for record in (*walk(now), *_while_all_run(now)) if not record.result.passes]


def _while_all_run(turn: Turn) -> Iterator[CheckRecord]:
    """The preparation can be days old. These checks are not on the arrow to the stop, because an app can be unready once another one is down."""
    if any(turn.subjects.reached(f"app/{name}", "quiesced") for name in turn.subjects.plan.apps):
        return
    with suppress(Blocked):  # `walk` reports it
        context = turn.context
        needs_its_passwords = context.inventory is not None and has_data(context.inventory)
        for id_ in ("source-is-serving", *(["secret-generator-is-quiet"] if needs_its_passwords else [])):
            yield run_check(context, turn.subject.id, registry.check_by_id(id_), context.now(), lambda _: None)


def _with_causes(record: CheckRecord) -> CheckResult:
    return record.result.caused_by(*causes_of(record))
