"""Both clusters at one point of a plan. `migrate init` and `migrate preflight` take them through the same steps.

Kubernetes moves no running Pod to a new machine, so each Pod stays where it was placed.
"""

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain

from portkey_migrate.apps.workloads.node_demands import demands_of
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relocation import Destination
from portkey_migrate.core.sizes import GIB, MIB
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import has_prefix
from portkey_migrate.inspection.nodes.devices import NVIDIA_RUNTIME, fixed_devices, has_device
from portkey_migrate.inspection.nodes.machine_data import CLAIMS, Data
from portkey_migrate.inspection.nodes.on_talos import named_nodes
from portkey_migrate.inspection.nodes.placement import Resources, lacking, requests_of, without
from portkey_migrate.moves.order.longhorn import LonghornRoom
from portkey_migrate.moves.order.needs import CONTROL_PLANE, DISK, Needs, Pod
from portkey_migrate.moves.order.obstacles import AT_ONCE, REPLAN, TOO_SMALL, Change, ObstacleError, Remedy, taints_as_text
from portkey_migrate.traffic.relays.objects import ENTRANCE_REPLICAS, RESOURCES

_RELAY, _COPY = requests_of({"spec": {"containers": [{"resources": RESOURCES}]}}), {"cpu": 0.01, "memory": 64 * MIB, "pods": 1}
#: What Pods are for, and their app; "": they have none.
Group = tuple[str, str]
PODS, _RELAYS, _COPIES = "Pods", "relays", "copies"


class WaitingError(ObstacleError):
    """The drain of a machine leaves these Pods without a node."""

    def __init__(self, error: ObstacleError, machine: str, pods: list[tuple[Group, Pod]]) -> None:
        super().__init__(error.what, REPLAN, "add a node", AT_ONCE, cause=error.cause, change=error.change)
        self.machine = machine
        self.pods = pods


class NamedMachineError(ObstacleError):
    """An app from GitOps selects a machine of K3s by its name, and has to start on another one."""

    def __init__(self, app: str, on_k3s: str, on_talos: str) -> None:
        what = f"{app} selects {on_k3s} by name, and has to start on another node"
        way_out = f"let it select a label of {on_k3s} and {on_talos} (`migrate preflight` prints the lines)"
        super().__init__(what, way_out, AT_ONCE, cause="the name of a machine", change=Change(Remedy.SELECT_A_LABEL, app))
        self.on_k3s = on_k3s
        self.on_talos = on_talos


