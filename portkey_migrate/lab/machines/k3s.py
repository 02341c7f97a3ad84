"""A machine with K3s: a server with SQLite or an etcd member, or an agent. Its disk decides what it does after a boot.

`disk.content` holds what matters of it:

    enabled     whether systemd starts K3s at boot
    config      /etc/rancher/k3s/config.yaml: `cluster-init` or `server`; none for a first server with SQLite
    role        server or agent
    unit        the name of its systemd unit, if it is not that of K3s' installer
    uid         the id of the user as whom ssh logs in, if it is not root
    node        what the node reports: ip, cpu, memory, labels, resources
    database    `{kind: sqlite}`, `{kind: etcd, member: ID, snapshots: …}` or None; `tombstone` says that the member was removed
    aside       databases that were moved aside, by the end of their folder's name
    timers      timers that install updates, and whether they are on
    data        data of Pods that is only on this disk

`machine.processes` holds the number of the K3s process, whether it is `ready`, `failed` or waits for a `restart`, and `no-restart`.

Reproduces facts/k3s#servers-and-their-database, facts/k3s#removing-a-server, facts/k3s#containers-outlive-the-service,
facts/simplifications#machines, facts/etcd#restored-members and facts/etcd#removing-a-member.
"""

import copy
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, key_of, updated_conditions
from portkey_migrate.lab.machines.etcd import NOT_FOUND, TIMED_OUT, Cluster, EtcdError, Member
from portkey_migrate.lab.machines.machine import Disk, Machine, Machines
from portkey_migrate.lab.machines.nodes import register, start_kubelet, stop_kubelet
from portkey_migrate.lab.objects.store import Object, Writer, timestamp
from portkey_migrate.lab.storage.folders import Folder
from portkey_migrate.lab.storage.records import Records
from portkey_migrate.lab.world import Simulation

Content = dict[str, Any]
NAME = "k3s"
CLUSTER = "source"
#: Finalizer with which K3s removes the member before the Node disappears.
FINALIZER = "wrangler.cattle.io/managed-etcd-controller"
ETCD = "etcd.k3s.cattle.io/"
VOTER = {"type": "EtcdIsVoter", "status": "True", "reason": "MemberNotLearner", "message": "Node is a voting member of the etcd cluster"}
_RESTART_AFTER = 5.0  # seconds (RestartSec of the service)
_LEARNERS_EVERY = 15.0  # seconds between two looks at learners
_WAITS_FOR_QUORUM = 15.0  # seconds between two looks of a server that starts
_GIVES_UP_AFTER = 30.0  # seconds after which a server without its member ends: its leases have run out
_LEADER_GIVES_UP_AFTER = 12.0  # the same for the server that leads K3s' controllers
_NEW_LEADER_AFTER = 15.0  # seconds after which another server leads them


