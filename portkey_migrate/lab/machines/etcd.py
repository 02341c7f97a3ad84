"""The members of etcd, and whether the API of a cluster has their quorum.

Reproduces facts/etcd#two-members, facts/etcd#removing-a-member, facts/etcd#elections, facts/etcd#learners, facts/etcd#restored-members,
facts/etcd#without-a-quorum and facts/simplifications#machines.
"""

import random
from dataclasses import dataclass
from typing import NamedTuple

from portkey_migrate.lab.api import message
from portkey_migrate.lab.api.message import Refused, Request
from portkey_migrate.lab.calls import Call
from portkey_migrate.lab.world import Simulation

# ---- members ----
# The members of an etcd cluster: who leads, whether writes are possible, and what becomes of a changed membership.
# K3s and Talos both run it. It holds no data: the objects are in the store. `tests/servers/conformance/test_etcd_members.py` compares it
# with a real etcd.

ELECTION_TIMEOUT = 5.0  # seconds, as K3s sets it
#: A member counts as healthy after it has been connected for this long.
HEALTHY_AFTER = 5.0

UNHEALTHY = "etcdserver: unhealthy cluster"
NOT_STARTED = "etcdserver: re-configuration failed due to not enough started members"
NOT_FOUND = "etcdserver: member not found"
TIMED_OUT = "etcdserver: request timed out"
SAME_ADDRESS = "etcdserver: Peer URLs already exists"
TOO_MANY_LEARNERS = "etcdserver: too many learner members in cluster"
NOT_LEARNER = "etcdserver: can only promote a learner member"
NOT_IN_SYNC = "etcdserver: can only promote a learner member which is in sync with leader"
REMOVED = "the member has been permanently removed from the cluster"


class EtcdError(Exception):
    """A refused request. `TIMED_OUT`: the change may still take effect later."""


@dataclass
class Member:
    id: str  # as `etcdctl` prints it
    name: str
    address: str  # its peer URL
    learner: bool = False
    joined: bool = True  # whether it has ever started; the member list shows no name before that
    up_since: float | None = None  # None: its process does not run


class _Pending(NamedTuple):
    """A removal in the log of a leader that could not commit it."""

    member: str
    holder: str


class _Turn(NamedTuple):
    """The next change of leadership."""

    when: float
    elects: bool  # otherwise the leader steps down, because it has lost its quorum