@dataclass
class Cluster:
    """What is free on each machine, and where the Pods are."""

    name: str
    free: dict[str, Resources]
    taints: Mapping[str, Sequence[Mapping[str, str]]]
    pods: dict[Group, tuple[Pod, ...]] = field(default_factory=dict)

    def copy(self) -> Cluster:
        return replace(self, free=dict(self.free), pods=dict(self.pods))

    def add(self, group: Group, pods: Sequence[Pod]) -> None:
        for pod in sorted(pods, key=_difficulty):
            if why := self.place(group, pod):
                raise self.refusal(group, pod, why)

    def refusal(self, group: Group, pod: Pod, why: str) -> ObstacleError:
        """`why`: the result of `place`."""
        if tainted := self.repelling(pod):
            taints = taints_as_text(self.taints[tainted])
            what = f"{_described(group, pod)} cannot start on {self.name}, because {tainted} has {taints}"
            ways_out = (REPLAN, "remove the taint", "add a node")
            return ObstacleError(what, *ways_out, cause="a taint", change=Change(Remedy.REMOVE_TAINTS, tainted))
        what = f"{self.name} ({listed([*self.free], 3) or 'no node'}) has no capacity for {_described(group, pod)}: {why}"
        cause = f"the room on {self.name}"
        lacks_pods = any("pods" in lacking(free, pod.requests) for name, free in self.free.items() if name in pod.machines)
        if pod.volumes_from and not lacks_pods:
            on_one_node = f"{min(pod.machines)} gets the volumes of {_described(group, pod)}, and has no capacity for it: {why}"
            other_node = f"restore them on another node with `node-names: {{{pod.volumes_from}: NODE}}`"
            return ObstacleError(on_one_node, REPLAN, "lower the requests or replicas of apps", other_node, cause=cause)
        if not lacks_pods:
            return ObstacleError(what, REPLAN, "add a node", "lower the requests or replicas of apps", AT_ONCE, cause=cause)
        ways_out = (REPLAN, "add a node", "lower the replicas of apps")
        if self.name == "K3s":
            return ObstacleError(what, *ways_out, AT_ONCE, cause=cause, change=Change(Remedy.RAISE_MAX_PODS))
        return ObstacleError(what, *ways_out, "set `called: false` for apps that no other app calls", AT_ONCE, cause=cause, lacks_pods=True)

    def repelling(self, pod: Pod) -> str:
        """A machine that only a taint forbids to a Pod that has no other; "": there is none."""
        return min(pod.repelled & self.free.keys(), default="") if pod.machines.isdisjoint(self.free) else ""

    def place(self, group: Group, pod: Pod) -> str:
        """Puts a Pod where most is free, as the scheduler does. Returns what is short, if it fits nowhere."""
        taken = {other.node for other in self.pods.get(group, ()) if other.workload == pod.workload} if pod.is_apart else ()
        short = {name: lacking(free, pod.requests) for name, free in self.free.items() if name in pod.machines and name not in taken}
        if fitting := [name for name, keys in short.items() if not keys]:
            self.put(group, pod._replace(node=max(fitting, key=lambda name: [self.free[name].get(key, 0) for key in ("memory", "pods")])))
            return ""
        if not short and not taken and (unbuilt := [image for name, image in pod.unbuilt.items() if name in self.free]):
            return f"{unbuilt[0]} is built for none of these nodes"
        if not short:
            return "each of its Pods needs a node of its own" if taken else "no node has the labels and devices for it"
        most = {key: max(self.free[name].get(key, 0.0) for name in short if key in short[name]) for keys in short.values() for key in keys}
        return ", ".join(f"{key} (needs {_amount(key, pod.requests[key])}, {_amount(key, free)} free)" for key, free in sorted(most.items()))

    def put(self, group: Group, pod: Pod) -> None:
        self.free[pod.node] = without(self.free[pod.node], pod.requests)
        self.pods[group] = (*self.pods.get(group, ()), pod)

    def remove(self, group: Group) -> None:
        for pod in self.pods.pop(group, ()):
            self.free[pod.node] = without(self.free[pod.node], {key: -amount for key, amount in pod.requests.items()})

    def take_along(self, app: str, mounts: Collection[str], machine: str) -> None:
        """Puts the Pods of an app that have one of these mounts on a machine. The check of the task judges their selectors."""
        if machine not in self.free:
            raise ObstacleError(f"{self.name} has no node {machine} at this point", REPLAN, "name another node as `to`")
        group = (PODS, app)
        pods = self.pods.get(group, ())
        moving = [pod for pod in pods if pod.node != machine and any(mount in mounts for mount in pod.mounts)]
        self.remove(group)
        for pod in (pod for pod in pods if pod not in moving):
            self.put(group, pod)
        for pod in moving:
            if why := self.place(group, pod._replace(machines=frozenset([machine]))):
                what = f"{machine} has no capacity for {_described(group, pod)} with its volumes: {why}"
                raise ObstacleError(what, "name another node as `to`", "lower the requests of the app")

    def drain(self, machine: str) -> list[tuple[Group, Pod, str]]:
        """Takes a machine away. Returns the Pods that fit nowhere else, each with the reason."""
        del self.free[machine]
        moving = [(group, pod) for group, pods in self.pods.items() for pod in pods if pod.node == machine]
        self.pods = {group: tuple(pod for pod in pods if pod.node != machine) for group, pods in self.pods.items()}
        return [(group, pod, why) for group, pod in sorted(moving, key=lambda pair: _difficulty(pair[1])) if (why := self.place(group, pod))]


def _amount(resource: str, amount: float) -> str:
    return f"{max(amount, 0) / GIB:.2f} GiB" if resource in ("memory", "ephemeral-storage", DISK) else f"{round(max(amount, 0), 2):g}"


