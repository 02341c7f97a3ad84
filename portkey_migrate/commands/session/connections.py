"""Connects to the real systems, or to the lab. `session.py` calls it for each command, and only this module chooses between the two."""

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, NoReturn, cast

from portkey_migrate.apps.gitops.repository import Checkout
from portkey_migrate.apps.pods.helper_pods import HelperPods
from portkey_migrate.commands.session import end_of_k3s
from portkey_migrate.commands.session.prompts import Options, Prompter
from portkey_migrate.core.closed_folders import has_file
from portkey_migrate.core.cluster.context import Context, context_without_journal
from portkey_migrate.core.errors import NoKubeconfig, NoTarget, Unreachable, WrongCluster
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import Change, Plan
from portkey_migrate.core.model.talos_settings import taken_over_address
from portkey_migrate.core.model.tasks import TALOS_RUNS
from portkey_migrate.core.ports import Ports, System
from portkey_migrate.data.cloudnative_pg.system import PostgresClusters
from portkey_migrate.data.copy.copies import Copies
from portkey_migrate.data.databases.servers import Databases
from portkey_migrate.data.exports.repository import Exports
from portkey_migrate.inspection.assignment.reading import is_api_of_an_app
from portkey_migrate.journal.rows import Pin
from portkey_migrate.machines.talos import steps as talos_steps
from portkey_migrate.machines.talos.protections import NAMED_LOGIN
from portkey_migrate.moves.control.clusters import SIDES, Pins
from portkey_migrate.moves.kinds import last_server
from portkey_migrate.systems.ceph import Ceph
from portkey_migrate.systems.k3s import object_file
from portkey_migrate.systems.k3s.hosts import Hosts, over_guest_agent, over_ssh
from portkey_migrate.systems.k3s.snapshot_copies import SnapshotCopies
from portkey_migrate.systems.local.log import logged
from portkey_migrate.systems.registry import Registry
from portkey_migrate.systems.settings import KubeContext, Settings, created_context, load_settings
from portkey_migrate.systems.talos.api import KUBECONFIG, Talos
from portkey_migrate.systems.talos.private_folder import PrivateFolder
from portkey_migrate.traffic.acme import stores as acme_stores
lazy from portkey_migrate.lab.connection.client import Lab
lazy from portkey_migrate.systems.kube.api import Kube
lazy from portkey_migrate.systems.kube.exported import ExportedKube, export
lazy from portkey_migrate.systems.local.home_network import RealHomeNetwork
lazy from portkey_migrate.systems.local.real import RealClock, RealIds, RealRun, RealTasks, RealTransport
lazy from portkey_migrate.systems.proxmox.api import Proxmox

LAB = "PORTKEY_MIGRATE_LAB"  # the lab's socket, set by the operator or by a rehearsal


class Systems(dict[str, System]):
    """The connected systems by name. Those in `makers` are connected on first use."""

    def __init__(self) -> None:
        super().__init__()
        self.makers: dict[str, Callable[[], System]] = {}

    def __missing__(self, name: str) -> System:
        return self.setdefault(name, self.makers[name]())


class Unanswered:
    """A cluster that does not answer now, because its last machine is being converted, was rolled back or is off. Only what needs it fails."""

    has_ended = True  # read by `Context.sides`

    def __init__(self, kube: Kube, connect: Callable[[], System]) -> None:
        """`connect` is tried again at each call: a rollback can start the cluster. It raises `Unreachable` or `WrongCluster`."""
        self._kube, self._connect = kube, connect

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        return self._kube.manual_commands(change)

    def kubectl(self) -> Sequence[str]:
        """How `kubectl` reaches the cluster is known without it."""
        return self._kube.kubectl()

    def __getattr__(self, name: str) -> Callable[..., Any]:
        def call(*args: Any, **kwargs: Any) -> Any:
            return getattr(self._connect(), name)(*args, **kwargs)

        return call