class K3sServices:
    """The part `k3s` of the simulation: the K3s processes of all machines. A process is known by its number, so that old events do not reach it."""

    leader = ""  # the server that leads K3s' controllers (for scenarios); "": one that is not removed

    def __init__(self, world: Simulation) -> None:
        self.world = world
        self.started = 0
        self.restored_to = 0.0  # the time of the snapshot whose database the cluster has got
        self.second_clusters: list[str] = []  # servers that founded a cluster of their own beside the existing one
        self.broken: set[str] = set()  # machines on which every start fails (for scenarios)

    # ---- the service ----

    def start(self, name: str) -> None:
        """Starts the process. It takes a while until the node reports."""
        machine, content = self._machine(name)
        if NAME in machine.processes:
            return
        start_with_restored_database(self.world, machine)
        self.started += 1
        machine.processes[NAME] = self.started
        machine.processes.pop("restart", None)
        machine.processes.pop("failed", None)
        if content.pop("tombstone", False):
            content["aside"][f"old-{int(self.world.now)}"], content["database"] = content["database"], None
        next_step = self.ready
        database: Content = content["database"] or {}
        if "founded" in database:
            return  # it stays in its own cluster
        if content["role"] == "server" and not database:
            next_step = self.join if "server" in content["config"] else self.found
        elif "member" in database:
            try:
                self._etcd.start(self.world.now, database["member"])
            except EtcdError:
                content["tombstone"] = True
                next_step = self.fail
            self.world.control_planes.update(CLUSTER)
        self._later(self.world.latency("k3s-start", name), self.fail if name in self.broken else next_step, name)

    def stop(self, name: str, *, clean: bool = True) -> None:
        """Ends the process. The containers that it started continue."""
        machine, content = self._machine(name)
        for state in ("restart", "ready", "failed"):
            machine.processes.pop(state, None)
        if machine.processes.pop(NAME, None) is not None:
            self.end_process(name, content, clean=clean)

    def is_active(self, name: str) -> bool:
        return NAME in self.world.machines.machines[name].processes

    def end_process(self, name: str, content: Content, *, clean: bool) -> None:
        """What the end of the K3s process of a machine means for its cluster."""
        servers = self.world.control_planes.servers.setdefault(CLUSTER, set())
        is_last = servers == {name}
        servers.discard(name)
        member = (content["database"] or {}).get("member", "")
        if member:
            self._etcd.stop(self.world.now, member, clean=clean)
        stop_kubelet(self.world, CLUSTER, name)
        self.world.control_planes.update(CLUSTER, planned=clean and (is_last or not self._serves_users()))

    def _serves_users(self) -> bool:
        """Whether somebody gets an answer from K3s. When all apps were stopped, its API may end too."""
        users = self.world.environment.users
        return any(series and series[-1].answered_by == CLUSTER for series in users.series.values())

    # ---- events ----

    def ready(self, name: str) -> None:
        """A server waits for the quorum and until its member may vote. Then the node reports."""
        machine, content = self._machine(name)
        if content["role"] == "server":
            member = (content["database"] or {}).get("member", "")
            if member and not (self._etcd.accepts_writes(self.world.now) and member in self._etcd.members and not self._etcd.members[member].learner):
                self._later(_WAITS_FOR_QUORUM, self.ready, name)
                return
            self.world.control_planes.servers.setdefault(CLUSTER, set()).add(name)
            self.world.control_planes.update(CLUSTER)
        elif not self.world.control_planes.accepts_writes(CLUSTER):
            self._later(_WAITS_FOR_QUORUM, self.ready, name)
            return
        machine.processes["ready"] = True
        self.register(name)
        start_kubelet(self.world, CLUSTER, name)

    def join(self, name: str) -> None:
        """Adds this server's new member through the server that its configuration names. It fails as long as that is impossible."""
        machine, content = self._machine(name)
        through = self.world.machines.at(urlsplit(content["config"]["server"]).hostname or "")
        taken = any(_node_of(one.name) == name for one in self._etcd.members.values())  # "duplicate node name found"
        if through is None or through.name not in self.world.control_planes.servers.get(CLUSTER, ()) or taken:
            self.fail(name)
            return
        member_name = f"{name}-{self.world.rng('k3s/members').getrandbits(32):08x}"
        try:
            member = self._etcd.add(self.world.now, member_name, f"https://{machine.address}:2380")
        except EtcdError:
            self.fail(name)
            return
        self._etcd.start(self.world.now, member.id)
        content["database"] = {"kind": "etcd", "member": member.id}
        self._later(_LEARNERS_EVERY, self.promote, name)

    def promote(self, name: str) -> None:
        """The leader looks for learners from time to time."""
        _, content = self._machine(name)
        try:
            self._etcd.promote(self.world.now, content["database"]["member"])
        except EtcdError:
            self._later(_LEARNERS_EVERY, self.promote, name)
            return
        self.world.control_planes.update(CLUSTER)
        self.ready(name)

    def found(self, name: str) -> None:
        """Without a database and without `server`, a server founds a new cluster. Its node is then missing in the old one."""
        _, content = self._machine(name)
        content["database"] = {"kind": "etcd", "founded": self.world.now}
        self.second_clusters.append(name)

    def fail(self, name: str) -> None:
        """The process ends with an error. systemd starts it again, unless it was told not to."""
        machine, content = self._machine(name)
        number = machine.processes.pop(NAME)
        machine.processes.pop("ready", None)
        self.end_process(name, content, clean=False)
        if machine.processes.get("no-restart"):
            machine.processes["failed"] = True
        else:
            machine.processes["restart"] = number
            self.world.schedule(self.world.now + _RESTART_AFTER, self.restart, name, number)

    def restart(self, name: str, number: int) -> None:
        machine, _ = self._machine(name)
        if machine.processes.get("restart") == number:
            self.start(name)

    def member_removed(self, member: str) -> None:
        """The member's etcd has ended. K3s notes that in a file, and ends when its leases have run out."""
        for name, machine in self.world.machines.machines.items():
            disk = Machines.system_disk(machine)
            if machine.running == NAME and disk is not None and (disk.content["database"] or {}).get("member") == member:
                disk.content["tombstone"] = True
                self.world.control_planes.servers.get(CLUSTER, set()).discard(name)
                self._later(_LEADER_GIVES_UP_AFTER if name == self.leader else _GIVES_UP_AFTER, self.fail, name)

    # ---- the node ----

    def register(self, name: str, by: Writer | None = None) -> None:
        """Creates the Node if it is missing, and writes the name of its etcd member."""
        _, content = self._machine(name)
        member = self._etcd.members.get((content["database"] or {}).get("member", "")) if CLUSTER in self.world.control_planes.etcd else None
        labels, annotations = {}, {}
        if content["role"] == "server":
            labels = {"node-role.kubernetes.io/control-plane": "true", "node-role.kubernetes.io/master": "true"}
        if member is not None:
            labels["node-role.kubernetes.io/etcd"] = "true"
            annotations = {f"{ETCD}node-name": member.name, f"{ETCD}node-address": content["node"]["ip"]}
        finalizers = {"finalizers": [FINALIZER]} if member is not None else {}
        by = by or Writer("k3s")
        node = register(self.world, CLUSTER, name, content["node"], {"labels": labels, "annotations": annotations, **finalizers}, by)
        if member is not None:
            conditions = updated_conditions(node, VOTER, time=timestamp(self.world.now))
            self.world.store.patch(CLUSTER, "Node", "", name, {"metadata": {"annotations": annotations}, "status": {"conditions": conditions}}, by)

    # ---- private ----

    @property
    def _etcd(self) -> Cluster:
        return self.world.control_planes.etcd[CLUSTER]

    def _machine(self, name: str) -> tuple[Machine, Content]:
        machine = self.world.machines.machines[name]
        disk = Machines.system_disk(machine)
        return machine, disk.content if disk is not None else {}

    def _later(self, seconds: float, event: Callable[[str], None], name: str) -> None:
        """Plans an event of the process that runs on a machine now."""
        number = self.world.machines.machines[name].processes.get(NAME, 0)
        self.world.schedule(self.world.now + seconds, self._unless_ended, event, name, number)

    def _unless_ended(self, event: Callable[[str], None], name: str, number: int) -> None:
        if self.world.machines.machines[name].processes.get(NAME) == number:
            event(name)