class Cluster:
    """One etcd cluster. All methods take the current time."""

    def __init__(self, rng: random.Random, election_timeout: float = ELECTION_TIMEOUT) -> None:
        self.rng = rng
        self.election_timeout = election_timeout
        self.members: dict[str, Member] = {}
        self.removed: set[str] = set()
        self.expelled: list[str] = []  # members that ran when they were removed: their processes end
        self.leader = ""
        self._pending: _Pending | None = None
        self._turn: _Turn | None = None

    # ---- reads ----

    @property
    def voters(self) -> list[Member]:
        return [one for one in self.members.values() if not one.learner]

    @property
    def has_quorum(self) -> bool:
        """Whether enough members run. After an outage they still have to elect a leader."""
        running = sum(one.up_since is not None for one in self.voters)
        return running > len(self.voters) // 2

    def accepts_writes(self, now: float) -> bool:
        self.settle(now)
        return self.has_quorum and bool(self.leader)

    @property
    def next_change(self) -> float | None:
        """When the leadership changes without a request."""
        return self._turn.when if self._turn else None

    # ---- processes ----

    def bootstrap(self, now: float, name: str, address: str) -> Member:
        """A member with which a new cluster begins."""
        member = self._new_member(name, address, learner=False)
        member.up_since, self.leader = now, self.leader or member.id
        return member

    def start(self, now: float, id_: str) -> Member:
        """Starts a member's process with its data. Raises `EtcdError` if it was removed meanwhile."""
        self.settle(now)
        if id_ in self.removed:
            raise EtcdError(REMOVED)
        member = self.members[id_]
        if member.up_since is None:
            member.up_since, member.joined = now, True
            self._plan(now, fresh=True)
        return member

    def stop(self, now: float, id_: str, *, clean: bool = True) -> None:
        """Ends a member's process. A leader that is stopped cleanly hands over first."""
        self.settle(now)
        member = self.members.get(id_)
        if member is None or member.up_since is None:
            return
        if id_ == self.leader:
            others = [one for one in self.voters if one.up_since is not None and one is not member]
            self.leader = min(others, key=lambda one: (one.up_since, one.id)).id if clean and others and self.has_quorum else ""
        member.up_since = None
        self._plan(now)

    # ---- membership ----

    def add(self, now: float, name: str, address: str) -> Member:
        """Adds a learner that has not started yet."""
        self.settle(now)
        if self._healthy(now) < len(self.voters):
            raise EtcdError(UNHEALTHY)
        if not self.accepts_writes(now):
            raise EtcdError(TIMED_OUT)
        if any(one.address == address for one in self.members.values()):
            raise EtcdError(SAME_ADDRESS)
        if any(one.learner for one in self.members.values()):
            raise EtcdError(TOO_MANY_LEARNERS)
        member = self._new_member(name, address, learner=True)
        self._plan(now)
        return member

    def promote(self, now: float, id_: str) -> None:
        """Makes a learner a voting member."""
        if not self.accepts_writes(now):
            raise EtcdError(TIMED_OUT)
        member = self.members.get(id_)
        if member is None:
            raise EtcdError(NOT_FOUND)
        if not member.learner:
            raise EtcdError(NOT_LEARNER)
        if member.up_since is None:
            raise EtcdError(NOT_IN_SYNC)
        member.learner = False
        self._plan(now)

    def remove(self, now: float, id_: str) -> None:
        """Removes a member. After `TIMED_OUT`, the removal may still take effect when the others are back."""
        self.settle(now)
        member = self.members.get(id_)
        if member is None:
            raise EtcdError(NOT_FOUND)
        if not member.learner:
            self._check_removal(now, member)
        if self.accepts_writes(now):
            self._remove(now, id_)
            return
        if self.leader and self._pending is None:
            self._pending = _Pending(id_, self.leader)
        raise EtcdError(TIMED_OUT)

    def settle(self, now: float) -> None:
        """Elects or loses the leader if that is due."""
        while self._turn is not None and self._turn.when <= now:
            turn, self._turn = self._turn, None
            self.leader = ""
            if turn.elects:
                self._elect(turn.when)

    # ---- private ----

    def _new_member(self, name: str, address: str, *, learner: bool) -> Member:
        member = Member(f"{self.rng.getrandbits(64):016x}", name, address, learner, joined=not learner)
        self.members[member.id] = member
        return member

    def _healthy(self, now: float) -> int:
        """Voters to which the member that runs longest has been connected for long enough, itself included."""
        since = sorted(one.up_since for one in self.voters if one.up_since is not None)
        return bool(since) + sum(now - one > HEALTHY_AFTER for one in since[1:])

    def _check_removal(self, now: float, member: Member) -> None:
        others = [one for one in self.voters if one is not member]
        if sum(one.joined for one in others) < len(others) // 2 + 1:
            raise EtcdError(NOT_STARTED)
        if member.up_since is not None and self._healthy(now) - 1 < 1 + (len(self.voters) - 1) // 2:
            raise EtcdError(UNHEALTHY)

    def _remove(self, now: float, id_: str) -> None:
        member = self.members.pop(id_)
        self.removed.add(id_)
        if member.up_since is not None:
            self.expelled.append(id_)
        self._plan(now)

    def _plan(self, now: float, *, fresh: bool = False) -> None:
        """Decides what the leadership does after a change. `fresh`: a member has just started, which does not wait for a silent leader."""
        if self.leader not in self.members:
            self.leader = ""
        if self.has_quorum == bool(self.leader):
            self._turn = None
            if self.leader:
                self._commit(now)
            return
        if self._turn is not None and self._turn.elects == self.has_quorum:
            return
        if self.has_quorum and fresh and len(self.voters) == 1:
            self._turn = None
            self._elect(now)
            return
        low = 0.1 if fresh and self.has_quorum else 1.0
        self._turn = _Turn(now + self.election_timeout * self.rng.uniform(low, 2.0), self.has_quorum)

    def _elect(self, now: float) -> None:
        """The member with the longest log wins: the one that holds a pending removal."""
        running = [one for one in self.voters if one.up_since is not None]
        holder = self._pending.holder if self._pending else ""
        self.leader = min(running, key=lambda one: (one.id != holder, one.up_since, one.id)).id
        self._commit(now)

    def _commit(self, now: float) -> None:
        """A removal that timed out takes effect with the quorum, unless the members that have it forgot it."""
        pending, self._pending = self._pending, None
        if pending is not None and {pending.member, pending.holder} <= self.members.keys() and self.members[pending.holder].up_since is not None:
            self._remove(now, pending.member)


