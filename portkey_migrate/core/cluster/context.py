"""What checks and steps can read: the connected systems and the facts of the transition.

A `Context` never sends and never waits. It caches one LIST for each kind until `refresh`, so that thirty checks share their calls. It also
remembers the version of each list, so that a watch starts there and misses no change.
"""

from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime
from functools import partial
from typing import Any

from portkey_migrate.core.cluster.conditions import condition_holds
from portkey_migrate.core.cluster.workloads import BUILT_IN, OWNERS, WORKLOADS, by_owner, is_owned, is_pod_of, own_pods, pod_labels
from portkey_migrate.core.migration import Migration, NothingBegun
from portkey_migrate.core.model import App, AppInventory, Change, Inventory, Node, NodeInventory, Observation, Plan, Ref, Side, Task, value_at
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.relocation import Relocation
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.ports import Clock, CommandResult, HttpReply, PortReply, Ports, System

_THREADS = 32

#: What a context keeps in memory beyond `refresh`, by the type or the function that made it. The journal never gets it.
type Memory = dict[tuple[object, object], Any]


@dataclass
class Context:
    subject: str
    key: str  # the prefix of every name that this move creates, `pm-<4 hex of the journal's lineage>-<transition>`; "" before one begins
    clock: Clock
    systems: Mapping[str, System]  # "source", "target", …; connected when the transition needs them
    fetcher: Callable[..., HttpReply]  # Transport.fetch
    runner: Callable[[Sequence[str], float], CommandResult]
    app: App | None = None
    task: Task | None = None
    inventory: AppInventory | None = None
    changes: Mapping[str, Change] = field(default_factory=dict)  # step name → its change, from the forward transitions of this subject
    _: KW_ONLY
    migration: Migration
    plan: Plan
    identity: Mapping[str, tuple[str, str]] = field(default_factory=dict)  # side → (UID of kube-system, SHA-256 of the CA), as read now
    results: Mapping[str, Any] = field(default_factory=dict)  # check id → its newest result in this move
    rolling_back: bool = False  # part of a rollback
    memory: Memory = field(default_factory=dict)  # read with `state`, `once` and `seconds_since`
    node: Node | None = None
    machine: NodeInventory | None = None  # of a node, what `inventory` is of an app
    #: side → the names of its products (`platforms.names`)
    products: Mapping[str, Collection[str]] = field(default_factory=dict)
    rollback_seconds: float = 0.0  # the part of the limit for the downtime that the method keeps for a rollback
    copies: CopiedObjects | None = None  # of a task that copies objects
    relocation: Relocation | None = None  # of a task that takes volumes to another machine
    ports: Ports | None = None  # None: only `fetcher` reaches the network, and nothing runs in parallel
    changing: Ref | None = None  # the object that is changed next, for a check that runs immediately before
    tasks_ahead: Sequence[Task] = ()  # a preflight of the whole plan counts on what these will bring to Talos. A move never does
    machines_ahead: Collection[str] = ()  # and on these machines of the plan, which join Talos before the subject moves
    comes_later: bool = False  # the node is asked before its turn, and other items of the plan come first
    waited_for_a_person: float = 0.0  # seconds for which the questions after a start were open
    _asked_at: float | None = None  # of the one that is open now
    _lists: dict[tuple[str, str, str], tuple[Sequence[Mapping[str, Any]], str]] = field(default_factory=dict)
    _remembered: dict[str, Any] = field(default_factory=dict)
    #: Not cleared by `refresh`, because Pods can outlive their workload.
    _selectors: dict[Ref, list[Mapping[str, str]]] = field(default_factory=dict)

    def now(self) -> datetime:
        return self.clock.now()

    def seconds_since(self, event: str) -> float:
        """The time since the first call for this event, for a step or a check that is repeated. The wait for a person does not count."""
        now = (self.clock.monotonic() if self._asked_at is None else self._asked_at) - self.waited_for_a_person
        return now - float(self.memory.setdefault((event, ()), now))

    def state[State](self, kind: type[State], *key: Hashable) -> State:
        """The object in which steps and checks note what their next run needs. The first call for a type and a key creates it."""
        found: State = self.memory.setdefault((kind, key), kind())
        return found

    def once[Result, *Arguments](self, compute: Callable[[Context, *Arguments], Result], *arguments: *Arguments) -> Result:
        """What `compute` has returned at the first call with these arguments. Unlike `remembered`, it outlasts `refresh`."""
        if (compute, arguments) not in self.memory:
            self.memory[compute, arguments] = compute(self, *arguments)
        result: Result = self.memory[compute, arguments]
        return result

    def forget(self, what: Callable[..., object] | str, *key: Hashable) -> None:
        """Makes the next call of `state`, `once` or `seconds_since` with these arguments the first one."""
        self.memory.pop((what, key), None)

    @contextmanager
    def waiting_for_a_person(self) -> Iterator[None]:
        self._asked_at = self.clock.monotonic()
        try:
            yield
        finally:
            self.waited_for_a_person += self.clock.monotonic() - self._asked_at
            self._asked_at = None

    @property
    def has_target(self) -> bool:
        """Whether the new cluster exists."""
        return "target" in self.systems

    @property
    def can_ask_talos(self) -> bool:
        """Whether Talos can be asked now, before the app stops."""
        return self.has_target and not self.plan.moves_at_once

    @property
    def can_ask_talos_later(self) -> bool:
        """Whether Talos does not exist yet, but will before the app stops. A check can then leave its question to the move."""
        return not self.has_target and not self.plan.moves_at_once

    @property
    def talos_comes_in_the_downtime(self) -> bool:
        """Whether Talos will replace K3s while all apps are down, so that only K3s and the plan can answer for it."""
        return not self.has_target and self.plan.moves_at_once

    @property
    def clusters_run_together(self) -> bool:
        """Whether both clusters answer, and can be compared."""
        return self.can_ask_talos and "source" in self.sides

    @property
    def has_objects_of_k3s(self) -> bool:
        """Whether K3s answers, or its export does in an all-at-once migration."""
        return "source" in self.sides or getattr(self.systems["source"], "is_export", False) is True

    @property
    def sides(self) -> tuple[str, ...]:
        """The clusters that exist and answer. Checks of both clusters read only these."""
        source = () if getattr(self.systems.get("source"), "has_ended", False) else ("source",)
        return (*source, "target") if self.has_target else source

    @property
    def subject_inventory(self) -> Inventory | None:
        """The inventory of the subject, of whatever kind it is."""
        return self.inventory or self.machine or self.copies or self.relocation

    @subject_inventory.setter
    def subject_inventory(self, found: Inventory | None) -> None:
        self.inventory = found if isinstance(found, AppInventory) else None
        self.machine = found if isinstance(found, NodeInventory) else None
        self.copies = found if isinstance(found, CopiedObjects) else None
        self.relocation = found if isinstance(found, Relocation) else None

    def refresh(self) -> Context:
        """Clears the cached lists."""
        self._lists.clear()
        self._remembered.clear()
        return self

    def remembered[Result](self, name: str, compute: Callable[[], Result]) -> Result:
        """Something that is computed from many reads. Like a list, it is kept until `refresh`."""
        if name not in self._remembered:
            self._remembered[name] = compute()
        result: Result = self._remembered[name]
        return result

    def get(self, ref: Ref) -> Observation:
        return self.systems[ref.system].read(ref)

    def exists(self, ref: Ref) -> bool:
        return self.get(ref).object is not None

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Mapping[str, Any]]:
        """All objects of a kind, in one namespace or in all. Makes one call for each kind until `refresh`."""
        wide = self._lists.get((system, kind, ""))
        if wide is not None and namespace:
            return [one for one in wide[0] if one["metadata"].get("namespace", "") == namespace]
        at = (system, kind, namespace)
        if at not in self._lists:
            self._lists[at] = self.systems[system].list(kind, namespace)
        return self._lists[at][0]

    def watch_version(self, watch: Ref) -> str:
        """The version of the cached list, from which a watch starts; "" if there is none."""
        for namespace in (watch.namespace, ""):
            if (watch.system, watch.kind, namespace) in self._lists:
                return self._lists[watch.system, watch.kind, namespace][1]
        return ""

    def uses(self, side: str, product: str) -> bool:
        """Whether a cluster has this product."""
        return product in self.products.get(side, ())

    def names(self, side: str) -> PlatformNames:
        """Where the plan says that the parts of a cluster's platform are."""
        return (self.plan.source if side == "source" else self.plan.target).names

    def application(self, side: Side, name: str) -> Ref:
        """An Application of Argo CD; without a name, all of them."""
        return Ref(side, "Application", self.names(side).argocd_namespace, name)

    def system(self, name: str) -> object:
        """A system, for questions that change nothing. Accessors such as `kube_of` and `ceph_of` return it with its type."""
        return self.systems[name]

    def fetch(self, address: str, host: str, path: str, timeout: float = 5.0, port: int = 443, headers: Mapping[str, str] | None = None) -> HttpReply:
        if headers:
            return self.fetcher(address, host, path, timeout, port, headers)
        return self.fetcher(address, host, path, timeout, port)

    def try_port(self, address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
        assert self.ports is not None  # noqa: S101 (the context of a subject has them)
        return self.ports.transport.try_port(address, port, tls_name, timeout, listen)

    def resolve(self, name: str) -> Sequence[str]:
        return self.ports.transport.resolve(name) if self.ports is not None else ()

    def in_parallel[Result](self, jobs: Sequence[Callable[[], Result]]) -> Sequence[Result]:
        """The results of reads, in the order of the jobs. Raises the error of the first job that has one."""
        if self.ports is None or len(jobs) <= 1:
            return [job() for job in jobs]
        size = -(-len(jobs) // _THREADS)
        shares = [jobs[start : start + size] for start in range(0, len(jobs), size)]
        results = self.ports.tasks.run_all([("read", partial(lambda share: [job() for job in share], share)) for share in shares])
        if error := next((result for result in results if isinstance(result, Exception)), None):
            raise error
        return [result for share in results for result in share]

    def run(self, argv: Sequence[str], timeout: float) -> CommandResult:
        return self.runner(argv, timeout)

    def pods(self, workload: Ref, *, ended: bool = False) -> Sequence[Mapping[str, Any]]:
        """The Pods that a workload owns and that can write, also Terminating ones. `ended`: also those of a CronJob's earlier runs.

        Pods are also found after their workload was deleted or replaced.
        """
        if workload.kind not in WORKLOADS:
            return [pod for pod in self._pods_of_operator(workload) if not is_finished(pod)]
        labels = () if workload.kind in OWNERS else self._pod_labels(workload)
        is_known = bool(labels) or workload.kind in BUILT_IN
        pods = [pod for pod in self._pods_beside(workload) if is_pod_of(workload, labels, pod)] if is_known else []
        return [pod for pod in pods if (ended and workload.kind == "CronJob") or not is_finished(pod)]

    def _pods_of_operator(self, workload: Ref) -> Sequence[Mapping[str, Any]]:
        """An operator can delete a workload before its Pods have ended, so those that it had on K3s count too."""
        beside = ((kind, found) for kind in OWNERS for found in self.list(workload.system, kind, workload.namespace))
        created = [(kind, str(found["metadata"]["name"])) for kind, found in beside if is_owned(found, workload.kind, workload.name)]
        members = [member for member in self.inventory.members if member.ref(workload.system) == workload] if self.inventory else []
        recorded = [name.partition("/")[::2] for member in members for name in member.created]
        return own_pods(workload, [*created, *recorded], by_owner(self._pods_beside(workload)))

    def _pods_beside(self, workload: Ref) -> Sequence[Mapping[str, Any]]:
        """The Pods among which those of a workload are."""
        return self.list(workload.system, "Pod", workload.namespace)

    def _pod_labels(self, workload: Ref) -> Sequence[Mapping[str, str]]:
        """The labels of a workload's Pods, as read now and earlier."""
        selectors = self._selectors.setdefault(workload, [])
        if not selectors or (workload.system, workload.kind, workload.namespace) in self._lists:
            for found in self.list(workload.system, workload.kind, workload.namespace):
                if found["metadata"]["name"] == workload.name and (labels := pod_labels(workload.kind, found)) and labels not in selectors:
                    selectors.append(labels)
        return selectors


def keep_only(memory: Memory, kind: type) -> Memory:
    """Removes everything from a memory but the states of one type."""
    for key in [key for key in memory if key[0] is not kind]:
        del memory[key]
    return memory


def context_without_journal(subject: str, ports: Ports, systems: Mapping[str, System], plan: Plan) -> Context:
    return Context(subject, "", ports.clock, systems, ports.transport.fetch, ports.run, migration=NothingBegun(), plan=plan)


def begun_apps(context: Context, state: str = "") -> list[AppInventory]:
    """The recorded inventories of the apps of the plan. With `state`: of those that have reached it."""
    subjects = (f"app/{name}" for name in context.plan.apps)
    recorded = (context.migration.recorded(subject) for subject in subjects if not state or context.migration.reached(subject, state))
    return [inventory for inventory in recorded if isinstance(inventory, AppInventory)]


def is_ready(pod: Mapping[str, Any]) -> bool:
    """Whether a Pod is Ready and not Terminating."""
    return "deletionTimestamp" not in pod["metadata"] and condition_holds(pod, "Ready")


def is_finished(pod: Mapping[str, Any]) -> bool:
    """Whether all containers of a Pod have ended for good. The Pods of a Job stay in the API after that."""
    return value_at(pod, "status.phase") in ("Succeeded", "Failed")


def is_node_ready(node: Mapping[str, Any]) -> bool:
    return condition_holds(node, "Ready")
