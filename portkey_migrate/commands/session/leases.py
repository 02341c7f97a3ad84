"""Holds the Lease of each cluster for one command, so that operators with different folders exclude each other (docs/decisions/0110).

A Lease is taken when its cluster is first used, renewed by a thread, and released at the end. As in the leader election of client-go, the holder
relies on its last renewal until a deadline, so the check before a change sends no request. A Lease cannot stop a request that is on its way: the
version on each write does that.
"""

import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import TYPE_CHECKING

from portkey_migrate.commands.session.end_of_k3s import is_finished
from portkey_migrate.commands.session.other_migrations import (
    RESTORE,
    described,
    kubes_of,
    refuse_objects_of_others,
    refuse_other_journal,
    refuse_running_command,
)
from portkey_migrate.core.errors import (
    Conflict,
    LeaseLost,
    Locked,
    MigrateError,
    NoReply,
    NotRestored,
    OlderJournal,
    SendError,
    SendRefused,
    Unreachable,
)
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.journal import outages, state_files
from portkey_migrate.journal.rows import Transition, recorded_method
from portkey_migrate.journal.stored_texts import Purpose
from portkey_migrate.moves import kinds
from portkey_migrate.moves.kinds import last_server
from portkey_migrate.moves.subjects.waiting import holding
from portkey_migrate.systems.kube.journal_secrets import JournalSecrets
from portkey_migrate.systems.kube.lease import DURATION, Lease, LeaseApi

if TYPE_CHECKING:
    from portkey_migrate.core.events import EventHandler
    from portkey_migrate.core.ports import Ports
    from portkey_migrate.journal.writer import Journal
    from portkey_migrate.moves.control.clusters import Connected
    from portkey_migrate.systems.kube.api import Kube

RENEW_INTERVAL = 10.0
RENEW_DEADLINE = 35.0  # seconds after a renewal in which no other operator can have the Lease, with a margin to its duration
_FORBIDDEN = "lease-is-forbidden"  # the topic of a warning
_TRIES = 3


def is_under_way(journal: Journal) -> bool:
    """Whether the clusters have changes that only this journal can complete or undo. If not, another migration can begin."""
    if not journal.position().attempts or is_finished(journal):
        return False
    for subject in journal.subjects():
        newest = next(reversed(journal.transitions(subject.id)), None)
        if newest is None or not kinds.by_name(subject.kind).has_steps:
            continue
        if recorded_method(newest, at_first=subject.state == kinds.lifecycle(subject.kind, newest.method).first):
            return True
    return False


@dataclass
class _Cluster:
    """What this command knows about the Lease of one cluster."""

    api: LeaseApi
    written: Lease | None = None  # as this command wrote it last
    renewed: tuple[float, datetime] | None = None  # before that request was sent, by both clocks: the monotonic one stops while a laptop sleeps
    is_forbidden: bool = False
    silence: str = ""  # why the last request got no reply
    turn: threading.Lock = field(default_factory=threading.Lock)


