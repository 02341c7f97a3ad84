"""Machines that run Talos: from the ISO in maintenance mode, or from their disk as nodes of a cluster.

A control plane waits until one of them is bootstrapped. The others then join its etcd as learners and are promoted. A machine that boots the ISO
although Talos is on a disk halts.

Reproduces facts/talos#bootstrap-once, facts/talos#joining, facts/talos#the-iso, facts/talos#an-address-of-its-own,
facts/talos#stages-of-a-machine, facts/talos#a-worker-before-the-bootstrap, facts/talos#removing-a-member, facts/talos#a-second-virtual-address,
facts/talos#a-failed-installation and facts/simplifications#machines.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any

from portkey_migrate.lab.machines import etcd as etcd_members
from portkey_migrate.lab.machines import k3s_commands
from portkey_migrate.lab.machines.machine import ISO, Disk, Machine, System
from portkey_migrate.lab.machines.nodes import stop_containers
from portkey_migrate.lab.machines.talos_config import Config
from portkey_migrate.lab.platform import clusters
from portkey_migrate.lab.storage.folders import place
from portkey_migrate.lab.world import Simulation

NAME = "talos"
_JOIN_INTERVAL = 3.5  # seconds between two attempts to join etcd
_PROMOTE_INTERVAL = 15.0
_BOOT_TIMEOUT = 4200.0  # a machine whose services have not all started by then reboots
_VIP_INTERVAL = 5.0
_JOIN_TIMEOUT = 1800.0
_ETCD_DOWNLOAD = 8.0  # seconds from the reply to a bootstrap until etcd has data
_VIP_LEASE = 60.0
_API_STOPS, _API_IS_BACK = 15.0, 55.0  # seconds after its certificates have changed


class Mishap(Enum):
    """What can happen to an installation or to a bootstrap."""

    FAILED_DOWNLOAD = auto()  # the disk is as it was
    FAILED_WRITE = auto()  # the disk has no system
    STICK_IS_IN = auto()  # the machine starts the ISO again
    POWER_CUT_IN_BOOTSTRAP = auto()


@dataclass
class Running:
    """Talos on one machine since its last boot."""

    machine: str
    stage: str = "booting"  # as `talosctl get machinestatus` names it; "halted" for an ISO that refuses to run
    answers: bool = False  # whether its API answers
    config: Config | None = None  # None in maintenance mode
    joins_until: float = float("inf")  # then its service etcd fails, unless it has found a cluster
    data_from: float = 0.0  # when etcd writes its first data after a bootstrap
    secrets_version: int = 1
    serves_kubernetes: bool = True  # False while its API server restarts


@dataclass
class Cluster:
    """One etcd cluster, and the Kubernetes cluster whose objects it holds."""

    name: str  # in the store
    id: str  # cluster.id of the configuration: only machines with the same one join
    etcd: etcd_members.Cluster
    started: bool = False  # whether the API server has run
    holder: str = ""  # the machine with the virtual addresses
    vacant_until: float = 0.0  # no machine has them before


@dataclass
class StoppedDisk:
    """A disk with Talos, when its machine last stopped."""

    volumes: list[str]  # the PersistentVolumes whose files are on it
    is_known: bool  # whether its cluster answered then


@dataclass
class Talos:
    """The part `talos` of the simulation."""

    world: Simulation
    version: str = "v1.12.3"  # of talosctl and of new machines; a command sets that of its plan
    running: dict[str, Running] = field(default_factory=dict)
    clusters: list[Cluster] = field(default_factory=list)
    stopped_disks: dict[str, StoppedDisk] = field(default_factory=dict)  # by volume
    stuck_learners: bool = False  # learners never catch up with the leader
    is_lost_after_installation: bool = False  # machines do not come back after it
    mishaps: dict[str, set[Mishap]] = field(default_factory=dict)  # by machine; each happens once
    refuses_pods: bool = False  # control planes accept no Pods, whatever their configuration says

    # ---- where things are ----

    def at(self, address: str) -> Running | None:
        """The machine that answers at an address."""
        return next((running for running in self.running.values() if running.answers and address in self.addresses(running)), None)

    def has_certificate(self, one: Running) -> bool:
        """A worker gets the one for its API from a control plane. The lab has no discovery service, so it finds none before the bootstrap."""
        if one.config is None or one.config.is_control_plane:
            return True
        return any(cluster.started and cluster.id == one.config.cluster.get("id") for cluster in self.clusters)

    def addresses(self, one: Running) -> list[str]:
        configured = one.config.addresses if one.config else []
        return configured or [self.world.machines.machines[one.machine].address]

    def disk(self, one: Running) -> Disk | None:
        return next((disk for disk in self.world.machines.machines[one.machine].disks.values() if disk.system == NAME), None)

    def disk_named(self, machine: Machine, name: str) -> Disk | None:
        """The installer follows links."""
        return next((disk for device, disk in k3s_commands.devices(machine).items() if name in (device, k3s_commands.link(machine, disk))), None)

    def cluster_of(self, one: Running) -> Cluster | None:
        """The etcd cluster whose data is on the machine's disk."""
        disk = self.disk(one)
        number = disk.content.get("etcd") if disk else None
        return None if number is None else self.clusters[number]

    def member_of(self, one: Running) -> str:
        disk = self.disk(one)
        return str(disk.content.get("member", "")) if disk else ""

    def has_etcd_data(self, running: Running) -> bool:
        return bool(self.member_of(running)) and self.world.now >= running.data_from

    # ---- starting and stopping ----

    def boot(self, machine: Machine, disk: Disk | None) -> None:
        one = self.running[machine.name] = Running(machine.name)
        if disk is not None:
            one.config = Config(disk.content.get("config", []))
        elif found := re.match(r"ip=([\d.]+)", machine.cloud_init.get("ipconfig0", "")):
            machine.address = found[1]  # the nocloud ISO takes its address from the cloud-init drive
        if disk is None and any(other.system == NAME for other in machine.disks.values()):
            one.stage = "halted"
            return
        self._later(self.world.latency("talos-boot", machine.name), self.start_api, one)

    def start_api(self, one: Running) -> None:
        one.answers = True
        self.world.machines.machines[one.machine].address = self.addresses(one)[0]
        one.stage = "maintenance" if one.config is None else "booting" if one.config.is_control_plane else "running"
        if one.config:
            self._later(_BOOT_TIMEOUT, self.give_up_boot, one)
            one.joins_until = self.world.now + _JOIN_TIMEOUT
            self._start_etcd(one)
            self.register(one)

    def give_up_boot(self, one: Running) -> None:
        """Reboots a control plane that still waits for its etcd."""
        if one.stage == "booting":
            self.reboot(one.machine)

    def stop(self, machine: Machine, *, clean: bool) -> None:
        one = self.running.pop(machine.name, None)
        if one is None or one.config is None:
            return
        self._note_volumes(one, one.config)
        cluster, member = self.cluster_of(one), self.member_of(one)
        if cluster is not None and member:
            cluster.etcd.stop(self.world.now, member, clean=clean)
            self.update_addresses(cluster)
        for other in self.clusters:
            if other.started and self.world.store.get(other.name, "Node", "", one.config.node_name) is not None:
                stop_containers(self.world, other.name, one.config.node_name)

    def _note_volumes(self, one: Running, config: Config) -> None:
        """Records for the verdict which volumes are on the disk of a machine that stops, and whether its cluster could tell."""
        disk = self.disk(one)
        cluster = next((cluster for cluster in reversed(self.clusters) if cluster.started and cluster.id == config.cluster.get("id")), None)
        if disk is None or cluster is None:
            return
        volumes = self.world.store.list(cluster.name, "PersistentVolume")
        names = [volume["metadata"]["name"] for volume in volumes if place(volume).startswith(f"{config.node_name}:")]
        self.stopped_disks[disk.volume] = StoppedDisk(names, is_known=f"{cluster.name}.lab" in self.world.hosts)

    def reboot(self, machine: str) -> None:
        """The machine starts again and boots the first device that it finds."""
        computer = self.world.machines.machines[machine]
        self.stop(computer, clean=True)
        computer.running = ""
        self.world.schedule(self.world.now + self.world.latency("machine-boot", machine), self.world.machines.boot, machine)

    # ---- installation ----

    def install(self, one: Running, config: Config) -> None:
        """Installs to the disk of the configuration, then boots again."""
        one.stage, one.config = "installing", config
        self._later(self.world.latency("talos-install", one.machine), self.finish_installation, one, config)

    def reconfigure(self, one: Running, config: Config) -> None:
        """An installed machine uses and stores another configuration."""
        one.config = config
        if (disk := self.disk(one)) is not None:
            disk.content["config"] = config.documents
        if (cluster := self.cluster_of(one)) is not None and cluster.started:
            self.renew_certificates(one)

    def finish_installation(self, one: Running, config: Config) -> None:
        computer = self.world.machines.machines[one.machine]
        disk = self.disk_named(computer, config.install_disk)
        assert disk is not None  # noqa: S101 (no installation begins without it)
        if self._happens(Mishap.FAILED_WRITE, one):
            disk.system = ""
            disk.content = {}
        elif not self._happens(Mishap.FAILED_DOWNLOAD, one):
            disk.system = NAME
            disk.content = {"config": config.documents}
        if self._happens(Mishap.STICK_IS_IN, one):
            computer.boots_next = ISO
        if self.is_lost_after_installation:
            self.stop(computer, clean=True)
            computer.running = ""
            return
        self.reboot(one.machine)

    # ---- etcd ----

    def bootstrap(self, one: Running) -> None:
        """The first member of a new cluster. On another machine that has not joined yet, it is a second one."""
        config, disk = one.config, self.disk(one)
        assert config is not None  # noqa: S101 (a machine in maintenance mode refuses the request)
        assert disk is not None  # noqa: S101 (a configured machine runs from its disk)
        if self._happens(Mishap.POWER_CUT_IN_BOOTSTRAP, one):
            one.stage = "running"
            self.world.schedule(self.world.now + _ETCD_DOWNLOAD / 2, self.reboot, one.machine)
            return
        cluster = Cluster(self._new_name(), str(config.cluster.get("id")), etcd_members.Cluster(self.world.rng(f"etcd/{len(self.clusters)}")))
        member = cluster.etcd.bootstrap(self.world.now, config.hostname, self._peer_url(one))
        self.clusters.append(cluster)
        disk.content |= {"etcd": len(self.clusters) - 1, "member": member.id}
        one.stage, one.data_from = "running", self.world.now + _ETCD_DOWNLOAD
        self.world.schedule(self.world.now + self.world.latency("kubernetes-start", one.machine), self.start_kubernetes, cluster, one.machine)

    def _new_name(self) -> str:
        """The name of the cluster that waits for its bootstrap; a further one gets a number."""
        facts = self.world.environment.facts["clusters"]
        for name, values in facts.items():
            if clusters.is_later(values):
                taken = sum(one.name.partition("-again-")[0] == name for one in self.clusters)
                again = f"{name}-again-{taken}" if taken else name
                if taken:
                    clusters.prepare(self.world, again, self.world.releases[name])
                return again
        raise LookupError("the world has no cluster that starts with a bootstrap")

    def start_kubernetes(self, cluster: Cluster, machine: str) -> None:
        """The API server of a new cluster answers for the first time."""
        one = self.running.get(machine)
        if cluster.started or one is None or one.config is None:
            return
        cluster.started = True
        clusters.create(self.world, cluster.name, one.config.authority)
        self.update_addresses(cluster)
        for other in list(self.running.values()):
            if other.config is not None and other.answers:
                self.register(other)
                self.join(other)

    def _start_etcd(self, one: Running) -> None:
        """Starts the member whose data is on the disk. Without data, a control plane joins the cluster as soon as there is one."""
        cluster, member = self.cluster_of(one), self.member_of(one)
        if cluster is None or not member:
            self.join(one)
            return
        try:
            cluster.etcd.start(self.world.now, member)
        except etcd_members.EtcdError:
            return  # it was removed: its service ends with an error until the machine is reset
        one.stage = "running"
        if cluster.started:
            self.update_addresses(cluster)
        else:
            self.world.schedule(self.world.now + self.world.latency("kubernetes-start", one.machine), self.start_kubernetes, cluster, one.machine)

    def join(self, one: Running) -> None:
        """Adds a control plane as a learner, after removing a member of its own name. Tries again for 30 minutes."""
        if one.config is None or not one.config.is_control_plane or self.member_of(one) or self.world.now > one.joins_until:
            return
        wanted = one.config.cluster.get("id")
        number = next((n for n, cluster in enumerate(self.clusters) if cluster.id == wanted and cluster.started and cluster.etcd.voters), None)
        if number is None:
            return  # `start_kubernetes` calls it again
        etcd, now = self.clusters[number].etcd, self.world.now
        try:
            for old in [id_ for id_, member in etcd.members.items() if member.name == one.config.hostname]:
                etcd.remove(now, old)
            member = etcd.add(now, one.config.hostname, self._peer_url(one))
        except etcd_members.EtcdError:
            self._later(_JOIN_INTERVAL, self.join, one)
            return
        disk = self.disk(one)
        assert disk is not None  # noqa: S101 (a configured machine runs from its disk)
        disk.content |= {"etcd": number, "member": member.id}
        etcd.start(now, member.id)
        self._later(self.world.latency("etcd-join", one.machine), self.promote, one)

    def promote(self, one: Running) -> None:
        """Makes the learner a voter when it has caught up with the leader."""
        cluster = self.cluster_of(one)
        if cluster is None or not (member := cluster.etcd.members.get(self.member_of(one))) or not member.learner:
            return
        try:
            if self.stuck_learners:
                raise etcd_members.EtcdError(etcd_members.NOT_IN_SYNC)  # noqa: TRY301 (as the server)
            cluster.etcd.promote(self.world.now, member.id)
        except etcd_members.EtcdError:
            self._later(_PROMOTE_INTERVAL, self.promote, one)
            return
        one.stage = "running"
        self.update_addresses(cluster)

    def leave(self, one: Running) -> None:
        """Removes the machine's own member and its data. Raises etcd's error. The machine does not join again until it boots."""
        cluster, disk = self.cluster_of(one), self.disk(one)
        assert cluster is not None  # noqa: S101 (the caller has checked that there is a member)
        assert disk is not None  # noqa: S101 (a configured machine runs from its disk)
        cluster.etcd.remove(self.world.now, self.member_of(one))
        del disk.content["etcd"], disk.content["member"]
        if cluster.holder == one.machine:
            cluster.vacant_until = self.world.now + _VIP_LEASE
            self.world.schedule(cluster.vacant_until, self.update_addresses, cluster)
        self.update_addresses(cluster)

    # ---- Kubernetes ----

    def register(self, one: Running) -> None:
        """The kubelet reaches the API server of its cluster and registers its Node."""
        if one.config is None:
            return
        own = self.cluster_of(one)
        found = own or next((cluster for cluster in self.clusters if cluster.id == one.config.cluster.get("id") and cluster.started), None)
        if found is None or not found.started or not found.etcd.accepts_writes(self.world.now):
            if found is not None:
                self._later(_JOIN_INTERVAL, self.register, one)
            return
        computer, config, role = self.world.machines.machines[one.machine], one.config, "node-role.kubernetes.io/control-plane"
        labels = config.node_labels | ({role: ""} if config.is_control_plane else {})
        facts = {"ip": self.addresses(one)[0], "cpu": str(computer.cpu), "memory": f"{computer.memory}Mi", "labels": labels}
        taints = [] if config.accepts_pods and not (self.refuses_pods and config.is_control_plane) else [{"key": role, "effect": "NoSchedule"}]
        clusters.register_node(self.world, found.name, config.node_name, facts, f"Talos ({self.version})", taints)

    def renew_certificates(self, running: Running) -> None:
        """The kubelet replaces the API server some seconds later. The lab has its mirror Pod only from now on."""
        self.run_api_server(running, running.secrets_version)
        running.secrets_version += 1
        for delay, version in ((_API_STOPS, None), (_API_IS_BACK, running.secrets_version)):
            self._later(delay, self.run_api_server, running, version)

    def run_api_server(self, running: Running, version: int | None) -> None:
        """`version`: of its certificates. None: it stops."""
        if running.config is None or (cluster := self.cluster_of(running)) is None:
            return
        running.serves_kubernetes = version is not None
        self.update_addresses(cluster)
        if version is not None:
            clusters.mirror_api_server(self.world, cluster.name, running.config.node_name, {"talos.dev/secrets-version": str(version)})

    def update_addresses(self, cluster: Cluster) -> None:
        """The API server answers on each control plane that has a voting member, and on the virtual addresses, while etcd accepts writes."""
        if not cluster.started:
            return
        serving: dict[str, list[str]] = {}
        if cluster.etcd.accepts_writes(self.world.now):
            for one in self.running.values():
                member = cluster.etcd.members.get(self.member_of(one)) if self.cluster_of(one) is cluster else None
                if one.answers and one.config is not None and member is not None and not member.learner and one.serves_kubernetes:
                    serving[one.machine] = [*self.addresses(one), *(one.config.virtual_addresses if self.world.now >= cluster.vacant_until else ())]
        cluster.holder = cluster.holder if cluster.holder in serving else next(iter(serving), "")
        hosts = [host for addresses in serving.values() for host in addresses]
        clusters.open_addresses(self.world, cluster.name, [*hosts, f"{cluster.name}.lab"] if hosts else [])
        if cluster.etcd.next_change is not None:
            self.world.schedule(cluster.etcd.next_change + 0.001, self.update_addresses, cluster)

    def alternate(self, address: str, first: str, second: str) -> None:
        """Two clusters claim one address: each answers for some seconds."""
        self.world.hosts[address] = first
        self.world.schedule(self.world.now + _VIP_INTERVAL, self.alternate, address, second, first)

    # ---- private ----

    def _happens(self, mishap: Mishap, one: Running) -> bool:
        ahead = self.mishaps.get(one.machine, set())
        self.mishaps[one.machine] = ahead - {mishap}
        return mishap in ahead

    def _peer_url(self, one: Running) -> str:
        return f"https://{self.addresses(one)[0]}:2380"

    def _later(self, seconds: float, event: Callable[..., None], one: Running, *args: Any) -> None:
        """Plans an event of a machine. It does nothing if the machine has stopped or booted by then."""
        self.world.schedule(self.world.now + seconds, self._unless_stopped, event, one, *args)

    def _unless_stopped(self, event: Callable[..., None], one: Running, *args: Any) -> None:
        if self.running.get(one.machine) is one:
            event(one, *args)


class TalosSystem(System):
    """Talos on a disk."""

    name = NAME

    def booted(self, world: Simulation, machine: Machine, disk: Disk | None) -> None:
        world.talos.boot(machine, disk)

    def stopped(self, world: Simulation, machine: Machine, disk: Disk | None, *, clean: bool) -> None:
        world.talos.stop(machine, clean=clean)


class TalosIso(TalosSystem):
    """The Talos ISO: maintenance mode, in memory."""

    name = ISO
