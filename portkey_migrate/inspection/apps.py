"""Groups the workloads of K3s to apps.

A move blocks new Pods in whole namespaces, so a namespace is one app. Namespaces whose Pods write to the same files are one app together.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from portkey_migrate.discovery.workloads import Workload, claims_of, selects
from portkey_migrate.inspection.components import is_platform
from portkey_migrate.inspection.contents import Contents, Object, images
from portkey_migrate.inspection.products import LOCAL_PATH, storage_of
from portkey_migrate.model import value_at
from portkey_migrate.systems.calls import find_calls
from portkey_migrate.systems.databases import engine_of
from portkey_migrate.systems.machine_data import MachineData
from portkey_migrate.systems.nfs import overlap, share_of, shares_of_pod
from portkey_migrate.systems.workloads import BUILT_IN, OPERATED, is_on, node_folders

#: Programs of which only one cluster may run one, by a part of their image's name, and what happens otherwise.
SINGLE = {
    "external-dns": "two of them overwrite each other's DNS records",
    "cloudflared": "the tunnel sends requests to any cluster that is connected",
    "tailscale/tailscale": "its key belongs to one device",
    "zerotier": "it is one member of its network",
    "renovate": "two of them open the same pull requests",
    "actions-runner": "GitHub gives a job to any runner",
    "gitlab-runner": "GitLab gives a job to any runner",
    "alertmanager": "two of them send each alert twice",
    "ddclient": "two of them overwrite each other's DNS records",
    "ddns": "two of them overwrite each other's DNS records",
}
_SINGLE_KINDS = {"Alertmanager": SINGLE["alertmanager"], "AutoscalingRunnerSet": SINGLE["actions-runner"]}
#: Ports of services that do not speak HTTP.
_NOT_HTTP = frozenset({25, 53, 389, 636, 1883, 3306, 5432, 6379, 8883, 27017})
_NOT_HTTP_NAMES = frozenset({"mqtt", "mqtts", "dns", "ldap", "ldaps", "smtp", "postgres", "postgresql", "mysql", "mariadb", "redis"})
_HOST = re.compile(r"Host\(`([^`]+)`")


@dataclass(frozen=True)
class Claim:
    """A PersistentVolumeClaim of an app."""

    namespace: str
    name: str
    storage: str  # see `products.storage_of`
    size: str
    node: str = ""  # the only node that has the data
    deletes: bool = False  # the data is deleted with the claim
    backed_up: bool = False
    share: str = ""  # its NFS folder


@dataclass(frozen=True)
class Entrance:
    """A host name."""

    name: str
    path: str | None  # answers with 2xx while the app works, by its readiness probe. None: it does not speak HTTP


@dataclass(frozen=True)
class FoundApp:
    """Workloads that move together."""

    name: str
    workloads: tuple[Workload, ...]
    members: tuple[str, ...]  # for the plan; (): `migrate` finds them
    claims: tuple[Claim, ...]
    shares: tuple[str, ...]  # NFS folders to which it writes
    folders: tuple[str, ...]  # folders of its nodes, without those for devices
    hosts: tuple[Entrance, ...]
    databases: tuple[str, ...]  # their engines
    calls: tuple[str, ...]  # other apps
    single: str  # why only one cluster may run it; "": both may
    nodes: tuple[str, ...]  # a node selector: the only nodes that can run it; (): any
    addresses: tuple[str, ...] = ()  # of its Services of type LoadBalancer
    served_by_k3s: tuple[str, ...] = ()  # those of its NFS folders that a machine of K3s serves

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(one.namespace for one in self.workloads))

    @property
    def installed(self) -> bool:
        """Whether it belongs to a larger installation, of which each cluster has its own: an Alertmanager beside its Prometheus."""
        return any(one.kind == "Alertmanager" for one in self.workloads)


def find_apps(contents: Contents) -> list[FoundApp]:
    """All apps that run, by name."""
    groups = [running for group in _groups(contents) if (running := [one for one in group if is_on(one.object)])]
    names = {namespace: _name(group, contents) for group in groups for namespace in {one.namespace for one in group}}
    callers: dict[str, set[str]] = {}
    for caller in find_calls(contents).callers:
        if caller.namespace in names:
            called = {names[namespace] for namespace, _ in caller.services if namespace in names}
            callers.setdefault(names[caller.namespace], set()).update(called - {names[caller.namespace]})
    return sorted((_app(group, names, callers, contents) for group in groups), key=lambda one: one.name)


def not_planned(contents: Contents) -> list[str]:
    """Workloads that are in no plan: those that are switched off, and DaemonSets, which `migrate` does not move."""
    names = [f"{one.kind} {one.namespace}/{one.name} (switched off)" for group in _groups(contents) for one in group if not is_on(one.object)]
    return names + [
        f"DaemonSet {one['metadata']['namespace']}/{one['metadata']['name']}" for one in contents.all("DaemonSet") if not is_platform(one)
    ]


def _groups(contents: Contents) -> list[list[Workload]]:
    """The workloads of each app."""
    by_namespace: dict[str, list[Workload]] = {}
    for kind in (*BUILT_IN, *OPERATED):
        for one in contents.all(kind):
            workload = Workload(kind, str(one["metadata"].get("namespace", "")), one)
            if not is_platform(one) and not _is_duplicate(workload, contents):
                by_namespace.setdefault(workload.namespace, []).append(workload)
    groups: list[list[Workload]] = []
    for found in by_namespace.values():
        written = _shares(found, contents)
        together = [group for group in groups if any(overlap(one, other) for one in written for other in _shares(group, contents))]
        groups = [group for group in groups if group not in together]
        groups.append([*found, *(one for group in together for one in group)])
    return groups


def _is_duplicate(workload: Workload, contents: Contents) -> bool:
    """Whether an operator's object and what it has created stand for the same workload. The one that can be a member in the plan is kept."""
    owners = workload.object["metadata"].get("ownerReferences") or []
    if workload.kind == "MariaDB":
        return any(owner == {"kind": "MariaDB", "name": workload.name} for one in contents.all("StatefulSet") for owner in _owners(one))
    return any(owner["kind"] in ("Alertmanager", "Prometheus", "CronJob") for owner in owners)