def _node_of(member: str) -> str:
    """The node of a member: the name without the random end."""
    return member.rpartition("-")[0]


# ---- snapshots ----
# What the snapshot of a VM keeps of K3s: the database of a server, and the volumes on its disk.

#: The key of a disk's content for a database that was restored, until K3s starts with it.
_RESTORED = "restored"


class SavedK3s(NamedTuple):
    at: float
    objects: dict[str, dict[tuple[str, str], Any]]  # by kind; the store never changes an object, so they are shared with it
    members: dict[str, Member]
    volumes: dict[str, tuple[str, Records]]  # NODE:PATH → its claim and its content


def save_to_snapshot(world: Simulation, machine: Machine) -> SavedK3s | None:
    """None for a machine that does not run K3s."""
    if machine.running != "k3s":
        return None
    etcd = world.control_planes.etcd.get(CLUSTER)
    volumes = {name: (claim, world.nfs.content(world, name)) for name, claim in world.folders.items.items() if name.startswith(f"{machine.name}:")}
    objects = {kind: dict(shelf) for kind, shelf in world.store.objects[CLUSTER].items() if shelf}
    return SavedK3s(world.now, objects, copy.deepcopy(etcd.members) if etcd is not None else {}, volumes)


def restore_disk(world: Simulation, machine: Machine, saved: SavedK3s) -> None:
    disk: Disk = next(disk for disk in machine.disks.values() if disk.system == "k3s")
    if disk.content["role"] == "server":
        disk.content[_RESTORED] = saved
    for name, (claim, content) in saved.volumes.items():
        world.folders.items[name] = claim
        folder = world.nfs.folders.setdefault(name, Folder(name))
        folder.base, folder.since = content, world.now


def start_with_restored_database(world: Simulation, machine: Machine) -> None:
    """The newest database of the first quorum decides what the cluster has. A server that starts later with a newer one fails."""
    disk = Machines.system_disk(machine)
    saved: SavedK3s | None = disk.content.pop(_RESTORED, None) if disk is not None else None
    if saved is None:
        return
    etcd = world.control_planes.etcd.get(CLUSTER)
    running = {member.id: member.up_since for member in etcd.members.values() if member.up_since is not None} if etcd is not None else {}
    if running and saved.at <= world.k3s.restored_to:
        return
    if etcd is not None and etcd.has_quorum:
        world.k3s.broken.add(machine.name)
        return
    world.k3s.restored_to = saved.at
    world.store.restore(CLUSTER, saved.objects, Writer("restore"))
    if etcd is not None:
        etcd.members, etcd.leader = copy.deepcopy(saved.members), ""
        etcd.removed -= saved.members.keys()
        for member in etcd.members.values():
            member.up_since = running.get(member.id)


