"""Everything that `migrate init` knows about a home."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, wraps
from ipaddress import IPv4Network
from typing import Any

from portkey_migrate.apps.platform.seed import secrets_to_seed
from portkey_migrate.core.cluster.names import CEPH_RBD, LOCAL_PATH, MADE_BY
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.ways import COPY, OPERATOR, REPLICATE
from portkey_migrate.core.text import duration, listed
from portkey_migrate.data.discovery import Mount, list_mounts
from portkey_migrate.inspection.assignment.assignment import Assignment, propose
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectMeta
from portkey_migrate.inspection.network.cluster_networks import networks_of_nodes
from portkey_migrate.inspection.network.dhcp_servers import serves_dhcp
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.nodes.architectures import BuildReader
from portkey_migrate.inspection.nodes.devices import nodes_with_nvidia
from portkey_migrate.inspection.nodes.machine_data import CLAIMS, HOST_PATHS, Data, MachineData
from portkey_migrate.inspection.storage.nfs import share_of
from portkey_migrate.inspection.storage.ways import LONGHORN, NFS, Ways
from portkey_migrate.moves.order.proof import TWO_CONTROL_PLANES
from portkey_migrate.planning.answers import Answers
from portkey_migrate.planning.k3s.apps import FoundApp, describe_apps
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.k3s.local_data import LocalData, local_data
from portkey_migrate.planning.k3s.longhorn_disks import LonghornDisks
from portkey_migrate.planning.k3s.machine_facts import MachineFacts
from portkey_migrate.planning.k3s.machines import Machine, machine_of
from portkey_migrate.planning.k3s.networks import Choice, choose_for_talos, networks_of
from portkey_migrate.planning.k3s.products import NONE, Products, component_of, components, recognize
from portkey_migrate.planning.k3s.proposed_methods import Proposal, propose_methods
from portkey_migrate.planning.order.order import SOAK, find_order, nodes_named_by_apps, search_for
from portkey_migrate.planning.order.search import Order
from portkey_migrate.systems.k3s.hardware import WIFI
from portkey_migrate.systems.kube.helm_values import ChartValues
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS, address_range, ranges_of

# ---- the home ----

_ACCOUNT_FOR_THEM = "Before you decommission K3s, add each to an app's `select` or to `leave-behind`"


@dataclass(frozen=True)
class Home:
    """`target` is None if the Talos cluster does not exist yet."""

    name: str
    timezone: str
    source: Contents
    target: Contents | None = None
    vms: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)  # of Proxmox, by the name of the machine: {id, host, config}
    charts: Mapping[str, str] = field(default_factory=dict)  # chart → the folder of the Git checkout that installs it
    all_at_once: bool = False  # the strategy in which everything stops before the machines are converted
    api_addresses: Collection[str] = ()  # the name and the IP addresses with which the kubeconfig reaches K3s
    values_on_k3s: Callable[[ObjectKey], ChartValues | None] = lambda _: None  # None: they cannot be read
    values_in_git: Callable[[str], Mapping[str, Any] | None] = lambda _: None  # of a file in the checkout; None: it is not there
    files_in_git: Callable[[str], Mapping[str, str | None]] = lambda _: {}  # below a folder of the checkout; None: it is no readable text
    zone_of_k3s: str = ""  # "": K3s has not told it
    facts: Mapping[str, MachineFacts] = field(default_factory=dict)  # by the name of the machine
    retired: Sequence[str] = ()  # machines that get no Talos
    overlays: Mapping[str, str] = field(default_factory=dict)  # of the boards that the owner has named
    build_reader: BuildReader | None = None  # None: no registry is asked
    answers: Answers | None = None  # None: there is no plan yet

    def with_facts(self, facts: Mapping[str, MachineFacts]) -> Home:
        """A copy that keeps what was computed about the apps, which takes seconds for a large cluster."""
        home = replace(self, facts=facts)
        vars(home).update(assignment=self.assignment, apps=self.apps, proposals=self.proposals)
        return home

    @cached_property
    def on_talos(self) -> Contents:
        """Like `target`, but empty if Talos does not exist yet."""
        return self.target or Contents({})

    @cached_property
    def assignment(self) -> Assignment:
        return self.answers.assignment(self.source.cluster) if self.answers else propose(self.source.cluster)

    @cached_property
    def ways(self) -> Ways:
        return Ways(self.assignment.index)

    @cached_property
    def mounts(self) -> list[Mount]:
        return list_mounts(self.assignment, None)

    @cached_property
    def apps(self) -> list[FoundApp]:
        """If Talos has a Prometheus operator of its own, its Alertmanager comes with that."""
        found = describe_apps(self.assignment, self.mounts, self.products[0].gitops)
        operators = (one for one in self.on_talos.all("Deployment") if component_of(one) == "prometheus-operator")
        has_monitoring = any(MADE_BY not in ObjectMeta(operator).annotations for operator in operators)
        planned = {name for name, app in self.answers.plan.apps.items() if app.installed} if self.answers else set()
        return [replace(app, installed=app.has_alertmanager and (has_monitoring or app.name in planned)) for app in found]

    @property
    def installed_apps(self) -> set[str]:
        return {app.name for app in self.apps if app.installed}

    @cached_property
    def machines(self) -> list[Machine]:
        """Those that K3s needs longest come last: its servers, and of these the one through which the kubeconfig reaches it."""
        found = [machine_of(node, self.apps, self.vms, self.facts) for node in self.source.all("Node")]
        found = [machine._replace(overlay=self.overlays.get(machine.name, "")) for machine in found]
        named = {machine.name for machine in found if {machine.address, machine.name} & {*self.api_addresses}}
        needed = {app.nodes for app in self.apps}
        found.sort(key=lambda machine: (machine.server, machine.name in named, (machine.name,) in needed, len(machine.devices), machine.name))
        return found

    @property
    def converted(self) -> list[Machine]:
        """The machines that get Talos."""
        return [machine for machine in self.machines if machine.name not in self.retired] if self.converts_machines else []

    @cached_property
    def with_nvidia(self) -> list[Machine]:
        """The converted machines that get the driver of NVIDIA. Talos has none for a board."""
        names = nodes_with_nvidia(self.source.all("Node"), self.source.all("Pod"))
        return [machine for machine in self.converted if machine.name in names and not (machine.board or machine.may_be_board)]

    @cached_property
    def local_data(self) -> list[LocalData]:
        return [*local_data(self.assignment, self.mounts, self.machines)] if self.converts_machines else []

    @cached_property
    def longhorn_disks(self) -> LonghornDisks:
        return LonghornDisks(self.source.cluster, self.converted)

    @cached_property
    def order(self) -> Order:
        machines = {machine.name: machine.vm for machine in self.converted}
        builds = self.build_reader.read(self.assignment, self.assignment.index.workloads, ()) if machines and self.build_reader else {}
        search = search_for(self.assignment, [app for app in self.apps if app.workloads], self.proposals, machines, builds)
        search = self.answers.search(search) if self.answers else search
        if machines:
            longhorn = self.longhorn_disks.storage(self.mounts, self.answers.plan if self.answers else search.needs.plan)
            search = replace(search, needs=replace(search.needs, longhorn=longhorn))
            return find_order(search, self.local_data, all_at_once=self.all_at_once)
        there = [node["metadata"]["name"] for node in self.on_talos.all("Node")]
        return search.without_counting()._replace(node_names={node: there for node in nodes_named_by_apps(search.needs) if node not in there})

    @cached_property
    def products(self) -> tuple[Products, Products]:
        """Of the source and of the target. What a new cluster lacks is installed as on K3s."""
        source, found = recognize(self.source), recognize(self.on_talos)
        gitops, ingress = (there if there != NONE else here for here, there in zip(source[:2], found[:2], strict=True))
        return source, Products(gitops, ingress, found.volumes or self._storage_for_talos(source.volumes))

    def _storage_for_talos(self, storage: str) -> str:
        """The storage of K3s, if it can be installed on Talos or outlasts K3s. Otherwise the disks of the nodes take the copies."""
        is_usable = {"": True, LONGHORN: True, NFS: not self.nfs_ends_with_k3s, CEPH_RBD: not MachineData(self.source).ceph_machines()}
        return storage if is_usable.get(storage) else LOCAL_PATH

    @cached_property
    def nfs_ends_with_k3s(self) -> bool:
        """Whether machines of K3s serve all NFS volumes."""
        shares = [share for volume in self.source.all("PersistentVolume") if (share := share_of(volume))]
        return bool(shares) and all(map(MachineData(self.source).nfs_machines, shares))

    @cached_property
    def data_without_app(self) -> list[Data]:
        """Data on the machines that get Talos, which no app of the plan takes along and no `leave-behind` asks about or names."""
        # The data of an operator's database is not offered for `leave-behind`: it moves with its app, or that app is refused.
        copied = {(CLAIMS, claim.mount.name) for app in self.apps for claim in app.claims if claim.mount.way in (COPY, OPERATOR, REPLICATE)}
        known = copied | {(HOST_PATHS, folder) for app in self.apps for folder in app.folders}
        for key, names in self.answers.plan.leave_behind.items() if self.answers else ():
            known |= {(key, name.rstrip("/")) for name in names}
        return [data for data in MachineData(self.source).on_machines() if (data.key, data.name) not in known] if self.converts_machines else []

    @cached_property
    def proposals(self) -> dict[str, Proposal]:
        drivers = {str(found.get("provisioner")) for found in self.target.all("StorageClass")} if self.target is not None else None
        return propose_methods(self.assignment, drivers)

    @property
    def converts_machines(self) -> bool:
        """Whether the plan creates the Talos cluster from machines of K3s. One machine must stay for K3s, unless everything stops before."""
        return self.target is None and (len(self.machines) > 1 or self.all_at_once)

    @cached_property
    def new_networks(self) -> tuple[Choice, Choice]:
        """For the Pods and the Services of a Talos that the plan creates."""
        return choose_for_talos(self.source, run_together=not self.all_at_once)

    @cached_property
    def networks_on_talos(self) -> dict[IPv4Network, IPv4Network | None]:
        """The two networks of K3s, each with that of Talos. None: it is not known."""
        of_talos: Sequence[IPv4Network | None] = [None, None]
        if self.converts_machines:
            of_talos = [choice.network for choice in self.new_networks]
        elif self.target is not None and networks_of_nodes(self.target.all("Node")):
            of_talos = networks_of(self.target)
        return dict(zip(networks_of(self.source), of_talos, strict=True))

    @cached_property
    def shared_service_network(self) -> IPv4Network | None:
        """The Service network, if both clusters have the same."""
        services = networks_of(self.source).services
        return services if self.networks_on_talos[services] == services else None

    @cached_property
    def missing(self) -> list[str]:
        """Components that run on K3s and not on Talos."""
        there = components(self.on_talos)
        return [name for name in components(self.source) if name not in there]

    @cached_property
    def generated_secrets(self) -> list[str]:
        """The namespaces in which a Job generates passwords that Talos lacks. A Job can be deleted when it ends, but its account stays."""
        index, on_talos = self.assignment.index, self.on_talos.cluster
        generators = (key for key in index.of_kind("Job", "CronJob", "ServiceAccount") if key.name.startswith(PlatformNames.secret_generators))
        namespaces = {*PlatformNames.global_secrets, *(key.namespace for key in generators)} - {"kube-system"}  # that has the Secrets of K3s itself
        return sorted({key.namespace for key in secrets_to_seed(index, namespaces) if key not in on_talos})

    def addresses(self, side: str) -> list[str]:
        """The addresses of the ingress."""
        services = (self.source if side == "source" else self.on_talos).all("Service")
        product = self.products[side == "target"].ingress
        found = (one for one in services if product in one["metadata"]["name"] and value_at(one, "spec.type") == "LoadBalancer")
        return [*published_addresses(one) for one in found]


def once_per_home[Result](compute: Callable[[Home], Result]) -> Callable[[Home], Result]:
    """Keeps the result of a function with its home, as `cached_property` does. Many parts of a plan ask for it."""

    @wraps(compute)
    def remembered(home: Home) -> Result:
        if compute.__qualname__ not in vars(home):
            vars(home)[compute.__qualname__] = compute(home)
        result: Result = vars(home)[compute.__qualname__]
        return result

    return remembered


def work_for_the_owner(home: Home) -> Iterator[str]:
    """What this home needs on Talos, and no plan provides."""
    if with_ceph := sorted(MachineData(home.source).ceph_machines()):
        yield f"Ceph runs inside K3s, on {listed(with_ceph)}. `migrate` copies its volumes, but you must set up Ceph on Talos yourself."
    if on_vpn := sorted(machine.name for machine in home.machines if machine.is_on_vpn):
        yield f"K3s reaches {listed(on_vpn)} through a VPN. You must set up a VPN on Talos yourself: each node needs a `config` of your own."
    for machine in home.converted:
        if (link := machine.facts.hardware.link_with(machine.address)) and link.kind == WIFI:
            yield f"Talos has no Wi-Fi. Connect {machine.name} by cable, and move {machine.address} to that network interface."


def warnings(home: Home, copied: Collection[ObjectKey] = ()) -> Iterator[str]:
    """True sentences about the data of this home that its owner may not know, the most important first."""
    claims = [(app.name, claim) for app in home.apps for claim in app.claims]
    folders = [(app.name, data) for app in home.apps for data in home.ways.node_folders if _is_moved_folder(home, app, data)]
    if unsaved := sorted({*(app.name for app in home.apps if app.claims_without_backup), *(app for app, _ in folders)}):
        jobs = sorted(set[str]().union(*(claim.failing_jobs for app, claim in claims if app in unsaved and not claim.backed_up)))
        failing = f" {listed(jobs)} {'fail' if jobs[1:] else 'fails'}." if jobs else ""
        yield f"No backup was found for the data of {listed(unsaved)}.{failing} VolSync, Longhorn and Velero were checked."
    # A `hostPath` may name no node.
    on_disks = [(app, claim.mount.node) for app, claim in claims if claim.mount.node or claim.mount.storage == LOCAL_PATH]
    on_disks += [(app, min(data.machines) if len(data.machines) == 1 else "") for app, data in folders]
    if on_disks:
        apps, nodes = sorted({app for app, _ in on_disks}), sorted({node or "one node" for _, node in on_disks})
        yield f"The data of {listed(apps)} is only on the {'disks' if nodes[1:] else 'disk'} of {listed(nodes)}. A volume is lost if its disk fails."
    if deleted := sorted({app for app, claim in claims if claim.deletes}):
        yield f"The data of {listed(deleted)} is deleted when its PVC is deleted (reclaim policy Delete)."
    yield from left_out(home, copied)


def _is_moved_folder(home: Home, app: FoundApp, data: Data) -> bool:
    """Whether it is a `hostPath` in which the app keeps data. None of the backup tools saves one."""
    is_user = any(data.user == f"{key.kind} {key.namespace}/{key.name}" for key in app.workloads)
    return is_user and data.name in app.folders and data.name not in home.proposals[app.name].uncopied_folders


def left_out(home: Home, copied: Collection[ObjectKey] = ()) -> Iterator[str]:
    """What the plan does not contain although it is needed, or although K3s may have it. `copied`: the settings that tasks copy."""
    yield from _stopped_dhcp_servers(home)
    yield from _other_networks(home)
    for old, new in home.order.node_names.items() if home.converts_machines else ():
        yield f"Apps that select {old} by name run on {new[0]} afterwards (`node-names`), because {old} can be converted only after they move."
    if soaks := home.order.soaks_with_two_control_planes:
        yield f"The apps need the capacity of a second node, so {TWO_CONTROL_PLANES.format(duration(soaks * SOAK))}."
    copied = {*copied, *secrets_to_seed(home.assignment.index, home.generated_secrets)}
    others = (key for key in home.assignment.keys("unassigned") if key not in home.assignment.index.owners and key.kind != "PersistentVolume")
    if names := [key.as_in_plans for key in others if not home.assignment.is_essential(key) and key not in copied]:
        yield f"No app uses these objects, so they do not move unless an app's `select` names them: {', '.join(names)}."
    if home.source.unread:
        unread = [f"{kind} ({reason})" for kind, reason in home.source.unread.items()]
        yield f"The plan is made without the objects of these kinds, which could not be listed: {', '.join(unread)}."


def unaccounted(home: Home, of_traefik: Collection[Data]) -> Iterator[str]:
    """What would end with K3s, and blocks that end until the owner decides on it. `of_traefik`: a task copies its certificates."""
    if stores := sorted({data.what for data in of_traefik}):
        yield f"A task copies Traefik's certificates. Add its volume to `leave-behind`, unless it holds other data: {', '.join(stores)}."
    if lost := sorted({data.what for data in home.data_without_app if data not in of_traefik}):
        yield f"No app moves this data to Talos. Move it, or add it to `leave-behind`, before its node is converted: {', '.join(lost)}."
    keys = home.assignment.unaccounted()
    named = {data.name for data in home.data_without_app}
    if claims := sorted({f"{key.namespace}/{key.name}" for key in keys if key.kind == CLAIM} - named):
        yield f"No app mounts these PVCs. {_ACCOUNT_FOR_THEM}: {', '.join(claims)}."
    if pods := [key.as_in_plans for key in keys if key.kind == "Pod"]:
        yield f"Nothing would start these Pods on Talos. Before you decommission K3s, delete them or add them to `leave-behind`: {', '.join(pods)}."
    if routes := [key.as_in_plans for key in keys if key.kind not in (CLAIM, "Pod")]:
        yield f"These routes do not point to any app. {_ACCOUNT_FOR_THEM}: {', '.join(routes)}."


def _other_networks(home: Home) -> Iterator[str]:
    for choice in home.new_networks if home.converts_machines else ():
        if choice.why_other:
            yield f"Talos gets the CIDR {choice.network}, because {choice.why_other}. `migrate preflight` names the settings that need it."


def _stopped_dhcp_servers(home: Home) -> Iterator[str]:
    """The warnings about them. An app waits only if no other order works. A VM gets its address from Proxmox."""
    apps = home.assignment.apps
    names = [machine.name for machine in home.converted if not machine.vm]
    stopped = {*(apps if home.all_at_once else home.order.waiting.get(name, ())) for name in names}
    for name, app in apps.items():
        if name in stopped and any(map(serves_dhcp, home.assignment.programs_of(*app.workloads))):
            yield f"{name} serves DHCP, but is down when a machine first boots Talos and needs an IP address. Let your router serve DHCP meanwhile."


def summary(home: Home) -> dict[str, Any]:
    """What is compared when `migrate init` runs again."""
    return {
        "apps": {
            app.name: {
                "volumes": {one.mount.name: f"{one.mount.size} on {one.mount.storage}" for one in app.claims},
                "hosts": sorted(app.hosts),
                "workloads": sorted(f"{one.kind} {one.name}" for one in app.workloads),
                "folders": list(app.folders),
            }
            for app in home.apps
        },
        "machines": sorted(machine.name for machine in home.machines),
        "read": sorted(name for name, facts in home.facts.items() if not facts.unread),
    }


def changes(before: Mapping[str, Any], now: Mapping[str, Any]) -> Iterator[str]:
    """What differs between two summaries, one sentence for each difference."""
    yield from _lists("node", before["machines"], now["machines"])
    yield from _lists("app", before["apps"], now["apps"])
    for name in sorted(before["apps"].keys() & now["apps"].keys()):
        old, new = before["apps"][name], now["apps"][name]
        yield from (
            f"{name}: {one}"
            for key, word in {"hosts": "host", "workloads": "workload", "volumes": "volume", "folders": "directory"}.items()
            for one in _lists(word, old.get(key, new[key]), new[key])
        )
        for volume in sorted(old["volumes"].keys() & new["volumes"].keys()):
            if old["volumes"][volume] != new["volumes"][volume]:
                yield f"{name}: volume {volume} was {old['volumes'][volume]}, and is now {new['volumes'][volume]}"


def _lists(what: str, before: Sequence[str] | Mapping[str, Any], now: Sequence[str] | Mapping[str, Any]) -> Iterator[str]:
    yield from (f"new {what} {name}" for name in sorted(set(now) - set(before)))
    yield from (f"{what} {name} is gone" for name in sorted(set(before) - set(now)))


# ---- addresses for Services on Talos ----


def gives_addresses(contents: Contents) -> bool:
    """Whether Services of the type LoadBalancer get an address: one has it, or MetalLB or Cilium has a range."""
    pools = contents.all(*(product.pool_kind for product in LOAD_BALANCERS))
    ranges = [*address_range(published_addresses(service)) for service in contents.all("Service")]
    return bool(ranges) or any(any(ranges_of(pool)) for pool in pools)