@dataclass
class Connections:
    """The ports of one command, and its connections to the systems."""

    name: str  # real | lab:<seed>
    ports: Ports
    settings: Settings
    plan: Plan
    hmac_key: bytes = b""  # of the journal, for the comparison of Secrets
    unverified: frozenset[str] = frozenset()  # sides whose TLS certificate does not have to be verified
    journal: Any = None  # for its pins, and for whether K3s has ended. None: the command has none yet
    finishes: bool = False  # the command is `migrate finish`
    patient: bool = True  # False: one short attempt for each read of Proxmox
    talos_is_off: bool = False  # the operator says so: only what needs the target fails
    restores_k3s: bool = False  # the command stops and starts K3s: only what needs the source fails
    make_commands: Callable[[Connections], System] | None = None  # creates the system that runs the plan's commands; None: this command runs none
    close: Callable[[], None] = lambda: None  # for a command that connects again: the time of a lab stands still while a connection is idle
    _systems: Systems = field(init=False, default_factory=Systems)
    _identity: dict[str, tuple[str, str]] = field(init=False, default_factory=dict)
    _kubes: "dict[str, Kube]" = field(init=False, default_factory=dict)  # noqa: UP037 - without quotes, the class would import it
    _k3s_is_gone: bool = field(init=False, default=False)

    def __post_init__(self) -> None:
        makers = self._systems.makers
        makers["proxmox"] = lambda: _proxmox(self.settings, self.ports, patient=self.patient)
        makers["hosts"] = lambda: _hosts(self, self._systems)
        makers["databases"] = self._databases
        makers["cloudnative-pg"] = lambda: PostgresClusters(self._systems, self.ports.clock, self.ports.run, lambda side: self.context(side).kubectl)
        makers["copies"] = lambda: Copies(self._systems, self.ports.clock, self.hmac_key)
        makers["talos"] = lambda: _talos(self.settings, self.ports, self.plan, self._systems)
        makers["registry"] = lambda: Registry(self.ports.transport)
        makers["exports"] = self._exports
        makers[object_file.SYSTEM] = self._object_file
        makers[acme_stores.SYSTEM] = lambda: acme_stores.Stores(self._new_context)
        makers["pins"] = lambda: Pins(self.journal, self.ports.clock, self.created_cluster)

    def with_journal(self, journal: Any, options: Options, **fields: Any) -> Connections:
        """New connections that follow the pins of this journal. Unless an option says otherwise, TLS is verified as when it was pinned."""
        pinned = frozenset(side for side, pin in journal.pins().items() if not pin.verified)
        return replace(self, journal=journal, unverified=pinned if options.unverified is None else self.unverified, **fields)

    def pins(self) -> Mapping[str, Pin]:
        return {} if self.journal is None else self.journal.pins()

    def last_server(self) -> str:
        """The last K3s server, if its conversion was begun: then K3s can be gone."""
        return "" if self.journal is None else last_server(self.journal)

    def k3s_may_be_gone(self) -> bool:
        """Whether nothing can return to K3s, so that only what needs it fails."""
        return self.journal is not None and ((self.finishes and "target" in self.pins()) or end_of_k3s.k3s_may_be_gone(self.journal))

    def k3s_is_never_asked(self) -> bool:
        if taken_over_address(self.plan):  # the kubeconfig of K3s may lead to Talos
            return end_of_k3s.finish_has_begun(self.journal)
        # A repeated `migrate finish` removes the Lease that an interrupted one has left.
        return not self.finishes and end_of_k3s.is_finished(self.journal)

    def reconnect(self) -> None:
        """Drops all connections, and forgets which clusters have answered."""
        for known in (self._systems, self._identity, self._kubes):
            known.clear()

    def connect(self) -> tuple[Mapping[str, System], Mapping[str, tuple[str, str]]]:
        """Connects the clusters that exist, on first use. Returns the systems and the identity of each cluster.

        The target can begin to exist during a command, and a rollback can end it.
        """
        sides = tuple(side for side in self._existing_sides() if side != "source" or not self._is_without_k3s())
        if sides != tuple(self._kubes) or self._source_has_ended() or self._source_has_returned():
            self._connect(sides)
        return self._systems, self._identity

    def contexts(self) -> dict[str, KubeContext]:
        """The contexts of the clusters that exist. Raises `NoKubeconfig` if there is none for one of them."""
        return {side: self.context(side) for side in self._existing_sides() if side != "source" or not self._is_without_k3s()}

    def context(self, side: str) -> KubeContext:
        """The context of one cluster. Raises `NoTarget` if that does not exist yet."""
        return self._created_context() if side == "target" and self._creates_target else self.settings.contexts((side,))[side]

    def kube(self, side: str) -> Kube:
        """A connection to one cluster that is independent of the other one and of the pins."""
        return self._kube(side, self.context(side))

    def created_kube(self, kubeconfig: Path) -> Kube:
        """A connection to the target with a kubeconfig that Talos has made, wherever that file is."""
        return self._kube("target", created_context(kubeconfig))

    def system(self, name: str) -> System:
        """A system that can be used before the clusters are connected: proxmox, hosts or talos."""
        return self._systems[name]

    def created_cluster(self) -> Mapping[str, Any]:
        """The identity of the cluster that `migrate` has created, as its API server reports it."""
        kube = self._kube("target", self._created_context())
        uid, ca = kube.identity()
        version = f"Talos {self.plan.target.facts.get('talos', '')}, Kubernetes {kube.version().get('gitVersion', '')}"
        return {"uid": uid, "ca": ca, "version": version, **kube.connection()}

    # ---- inside ----

    def _new_context(self) -> Context:
        """For a system that finds its objects in the clusters."""
        return replace(context_without_journal("", self.ports, self._systems, self.plan), ports=self.ports)

    def _databases(self) -> System:
        folder = self.settings.folder(self.plan.database_dumps) if self.plan.database_dumps else None
        return Databases(self.ports.run, lambda side: self.context(side).kubectl, folder, HelperPods(self._systems, self.ports.clock))

    def _exports(self) -> System:
        restic, backup = self.settings.words("exports", "restic"), self.settings.credentials_backup
        return Exports(
            self._systems, self.ports.clock, self.ports.run, restic, repository_of(self), PrivateFolder(self.settings.credentials(self.plan.name)),
            lambda: self.ports.ids.hex(32), lambda: self._export(acme_stores.for_the_export(self._new_context())),
            PrivateFolder(backup) if backup is not None else None,
        )  # fmt: skip

    def _object_file(self) -> System:
        credentials = PrivateFolder(self.settings.credentials(self.plan.name))
        return object_file.ObjectFile(self.journal.state, credentials, self._export)

    def _export(self, certificates: Mapping[str, Any] | None = None) -> str:
        return export(self._kubes["source"], certificates, lambda unread: is_api_of_an_app(unread, self._new_context()))

    def _exported(self, side: str) -> Kube:
        """K3s as it was exported. Reads of its objects go on after its end."""
        context = replace(self.context(side), unverified=side in self.unverified)
        kube = ExportedKube(side, context, self.ports.transport, self.ports.clock, hmac_key=self.hmac_key, peers=self._kubes)
        return kube.use(cast("Exports", self._systems["exports"]).objects())

    def _is_without_k3s(self) -> bool:
        """Whether K3s has ended for good, and its kubeconfig is deleted or it has not answered."""
        if not self._k3s_is_gone and self.k3s_may_be_gone():
            try:
                self.context("source")
            except NoKubeconfig:
                self._k3s_is_gone = True
            self._k3s_is_gone = self._k3s_is_gone or self.k3s_is_never_asked()
        return self._k3s_is_gone

    def _source_has_returned(self) -> bool:
        """Whether a rollback has started K3s again during this command."""
        has_ended = getattr(self._systems.get("source"), "has_ended", False) and not self._k3s_is_gone
        return has_ended and self.plan.moves_at_once and not self.last_server()

    @property
    def _creates_target(self) -> bool:
        """Whether a task of the plan creates the target. An operator who names a context has one already."""
        return bool(talos_steps.task_of(self.plan)) and not self.settings.names_target

    def _existing_sides(self) -> tuple[str, ...]:
        """K3s alone until a task has created Talos, or the operator has named its context."""
        return tuple(SIDES) if self.settings.names_target or "target" in self.pins() else ("source",)

    def _created_context(self) -> KubeContext:
        kubeconfig = self.settings.credentials(self.plan.name) / KUBECONFIG
        if not has_file(kubeconfig.parent, KUBECONFIG):
            if "target" not in self.pins():
                self._refuse_target()
            why = f"{self.settings.path} names none, and {kubeconfig} does not exist"
            raise NoKubeconfig("no context is set for Talos", why=why, hint="migrate preflight --target-context NAME")
        return created_context(kubeconfig)

    def _kube(self, side: str, context: KubeContext) -> Kube:
        checked = replace(context, unverified=side in self.unverified)
        return Kube(side, checked, self.ports.transport, self.ports.clock, hmac_key=self.hmac_key, peers=self._kubes)

    def _connect(self, sides: tuple[str, ...]) -> None:
        """Connects new clusters, and drops one that was rolled back. After an error nothing has changed, so the next call tries again."""
        known = {side: kube for side, kube in self._kubes.items() if not getattr(kube, "has_ended", False)}
        kubes, identity, systems = dict[str, "Kube"](), dict[str, tuple[str, str]](), dict[str, Any]()
        for side, context in self.contexts().items():
            kube = None
            try:
                kubes[side] = kube = known.get(side) or self._kube(side, context)
                identity[side] = self._identity.get(side) or kube.identity()
                systems[side] = kube
            except (Unreachable, NoKubeconfig) as error:
                if side == "source" and self.k3s_may_be_gone() and not (isinstance(error, Unreachable) and error.status):
                    self._k3s_is_gone = True  # but not if it has answered, for example to an expired certificate
                    kubes.pop(side, None)
                    continue
                if kube is None or not isinstance(error, Unreachable):
                    raise
                if not ((self.last_server() or self.restores_k3s) if side == "source" else self._creates_target or self.talos_is_off):
                    error.cluster = side
                    raise
                if side == "source" and self.plan.moves_at_once and not self.restores_k3s:
                    systems[side] = exported = self._exported(side)
                    kubes[side] = exported
                    continue
                systems[side] = Unanswered(kube, partial(self._connect_again, side, kube))
        self._kubes.clear()
        self._kubes.update(kubes)  # the clusters know each other by this dict
        self._identity = identity
        for side in SIDES:
            self._systems.pop(side, None)
        makers = self._systems.makers
        makers["target"] = self._refuse_target
        self._systems.update({"source": end_of_k3s.Gone(), **systems})
        self._systems["ceph"] = Ceph(self.ports.run, self.settings.words("ceph", "rbd"), self.settings.words("ceph", "ceph"))
        self._systems["checkout"] = Checkout(self.settings.repo, self.ports.run)
        if self.settings.values.get("hosts") and self.settings.hosts() is not None:
            self._systems[NAMED_LOGIN] = self._systems["hosts"]
        if self.make_commands is not None:
            makers["commands"] = partial(self.make_commands, self)

    def _source_has_ended(self) -> bool:
        """Whether K3s has stopped answering during this command, because its last server was converted."""
        source = self._kubes.get("source")
        if source is None or "source" not in self._identity or not self.last_server():
            return False
        try:
            source.identity()
        except Unreachable:
            del self._identity["source"]
            return True
        return False

    def _connect_again(self, side: str, kube: Kube) -> System:
        """The cluster, if it answers by now and is the pinned one."""
        try:
            identity, pin = kube.identity(), self.pins().get(side)
        except Unreachable as error:
            error.cluster = side
            if side == "source" and (server := self.last_server()):
                error.why = ". ".join(filter(None, (f"K3s was decommissioned with its last server, {server}", error.why)))
                error.hint = Hint(f"migrate rollback node {server}", "starts K3s again, unless its disk is erased")
            raise
        if pin is not None and identity != (pin.uid, pin.ca_sha256):
            raise WrongCluster(f"the {side} is not the pinned cluster", why=f"pinned: {pin.context}, {pin.server}", hint="migrate pin")
        self._identity[side] = identity
        self._systems[side] = kube
        return kube

    def _refuse_target(self) -> NoReturn:
        if task := talos_steps.task_of(self.plan):
            raise NoTarget("Talos does not exist yet", why=f"task {task} creates it", hint="migrate advance")
        if TALOS_RUNS in self.plan.tasks:
            hints = [
                Hint("migrate init --replan", "after a second node has joined K3s"),
                Hint("migrate init --replan --strategy all-at-once", "converts the only node in an all-at-once migration"),
                Hint("migrate init --replan --target-context NAME", "if Talos runs already"),
            ]
            raise NoTarget("Talos does not exist yet", why="K3s has only one node, and this plan needs a second one", hint=hints)
        raise NoTarget("no context is set for Talos", why="specify it once Talos is running", hint="migrate preflight --target-context NAME")


