"""The checks of `migrate preflight` for the whole plan: those of K3s, of each app and of each node, and the commits for which tasks wait."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from portkey_migrate.apps.objects.k3s_credentials import no_k3s_credential_is_stored
from portkey_migrate.apps.platform.identity import clusters_are_different
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.items import Check
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.results import ACCEPTED, CheckResult, merged, skip, warn
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, is_platform_copied
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.machines.k3s.local_data import claims_on_machines, data_on_machines_is_in_the_plan
from portkey_migrate.moves import registry
from portkey_migrate.moves.checks.whole_plan import ends_k3s, everything_is_assigned, judge_assignment, plan_can_finish
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.order.proof import prove
from portkey_migrate.moves.readiness.look_ahead import ASK_DOCTOR, LookAhead, waits_for_apps
from portkey_migrate.moves.readiness.turns import Turn
from portkey_migrate.moves.readiness.walk import causes_of, walk
from portkey_migrate.moves.recipes.all_at_once import BEGIN
from portkey_migrate.moves.rollback import written
from portkey_migrate.moves.subjects.entry_checks import run_checks
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.traffic.policies_on_talos import platform_policies_fit_talos


def of_turn(turn: Turn, timed_out: set[str] | None = None) -> list[CheckRecord]:
    """The checks of a next move. For an app that runs on Talos, also how much was written there."""
    subjects = turn.subjects
    records = [*walk(turn, timed_out=set() if timed_out is None else timed_out)]
    if turn.subject.serves != "target" or turn.subject.state in subjects.full_lifecycle(turn.subject).one_way:
        return records
    return [*records, *filter(None, [written.measure(subjects, turn.subject, subjects.context(turn.subject))])]


def of_plan(subjects: Subjects) -> list[CheckRecord]:
    """Until Talos is known, the apps get the checks that K3s alone can answer."""
    plan = subjects.plan
    context = subjects.phase_context("K3s")
    timed_out = set[str]()
    of_apps = []
    for name in plan.apps:
        of_apps += of_turn(Turn(subjects, subjects.find(f"app/{name}")), timed_out)
    has_k3s = "source" in context.sides
    is_whole = has_k3s and not any(subjects.reached(f"node/{name}", "drained") for name in plan.k3s_machines)
    records = run_checks(context, "K3s", _checks_of_k3s(context, is_whole=is_whole), lambda _: None)
    ahead = LookAhead(subjects, _repeated_tasks(subjects))
    is_early = is_whole and bool(plan.k3s_machines)
    if has_k3s and has_copy_task(plan.tasks.values()) and not is_platform_copied(context):
        records += run_checks(context, "K3s", [platform_policies_fit_talos, no_k3s_credential_is_stored], lambda _: None)
    if is_early:
        records += _of_all_nodes(ahead)
    if is_early and plan.moves_at_once and not _lacks_access(records):
        records += _of_the_downtime(context, [*records, *of_apps])
    records += of_apps
    if not _lacks_access(records):
        records += _at_their_turns(ahead, records, has_k3s=has_k3s, without_lasting=is_early)
    return [*records, *(_awaited_commits(subjects) if has_k3s else ())]


def _checks_of_k3s(context: Context, *, is_whole: bool) -> list[CheckDefinition]:
    """`plan-can-finish` only follows the order here, because other checks show the rest. It only warns if the plan converts no node.

    What is unassigned keeps no app from moving once Talos exists, or if the operator ends K3s after a task with that check.
    """
    plan = context.plan
    has_k3s = "source" in context.sides
    converts_all = has_k3s and ends_k3s(plan, context)
    is_task = has_k3s and any((task.method, task.text) == ("check", everything_is_assigned.id) for task in plan.tasks.values())
    assigned = [replace(everything_is_assigned, blocks=converts_all and not context.has_target)] if converts_all or is_task else []
    order = [replace(plan_can_finish, run=prove, blocks=bool(plan.k3s_machines))] if is_whole and (plan.k3s_machines or context.has_target) else []
    if context.has_target:
        return [*order, *assigned]
    data = [replace(data_on_machines_is_in_the_plan, blocks=converts_all or plan.moves_at_once)] if plan.nodes else []
    if data:
        assigned = [replace(check, run=_assigned_beside_the_data) for check in assigned]
    return [clusters_are_different, *order, *data, *assigned]


def _assigned_beside_the_data(context: Context) -> CheckResult:
    """Each object of K3s gets to Talos, or stays for a reason. Another check names the claims with data on the machines."""
    return judge_assignment(context, claims_on_machines(context))


def _repeated_tasks(subjects: Subjects) -> list[Task]:
    done = (task for name, task in subjects.plan.tasks.items() if task.method in METHODS and subjects.reached(f"task/{name}", "done"))
    return [task for task in done if METHODS[task.method].expires_after or METHODS[task.method].expiry_checks]


def _lacks_access(records: Sequence[CheckRecord]) -> bool:
    return any(ASK_DOCTOR in record.result.fixes for record in records)


def _of_all_nodes(ahead: LookAhead) -> Iterator[CheckRecord]:
    """One result for each lasting check. It offers no line for `later-machine`, which would not help the node whose turn it is."""
    for id_, records in grouped((record.check, record) for record in ahead.lasting_results()).items():
        results = []
        for record in records:
            result = record.result
            weighed = ahead.weighed(record)
            if result.verdict == "warn" and not registry.check_by_id(id_).warns_ahead:
                result = skip(result.message)
            elif weighed.verdict != result.verdict:
                result = weighed.changed(fix=result.fixes)
            results.append(result)
        yield replace(records[0], subject="K3s", result=merged(results, results[0]))


def _of_the_downtime(context: Context, shown: Sequence[CheckRecord]) -> list[CheckRecord]:
    """The lasting checks that `begin-downtime` has beside those of the conversions."""
    items = BEGIN.forward(Task(BEGIN.name, BEGIN.name), None)["done"]
    ran = {record.check for record in shown}
    checks = (registry.check_of(item) for item in items if isinstance(item, Check) and not item.for_each_node and item.check not in ran)
    return run_checks(context, "K3s", [check for check in checks if check.is_lasting], lambda _: None)


def _at_their_turns(ahead: LookAhead, shown: Sequence[CheckRecord], *, has_k3s: bool, without_lasting: bool) -> list[CheckRecord]:
    """What else each conversion would refuse, and what the plan accepts for it. A cause that is shown already is left out."""
    plan = ahead.subjects.plan
    known = set[str]().union(*(causes_of(record) for record in shown if not record.result.passes))
    accepted = set[str]().union(*(record.result.values.get(ACCEPTED, ()) for record in shown))

    def is_open(check: CheckDefinition) -> bool:
        return not (without_lasting and check.is_lasting) and known.isdisjoint((check.id, *check.causes))

    found: list[CheckRecord] = []
    for turn in (turn for turn in ahead.nodes if plan.phase_of(turn.subject.id)):
        is_unchanged = has_k3s and not ahead.has_begun(turn)
        if turn.before and not is_unchanged:
            continue
        blocks = plan.moves_at_once or turn.is_due
        try:
            for record in walk(turn, is_open) if is_unchanged else walk(replace(turn, is_now=True)):
                result = record.result
                is_new = not accepted.issuperset(result.values.get(ACCEPTED, ())) if result.passes else known.isdisjoint(causes_of(record))
                is_repeated = any((other.check, other.result.message) == (record.check, result.message) for other in found)
                if is_new and not is_repeated and not waits_for_apps(turn, record):
                    found.append(record if blocks or result.passes else _as_warning(record))
        except (Unreachable, Usage) as error:  # the results of the apps are of use without access to the machines
            why = ": ".join(filter(None, ("this node and the later ones were not fully checked", error.what, error.why)))
            result = warn(why).caused_by(ahead.topic_of_doctor(turn, error))
            return [*found, CheckRecord(turn.subject.id, plan_can_finish.id, result, ahead.subjects.ports.clock.now())]
    return found


def _awaited_commits(subjects: Subjects) -> Iterator[CheckRecord]:
    """The failed checks of the tasks that wait for a commit in Git. They are shown early, so that one commit can settle all of them.

    A volume that changes its node on K3s needs one if its Pods select the old node.
    """
    for name, task in subjects.plan.tasks.items():
        is_relocation = task.destination is not None and task.destination.side == "source"
        if (task.method == "check" or is_relocation) and not subjects.reached(f"task/{name}", "done"):
            turn = Turn(subjects, subjects.find(f"task/{name}"), is_now=True)
            records = walk(turn, _is_about_the_destination if is_relocation else _waits_for_a_commit)
            yield from (_as_warning(record) for record in records if not record.result.passes)


def _waits_for_a_commit(check: CheckDefinition) -> bool:
    return check.for_tasks and "commit" in check.settled_by


def _is_about_the_destination(check: CheckDefinition) -> bool:
    return check.id == "volumes-can-change-machines"


def _as_warning(record: CheckRecord) -> CheckRecord:
    """The failed check of a later node or task as a warning, because the items before it can run meanwhile."""
    return replace(record, result=record.result.changed(verdict="warn"), data={**record.data, "blocks_later": True})
