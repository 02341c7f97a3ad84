"""The turn of a subject in the plan: which items come before it, and what they can settle (docs/reference/plan.md)."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.shared_context import SharedContext
from portkey_migrate.core.model import PhaseItem, Task
from portkey_migrate.core.model.results import Settler
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.pods import apps_of_pod
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.subjects.subjects import Subjects


@dataclass
class Turn:
    """The next move of a subject. Its checks count on the tasks and the nodes that the plan has before it."""

    subjects: Subjects
    subject: Subject
    before: Sequence[PhaseItem] = ()  # for a node: the earlier items that are not done
    repeated: Sequence[Task] = ()  # finished tasks that `migrate advance` repeats if their results are too old
    is_now: bool = False  # the checks count on nothing, as in the move itself

    @cached_property
    def leaving_apps(self) -> set[str]:
        """The apps that stop on K3s before, and those whose volumes go to another node of K3s."""
        tasks = (self.subjects.plan.tasks[name] for name in self._earlier("task"))
        destinations = (task.destination for task in tasks if task.destination is not None)
        return self._earlier("app") | {destination.app for destination in destinations if destination.side == "source"}

    @property
    def is_due(self) -> bool:
        """Whether only tasks and preparations come before."""
        return not (self._earlier("app") or self._earlier("node"))

    @property
    def has_begun(self) -> bool:
        return self.subject.state != self.subjects.full_lifecycle(self.subject).first

    def comes_after(self, *settlers: Settler) -> bool:
        """Whether an app, a node or a drain among these settlers comes before. For an earlier task, `run_check` says that a check waits."""
        nodes = self._earlier("node")
        earlier = {"app": self.leaving_apps, "node": nodes, "drain": nodes.intersection(self.subjects.plan.k3s_machines)}
        return any(earlier.get(settler) for settler in settlers)

    @cached_property
    def context(self) -> Context:
        """The earlier nodes are no servers of K3s any more, and the windows of the apps are open. Can raise `Blocked`."""
        context = self.subjects.context(self.subject, looks_ahead=not self.is_now)
        context.tasks_ahead = [*context.tasks_ahead, *(() if self.is_now else self.repeated)]
        if self.before and context.machine is not None:
            gone = {address_of(node) for node in context.list("source", "Node") if ObjectMeta(node).name in self._earlier("node")}
            staying = tuple(address for address in context.machine.other_servers if address not in gone)
            context.machine = replace(context.machine, other_servers=staying)
            context.plan = replace(context.plan, apps={name: replace(app, window=None) for name, app in context.plan.apps.items()})
            context.comes_later = True
        return context

    @cached_property
    def later_context(self) -> Context:
        """That context without the nodes and the Pods that leave K3s before."""
        context = self.context
        if not self.before:
            return context
        gone_pods = {name_of(pod) for pod in context.list("source", "Pod") if self.leaving_apps.intersection(apps_of_pod(context, "source", pod))}
        return _LaterContext(**vars(context), gone_pods=gone_pods, gone_nodes=self._earlier("node"))

    def _earlier(self, kind: str) -> set[str]:
        """The names of the earlier subjects of a kind. A preparation leaves an app where it is."""
        subjects = (item.subject for item in self.before if item.to != "prepared")
        return {subject.removeprefix(f"{kind}/") for subject in subjects if subject.startswith(f"{kind}/")}


def turns_of_apps(subjects: Subjects) -> list[Turn]:
    return [Turn(subjects, subjects.find(f"app/{name}")) for name in subjects.plan.apps]


def turns_of_tasks(subjects: Subjects) -> list[Turn]:
    """Those of the tasks that are not done."""
    ids = (f"task/{name}" for name in subjects.plan.tasks)
    return [Turn(subjects, subjects.find(id_), is_now=True) for id_ in ids if not subjects.reached(id_, "done")]


def turns_of_nodes(subjects: Subjects, repeated: Sequence[Task] = ()) -> list[Turn]:
    """In the order of the plan, and then the nodes that are in no phase. An interrupted transition has passed its entry checks."""
    plan = subjects.plan
    rows = chain.from_iterable(phase.items for phase in plan.phases)
    items = [item for item in chain.from_iterable(rows) if not subjects.reached(item.subject, item.to)]
    places: dict[str, int] = {}
    for place, item in enumerate(items):
        places.setdefault(item.subject, place)
    places |= {f"node/{name}": len(items) for name in plan.nodes if not plan.phase_of(f"node/{name}")}
    nodes = (id_ for id_ in places if id_.startswith("node/") and subjects.journal.open_transition(id_) is None)
    return [Turn(subjects, subjects.find(id_), items[: places[id_]], repeated) for id_ in nodes]


@dataclass
class _LaterContext(SharedContext):
    """Lists K3s without some nodes and Pods."""

    gone_pods: Collection[str] = ()
    gone_nodes: Collection[str] = ()

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Mapping[str, Any]]:
        objects = super().list(system, kind, namespace)
        if system != "source" or namespace:
            return objects
        if kind == "Node":
            return [node for node in objects if ObjectMeta(node).name not in self.gone_nodes]
        if kind == "Pod":
            return [pod for pod in objects if name_of(pod) not in self.gone_pods]
        return objects