def _owners(thing: Object) -> Sequence[Mapping[str, str]]:
    found: Sequence[Mapping[str, str]] = thing["metadata"].get("ownerReferences") or ()
    return found


def _name(group: Sequence[Workload], contents: Contents) -> str:
    """The name of the only GitOps object that deploys the app, else of its namespaces."""
    namespaces = sorted({one.namespace for one in group})
    if len(namespaces) > 1:
        return "-".join(namespaces)[:63].rstrip("-")
    deployed = {one["metadata"]["name"] for one in contents.all("Application") if value_at(one, "spec.destination.namespace") == namespaces[0]}
    labels = [one.object["metadata"].get("labels") or {} for one in group]
    deployed |= {
        label[key] for label in labels for key in ("kustomize.toolkit.fluxcd.io/name",) if key in label and _deploys_only(label[key], contents)
    }
    return str(next(iter(deployed))) if len(deployed) == 1 else namespaces[0]


def _deploys_only(kustomization: str, contents: Contents) -> bool:
    """Whether a Kustomization deploys to one namespace."""
    label = r"metadata.labels.kustomize\.toolkit\.fluxcd\.io/name"
    return len({one["metadata"]["namespace"] for one in contents.all(*BUILT_IN) if value_at(one, label) == kustomization}) == 1


def _app(group: Sequence[Workload], names: Mapping[str, str], callers: Mapping[str, set[str]], contents: Contents) -> FoundApp:
    name = names[group[0].namespace]
    folders = {folder for one in group for folder in node_folders(one.pods)}
    engines = [
        engine_of(str(container.get("image", ""))) for one in group for container in one.pods.get("containers") or [] if container.get("volumeMounts")
    ]
    single = [why for one in group if (why := _single(one))]
    jobs = [
        one["metadata"]["name"]
        for one in contents.all("Job")
        if one["metadata"]["namespace"] in {member.namespace for member in group} and not _owners(one)
    ]
    single += [f"its Job {job} would run on both clusters" for job in jobs]
    claims, shares, machine_data = tuple(_claims(group, contents)), tuple(_shares(group, contents)), MachineData(contents)
    on_nfs = dict.fromkeys((*shares, *(claim.share for claim in claims if claim.share)))
    return FoundApp(
        name=name,
        workloads=tuple(group),
        members=_members(name, group, contents),
        claims=claims,
        shares=shares,
        folders=tuple(sorted(folders)),
        hosts=tuple(_hosts(group, contents)),
        databases=tuple(dict.fromkeys(engine for engine in engines if engine)),
        calls=tuple(sorted(callers.get(name, ()))),
        single=single[0] if single else "it runs at fixed times" if all(one.kind == "CronJob" for one in group) else "",
        nodes=_nodes(group, contents),
        addresses=tuple(dict.fromkeys(_addresses(group, contents))),
        served_by_k3s=tuple(share for share in on_nfs if machine_data.nfs_machines(share)),
    )


def _single(workload: Workload) -> str:
    image = images(workload.object)[0]
    return _SINGLE_KINDS.get(workload.kind) or next((why for part, why in SINGLE.items() if part in image), "")


def _members(name: str, group: Sequence[Workload], contents: Contents) -> tuple[str, ...]:
    """The members for the plan, if `migrate` would not find exactly these (see `discovery/inventory.py`). Databases start first."""
    namespaces = {one.namespace for one in group}
    every = [
        one["metadata"]["name"] for kind in BUILT_IN for one in contents.all(kind) if one["metadata"]["namespace"] in namespaces and not _owners(one)
    ]
    wanted = sorted(group, key=lambda one: (one.kind == "CronJob", not _owners(one.object), one.name != name, one.name))
    if (
        len(namespaces) == 1
        and wanted[0].kind != "Alertmanager"
        and sorted(every or [one.name for one in wanted]) == sorted(one.name for one in wanted)
    ):
        return ()
    return tuple(one.kind.lower() if one.kind in OPERATED else one.name for one in wanted)


