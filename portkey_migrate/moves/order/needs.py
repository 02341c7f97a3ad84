"""What the machines offer on both clusters, and what the apps and the platform need. The functions here are pure."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.cluster.context import is_finished, is_node_ready
from portkey_migrate.core.cluster.drained_pods import has_to_move
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.cluster.workloads import BUILT_IN, POSTGRES_CLUSTER
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import App, Node, Plan, value_at, ways
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relocation import Destination
from portkey_migrate.core.model.ways import COPY, EXPORT, REPLICATE
from portkey_migrate.core.sizes import GIB, MIB
from portkey_migrate.data.databases.servers import read_databases
from portkey_migrate.data.discovery import Mount, list_mounts, pod_specs
from portkey_migrate.data.exports.restore_nodes import machines_at_start
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta
from portkey_migrate.inspection.nodes.architectures import Builds, lacking_images
from portkey_migrate.inspection.nodes.devices import NVIDIA_LABEL, fixed_devices, has_device, has_portable_device, nodes_with_nvidia, opens_devices
from portkey_migrate.inspection.nodes.k3s_servers import is_server, own_taints
from portkey_migrate.inspection.nodes.machine_data import CEPH, CLAIMS, Data, MachineData, data_folders
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.nodes.on_talos import HOSTNAME, heirs_of, kept_taints, named_nodes, planned_labels, renamed
from portkey_migrate.inspection.nodes.placement import COMMON, Place, Resources, device_of, is_selected, quantity, requests_of, tolerates, without
from portkey_migrate.inspection.storage.ways import NFS, SMB
from portkey_migrate.machines.talos.disks import room_on
from portkey_migrate.machines.talos.longhorn_room import Storage
from portkey_migrate.moves.order.max_pods import DEFAULT_PODS, max_pods_on_talos, most_on_k3s
from portkey_migrate.moves.order.obstacles import Change, Remedy
from portkey_migrate.traffic.relays.discovery import read_relays

DISK = "disk"
#: What Talos and Cilium take on each machine, and on a control plane in addition (facts/talos#room-for-pods).
_SYSTEM = {"cpu": 0.15, "memory": 512 * MIB, "pods": 2}
CONTROL_PLANE = {"cpu": 0.26, "memory": 960 * MIB, "pods": 3}


class Pod(NamedTuple):
    """A Pod, with the machines that its selectors, tolerations and devices allow."""

    workload: ObjectKey
    requests: Resources
    machines: frozenset[str]
    node: str = ""  # where it runs now
    is_apart: bool = False  # it shares no machine with another Pod of its workload
    unbuilt: Mapping[str, str] = {}  # the further machines that they allow, each with an image that is not built for it
    repelled: frozenset[str] = frozenset()  # the further machines that only a taint forbids
    mounts: Collection[str] = ()  # each by the name of its `Mount`
    volumes_from: str = ""  # the machine of K3s with its volumes, if `node-names` could let it run elsewhere


class AppNeeds(NamedTuple):
    """What an app needs. The numbers count Pods of `migrate`."""

    on_k3s: Sequence[Pod]
    on_talos: Sequence[Pod]
    data: Sequence[Data] = ()
    relays: int = 0  # on each cluster
    single_relays: int = 0  # the same if K3s has only one node left
    stand_in: int = 0
    copies: int = 0  # on each cluster
    databases: Collection[str] = ()  # the workloads that have to run on K3s for the move


@dataclass
class Needs:
    """The machines and the Pods of one home."""

    assignment: Assignment
    plan: Plan
    joined: Sequence[Place] = ()  # the nodes that Talos has already, with its platform
    prepared: Collection[str] = ()  # apps whose relays exist
    moved: Collection[str] = ()  # apps that run on Talos
    sizes: Mapping[str, float] = field(default_factory=dict)  # as measured, by the name of a `Mount`
    disks: Mapping[str, float] = field(default_factory=dict)  # the size of the disk for Talos, where it was read from the machine
    relocations: Sequence[Destination] = ()  # on K3s, before all other steps
    counts_claims: bool = True  # a volume that was not measured has the size of its claim, and else none
    builds: Mapping[str, Builds] = field(default_factory=dict)  # by image, in a home with several architectures
    longhorn: Storage = field(default_factory=Storage)
    workers: frozenset[str] = frozenset()  # the owner wants no control plane on them
    assumed: frozenset[Change] = frozenset()  # what the owner still has to do
    max_pods: int = DEFAULT_PODS  # on Talos, unless a patch of the plan has a limit
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # by machine: those of patches that are not written yet

    # ---- machines ----

    @cached_property
    def k3s_nodes(self) -> Mapping[str, Object]:
        """As they are after the assumed changes."""
        return {ObjectMeta(node).name: self._changed(node) for node in self.assignment.index.list("source", "Node")}

    def _changed(self, node: Object) -> Object:
        name = ObjectMeta(node).name
        spec = dict(node.get("spec") or {})
        offers = dict(value_at(node, "status.allocatable") or {})
        if Change(Remedy.REMOVE_TAINTS, name) in self.assumed:
            spec["taints"] = []
        if Change(Remedy.UNCORDON, name) in self.assumed:
            spec["unschedulable"] = False
        if Change(Remedy.RAISE_MAX_PODS) in self.assumed:
            offers["pods"] = max(quantity(offers.get("pods")), most_on_k3s(node))
        labels = {**ObjectMeta(node).labels, **({NVIDIA_LABEL: "true"} if name in self._with_nvidia else {})}
        status = {**(node.get("status") or {}), "allocatable": offers}
        return {**node, "metadata": {**node["metadata"], "labels": labels}, "spec": spec, "status": status}

    @cached_property
    def _with_nvidia(self) -> set[str]:
        """If no node of K3s shows such a GPU, each one can have it."""
        nodes = self.assignment.index.list("source", "Node")
        return nodes_with_nvidia(nodes, self.assignment.index.list("source", "Pod")) or {ObjectMeta(node).name for node in nodes}

    @cached_property
    def taints(self) -> Mapping[str, Sequence[Mapping[str, str]]]:
        """By machine: the taints that keep Pods off it, on K3s or else on Talos."""
        nodes = {**self.talos_nodes, **self.k3s_nodes}
        return {name: [taint for taint in own_taints(node) if not tolerates({}, taint)] for name, node in nodes.items()}

    @cached_property
    def servers(self) -> frozenset[str]:
        return frozenset(name for name, node in self.k3s_nodes.items() if is_server(node))

    @cached_property
    def too_small(self) -> frozenset[str]:
        """The machines whose memory cannot hold a control plane, such as a Raspberry Pi 3."""
        needed = _SYSTEM["memory"] + CONTROL_PLANE["memory"]
        return frozenset(name for name, node in self.talos_nodes.items() if 0 < quantity(value_at(node, "status.allocatable.memory")) < needed)

    @cached_property
    def only_workers(self) -> frozenset[str]:
        return self.too_small | self.workers

    @cached_property
    def not_ready(self) -> frozenset[str]:
        return frozenset(name for name, node in self.k3s_nodes.items() if not is_node_ready(node))

    @cached_property
    def unusable(self) -> frozenset[str]:
        """The machines that are cordoned or not Ready. Their room and their replicas do not count on K3s."""
        return self.not_ready | {name for name, node in self.k3s_nodes.items() if value_at(node, "spec.unschedulable")}

    @cached_property
    def talos_nodes(self) -> Mapping[str, Object]:
        planned = {name: self._as_talos(node) for name, node in self.plan.nodes.items()}
        return planned | {ObjectMeta(place.node).name: place.node for place in self.joined}

    def _as_talos(self, machine: Node) -> Object:
        """A converted machine keeps its labels, taints and devices."""
        node = self.k3s_nodes.get(machine.name) or {}
        labels = {**planned_labels(machine, node, self.plan), **self.labels.get(machine.name, {})}
        offers = {**(value_at(node, "status.allocatable") or {}), "pods": max_pods_on_talos(machine, self.plan, self.max_pods)}
        if machine.new is not None:
            offers |= {"cpu": machine.new["cpu"], "memory": machine.new["memory"] * MIB}
        disk = machine.machine.disk * GIB if machine.vm else None if machine.install_disk else value_at(node, "status.capacity.ephemeral-storage")
        status = {"allocatable": offers, "capacity": {"ephemeral-storage": self.disks.get(machine.name) or disk}}
        return {"metadata": {"name": machine.name, "labels": labels}, "spec": {"taints": kept_taints(own_taints(node))}, "status": status}

    @cached_property
    def k3s(self) -> Mapping[str, Resources]:
        """What each machine of K3s offers beside the Pods that belong to it, such as those of DaemonSets."""
        return {name: Place.of(node, self._fixed_on(name)).free for name, node in self.k3s_nodes.items()}

    @cached_property
    def talos(self) -> Mapping[str, Resources]:
        """The same for each machine that Talos has or gets, as a worker. ServiceLB ends with K3s."""
        free = {ObjectMeta(place.node).name: place.free for place in self.joined}
        for name, node in self.talos_nodes.items():
            like = name if name in self.k3s_nodes else next(iter(self.k3s_nodes), "")
            fixed = (pod for pod in self._fixed_on(like) if not ObjectMeta(pod).name.startswith("svclb-"))
            free.setdefault(name, without(Place.of(node, fixed).free, _SYSTEM))
            if disk := quantity(value_at(node, "status.capacity.ephemeral-storage")):
                free[name] = {**free[name], DISK: room_on(disk)}
        return free

    def _fixed_on(self, machine: str) -> Iterator[Object]:
        return (pod for pods in self._running.values() for pod in pods if pod["spec"]["nodeName"] == machine and not has_to_move(pod))

    @cached_property
    def open_machines(self) -> tuple[frozenset[str], frozenset[str]]:
        """The machines of K3s and of Talos that take a Pod without tolerations."""
        return _allowed({}, self.k3s_nodes.items()) - self.unusable, _allowed({}, self.talos_nodes.items())

    # ---- Pods ----

    @cached_property
    def _running(self) -> Mapping[ObjectKey, Sequence[Object]]:
        """The Pods that have a node, by their workload."""
        index = self.assignment.index
        pods = ((key, pod) for key, pod in index.objects.items() if key.kind == "Pod" and not is_finished(pod))
        return grouped((index.top(key), pod) for key, pod in pods if value_at(pod, "spec.nodeName") in self.k3s_nodes)

    def _pods_of(self, workload: ObjectKey) -> Sequence[Object]:
        """Its running Pods, or else those that it asks for, if K3s could run them."""
        if workload in self._running:
            return [pod for pod in self._running[workload] if has_to_move(pod)]
        replicas = value_at(self.assignment.objects[workload], "spec.replicas")
        count = 0 if workload.kind not in ("Deployment", "StatefulSet") else 1 if replicas is None else int(replicas)
        return self._templates(workload) * count

    def _templates(self, workload: ObjectKey) -> list[Object]:
        pods = ({"metadata": {"labels": pods.labels}, "spec": pods.spec} for pods in self.assignment.pods_of(workload))
        return [pod for pod in pods if _allowed(pod, self.k3s_nodes.items())]

    def _on_k3s(self, workloads: Iterable[ObjectKey]) -> Iterator[Pod]:
        for workload in workloads:
            for pod in self._pods_of(workload):
                node = pod["spec"].get("nodeName", "")
                machines = frozenset([node]) if node and device_of(pod) else _allowed(pod, self.k3s_nodes.items())
                placed = Pod(workload, requests_of(pod), machines - self.unusable, node, mounts=_mounts(workload, pod))
                yield self._with_images(placed, pod, self.k3s_nodes)

    def _with_images(self, pod: Pod, manifest: Object, nodes: Mapping[str, Object]) -> Pod:
        """The Pod without the machines for which an image is not built, and with those that a taint forbids."""
        machines = sorted(pod.machines & nodes.keys()) if self.builds else ()
        unbuilt = {name: images[0] for name in machines if (images := lacking_images(manifest["spec"], nodes[name], self.builds))}
        return pod._replace(machines=pod.machines.difference(unbuilt), unbuilt=unbuilt, repelled=_repelled(manifest, nodes))

    def can_rename(self, app: str) -> bool:
        """An app from GitOps keeps the names of nodes that Git has."""
        is_from_git = self.plan.target.products.get("gitops") != "none" and self.assignment.apps[app].comes_from_git
        return not is_from_git or Change(Remedy.SELECT_A_LABEL, app) in self.assumed

    def nodes_named_by(self, app: str) -> set[str]:
        return set().union(*map(named_nodes, pod_specs(self.assignment, self.assignment.apps[app]))) & self.k3s_nodes.keys()

    def _for_talos(self, app: str, workload: ObjectKey, pod: Object) -> Object:
        """A Pod as Talos gets it. Each running Pod has a `nodeName`, so only that of its template binds it to a machine."""
        name = next((pods.spec.get("nodeName") for pods in self.assignment.pods_of(workload)), None)
        pod = {**pod, "spec": {**pod["spec"], "nodeName": None, **({"nodeSelector": {HOSTNAME: name}} if name else {})}}
        return renamed("Pod", pod, self.plan.node_names) if self.plan.node_names and self.can_rename(app) else pod

    @cached_property
    def others(self) -> AppNeeds:
        """The Pods of no app. A new Talos gets those of the platform, unless they belong to certain machines, as the daemons of Ceph do."""
        places = self.assignment.places
        workloads = [key for key in {**self.assignment.index.workloads, **self._running} if not places[key].apps]
        platform = [key for key in workloads if key in self.assignment.platform and not self.joined]
        pods = ((key, pod) for key in platform for pod in self._pods_of(key) if all(is_selected(pod, node) for node in self.k3s_nodes.values()))
        free = ((key, {"spec": {**pod["spec"], "nodeSelector": {}, "affinity": {}}}) for key, pod in pods)  # Talos has other labels for roles
        nodes = self.talos_nodes
        on_talos = [Pod(key, _common(requests_of(pod)), _allowed(pod, nodes.items()), repelled=_repelled(pod, nodes)) for key, pod in free]
        return AppNeeds([*self._on_k3s(workloads)], on_talos)

    # ---- apps ----

    @cached_property
    def apps(self) -> Mapping[str, AppNeeds]:
        """Those with a workload on K3s."""
        data, mounts = grouped(self._data()), list_mounts(self.assignment, self.plan)
        copied = grouped((mount.apps[0], mount) for mount in mounts if mount.apps and mount.way in (COPY, EXPORT, REPLICATE))
        apps = (app for app in self.plan.apps.values() if self.assignment.apps[app.name].workloads)
        return {app.name: self._app(app, data.get(app.name, []), copied.get(app.name, [])) for app in apps}

    @cached_property
    def may_lack_pods_on_k3s(self) -> bool:
        """Whether one machine of K3s could not take all Pods with all relays."""
        pods = sum(len(app.on_k3s) + app.relays + app.copies for app in (self.others, *self.apps.values()))
        return any(pods >= free.get("pods", pods + 1) for free in self.k3s.values())

    def _app(self, app: App, data: Sequence[Data], copied: Sequence[Mount]) -> AppNeeds:
        if app.name in self.moved:
            return AppNeeds((), (), data)
        needs = AppNeeds([*self._on_k3s(self.assignment.apps[app.name].workloads)], [*self._on_talos(app, copied, data)], data)
        if app.name in self.prepared or self.plan.moves_at_once:
            return needs
        try:
            workloads = read_workloads(app, self.assignment)
            relays = read_relays(workloads, self.assignment)
            databases = {database.member for database in read_databases(app, workloads)}
        except Blocked:  # the checks of the app say why
            return needs
        databases |= {workload.name for workload in workloads if workload.kind == POSTGRES_CLUSTER}
        stand_in = len(relays) if app.called and not app.installed and not self.prepared else 0
        pods = sum(relay.replicas for relay in relays)
        return needs._replace(relays=pods, single_relays=len(relays), stand_in=stand_in, copies=len(copied), databases=databases)

    def _on_talos(self, app: App, copied: Sequence[Mount], data: Sequence[Data]) -> Iterator[Pod]:
        """A copy takes room on the machine of the first Pod that mounts it. A workload without a Pod still needs a machine."""
        local = (mount for mount in copied if getattr(app.volumes.get(mount.name), "storage_class", "") in ("", "local-path", "longhorn"))
        sizes = {mount.name: self.sizes.get(mount.name, quantity(mount.size) * self.counts_claims) for mount in local}
        sizes |= dict.fromkeys(self.longhorn.apart_from_talos, 0.0)
        on_disks = [found for found in data if ways.way_of_folder(found.name, app.volumes) == ways.DISK]
        exported = (mount.name for mount in copied if mount.way == EXPORT and mount.storage not in (NFS, SMB))
        restored = {name for name in exported if getattr(app.volumes.get(name), "storage_class", "") in ("", "local-path")}
        for workload in self.assignment.apps[app.name].workloads:
            pods = self._pods_of(workload)
            for pod in (self._for_talos(app.name, workload, pod) for pod in pods or self._templates(workload)):
                mounted = _mounts(workload, pod)
                requests = {**(requests_of(pod) if pods else {}), DISK: sum(sizes.pop(name, 0.0) for name in mounted)}
                with_disks = (machine for found in on_disks if found.name in mounted for machine in found.machines)
                machines = _allowed(pod, self.talos_nodes.items())
                if gets_disks := [{name} for old in with_disks if (name := old if self.plan.moves_at_once else self.plan.node_names.get(old))]:
                    placed = Pod(workload, requests, machines.intersection(*gets_disks))
                elif app.usb or (app.while_stopped and has_portable_device(pod["spec"], self.assignment.index.entries(workload.namespace))):
                    # A person brings its device to a machine, which gets the labels with it, but not another name.
                    placed = Pod(workload, _common(requests), frozenset(app.usb[:1] or named_nodes(pod["spec"]) or self.talos_nodes))
                else:
                    placed = Pod(workload, requests, machines, is_apart=_avoids_its_like(pod))
                placed = self._with_images(placed._replace(mounts=mounted), pod, self.talos_nodes)
                yield self._at_its_volumes(app.name, placed, pod, [found for found in data if found.name in restored and found.is_local])

    def _at_its_volumes(self, app: str, pod: Pod, manifest: Object, restored: Sequence[Data]) -> Pod:
        """A volume is restored on its own node if the Pod may run there (`data/exports/restore_nodes.py`)."""
        stays = pod.workload.kind not in BUILT_IN or opens_devices(manifest["spec"])
        on_k3s = next((min(found.machines) for found in restored if found.name in pod.mounts), "")
        possible = pod.machines.intersection(machines_at_start(self.plan, app) or self.talos_nodes) if on_k3s else frozenset()
        heirs = [name for name in heirs_of(on_k3s, self.plan.node_names, stays=stays) if name in possible]
        return pod._replace(machines=frozenset(heirs[:1]), volumes_from="" if stays else on_k3s) if heirs and len(pod.machines) > 1 else pod

    @cached_property
    def _on_machines(self) -> Sequence[Data]:
        return [*MachineData(self.assignment.index).on_machines()]

    @cached_property
    def ceph(self) -> frozenset[str]:
        """The machines with a daemon of Ceph."""
        return frozenset(machine for data in self._on_machines if data.key == CEPH for machine in data.machines)

    def _data(self) -> Iterator[tuple[str, Data]]:
        """The data that the machines of K3s keep for each app. A volume of Ceph needs its monitors too."""
        for data in self._on_machines:
            kind, _, name = f"{CLAIM} {data.name}".partition(" ") if data.key == CLAIMS else data.user.partition(" ")
            place = self.assignment.places.get(ObjectKey(kind, *name.partition("/")[::2]))
            if place is not None and data.name not in (left.rstrip("/") for left in self.plan.leave_behind.get(data.key, ())):
                yield from ((app, data._replace(machines=self.ceph) if data.is_on_ceph else data) for app in place.apps)


def _allowed(pod: Object, nodes: Iterable[tuple[str, Object]]) -> frozenset[str]:
    devices = fixed_devices(pod.get("spec") or {})
    fitting = ((name, node) for name, node in nodes if is_selected(pod, node) and all(tolerates(pod, taint) for taint in own_taints(node)))
    return frozenset(name for name, node in fitting if all(has_device(node, device) for device in devices))


def _repelled(pod: Object, nodes: Mapping[str, Object]) -> frozenset[str]:
    tainted = (name for name, node in nodes.items() if not all(tolerates(pod, taint) for taint in own_taints(node)))
    return _allowed(pod, ((name, {**nodes[name], "spec": {}}) for name in tainted))


def _mounts(workload: ObjectKey, pod: Object) -> tuple[str, ...]:
    return (*(f"{workload.namespace}/{claim}" for claim in claims_of(pod)), *data_folders(pod["spec"]))


def _common(requests: Resources) -> Resources:
    return {key: amount for key, amount in requests.items() if key in (*COMMON, DISK)}


def _avoids_its_like(pod: Object) -> bool:
    terms = value_at(pod, "spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution") or ()
    return any(term.get("topologyKey") == HOSTNAME and selects_labels(term.get("labelSelector"), ObjectMeta(pod).labels) for term in terms)
