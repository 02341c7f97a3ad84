"""Finds what the entry checks would refuse when each machine has its turn, for a `migrate preflight` of the whole plan.

The checks read the clusters as they are now. So each runs only if no earlier item of the plan can settle what it finds.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.shared_context import SharedContext
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import PhaseItem, Plan
from portkey_migrate.core.model.results import ACCEPTED
from portkey_migrate.core.model.tasks import MOVE_INGRESS_ADDRESS
from portkey_migrate.inspection.assignment.pods import apps_of_pod
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.machines.k3s.local_data import WAITS_FOR_APPS
from portkey_migrate.moves.kinds import entry_checks
from portkey_migrate.moves.readiness.blockers import refusal
from portkey_migrate.moves.subjects.entry_checks import run_checks
from portkey_migrate.moves.subjects.subjects import Subjects

_APP = "an app"
_MACHINE = "a machine"
_DRAIN = "a machine that leaves K3s"
_TASKS_FOR_NAMES = ("names-lead-to-talos", MOVE_INGRESS_ADDRESS)
#: For a check: the earlier items that can change its result. A task is named by its method. Any other check runs for each machine.
_WAITS_FOR = {
    "addresses-have-one-owner": (_MACHINE,),
    "control-planes-accept-pods": (_MACHINE,),
    "etcd-snapshot-is-fresh": (_DRAIN,),
    "k3s-keeps-quorum": (_MACHINE,),
    "no-data-ends-with-a-pod": (_APP, _DRAIN),
    "no-name-ends-with-k3s": _TASKS_FOR_NAMES,
    "permissions-suffice": (_MACHINE,),
    "pods-fit-on-other-nodes": (_APP, _DRAIN, *_TASKS_FOR_NAMES),
    "reboots-are-paused": (_DRAIN,),
    "talos-disks-have-room": (_MACHINE,),
    "talos-etcd-is-healthy": (_MACHINE,),
    "talos-secrets-fit": (_MACHINE,),
    "talosctl-has-the-machines-version": (_MACHINE,),
    "vm-snapshot-exists": (_DRAIN,),
    "plan-can-finish": (_DRAIN,),
}
#: For a check: the checks of apps or of the whole plan that report the same cause in other words.
_SAME_CAUSE = {
    "images-fit-the-machines": ("images-fit-the-machines",),
    "no-data-ends-with-a-pod": ("no-data-ends-with-a-pod", "everything-is-assigned"),
    "node-disk-has-no-data": ("data-on-machines-is-in-the-plan", "plan-can-finish"),
    "pods-fit-on-other-nodes": ("plan-can-finish",),
}
#: These look at the Pods that a drain moves.
_OF_PODS = ("drained-pods-come-back", "images-fit-the-machines", "starts-need-no-person", "waiting-apps-can-move")
#: `migrate advance` repeats these tasks when their results are too old.
_RENEWED = ("k3s-etcd-snapshot", "vm-snapshots")


@dataclass(frozen=True)
class Turn:
    """The next item of a machine in the plan."""

    plan: Plan
    machine: Subject
    before: Sequence[PhaseItem]  # the earlier items that are not done

    @property
    def apps(self) -> set[str]:
        """The apps that stop on K3s before."""
        stopping = {item.subject for item in self.before if item.to != "prepared"}
        return {name for name in self.plan.apps if f"app/{name}" in stopping}

    @property
    def leaving_apps(self) -> set[str]:
        """Those, and the apps whose volumes go to another machine of K3s before."""
        subjects = {item.subject for item in self.before}
        destinations = (task.destination for name, task in self.plan.tasks.items() if f"task/{name}" in subjects)
        return self.apps | {destination.app for destination in destinations if destination is not None and destination.side == "source"}

    @property
    def machines(self) -> set[str]:
        subjects = {item.subject for item in self.before}
        return {name for name in self.plan.nodes if f"node/{name}" in subjects}

    @property
    def blocks(self) -> bool:
        """Whether a refusal counts already. In one evening, it would come when all apps are down. An older plan keeps its exit status."""
        is_due = self.plan.all_at_once is not None or not (self.apps or self.machines)
        return is_due and self.plan.knows("next-conversion")

    def can_decide(self, check: str) -> bool:
        found = {_APP: self.leaving_apps, _MACHINE: self.machines, _DRAIN: self.machines.intersection(self.plan.k3s_machines)}
        earlier = {kind for kind, names in found.items() if names} | {self.plan.method_of(item.subject) for item in self.before}
        return earlier.isdisjoint(_WAITS_FOR.get(check, ()))


def turns(subjects: Subjects) -> list[Turn]:
    """In the order of the plan. An interrupted transition has passed its entry checks, so its machine is left out."""
    plan = subjects.plan
    rows = chain.from_iterable(phase.items for phase in plan.phases)
    items = [item for item in chain.from_iterable(rows) if not subjects.reached(item.subject, item.to)]
    found: dict[str, Turn] = {}
    for position, item in enumerate(items):
        if item.subject.startswith("node/") and subjects.journal.open_transition(item.subject) is None:
            found.setdefault(item.subject, Turn(plan, subjects.find(item.subject), items[:position]))
    return [*found.values()]


def failed_or_accepted(subjects: Subjects, turn: Turn, shown: Sequence[CheckRecord]) -> Iterator[CheckRecord]:
    """For a machine that was not begun, the checks that fail or whose finding the plan accepts. `shown`: the results so far."""
    try:
        context = _context(subjects, turn)
    except Blocked as error:
        yield refusal(subjects, turn.machine, error)
        return
    life = subjects.lifecycle(turn.machine)
    apps = turn.leaving_apps
    gone_pods = {name_of(pod) for pod in context.list("source", "Pod") if apps.intersection(apps_of_pod(context, "source", pod))}
    later = _LaterContext(**vars(context), gone_pods=gone_pods, gone_machines=turn.machines)
    for check in entry_checks(subjects.method(turn.machine), life, life.next(life.first) or life.first, context):
        if turn.can_decide(check.id) and not _is_shown(check, shown):
            (record,) = run_checks(later if check.id in _OF_PODS else context, turn.machine.id, [check], lambda _: None)
            is_failed_or_accepted = not record.result.passes or ACCEPTED in record.result.values
            if is_failed_or_accepted and not (apps and WAITS_FOR_APPS in record.result.values):
                yield record


def _is_shown(check: CheckDefinition, shown: Sequence[CheckRecord]) -> bool:
    failed = {record.check for record in shown if not record.result.passes}
    if check.id == "plan-can-finish":  # for a machine, it sums up the other results
        return bool(failed)
    ran_for_all = any((record.subject, record.check) == ("K3s", check.id) for record in shown)
    return ran_for_all or not failed.isdisjoint(_SAME_CAUSE.get(check.id, ()))


def _context(subjects: Subjects, turn: Turn) -> Context:
    """The earlier machines have left K3s, and the windows of the apps are open."""
    plan = subjects.plan
    context = subjects.context(turn.machine, looks_ahead=True)
    assert context.machine is not None  # noqa: S101 (the subject is a node)
    context.tasks_ahead = [*context.tasks_ahead, *(task for task in plan.tasks.values() if task.method in _RENEWED)]
    if turn.before:
        gone = {address_of(node) for node in context.list("source", "Node") if node["metadata"]["name"] in turn.machines}
        staying = tuple(address for address in context.machine.other_servers if address not in gone)
        context.machine = replace(context.machine, other_servers=staying)
        context.plan = replace(plan, apps={name: replace(app, window=None) for name, app in plan.apps.items()})
    return context


@dataclass
class _LaterContext(SharedContext):
    """Lists K3s without some machines and Pods."""

    gone_pods: Collection[str] = ()
    gone_machines: Collection[str] = ()

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Mapping[str, Any]]:
        objects = super().list(system, kind, namespace)
        if system != "source" or namespace:
            return objects
        if kind == "Node":
            return [node for node in objects if node["metadata"]["name"] not in self.gone_machines]
        if kind == "Pod":
            return [pod for pod in objects if name_of(pod) not in self.gone_pods]
        return objects