# ---- data ----


def _claims(group: Sequence[Workload], contents: Contents) -> Iterator[Claim]:
    wanted = dict.fromkeys((one.namespace, claim) for one in group for claim in claims_of(one))
    volumes = {(value_at(one, "spec.claimRef.namespace"), value_at(one, "spec.claimRef.name")): one for one in contents.all("PersistentVolume")}
    backed_up = {(one["metadata"]["namespace"], value_at(one, "spec.sourcePVC")) for one in contents.all("ReplicationSource")}
    for place in wanted:
        if place in volumes:
            volume = volumes[place]
            storage = storage_of(volume)
            deletes = value_at(volume, "spec.persistentVolumeReclaimPolicy") == "Delete"
            node = _node_of(volume) if storage == LOCAL_PATH else ""
            yield Claim(*place, storage, str(value_at(volume, "spec.capacity.storage") or ""), node, deletes, place in backed_up, share_of(volume))


def _node_of(volume: Object) -> str:
    """The node that a local volume belongs to."""
    terms = value_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms") or []
    return next((str(value) for term in terms for one in term.get("matchExpressions") or [] for value in one.get("values") or []), "")


def _shares(group: Sequence[Workload], contents: Contents) -> list[str]:
    """The NFS folders to which the Pods write."""
    volumes = {
        (value_at(one, "spec.claimRef.namespace"), value_at(one, "spec.claimRef.name")): share_of(one) for one in contents.all("PersistentVolume")
    }
    found: dict[str, None] = {}
    for one in group:
        claims = {str(name): share for (namespace, name), share in volumes.items() if namespace == one.namespace and share}
        found.update((share, None) for share, writes in shares_of_pod(one.pods, claims) if writes)
    return list(found)


# ---- hosts and nodes ----


def _hosts(group: Sequence[Workload], contents: Contents) -> Iterator[Entrance]:
    """The host names that lead to the app."""
    for place in dict.fromkeys(one.namespace for one in group):
        for one in contents.list("source", "Ingress", place):
            for rule in value_at(one, "spec.rules") or []:
                backend = next((value_at(path, "backend.service") for path in value_at(rule, "http.paths") or []), None) or {}
                port = value_at(backend, "port.number") or value_at(backend, "port.name")
                yield Entrance(str(rule.get("host", "*")), _path(group, place, str(backend.get("name")), port, contents))
        for one in contents.list("source", "IngressRoute", place):
            for route in value_at(one, "spec.routes") or []:
                backend = next(iter(route.get("services") or [{}]))
                for host in _HOST.findall(str(route.get("match", ""))):
                    yield Entrance(host, _path(group, place, str(backend.get("name")), backend.get("port"), contents))


def _addresses(group: Sequence[Workload], contents: Contents) -> Iterator[str]:
    for service in contents.all("Service"):
        if value_at(service, "spec.type") == "LoadBalancer" and any(
            one.namespace == service["metadata"]["namespace"] and selects(service, one) for one in group
        ):
            yield from (str(one["ip"]) for one in value_at(service, "status.loadBalancer.ingress") or [] if one.get("ip"))


def _path(group: Sequence[Workload], namespace: str, service: str, port: object, contents: Contents) -> str | None:
    """The path that the readiness probe of the container behind a Service asks; `/` if that is not known."""
    found = next((one for one in contents.list("source", "Service", namespace) if one["metadata"]["name"] == service), None)
    entry = next((one for one in value_at(found or {}, "spec.ports") or [] if port in (one.get("name"), one["port"])), None)
    if found is None or entry is None:
        return "/"
    target = entry.get("targetPort", entry["port"])
    for workload in group:
        for container in workload.pods.get("containers") or [] if workload.namespace == namespace and selects(found, workload) else ():
            numbers = {one.get("name"): one["containerPort"] for one in container.get("ports") or []}
            probe = value_at(container, "readinessProbe.httpGet") or {}
            if probe and numbers.get(probe.get("port"), probe.get("port")) == numbers.get(target, target):
                return str(probe.get("path") or "/")
    return None if entry.get("name") in _NOT_HTTP_NAMES or entry["port"] in _NOT_HTTP else "/"


def _nodes(group: Sequence[Workload], contents: Contents) -> tuple[str, ...]:
    """The nodes with the labels that a Pod of the app asks for."""
    selectors = [one.pods["nodeSelector"] for one in group if one.pods.get("nodeSelector")]
    wanted = {
        key: value for selector in selectors for key, value in selector.items() if not key.startswith(("kubernetes.io/os", "kubernetes.io/arch"))
    }
    if not wanted:
        return ()
    return tuple(one["metadata"]["name"] for one in contents.all("Node") if wanted.items() <= (one["metadata"].get("labels") or {}).items())
