"""Reads the objects of an app from the source cluster. The plan contains only its name and settings.

This runs while the app is `planned`. The result is recorded with the first transition. An app that cannot be moved completely is refused
here, before anything is changed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple, NoReturn

from portkey_migrate import platforms
from portkey_migrate.errors import Blocked, NotServed, Unreachable
from portkey_migrate.model import App, AppInventory, CalledService, Database, Host, Member, Ref, Volume, value_at
from portkey_migrate.platforms import routes
from portkey_migrate.platforms.routes import Route, Rule
from portkey_migrate.quoting import shell_line
from portkey_migrate.results import block
from portkey_migrate.systems.calls import Service, find_calls
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.databases import engine_of
from portkey_migrate.systems.names import LOCAL_PATH, MADE_BY_FIELD, PROBE
from portkey_migrate.systems.nfs import share_of, shares_of_pod
from portkey_migrate.systems.volsync import replication_sources
from portkey_migrate.systems.workloads import (
    BUILT_IN,
    OPERATED,
    REPLICAS,
    WORKLOADS,
    claims_of_pods,
    containers_of,
    is_selected,
    node_folders,
    pod_spec,
)

CHECK = "app-is-as-planned"  # the check id of the errors here; checks/app.py registers it


class Workload(NamedTuple):
    """A workload as it was read."""

    kind: str
    namespace: str
    object: Mapping[str, Any]

    @property
    def name(self) -> str:
        return str(self.object["metadata"]["name"])

    @property
    def pods(self) -> Mapping[str, Any]:
        return pod_spec(self.kind, self.object)

    @property
    def member(self) -> Member:
        definition = WORKLOADS[self.kind]
        if definition.has_replicas:
            return Member(self.kind, self.name, int(self.object["spec"].get("replicas", 1)), self.namespace)
        return Member(self.kind, self.name, 0, self.namespace, {path: value_at(self.object, path) for path in definition.stopped})


def read_inventory(app: App, context: Context, data: str) -> AppInventory:
    """The objects of an app. Raises `Blocked` if its method cannot move them. `data`: what the method guarantees about data."""
    products = context.plan.platforms if context.plan is not None else {}
    if data == "copied":
        products = {side: {**products.get(side, {}), "volumes": LOCAL_PATH} for side in ("source", "target")}  # each cluster has volumes of its own
    source, target = platforms.clusters_of(products)
    applications = source.gitops.applications(app, context)
    namespaces = tuple(dict.fromkeys(applications.values()))
    workloads = _workloads(app, namespaces, context)
    _refuse_node_folders(app, workloads)
    hosts = _hosts(app, namespaces, workloads, context, source.ingress)
    called, calls = _calls(app, workloads, context)
    tls = {(host.namespace, host.tls_secret) for host in hosts}
    secrets = {(one.namespace, name) for one in workloads for name in _required_secrets(one, context)}
    inventory = AppInventory(
        applications=tuple(applications),
        members=tuple(one.member for one in workloads),
        hosts=hosts,
        secrets=tuple("/".join(name) for name in sorted(secrets - tls)),
        source_address=source.ingress.address(context) or _refuse(app, f"the source's ingress ({source.ingress.name}) has no address"),
        target_address=target.ingress.address(context),
        installed=app.installed,
        called=called,
        calls=calls,
        platforms=products,
        **(_data(app, workloads, context, (source.volumes, target.volumes), copied=data == "copied") if data != "none" else {}),
    )
    try:
        inventory = replace(inventory, deployed_by=source.gitops.deployed_by(inventory, context))
        return inventory if app.installed else replace(inventory, objects=target.gitops.objects(inventory, context))
    except Blocked as error:
        _refuse(app, error.what, error.why)


def _refuse(app: App, what: str, fix: str = "", check: str = CHECK) -> NoReturn:
    raise Blocked(f"{app.name}: {what}", why=fix, check=check, result=block(what, fix, cluster="source"))


# ---- workloads ----


def _workloads(app: App, namespaces: Sequence[str], context: Context) -> list[Workload]:
    """The members in start order. Each operator that would restart one of them follows it."""
    members = [_member(name, app, namespaces, context) for name in app.members] or _all_workloads(app, namespaces, context)
    out: list[Workload] = []
    for member in members:
        owner = _operator_object(member, context)
        if owner is None:
            out.append(member)
        elif WORKLOADS[owner.kind].creates == member.kind:
            out.append(owner)  # the operator scales what it has created
        else:
            out += [member, owner]
    names = [one.name for one in out if one.kind in BUILT_IN]
    if twice := sorted({name for name in names if names.count(name) > 1}):
        _refuse(app, f"it has several workloads named {', '.join(twice)}, which is not supported")
    return out


def _all_workloads(app: App, namespaces: Sequence[str], context: Context) -> list[Workload]:
    """All workloads in the namespaces of the app, without those that another object has created. The one with the name of the app is the first."""
    found = [
        Workload(kind, namespace, one)
        for namespace in namespaces
        for kind in BUILT_IN
        for one in context.list("source", kind, namespace)
        if not one["metadata"].get("ownerReferences")
    ]
    found = found or [one for kind in OPERATED for one in _operated(kind, namespaces, context)]
    if not found:
        missing = f"namespace {' and '.join(namespaces)} has no workload"
        elsewhere = _namespaces_with(app.name, context)
        if elsewhere and elsewhere != list(namespaces):
            _refuse(app, f"{missing}, but {', '.join(elsewhere)} has {app.name}")
        _refuse(app, missing, "list the app's workloads as members in phases/apps.yaml")
    return sorted(found, key=lambda one: (one.kind == "CronJob", one.name != app.name, one.name))


def _member(name: str, app: App, namespaces: Sequence[str], context: Context) -> Workload:
    """The workload that the plan calls `name`. A chart with several workloads begins their names with that of the app."""
    for wanted in (name, f"{app.name}-{name}"):
        found = [
            Workload(kind, namespace, one)
            for namespace in namespaces
            for kind in BUILT_IN
            for one in context.list("source", kind, namespace)
            if one["metadata"]["name"] == wanted
        ]
        if len(found) > 1:
            places = " and a ".join(f"{one.kind} in {one.namespace}" for one in found)
            _refuse(app, f"there is a {places} named {wanted}, which is not supported")
        if found:
            return found[0]
    operated = [one for kind in OPERATED for one in _operated(kind, namespaces, context) if name in (one.name, kind.lower())]
    if len(operated) == 1:
        return operated[0]
    missing = f"namespace {' and '.join(namespaces)} has no workload named {name}"
    if others := _namespaces_with(name, context):
        _refuse(app, f"{missing}, but {', '.join(others)} has", f"GitOps deploys {app.name} to {' and '.join(namespaces)} only")
    _refuse(app, missing, "list the app's workloads as members in phases/apps.yaml")


def _operated(kind: str, namespaces: Sequence[str], context: Context) -> Iterator[Workload]:
    """The objects of an operator. None if the cluster does not have it, or if the role of `migrate` does not allow to list them."""
    try:
        for namespace in namespaces:
            yield from (Workload(kind, namespace, one) for one in context.list("source", kind, namespace))
    except NotServed:
        return
    except Unreachable as error:
        if not error.data.get("status"):
            raise


def _operator_object(member: Workload, context: Context) -> Workload | None:
    """The object from which an operator has created a workload."""
    for owner in member.object["metadata"].get("ownerReferences") or []:
        if owner["kind"] in OPERATED:
            found = context.get(Ref("source", owner["kind"], member.namespace, owner["name"])).object
            return Workload(owner["kind"], member.namespace, found) if found is not None else None
    return None


def _namespaces_with(name: str, context: Context) -> list[str]:
    """The namespaces with a workload of this name. Empty if the role of `migrate` does not allow to list all namespaces."""
    try:
        workloads = [one["metadata"] for kind in ("Deployment", "StatefulSet") for one in context.list("source", kind)]
    except Unreachable:
        return []
    return sorted({str(one.get("namespace", "")) for one in workloads if one["name"] == name})


# ---- hosts ----


def _hosts(app: App, namespaces: Sequence[str], workloads: Sequence[Workload], context: Context, ingress: platforms.Ingress) -> tuple[Host, ...]:
    """The hosts of all Ingresses that lead to a member. Others in the namespace belong to something that does not move."""
    found = [(routes.read(kind, one), one) for kind in ingress.kinds for one in context.list("source", kind) if one["metadata"]["name"] != PROBE]
    hosts: list[Host] = []
    for route, one in sorted((pair for pair in found if pair[0].namespace in namespaces), key=lambda pair: namespaces.index(pair[0].namespace)):
        served = _hosts_of(app, route, workloads, context, [other for other, _ in found if other != route])
        if served and (problem := ingress.problem(route.kind, one, context)):
            _refuse(app, problem)
        hosts += served
    return tuple(hosts)


def _hosts_of(app: App, route: Route, workloads: Sequence[Workload], context: Context, others: Sequence[Route]) -> list[Host]:
    """The hosts of a route; none if it leads to another app. They are switched together, so all must lead to this app, and in the same way."""
    if not route.rules or any(routes.ANY in rule.host for rule in route.rules):
        _refuse(app, f"{route.kind} {route.name} serves {', '.join(route.hosts) or 'no host'}; only complete host names are supported")
    hosts, strange = [], []
    for rule in route.rules:
        service, port, found = _backend(app, route, rule, context)
        if not any(one.namespace == route.namespace and selects(found, one) for one in workloads):
            strange.append(service)
        name = rule.host
        hosts.append(Host(name, app.path_of(name), route.namespace, route.name, service, port, rule.tls_secret, route.kind, route.https))
    if app.members and len(strange) == len(hosts):
        return []
    if strange:
        names = ", ".join(one.name for one in workloads)
        _refuse(app, f"{route.kind} {route.name}: Service {strange[0]} selects no Pod of the app's members ({names})")
    for host in route.hosts:
        for other in others:
            if host in other.hosts:
                _refuse(app, f"host {host} is also served by {other.kind} {other.namespace}/{other.name}")
    if len({host.public_port for host in hosts}) > 1:
        _refuse(app, f"{route.kind} {route.name} has a certificate for only some of its hosts", "give all of them one, or split it")
    return hosts


def _backend(app: App, route: Route, rule: Rule, context: Context) -> tuple[str, int, Mapping[str, Any]]:
    """The name and port of the Service of a host, and the Service."""
    if len(rule.backends) != 1 or not next(iter(rule.backends))[0]:
        _refuse(app, f"{route.kind} {route.name} has {len(rule.backends)} backends for {rule.host}; only one Service is supported")
    ((service, port),) = rule.backends
    there = next((one for one in context.list("source", "Service", route.namespace) if one["metadata"]["name"] == service), None)
    if there is None:
        _refuse(app, f"{route.kind} {route.name} uses Service {service}, which does not exist")
    ports = there["spec"].get("ports") or []
    number = next((int(one["port"]) for one in ports if port in (str(one["port"]), one.get("name"))), None)
    if number is None:
        _refuse(app, f"Service {service} has no port {port}")
    return service, number, there


# ---- calls by the name of a Service ----


def _calls(app: App, workloads: Sequence[Workload], context: Context) -> tuple[tuple[CalledService, ...], tuple[CalledService, ...]]:
    """The Services of the app that others call, by name or at an address of their own, and the Services of others that the app calls."""
    own = {(one.kind, one.namespace, one.name) for one in workloads}
    called, calls = dict[Service, list[str]](), dict[Service, list[str]]()
    for caller in find_calls(context).callers:
        mine = (caller.kind, caller.namespace, caller.name) in own
        for service in caller.services:
            (calls if mine else called).setdefault(service, []).append(str(caller))
    # A Service that `migrate` has opened for a caller on Talos selects the app's Pods too, but it is no part of the app.
    listed = (service for service in context.list("source", "Service") if not value_at(service, MADE_BY_FIELD))
    services = {(service["metadata"]["namespace"], service["metadata"]["name"]): service for service in listed}
    selected = {name for name, one in services.items() if any(name[0] == member.namespace and selects(one, member) for member in workloads)}
    for name in selected:
        if value_at(services[name], "spec.type") == "LoadBalancer":
            if value_at(services[name], "spec.externalTrafficPolicy") == "Local":
                # facts/kubernetes#connections-between-clusters
                patch = '{"spec": {"externalTrafficPolicy": "Cluster"}}'
                fix = shell_line(["kubectl", "--namespace", name[0], "patch", "service", name[1], "--patch", patch])
                _refuse(app, f"Service {name[1]} has externalTrafficPolicy Local, so the nodes of K3s could not forward its clients to Talos", fix)
            called.setdefault(name, []).append("clients of its address")
    return (
        tuple(_called_service(services[name], callers) for name, callers in sorted(called.items()) if name in selected),
        tuple(_called_service(services[name], callers) for name, callers in sorted(calls.items()) if name in services and name not in selected),
    )


def selects(service: Mapping[str, Any], workload: Workload) -> bool:
    return is_selected(workload.kind, workload.object, service)


def _called_service(service: Mapping[str, Any], callers: Sequence[str]) -> CalledService:
    meta = service["metadata"]
    ports = {str(port.get("name", "")): int(port["port"]) for port in service["spec"].get("ports") or []}
    return CalledService(meta["namespace"], meta["name"], ports, tuple(sorted(callers)))


# ---- data ----


def _refuse_node_folders(app: App, workloads: Sequence[Workload]) -> None:
    """No method moves a folder that a Pod mounts from its node. Talos would start the app without it."""
    for workload in workloads:
        for folder in node_folders(workload.pods):
            if folder not in app.leave_behind:
                fix = f"move its files to a volume claim, or if the app does not need them: phases/apps.yaml: leave-behind: [{folder}]"
                _refuse(app, f"{workload.name} uses the folder {folder} of its K3s node, and `migrate` does not copy such folders", fix)


def _data(
    app: App, workloads: Sequence[Workload], context: Context, storage: tuple[platforms.Volumes, platforms.Volumes], *, copied: bool
) -> dict[str, Any]:
    """The volumes of an app, its NFS folders and its ReplicationSources."""
    source, target = storage
    if not source.storage and not copied:
        _refuse(app, f"its volumes are on the disks of K3s' nodes ({source.name}), which Talos cannot use", "phases/apps.yaml: method: copy")
    if source.storage != target.storage:
        _refuse(app, f"the target ({target.name}) cannot use the volumes of the source ({source.name})")
    claims = list(dict.fromkeys((one.namespace, claim) for one in workloads for claim in claims_of(one)))
    backups = [one for place in dict.fromkeys(one.namespace for one in workloads) for one in replication_sources(context, "source", place)]
    names = [claim for _, claim in claims]
    if twice := sorted({name for name in names if names.count(name) > 1}):
        _refuse(app, f"it has several claims named {', '.join(twice)}, which is not supported")
    volumes = [_volume(app, Ref("source", "PersistentVolumeClaim", *claim), context, source) for claim in claims]
    return {
        "volumes": tuple(volume for volume, _ in volumes),
        "shares": tuple(sorted({share for one in workloads for share, writes in _shares(one, volumes) if writes})),
        "databases": tuple(one for workload in workloads for one in _databases(workload)),
        "backups": tuple(backup for claim in claims for backup in _backups(app, claim, names, backups)),
    }


def claims_of(workload: Workload) -> list[str]:
    """The claims that the Pods of a workload mount."""
    return [claim for pod in claims_of_pods(workload.kind, workload.object, int(value_at(workload.object, REPLICAS) or 0)) for claim in pod]


def _databases(workload: Workload) -> Iterator[Database]:
    """The databases whose data is in a volume of the workload."""
    for container in workload.pods.get("containers") or []:
        engine = engine_of(str(container.get("image", "")))
        if engine and container.get("volumeMounts"):
            yield Database(workload.namespace, workload.name, str(container["name"]), engine)


def _shares(workload: Workload, volumes: Sequence[tuple[Volume, str]]) -> Iterator[tuple[str, bool]]:
    return shares_of_pod(workload.pods, {volume.claim: share for volume, share in volumes if volume.namespace == workload.namespace})


def _volume(app: App, claim: Ref, context: Context, storage: platforms.Volumes) -> tuple[Volume, str]:
    """The volume of a claim, and its NFS folder if it has one."""
    there = context.get(claim).object
    if there is None or value_at(there, "status.phase") != "Bound":
        problem = "does not exist" if there is None else f"is {value_at(there, 'status.phase')}, not Bound"
        _refuse(app, f"claim {claim.namespace}/{claim.name} {problem}", check="claim-is-bound")
    volume = context.get(Ref("source", "PersistentVolume", "", str(value_at(there, "spec.volumeName")))).object or {}
    try:
        return storage.read(claim, volume), share_of(volume)
    except Blocked as error:
        _refuse(app, error.what, error.why, error.data["check"])


def _backups(app: App, claim: tuple[str, str], names: Sequence[str], sources: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """The ReplicationSource of a claim."""
    namespace, name = claim
    found = [one["metadata"]["name"] for one in sources if (one["metadata"]["namespace"], value_at(one, "spec.sourcePVC")) == claim]
    # The check `restic-has-one-writer` reports other ones.
    found = [one for one in found if one in (app.name, *names)] or found
    if len(found) > 1:
        _refuse(app, f"a claim can have only one ReplicationSource; {namespace}/{name} has {', '.join(found)}")
    yield from (f"{namespace}/{one}" for one in found)


# ---- Secrets ----


def _required_secrets(workload: Workload, context: Context) -> set[str]:
    """The Secrets that the Pods use. Optional ones are included only if they exist."""
    return {
        name
        for name, optional in _secret_references(workload.pods)
        if not optional or context.get(Ref("source", "Secret", workload.namespace, name)).object is not None
    }


def _secret_references(pod: Mapping[str, Any]) -> Iterator[tuple[str, bool]]:
    """The name of each Secret, and whether it is optional."""
    for container in containers_of(pod):
        references = [value_at(one, "secretRef") for one in container.get("envFrom") or []]
        references += [value_at(one, "valueFrom.secretKeyRef") for one in container.get("env") or []]
        yield from ((one["name"], bool(one.get("optional"))) for one in references if one)
    for volume in pod.get("volumes") or []:
        if own := volume.get("secret"):
            yield own["secretName"], bool(own.get("optional"))
        for part in value_at(volume, "projected.sources") or []:
            if own := part.get("secret"):
                yield own["name"], bool(own.get("optional"))
    yield from ((one["name"], True) for one in pod.get("imagePullSecrets") or [])
