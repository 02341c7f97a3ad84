"""Who sends requests to an app: its users, through DNS and an ingress, and Pods of other apps, by the name of its Service.

Reproduces facts/kubernetes#connections-between-clusters, facts/simplifications#network and facts/simplifications#volumes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.lab.app_facts import APP, CONTROLLER, is_relay
from portkey_migrate.lab.controllers import Object, is_ready
from portkey_migrate.lab.controllers.volumes import written_data
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.network.connections import backends_of, call, needed_listeners
from portkey_migrate.lab.network.traffic import request

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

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
        answer = request(world, environment_of(world).dns.resolve(self.host), self.host, self.path, port=self.port)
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
        if caller is None or not environment_of(world).runs_containers(self.cluster, caller["spec"].get("nodeName", "")):
            return Answered("idle")
        found = call(world, self.cluster, caller, self.to)
        if found is None:
            return Answered(self._answer_of_an_ingress(world, caller))
        return _stored(world, found.cluster, found.pod) if self.writes else Answered(found.cluster)

    def _is_caller(self, pod: Object) -> bool:
        if is_relay(pod):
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