def _difficulty(pod: Pod) -> tuple[int, float]:
    return len(pod.machines), -pod.requests.get("memory", 0.0)


def _described(group: Group, pod: Pod) -> str:
    kind, app = group
    if kind == PODS:
        return f"{pod.workload.kind} {pod.workload.namespace}/{pod.workload.name}"
    return f"the {kind} of {app}" if app else "the entrance"


@dataclass
class Room:
    """Each step raises `ObstacleError`, and does nothing if it was taken before."""

    needs: Needs
    k3s: Cluster
    talos: Cluster
    uncommitted: frozenset[str]
    longhorn: LonghornRoom
    prepared: frozenset[str] = frozenset()
    relocated: Mapping[str, str] = field(default_factory=dict)  # by claim: the machine of K3s that has got its volume

    @classmethod
    def at_first(cls, needs: Needs) -> Room:
        k3s, joined = Cluster("K3s", dict(needs.k3s), needs.taints), [place.node["metadata"]["name"] for place in needs.joined]
        pods = [((PODS, name), pod) for name, app in {"": needs.others, **needs.apps}.items() for pod in app.on_k3s]
        for group, pod in sorted(pods, key=lambda pair: (not pair[1].node, _difficulty(pair[1]))):
            (k3s.put if pod.node else k3s.place)(group, pod)
        talos = Cluster("Talos", {name: needs.talos[name] for name in joined}, needs.taints)
        room = cls(needs, k3s, talos, frozenset(needs.apps), LonghornRoom.at_first(needs.longhorn, joined))
        for destination in needs.relocations:
            room.relocate(destination)
        return room

    def copy(self) -> Room:
        return replace(self, k3s=self.k3s.copy(), talos=self.talos.copy())

    @property
    def free_pods_on_k3s(self) -> float:
        return sum(free.get("pods", math.inf) for name, free in self.k3s.free.items() if name in self.needs.open_machines[0])

    # ---- machines ----

    def kept_by(self, machine: str) -> dict[str, str]:
        """The apps whose data keeps a machine in K3s, each with some of that data. Longhorn needs only one healthy replica."""
        return {app: data.what + _of_replicas(data.replicas) for app, data in self._only_on(machine)}

    def _only_on(self, machine: str) -> list[tuple[str, Data]]:
        staying = self.k3s.free.keys() - {machine} - self.needs.unusable
        data = ((app, data) for app in sorted(self.uncommitted) for data in self.data_of(app) if machine in data.machines)
        alone = ((app, found) for app, found in data if staying.isdisjoint(found.replicas or ()))
        evicts = Change(Remedy.EVICT_REPLICAS) in self.needs.assumed and staying
        return [(app, found) for app, found in alone if not (evicts and found.replicas)]

    def data_of(self, app: str) -> Sequence[Data]:
        """The data of an app on K3s, where it is at this point."""
        moved = self.relocated
        return [data._replace(machines=frozenset([moved[data.name]])) if data.name in moved else data for data in self.needs.apps[app].data]

    def leave(self, machine: str, may_wait: Callable[[Group, Pod], bool]) -> list[str]:
        """Takes a machine out of K3s. Returns the apps, or the namespaces of other Pods, that wait from then on."""
        if machine not in self.k3s.free:
            return []
        if kept := self.kept_by(machine):
            raise self._has_data(machine, kept)
        if machine in self.needs.not_ready:
            raise ObstacleError(f"{machine} is not Ready", "repair it", "delete its Node and take it out of the plan")
        servers = self.needs.servers & self.k3s.free.keys()
        if self.needs.servers and not servers:
            raise ObstacleError(f"K3s is decommissioned once its last server leaves, and cannot drain {machine}", REPLAN)
        if servers == {machine} and self.uncommitted:
            raise ObstacleError(f"removing {machine} would decommission K3s, which still has {listed(sorted(self.uncommitted))}", REPLAN)
        self.longhorn = self.longhorn.after_leaving(machine)
        waiting = [(group, pod, why) for group, pod, why in self.k3s.drain(machine) if self.k3s.free and servers != {machine}]
        for group, pod, why in waiting:
            if group[1] and pod.workload.name in self.needs.apps[group[1]].databases and pod.machines.isdisjoint(self.k3s.free):
                what = f"only {machine} can run {_described(group, pod)}, and a database has to run on K3s for its move"
                raise ObstacleError(what, "let it run on another node too")
            if not may_wait(group, pod):
                raise WaitingError(self.k3s.refusal(group, pod, why), machine, [(group, pod) for group, pod, _ in waiting])
        return sorted({app or pod.workload.namespace for (_, app), pod, _ in waiting})

    def _has_data(self, machine: str, kept: Mapping[str, str]) -> ObstacleError:
        what = f"{machine} has data of {listed([*kept])}, such as {next(iter(kept.values()))}"
        ways_out = ("put this data or a healthy replica of it on another node", "add a node for Talos", AT_ONCE)
        change = Change(Remedy.EVICT_REPLICAS, machine) if any(data.replicas for _, data in self._only_on(machine)) else None
        if self.talos.free:
            return ObstacleError(what, REPLAN, *ways_out, change=change)
        if all(map(self.kept_by, self.k3s.free)):
            what += ". Every other node has data too" + (f", and Ceph runs on {listed(sorted(self.needs.ceph))}" if self.needs.ceph else "")
        return ObstacleError(what, *ways_out, change=change)

    def require_control_plane(self, machine: str) -> None:
        """The first machine of Talos has to be one."""
        if not self.talos.free and machine in self.needs.workers:
            raise ObstacleError(f"{machine} becomes a worker, and Talos has no control plane yet", "let it become a control plane")
        if not self.talos.free and machine in self.needs.too_small:
            evening = [AT_ONCE] if self.needs.talos.keys() - self.needs.too_small else []
            raise ObstacleError(TOO_SMALL.format(machine), "add a node with at least 2 GB", *evening)

    def join(self, machine: str, *, is_control_plane: bool) -> None:
        self.talos.free.setdefault(machine, without(self.needs.talos[machine], CONTROL_PLANE if is_control_plane else {}))
        self.longhorn = self.longhorn.after_joining(machine)

    # ---- apps ----

    def prepare(self, app: str) -> None:
        if app in self.prepared:
            return
        longhorn = self.longhorn.after_preparing(app, is_tried=self.needs.plan.apps[app].trial == "run")
        if longhorn.obstacle:
            raise ObstacleError(longhorn.obstacle.what, *longhorn.obstacle.ways_out, cause="the disks of Longhorn")
        self.longhorn = longhorn
        if not self.prepared:
            self.talos.add((PODS, ""), self.needs.others.on_talos)
            self._add_own((_RELAYS, ""), ENTRANCE_REPLICAS * any(other.relays for other in self.needs.apps.values()), self.k3s, self.talos)
            for name in sorted(self.uncommitted - {app}):
                self._add_own((_RELAYS, name), self.needs.apps[name].stand_in, self.talos)
        relays = self.needs.apps[app].single_relays if len(self.k3s.free) == 1 else self.needs.apps[app].relays
        self._add_own((_RELAYS, app), relays, self.k3s, self.talos)
        self._add_own((_COPIES, app), self.needs.apps[app].copies, self.k3s, self.talos)
        self.prepared |= {app}

    def _add_own(self, group: Group, count: int, *clusters: Cluster) -> None:
        for cluster in (cluster for cluster in clusters if group not in cluster.pods):
            machines = self.needs.open_machines[cluster is self.talos]
            tainted = frozenset(name for name in cluster.free.keys() - machines if self.needs.taints[name])
            pod = Pod(ObjectKey("Pod", "", ""), _COPY if group[0] == _COPIES else _RELAY, machines, repelled=tainted)
            cluster.add(group, [pod] * count)

    def move(self, app: str) -> None:
        """Its room on K3s stays taken until the commit, so that it can return."""
        if (PODS, app) in self.talos.pods:
            return
        for pod in self.needs.apps[app].on_talos:
            if self.talos.free and pod.machines.isdisjoint(self.talos.free):
                raise self._lacks_device(app, pod) or self._lacks_machine(app, pod)
        self.prepare(app)
        self.k3s.remove((_COPIES, app))
        self.talos.remove((_COPIES, app))
        self.talos.add((PODS, app), self.needs.apps[app].on_talos)

    def _lacks_device(self, app: str, pod: Pod) -> ObstacleError | None:
        """No other name or label makes up for a device."""
        nodes = [self.needs.talos_nodes[name] for name in self.talos.free]
        devices = chain.from_iterable(fixed_devices(pods.spec) for pods in self.needs.assignment.pods_of(pod.workload))
        missing = [_name_of(device) for device in devices if not any(has_device(node, device) for node in nodes)]
        what = f"{app} needs {listed(missing)}, which no Talos node has at this point"
        return ObstacleError(what, REPLAN, "put the device into another machine", AT_ONCE, cause="devices") if missing else None

    def _lacks_machine(self, app: str, pod: Pod) -> ObstacleError:
        if self.talos.repelling(pod):
            return self.talos.refusal((PODS, app), pod, "")
        machines = sorted(pod.machines)
        demands = ", ".join(str(demand) for pods in self.needs.assignment.pods_of(pod.workload)[:1] for demand in demands_of(pods.spec))
        stand_in = ["let another node stand in for it (`node-names`)"] if self.needs.can_rename(app) else []
        in_the_app = f"change the selector of the app ({demands})" if demands else "change the requests of the app"
        ways = [*stand_in, "give another node the labels or the role", in_the_app]
        if unbuilt := next((image for machine, image in pod.unbuilt.items() if machine in self.talos.free), ""):
            what = f"{unbuilt} of {app} is built for no node that Talos has at this point"
            earlier = [REPLAN, AT_ONCE] if machines else []
            return ObstacleError(what, "use an image for more CPU architectures", "add a node", *earlier, cause="architectures")
        named = {*chain.from_iterable(named_nodes(pods.spec) for pods in self.needs.assignment.pods_of(pod.workload))}
        if len(named) == 1 and not stand_in and named.isdisjoint(self.talos.free) and app in self.kept_by(min(named)):
            return NamedMachineError(app, min(named), max(self.talos.free, key=lambda name: self.talos.free[name].get("memory", 0.0)))
        if not machines:
            return ObstacleError(f"{app} needs labels or devices that no Talos node has", *ways, cause="labels that no machine has")
        what = f"{app} needs the labels or devices of {listed(machines)}"
        if all(app in self.kept_by(machine) for machine in machines):
            return ObstacleError(f"{what}, which its data keeps in K3s", *ways, "put its data elsewhere first", AT_ONCE, cause="labels and data")
        ways += ["let its database run on any node"] if self.needs.apps[app].databases else []
        return ObstacleError(f"{what}, where Talos does not run yet", REPLAN, *ways, AT_ONCE, cause="labels of later machines")

    def relocate(self, destination: Destination) -> None:
        """On Talos, the folders of K3s' nodes are volumes too."""
        app = destination.app
        is_on_k3s = destination.side == "source"
        local = (data for data in self.needs.apps[app].data if data.is_local and (data.key == CLAIMS or not is_on_k3s))
        mounts = destination.claims or [data.name for data in local]
        (self.k3s if is_on_k3s else self.talos).take_along(app, mounts, destination.machine)
        if is_on_k3s:
            self.relocated = {**self.relocated, **dict.fromkeys(mounts, destination.machine)}

    def commit(self, app: str) -> None:
        self.k3s.remove((PODS, app))
        self.talos.remove((_RELAYS, app))
        self.longhorn = self.longhorn.after_commit(app)
        self.uncommitted -= {app}


def _name_of(device: str) -> str:
    return f"the RuntimeClass {device}" if device == NVIDIA_RUNTIME else device


def _of_replicas(replicas: Collection[str] | None) -> str:
    return "" if replicas is None else " (its last healthy replica)" if replicas else " (no healthy replica is known)"


def is_among(names: Collection[str], group: Group, pod: Pod) -> bool:
    """Whether `accept-waiting` names the app, the namespace or the workload of a Pod."""
    return group[1] in names or any(has_prefix(part, name) for part in pod.workload[1:] for name in names)
