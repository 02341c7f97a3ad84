"""The users of the apps, and the record of their requests.

Reproduces facts/kubernetes#connections-between-clusters, facts/simplifications#network and facts/simplifications#volumes.
"""

import math
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.app_facts import APP, CONTROLLER, is_relay
from portkey_migrate.lab.controllers.controller import Controller, Key, is_ready
from portkey_migrate.lab.network.connections import backends_of, call, needed_listeners
from portkey_migrate.lab.network.traffic import request
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.programs.program import words_of
from portkey_migrate.lab.storage.records import Records, union
from portkey_migrate.lab.storage.volumes import written_data

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- clients ----
# Who sends requests to an app: its users, through DNS and an ingress, and Pods of other apps, by the name of its Service.

_GOOD = range(200, 400)
#: Pods call a Service twice a second.
CALL_PERIOD = 0.5


class Answered(NamedTuple):
    by: str  # source, target, none, or idle: the client sends no requests now
    data: tuple[str, ...] = ()  # the images and NFS folders that stored the write; empty for an app without data


class HostUsers(NamedTuple):
    """The requests that users send to one host."""

    name: str
    folder: str  # the app's folder in the repository
    host: str
    path: str
    period: float  # seconds between two requests
    writes: bool = False  # its requests are numbered writes, acknowledged once all volumes of the app have stored them
    first: int = 0  # the number of the first write: clients that write to the same data have different numbers
    port: int = 443

    def depends_on(self, folder: str) -> bool:
        return folder == self.folder

    def answer(self, world: Simulation) -> Answered:
        """Who would answer now. A write needs a ready Pod that has its volumes mounted for writing."""
        answer = request(world, world.environment.dns.resolve(self.host), self.host, self.path, port=self.port)
        if not answer.cluster or answer.status not in _GOOD:
            return Answered("none")
        if not self.writes:
            return Answered(answer.cluster)
        return _stored(world, answer.cluster, world.store.get(answer.cluster, "Pod", answer.namespace, answer.pod))


class Callers(NamedTuple):
    """The requests that the Pods of one workload in one cluster send to a Service of another app."""

    name: str
    folder: str  # of the app that is called
    caller: tuple[str, str]  # its folder and workload
    cluster: str
    to: str  # SERVICE.NAMESPACE.svc.cluster.local:PORT
    writes: bool = False
    first: int = 0
    period: float = CALL_PERIOD

    def depends_on(self, folder: str) -> bool:
        return folder in (self.folder, self.caller[0])

    def answer(self, world: Simulation) -> Answered:
        caller = next((pod for pod in world.store.objects[self.cluster]["Pod"].values() if self._is_caller(pod) and is_ready(pod)), None)
        if caller is None or not world.environment.runs_containers(self.cluster, caller["spec"].get("nodeName", "")):
            return Answered("idle")
        found = call(world, self.cluster, caller, self.to)
        if found is None:
            return Answered(self._answer_of_an_ingress(world, caller))
        return _stored(world, found.cluster, found.pod) if self.writes else Answered(found.cluster)

    def _is_caller(self, pod: Object) -> bool:
        if is_relay(pod) or words_of(pod)[0]:  # the Pods of `migrate` run no code of the app
            return False
        (folder, workload), labels = self.caller, pod["metadata"].get("labels", {})
        return bool(labels[APP] == folder if APP in labels else (pod["metadata"]["namespace"], labels.get(CONTROLLER, folder)) == (folder, workload))

    def _answer_of_an_ingress(self, world: Simulation, caller: Object) -> str:
        """The Service may lead to an ingress, which needs an Ingress for the name that the caller uses."""
        host = self.to.rpartition(":")[0]
        for backend in backends_of(world, self.cluster, caller, self.to):
            answer = request(world, backend.rpartition(":")[0], host, "/")
            if answer.cluster and answer.status in _GOOD:
                return answer.cluster
        return "none"


def _stored(world: Simulation, cluster: str, pod: Object | None) -> Answered:
    """A write that a Pod has got: all its volumes store it, and those of the Pods that it needs."""
    needed = None if pod is None else needed_listeners(world, cluster, pod)
    if pod is None or needed is None:
        return Answered("none")
    stored = [written_data(world, cluster, pod), *(written_data(world, one.cluster, one.pod) for one in needed)]
    return Answered(cluster, tuple(data for one in stored for data in one)) if all(stored) else Answered("none")


# ---- requests ----
# The requests that apps get: numbered, and kept as intervals instead of single events.
# An interval has a start, an end, a period, and the cluster whose Pod answered, if any. It ends when the answering Pod changes, which only a change
# of an ingress or a Pod can cause. So a simulated week takes no more computing than a minute.


class Interval(NamedTuple):
    start: float
    end: float  # +inf while it lasts
    period: float  # seconds between two requests
    answered_by: str  # source, target, none or idle
    data: tuple[str, ...] = ()  # the images and NFS folders that stored the writes

    def records(self, start: float, end: float, origin: float) -> tuple[int, int]:
        """The numbers of the requests in this interval and in [start, end). Request n comes at origin + n · period."""
        low, high = max(self.start, start), min(self.end, end)
        if high <= low:
            return 0, 0
        return math.ceil((low - origin) / self.period - 1e-9), math.ceil((high - origin) / self.period - 1e-9)

    def requests(self, start: float, end: float, origin: float) -> int:
        low, high = self.records(start, end, origin)
        return high - low


