"""Describes each app of the proposed assignment for its entry in the plan: how it is selected, its data, its hosts, and where it can run."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Selector, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import REMOUNT
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.data.backup_tools.coverage import Coverage
from portkey_migrate.data.backup_tools.tools import coverage_by_claim
from portkey_migrate.data.discovery import Mount, pod_specs, volume_of
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import ClusterObjects, ObjectMeta
from portkey_migrate.inspection.assignment.selection import Selecting, selectors_by_name
from portkey_migrate.inspection.network.route_addresses import outside_addresses, published_addresses
from portkey_migrate.inspection.network.routes import Backend, rules_of
from portkey_migrate.inspection.nodes.devices import has_portable_device
from portkey_migrate.traffic.addresses.pools import can_move

_Backups = Mapping[str, Sequence[Coverage]]  # by claim

#: Ports of services that do not speak HTTP.
_NOT_HTTP = frozenset({25, 53, 389, 636, 1883, 3306, 5432, 6379, 8883, 27017})
_NOT_HTTP_NAMES = frozenset({"mqtt", "mqtts", "dns", "ldap", "ldaps", "smtp", "postgres", "postgresql", "mysql", "mariadb", "redis"})


@dataclass(frozen=True)
class Claim:
    """A PersistentVolumeClaim of an app."""

    key: ObjectKey
    mount: Mount
    deletes: bool  # the data is deleted with the claim
    backed_up: bool
    failing_jobs: tuple[str, ...]  # that should back it up


@dataclass(frozen=True)
class FoundApp:
    """Workloads that move together, or routes and Services that have none."""

    name: str
    workloads: tuple[ObjectKey, ...]
    select: tuple[Selector, ...]  # for the plan; (): its name selects exactly these workloads
    claims: tuple[Claim, ...]
    folders: tuple[str, ...]  # of its nodes, without those for devices
    hosts: Mapping[str, str | None]  # each with the path that answers while the app works, by its readiness probe. None: it does not speak HTTP
    calls: tuple[str, ...]  # other apps
    nodes: tuple[str, ...]  # a node selector: the only nodes that can run it; (): any
    addresses: tuple[str, ...]  # of its Services of type LoadBalancer, and their `externalIPs`
    moving_addresses: tuple[str, ...] = ()  # those of them that move with it, if Talos has a pool
    carries_device: bool = False  # a Pod has a device that a person can plug into another machine
    installed: bool = False  # Talos has it from elsewhere, with 0 replicas

    @property
    def claims_without_backup(self) -> list[Claim]:
        """A file server has backups of its own, so a share counts only if nothing of the app is saved. `backup-is-fresh` does the same."""
        unsaved = [claim for claim in self.claims if not claim.backed_up]
        return unsaved if len(unsaved) == len(self.claims) else [claim for claim in unsaved if claim.mount.way != REMOUNT]

    @property
    def has_alertmanager(self) -> bool:
        return any(key.kind == "Alertmanager" for key in self.workloads)


def describe_apps(assignment: Assignment, mounts: Sequence[Mount], gitops: str) -> list[FoundApp]:
    """All apps of an assignment, by name. `gitops`: the product on K3s."""
    selecting = Selecting(assignment.index, assignment.platform, gitops)
    mounts_by_app = grouped((name, mount) for mount in mounts for name in mount.apps)
    by_claim = coverage_by_claim(ClusterObjects(assignment.objects.values(), {}, {}))
    return [_describe(app, assignment, mounts_by_app.get(name, ()), selecting, by_claim) for name, app in assignment.apps.items()]


def _describe(app: AssignedApp, assignment: Assignment, mounts: Sequence[Mount], selecting: Selecting, backups: _Backups) -> FoundApp:
    called = (assignment.places[service].apps for workload in app.workloads for service in assignment.calls_of(workload))
    addresses = [*outside_addresses(assignment.objects[key]) for key in app.of_kind("Service")]
    own_services = [key for key in app.owned if key.kind == "Service"]
    return FoundApp(
        name=app.name,
        workloads=app.workloads,
        select=selecting.selectors_for(app.name, app.workloads) if app.workloads else selectors_by_name(app.named),
        claims=tuple(_claims(app, assignment, mounts, backups)),
        folders=tuple(mount.name for mount in mounts if mount.key == "hostPath"),
        hosts=dict(_hosts(app, assignment)),
        calls=tuple(sorted({name for apps in called if app.name not in apps for name in apps})),
        nodes=_nodes(app, assignment),
        addresses=tuple(dict.fromkeys(addresses)),
        moving_addresses=tuple(published_addresses(assignment.objects[key])[0] for key in own_services if can_move(key, own_services, assignment)),
        carries_device=any(has_portable_device(program.pods, program.entries) for program in assignment.programs_of(*app.workloads)),
    )


def _claims(app: AssignedApp, assignment: Assignment, mounts: Sequence[Mount], backups: _Backups) -> Iterator[Claim]:
    by_name = {mount.name: mount for mount in mounts}
    for key in app.claims:
        mount = by_name[f"{key.namespace}/{key.name}"]
        deletes = value_at(volume_of(assignment, key), "spec.persistentVolumeReclaimPolicy") == "Delete"
        if mount.storage:
            coverages = backups.get(mount.name, ())
            is_saved = any(coverage.last for coverage in coverages)
            failing = tuple(coverage.failing_job for coverage in coverages if coverage.failing_job)
            yield Claim(key, mount, deletes, is_saved, failing)


def _hosts(app: AssignedApp, assignment: Assignment) -> Iterator[tuple[str, str | None]]:
    """The host names that lead to the app. The shortest path of a host says which Service answers there."""
    rules = [rule for route in app.routes for rule in rules_of(route, assignment.objects)]
    first = {rule.host: rule for rule in sorted(rules, key=lambda rule: (not rule.backends, len(rule.path)), reverse=True)}
    for host in dict.fromkeys(rule.host for rule in rules):
        yield host, _probed_path(app, assignment, first[host].backends[0]) if first[host].backends else "/"


def _probed_path(app: AssignedApp, assignment: Assignment, backend: Backend) -> str | None:
    """The path that the readiness probe of the container behind a Service asks; `/` if that is not known, or if it could hold a token."""
    ports = value_at(assignment.objects.get(backend.service), "spec.ports") or []
    port = next((port for port in ports if backend.port in (port.get("name"), str(port["port"]))), None)
    if port is None:
        return "/"
    target = port.get("targetPort", port["port"])
    served = (workload for workload in app.workloads if backend.service in assignment.companions_of(workload))
    for container in (program.spec for program in assignment.programs_of(*served)):
        numbers = {declared.get("name"): declared["containerPort"] for declared in container.get("ports") or []}
        probe = value_at(container, "readinessProbe.httpGet") or {}
        if probe and numbers.get(probe.get("port"), probe.get("port")) == numbers.get(target, target):
            path = f"/{str(probe.get('path') or '').removeprefix('/')}"
            return path if hide(path) == path and " " not in path else "/"
    return None if port.get("name") in _NOT_HTTP_NAMES or port["port"] in _NOT_HTTP else "/"


def _nodes(app: AssignedApp, assignment: Assignment) -> tuple[str, ...]:
    """The nodes with the labels that a Pod of the app asks for."""
    selectors = (spec.get("nodeSelector") or {} for spec in pod_specs(assignment, app))
    common = ("kubernetes.io/os", "kubernetes.io/arch")
    wanted = {label: value for selector in selectors for label, value in selector.items() if not label.startswith(common)}
    nodes = assignment.index.of_kind("Node") if wanted else ()
    return tuple(node.name for node in nodes if wanted.items() <= ObjectMeta(assignment.objects[node]).labels.items())