# ---- control planes ----
# Whether the API of each cluster answers: that needs a running server, and a quorum of etcd.
# Without a quorum, requests that need etcd wait for it and then fail, and the controllers stand still. Each such time is recorded with its cause.

#: How long etcd keeps a request without a leader: 5 s and two election timeouts.
_REQUEST_TIMEOUT = 15.0
_POLL = 0.25  # seconds between two attempts of a request that waits


@dataclass
class Outage:
    """A time during which a cluster's API accepted no writes."""

    cluster: str
    start: float
    cause: str  # `migrate TOKEN`, `scenario NAME`, or "" for anything else
    planned: bool  # the last server was stopped cleanly
    end: float | None = None


class ControlPlanes:
    """The part `control_planes` of the simulation. A cluster that is not in `servers` always answers."""

    def __init__(self, world: Simulation) -> None:
        self.world = world
        self.etcd: dict[str, Cluster] = {}  # clusters with etcd members; a single K3s server can use SQLite instead
        self.servers: dict[str, set[str]] = {}  # cluster → nodes whose API server runs
        self.outages: list[Outage] = []

    def accepts_writes(self, cluster: str) -> bool:
        etcd = self.etcd.get(cluster)
        return bool(self.servers.get(cluster, True)) and (etcd is None or etcd.accepts_writes(self.world.now))

    def update(self, cluster: str, *, planned: bool = False) -> None:
        """Must be called after each change of a server or a member. `planned`: the last server was stopped cleanly."""
        world = self.world
        if cluster in self.etcd:
            self._settle(cluster, self.etcd[cluster])
        if self.servers.get(cluster, True):
            world.refused_hosts.discard(f"{cluster}.lab")
        else:
            world.refused_hosts.add(f"{cluster}.lab")
        works = self.accepts_writes(cluster)
        if works and cluster in world.silent_clusters:
            world.end_silence(cluster)
            for outage in self.outages:
                if outage.cluster == cluster and outage.end is None:
                    outage.end = world.now
        elif not works and cluster not in world.silent_clusters:
            world.silent_clusters.add(cluster)
            self.outages.append(Outage(cluster, world.now, world.cause, planned))

    def _settle(self, cluster: str, etcd: Cluster) -> None:
        """Ends the processes of removed members, and looks again when the leadership changes."""
        etcd.settle(self.world.now)
        expelled, etcd.expelled = etcd.expelled, []
        for member in expelled:
            self.world.k3s.member_removed(member)
        if etcd.next_change is not None:
            self.world.schedule(etcd.next_change, self.update, cluster)

    def holds(self, call: Call) -> bool:
        """Whether a request to a silent cluster cannot be handled now. It is tried again later, fails, or loses its connection."""
        world = self.world
        # If its machines or its servers are off, so are their connections.
        if call.cluster not in world.hosts.values() or not self.servers.get(call.cluster, True):
            call.took_effect_at = world.now
            world.schedule_disconnect(call)
            return True
        if not _needs_etcd(call.request):
            return False
        if world.now < call.sent_at + _REQUEST_TIMEOUT:
            world.schedule(min(world.now + _POLL, call.sent_at + _REQUEST_TIMEOUT), world.take_effect, call.id)
            return True
        call.took_effect_at = world.now
        call.response = Refused(500, "", TIMED_OUT).response
        world.schedule_reply(call)
        return True


def _needs_etcd(request: Request) -> bool:
    """Discovery, watches and reads of version 0 are answered from the memory of the API server."""
    cached = request.query.get("resourceVersion") == "0" or request.query.get("watch") in ("1", "true")
    return message.target_of(request.path) is not None and not (request.method == "GET" and cached)