class Users:
    """The intervals of all clients since the lab started. An app is named as in the plan: see `app_facts.folders`."""

    def __init__(self, facts: app_facts.Facts, clients: Iterable[HostUsers | Callers], origin: float) -> None:
        self.facts = facts
        self.clients = {client.name: client for client in clients}
        self.origin = origin
        self.series: dict[str, list[Interval]] = {name: [] for name in self.clients}

    def of(self, app: str) -> list[HostUsers]:
        """The users of an app: one for each of its hosts."""
        return [client for client in self.clients_of(app) if isinstance(client, HostUsers)]

    def callers_of(self, app: str) -> list[Callers]:
        """The Pods of other apps that call this one."""
        folders = app_facts.folders(self.facts, app)
        return [client for client in self.clients_of(app) if isinstance(client, Callers) and client.caller[0] not in folders]

    def clients_of(self, app: str) -> list[HostUsers | Callers]:
        """All clients of an app, including its own workloads."""
        folders = app_facts.folders(self.facts, app)
        return [client for client in self.clients.values() if client.folder in folders]

    def serving_cluster(self, world: Simulation, app: str) -> str:
        """Which cluster would answer requests to all hosts of this app now: `source`, `target`, `both` or `none`."""
        answers = {client.answer(world).by for client in self.of(app)}
        return "none" if "none" in answers or not answers else answers.pop() if len(answers) == 1 else "both"

    def restart(self, world: Simulation) -> None:
        """Starts new intervals at the first command of `migrate`: earlier events do not count."""
        world.ceph.restart_records(world)
        world.nfs.restart_records(world)
        world.single_apps.restart(world)
        self.series = {name: [Interval(world.now, math.inf, client.period, *client.answer(world))] for name, client in self.clients.items()}

    def update(self, world: Simulation, folder: str = "") -> None:
        """Starts a new interval for each client whose answers have changed. `folder`: only that app has changed."""
        world.single_apps.update(world)
        for name, client in self.clients.items():
            if folder and not client.depends_on(folder):
                continue
            answer, series = client.answer(world), self.series[name]
            if series and series[-1][3:] == answer:
                continue
            if series and series[-1].start == world.now:  # it has lasted no time
                series.pop()
            if series and series[-1][3:] == answer:
                series[-1] = series[-1]._replace(end=math.inf)
                continue
            if series:
                series[-1] = series[-1]._replace(end=world.now)
            series.append(Interval(world.now, math.inf, client.period, *answer))

    def answered_requests(self, app: str, start: float, end: float) -> dict[str, int]:
        """The number of requests that each side answered in [start, end)."""
        out = {"source": 0, "target": 0, "none": 0}
        for client in self.of(app):
            for one in self.series[client.name]:
                out[one.answered_by] += one.requests(start, end, self.origin)
        return out

    def records_in(self, data: str, start: float, end: float) -> Records:
        """The records that an image or an NFS folder stored in [start, end)."""
        return union(*self._records((one for one in self.clients if self.clients[one].writes), start, end, data))

    def acknowledged_records(self, app: str, start: float, end: float) -> Records:
        """The acknowledged records, whichever side stored them."""
        return union(*self._records((client.name for client in self.clients_of(app) if client.writes), start, end))

    def records_of(self, name: str, start: float, end: float, side: str = "") -> Records:
        """The acknowledged records of one client. `side`: only those that this cluster has acknowledged."""
        return union(*self._records((name,), start, end, side=side))

    def _records(self, names: Iterable[str], start: float, end: float, data: str = "", side: str = "") -> Iterator[Records]:
        for name in names:
            for one in self.series[name]:
                if one.answered_by not in ("none", "idle") and (not data or data in one.data) and side in ("", one.answered_by):
                    low, high = one.records(start, end, self.origin)
                    yield ((low + self.clients[name].first, high + self.clients[name].first),)

    def outages(self, app: str, start: float, end: float) -> list[tuple[float, float]]:
        """The times in [start, end) in which at least one host of the app would not have answered."""
        return self._without_answer([client.name for client in self.of(app)], start, end)

    def failed_calls(self, app: str, start: float, end: float) -> tuple[int, float]:
        """The number of calls of other apps that got no answer in [start, end), and the longest time without one, in seconds."""
        names = [client.name for client in self.callers_of(app)]
        failed = sum(one.requests(start, end, self.origin) for name in names for one in self.series[name] if one.answered_by == "none")
        return failed, max((high - low for name in names for low, high in self._without_answer([name], start, end)), default=0.0)

    def _without_answer(self, names: Iterable[str], start: float, end: float) -> list[tuple[float, float]]:
        """The times in which at least one of these clients would have got no answer."""
        intervals = ((max(one.start, start), min(one.end, end)) for name in names for one in self.series[name] if one.answered_by == "none")
        return list(union(intervals))


class UserObserver(Controller):
    """Updates the intervals when a Pod or an ingress changes. It simulates no real controller and writes nothing."""

    name = "users"
    kinds = frozenset({"Pod", "Service", "EndpointSlice", "CronJob", "ResourceQuota", "Namespace"})
    needs_api = False

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        namespace = obj["metadata"]["name" if kind == "Namespace" else "namespace"]  # its labels can block Pods
        facts = world.environment.facts
        for folder in [name for name, values in facts["apps"].items() if namespace in values.get("namespaces", (name,))] or [""]:
            yield (folder,), 0.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        world.environment.users.update(world, key[0])