# ---- removal of members ----
# K3s' controller for etcd members: it removes the member of a Node that is deleted, or that has the annotation for it.
# A finalizer keeps the Node until its member is gone. A removal that fails is tried again. The name of a removed member outlasts a new join, and then
# prevents one removal.

_REMOVAL_TIMEOUT = 60.0  # seconds that K3s waits for etcd
_LONGEST_PAUSE = 1000.0  # seconds between two attempts
_NODE_NAME, _REMOVE, _REMOVED_NAME = f"{ETCD}node-name", f"{ETCD}remove", f"{ETCD}removed-node-name"


@dataclass
class EtcdMembers(Controller):
    name = "managed-etcd-controller"
    kinds = frozenset({"Node"})

    failures: dict[Key, int] = field(default_factory=dict)
    stuck: bool = False  # it removes nothing (for scenarios)

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if new is not None and (old is None or old["metadata"] != new["metadata"]):
            yield key_of(new), 0.1

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        node = self.get(world, "Node", *key)
        if node is None or "node-role.kubernetes.io/etcd" not in node["metadata"].get("labels", {}):
            self.failures.pop(key, None)
            return None
        annotations = dict(node["metadata"].get("annotations", {}))
        finalizers = node["metadata"].get("finalizers", ())
        deleted = not is_active(node) and FINALIZER in finalizers
        marked = annotations.get(_REMOVE, "").lower() == "true" and _NODE_NAME in annotations
        if self.stuck or not (deleted or marked):
            return None
        if _REMOVED_NAME not in annotations:
            pause = self._remove(world, key, annotations.get(_NODE_NAME, ""))
            if pause is not None:
                return now + pause
            if world.k3s.leader == key[1]:  # without its member, it cannot write the result
                world.k3s.leader = ""
                return now + _NEW_LEADER_AFTER
        if deleted:
            self.replace(world, {**node, "metadata": {**node["metadata"], "finalizers": [one for one in finalizers if one != FINALIZER]}})
        elif _REMOVED_NAME in annotations:
            del annotations[_REMOVE], annotations[_REMOVED_NAME]
            self.replace(world, {**node, "metadata": {**node["metadata"], "annotations": annotations}})
        else:
            del annotations[_REMOVE]
            annotations[_REMOVED_NAME] = annotations.pop(_NODE_NAME)
            annotations.pop(f"{ETCD}node-address", None)
            gone = {"type": "EtcdIsVoter", "status": "False", "reason": "NotAMember", "message": "Node is not a member of the etcd cluster"}
            status = {**node["status"], "conditions": updated_conditions(node, gone, time=timestamp(now))}
            self.replace(world, {**node, "metadata": {**node["metadata"], "annotations": annotations}, "status": status})
        return None

    def _remove(self, world: Simulation, key: Key, member_name: str) -> float | None:
        """Removes a member. Returns the seconds until the next attempt if that failed."""
        planes = world.control_planes
        etcd = planes.etcd[self.cluster]
        member = next((one.id for one in etcd.members.values() if one.name == member_name), None)
        world.cause = _requested_by(world, self.cluster, key[1])
        error = ""
        try:
            if member is not None:
                etcd.remove(world.now, member)
        except EtcdError as refusal:
            error = str(refusal)
        planes.update(self.cluster)
        world.cause = ""
        if error in ("", NOT_FOUND):
            self.failures.pop(key, None)
            return None
        self.failures[key] = failures = self.failures.get(key, 0) + 1
        return _REMOVAL_TIMEOUT if error == TIMED_OUT else min(0.005 * 2**failures, _LONGEST_PAUSE)


def _requested_by(world: Simulation, cluster: str, node: str) -> str:
    """Who changed the Node last through the API."""
    lines = (line for line in reversed(world.store.ledger) if (line["cluster"], line["kind"], line["name"]) == (cluster, "Node", node))
    line = next((line for line in lines if line["changed"] and line["session"]), None)
    return "" if line is None else f"migrate {line['token']}".strip()