def environment(options: Options, plan: Plan) -> Connections:
    """Connects to the lab if its socket is in the environment, else to the real systems. The plan's name selects the settings."""
    socket, unverified = os.environ.get(LAB), frozenset(SIDES if options.unverified else ())
    connections = partial(Connections, plan=plan, unverified=unverified, talos_is_off=options.talos_is_off, restores_k3s=options.from_snapshots)
    if socket:
        lab = Lab(socket, talos=plan.target.facts.get("talos", ""))
        answers = replace(options, prompt=lab.hears(options.prompt)) if options.prompt is not None else options
        ports = Ports(lab.clock, lab.tasks, lab.transport, lab.run, lab.ids, Prompter(answers, lab.prompt), lab.committed)
        own = Path(socket).with_name("settings.yaml")  # not in state/: settings can name commands, and a cloned repository may contain that folder
        return connections(lab.world, logged(ports), load_settings(plan.name, options, file=own), close=lab.connection.close)
    ports = Ports(RealClock(), RealTasks(), RealTransport(), RealRun(), RealIds(), Prompter(options, None), network=RealHomeNetwork())
    return connections("real", logged(ports), load_settings(plan.name, options))


def repository_of(connections: Connections) -> str:
    """The address of the repository for exports; "" if the plan has none."""
    place = connections.plan.all_at_once.exports if connections.plan.all_at_once is not None else ""
    return str(connections.settings.folder(place)) if place.startswith("~") else place