@dataclass
class Leases:
    """The Leases of one command."""

    plan: str  # its name
    journal: Journal
    ports: Ports
    say: EventHandler
    command: Callable[[], str]
    rolls_back: bool = False

    def __post_init__(self) -> None:
        self._connected: Connected | None = None
        self._clusters: dict[str, _Cluster] = {}
        self._lost: Locked | None = None
        self._has_warned = False
        self._turn = threading.Lock()
        ids = self.ports.ids
        self._folder, self._operator = self.journal.folder_id(), f"{ids.who()}@{ids.host()} (pid {ids.pid()})"

    @property
    def has_looked(self) -> bool:
        """Whether this command has used the clusters."""
        return self._connected is not None

    @contextmanager
    def kept(self) -> Iterator[None]:
        """Renews the Leases in the background, and releases them at the end."""
        try:
            with self.ports.tasks.repeating(self._renew_all, RENEW_INTERVAL):
                yield
        finally:
            self._release_all()

    def hold(self, connected: Connected) -> None:
        """Takes the Lease of each pinned cluster that answers, unless this command has it. Raises `Locked`."""
        self._connected = connected
        if self._lost is not None:
            raise self._lost
        kubes = self._pinned(connected)
        if kubes != {side: cluster.api.kube for side, cluster in self._clusters.items()}:
            with holding(self._turn, self.ports.clock):
                self._follow(kubes)

    def check(self, system: str) -> None:
        """Raises `Locked` unless this command may change `system` now. It sends a request only if the renewals have fallen behind."""
        if self._connected is not None:
            self.hold(self._connected)
        clusters = {side: cluster for side, cluster in self._clusters.items() if not cluster.is_forbidden}
        # Whoever takes over needs each Lease that answers, so for other systems than the clusters any Lease is enough.
        needed = [clusters[system]] if system in clusters else [*clusters.values()]
        for cluster in needed:
            if not any(map(self._is_fresh, needed)):
                with holding(cluster.turn, self.ports.clock):
                    self._renew(cluster)
        if self._lost is not None:
            raise self._lost
        # A change of a silent cluster fails by itself, or is stopped by its version. Proxmox, Ceph and the machines would accept it.
        if system not in CLUSTERS and needed and not any(map(self._is_fresh, needed)) and not self._must_go_on():
            raise Unreachable("no Lease can be renewed, so another operator may have taken over", why=needed[0].silence, hint="migrate doctor")

    def _must_go_on(self) -> bool:
        """Whether waiting for a cluster would keep users down, or K3s is meant to be silent."""
        moves = self.journal.open_transitions()
        is_urgent = any(move.direction == "back" or outages.is_down(self.journal.transitions(move.subject)) for move in moves)
        return self.rolls_back or is_urgent or bool(last_server(self.journal))

    def take_over(self, connected: Connected) -> None:
        """Makes this journal the one of the migration, although the Leases know a newer copy. For a journal that was restored."""
        self._connected = connected
        clusters = [_Cluster(LeaseApi(kube, self.ports.clock)) for kube in self._pinned(connected).values()]
        found = self._read_all(clusters)
        if (left := max((lease.seconds_left for _, lease in found if self._is_of_another_folder(lease) and lease.is_live), default=0.0)) > 0:
            self.say({"event": "note", "text": f"Another command holds the Lease. Waiting {left + 1:.0f} s to see whether it still runs"})
            self.ports.clock.sleep(min(left, DURATION) + 1)
            found = self._read_all(clusters)
        for cluster, lease in found:
            if lease.journal != self.journal.lineage:
                refuse_other_journal(cluster.api.kube, lease, self.journal)
            if self._is_of_another_folder(lease):
                refuse_running_command(cluster.api.kube, lease)
        self._outrank(found, "Take over the migration with the restored journal?")
        self.hold(connected)

    def _refuse_newer_copy(self) -> None:
        """A Lease lags behind the copy of a command that has died. After a takeover, this journal would replace that copy."""
        for side, kube in self._pinned(self._connected).items() if self._connected is not None else ():
            with suppress(SendError):
                stored = JournalSecrets(kube).read()
                if stored is not None and stored.lineage == self.journal.lineage and stored.position > self.journal.position():
                    raise OlderJournal(f"this journal is older than its copy on {CLUSTERS[side]}", hint=RESTORE)

    def _outrank(self, found: list[tuple[_Cluster, Lease]], question: str, *, lags: bool = False) -> None:
        """The Leases come first, at the versions from before the question: a takeover that only the journal knew would outrank later work."""
        self._refuse_newer_copy()
        if abandoned := [(cluster, lease) for cluster, lease in found if lease.is_held and self._is_of_another_folder(lease)]:
            self._confirm_takeover(*abandoned[0], question)
        if lags:
            self.journal.mark_as_lagging()
        own = self.journal.position()
        position = own._replace(takeovers=1 + max([own.takeovers, *(lease.position[0] for _, lease in found)]))
        for cluster, lease in found:
            try:
                cluster.api.write(replace(self._own(lease.version), position=position, is_held=False))
            except SendError as error:
                why = f"Another command has used it meanwhile, or it cannot be written ({error})"
                raise Locked(f"the Lease on {CLUSTERS[cluster.api.kube.side]} was not taken over", why=why, hint=RESTORE) from None
        self.journal.record_takeover(position.takeovers)

    # ---- taking ----

    def _pinned(self, connected: Connected) -> dict[str, Kube]:
        pins = self.journal.pins()
        return {side: kube for side, kube in kubes_of(connected).items() if side in pins}

    def _follow(self, kubes: Mapping[str, Kube]) -> None:
        """Forgets the clusters that have ended, and takes the Leases of new ones. None is written if another one refuses."""
        known = {side: cluster for side, cluster in self._clusters.items() if kubes.get(side) is cluster.api.kube}
        new = {side: _Cluster(LeaseApi(kube, self.ports.clock)) for side, kube in kubes.items() if side not in known}
        self._clusters = known
        found = {side: self._read_after_outage(cluster) for side, cluster in new.items()}
        for side, cluster in new.items():
            self._refuse(cluster, found[side])
        if not known and not any(found.values()):
            self._refuse_ended_migration([side for side, cluster in new.items() if not (cluster.silence or cluster.is_forbidden)])
        refuse_objects_of_others([cluster.api.kube for cluster in new.values() if not cluster.silence], self.journal)
        for side, cluster in new.items():
            if not (cluster.silence or cluster.is_forbidden):
                self._take(cluster, found[side])
            self._clusters = {**self._clusters, side: cluster}
        self._report_missing(new)
        leased = {self.journal.pins()[side].uid for side, cluster in self._clusters.items() if cluster.written is not None}
        state_files.save_leased_clusters(self.journal.state, state_files.load_leased_clusters(self.journal.state) | leased)

    def _refuse_ended_migration(self, sides: list[str]) -> None:
        """For clusters without a Lease. A snapshot of K3s can be older than its Lease, so a journal that has restored one is not refused."""
        leased, pins = state_files.load_leased_clusters(self.journal.state), self.journal.pins()
        lacking = [CLUSTERS[side] for side in sides if pins[side].uid in leased]
        if not lacking or not is_under_way(self.journal) or self._restores():
            return
        why = (
            f"Its Lease is gone from {' and '.join(lacking)}, as after `migrate finish` or `migrate rollback all` in another directory. "
            f"Only if you have deleted the Lease or restored etcd yourself, delete state/{state_files.LEASES_FILE}"
        )
        raise OlderJournal("the migration was ended from another directory", why=why, hint=Hint("migrate status", "in that directory"))

    def _restores(self) -> list[Transition]:
        """The transitions that have restored K3s from snapshots."""
        return [move for task in self.journal.subjects() for move in self.journal.transitions(task.id) if move.purpose is Purpose.RESTORES]

    def _read(self, cluster: _Cluster) -> Lease | None:
        """None also if it cannot be read. `cluster` says why then."""
        for _ in range(_TRIES):
            began = self.ports.clock.monotonic()
            try:
                found = cluster.api.read()
            except SendRefused:
                cluster.is_forbidden = True
                return None
            except SendError as error:
                cluster.silence = str(error)
                if self.ports.clock.monotonic() - began > 1:
                    return None  # a second time-out would only lengthen a downtime
            else:
                cluster.silence = ""
                return found
        return None

    def _read_after_outage(self, cluster: _Cluster) -> Lease | None:
        """Raises `Unreachable` for an outage that lasts, because the Lease may refuse this journal."""
        found = self._read(cluster)
        if not (cluster.silence and cluster.api.kube.has_answered) or self._must_go_on():
            return found
        cluster.api.kube.require_answer()
        return self._read(cluster)

    def _read_all(self, clusters: list[_Cluster]) -> list[tuple[_Cluster, Lease]]:
        return [(cluster, lease) for cluster in clusters if (lease := self._read(cluster)) is not None]

    def _refuse(self, cluster: _Cluster, found: Lease | None) -> None:
        if found is None:
            return
        if found.journal != self.journal.lineage or self._is_of_another_folder(found):
            refuse_running_command(cluster.api.kube, found)
        refuse_other_journal(cluster.api.kube, found, self.journal)

    def _is_of_another_folder(self, lease: Lease) -> bool:
        """A Lease of this folder is free whatever it says: this command has the folder's lock, so the one that wrote it has ended."""
        return lease.folder != self._folder

    def _is_abandoned(self, lease: Lease) -> bool:
        """Whether a command of another folder has died with it, and no takeover has followed."""
        if not (lease.is_held and self._is_of_another_folder(lease) and lease.position[0] >= self.journal.position().takeovers):
            return False
        # A snapshot of K3s has the Lease of the command that took it.
        return not any(lease.renewed is not None and lease.renewed < move.begun for move in self._restores())

    def _take(self, cluster: _Cluster, found: Lease | None) -> None:
        for _ in range(_TRIES):
            if found is not None and self._is_abandoned(found):
                self._outrank([(cluster, found)], "This journal may lack its last changes. Take over the migration?", lags=True)
                safe = "This journal has taken the migration over. No app was changed."
                raise NotRestored("the journal has to be compared with the clusters", why="it may lack the last changes", safe=safe, hint=RESTORE)
            if self._write(cluster, found.version if found is not None else ""):
                return
            found = self._read(cluster)
            if cluster.silence or cluster.is_forbidden:
                return
            self._refuse(cluster, found)
        cluster.silence = f"{_TRIES} attempts to write it have failed"

    def _confirm_takeover(self, cluster: _Cluster, lease: Lease, question: str) -> None:
        facts, operator = f"{described(lease, CLUSTERS[cluster.api.kube.side])}, and did not release it", self.ports.operator
        if not (operator.can_answer(severe=True, name=self.plan) and operator.confirm_typed(f"{facts}. {question}", self.plan)):
            hint = Hint(f"migrate {self.command()} --confirm {self.plan}", "takes over")
            why = f"{facts}. If that computer still works, continue there"
            safe = "No cluster was changed. Nothing can be moved from this directory until you take over."
            raise Locked("the Lease of another operator has expired, and was not taken over", why=why, safe=safe, hint=hint)

    def _write(self, cluster: _Cluster, version: str) -> bool:
        """False: the Lease has to be read again."""
        began = self.ports.clock.monotonic(), self.ports.clock.now()
        try:
            cluster.written, cluster.renewed, cluster.silence = cluster.api.write(self._own(version)), began, ""
        except SendRefused:
            cluster.is_forbidden = True
        except Conflict, NoReply:
            return False
        return True

    def _own(self, version: str) -> Lease:
        return Lease(self.plan, self.journal.lineage, self.journal.position(), self._folder, self._operator, self.command(), version=version)

    def _report_missing(self, new: Mapping[str, _Cluster]) -> None:
        """Only a command that would begin something with no Lease at all is refused."""
        forbidden = [CLUSTERS[side] for side, cluster in new.items() if cluster.is_forbidden]
        if forbidden and not self._has_warned:
            self._has_warned = True
            text = f"the role of `migrate` may not hold a Lease on {' and '.join(forbidden)}, so a second operator may not be noticed"
            self.say({"event": "note", "text": f"Warning: {text}. `migrate roles` prints the rules", "topic": _FORBIDDEN})
        elif not self._has_warned and self._clusters and all(cluster.written is not None for cluster in self._clusters.values()):
            self.journal.close_warning("", _FORBIDDEN)
        for side, cluster in new.items():
            if not cluster.silence:
                continue
            if all(other.silence for other in self._clusters.values()) and not (self.rolls_back or self.journal.open_transitions()):
                self._clusters = {}
                raise Unreachable(f"the Lease on {CLUSTERS[side]} cannot be taken", why=cluster.silence, hint="migrate doctor")
            self.say({"event": "note", "text": f"Continuing without the Lease on {CLUSTERS[side]}, which does not answer ({cluster.silence})"})

    # ---- keeping ----

    def _is_fresh(self, cluster: _Cluster) -> bool:
        if cluster.renewed is None:
            return False
        (monotonic, now), clock = cluster.renewed, self.ports.clock
        return max(clock.monotonic() - monotonic, (clock.now() - now).total_seconds()) < RENEW_DEADLINE

    def _renew_all(self) -> None:
        for cluster in self._clusters.values():
            with suppress(MigrateError), cluster.turn:  # the thread that makes the changes meets the same error
                try:
                    self._renew(cluster)
                finally:
                    cluster.api.kube.close()

    def _renew(self, cluster: _Cluster) -> None:
        """Sets `_lost` if another operator has had the Lease meanwhile. A cluster that does not answer is asked again later."""
        if self._lost is not None or cluster.is_forbidden or (cluster.written is not None and self._write(cluster, cluster.written.version)):
            return
        found, name = self._read(cluster), CLUSTERS[cluster.api.kube.side]
        if cluster.silence or cluster.is_forbidden:
            return
        if found is None and cluster.written is not None and not (self.rolls_back or self._is_fresh(cluster)):
            self._lose(f"The Lease on {name} had expired, and somebody has deleted it")
        elif found is not None and not self._is_free(found):
            self._lose(described(found, name))
        else:
            self._write(cluster, found.version if found is not None else "")

    def _is_free(self, lease: Lease) -> bool:
        is_taken = self._is_abandoned(lease) or (lease.is_live and self._is_of_another_folder(lease))
        return lease.journal == self.journal.lineage and lease.position <= self.journal.position() and not is_taken

    def _lose(self, why: str) -> None:
        safe = "Completed steps are recorded, and no change was sent after this was noticed."
        self._lost = LeaseLost("this command has lost its Lease", why=why, safe=safe, hint=Hint(RESTORE, "to take the migration back"))

    def _release_all(self) -> None:
        """A Lease that stays held does no harm: it expires, and this folder can take it at once. K3s is last, because it is taken first."""
        for side, cluster in reversed(self._clusters.items()):
            with suppress(MigrateError, SendError):
                if cluster.silence and side == "target" and is_finished(self.journal):
                    self._renew(cluster)  # `finish` can restart its API servers, and no later command would delete the Lease
                if cluster.written is None or cluster.silence or self._lost is not None or side not in self.journal.pins():
                    continue
                if not is_under_way(self.journal):
                    with suppress(SendRefused):
                        state_files.save_leased_clusters(
                            self.journal.state, state_files.load_leased_clusters(self.journal.state) - {self.journal.pins()[side].uid}
                        )
                        cluster.api.delete(cluster.written)
                        continue
                cluster.api.write(replace(self._own(cluster.written.version), is_held=False))