def _talos(settings: Settings, ports: Ports, plan: Plan, systems: Systems) -> System:
    return Talos(
        ports.run, ports.clock, plan, talosctl=settings.words("talos", "talosctl"), credentials=settings.credentials(plan.name),
        backup=settings.credentials_backup, snapshots=settings.folder(plan.etcd_snapshots),
        read_on_k3s=lambda machine, line: cast("Hosts", systems["hosts"]).output(machine, line),
    )  # fmt: skip


def _proxmox(settings: Settings, ports: Ports, *, patient: bool) -> System:
    """Called on first use, so only commands that need Proxmox read its token and fail without its settings."""
    account = settings.proxmox(ports.run)
    return Proxmox(account.url, account.token, ports.transport, ports.clock, fingerprint=account.fingerprint, patient=patient)


def _hosts(connections: Connections, systems: Systems) -> System:
    """The machines of K3s, through ssh or the QEMU guest agent."""
    settings, ports, folder = connections.settings, connections.ports, connections.plan.etcd_snapshots
    words = settings.hosts()
    run = (
        over_ssh(ports.run, words)
        if words is not None
        else over_guest_agent(cast("Proxmox", systems["proxmox"]).run, {node.name: node.vm for node in connections.plan.nodes.values()})
    )
    return Hosts(run, ports.clock.sleep, SnapshotCopies(settings.folder(folder) if folder else None), words)
