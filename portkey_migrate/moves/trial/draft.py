"""Reads what the trial of an app consists of, from the objects that Talos has got or will get. It changes nothing."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any, NamedTuple

from portkey_migrate.apps.pods.attachments import claims_on_one_node, is_for_one_node
from portkey_migrate.apps.pods.helper_pods import place_of_app
from portkey_migrate.apps.workloads import running_app
from portkey_migrate.apps.workloads.saved_addresses import addresses_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ACCOUNT_TOKEN, COPY_LABEL, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import OWNERS, is_off
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import Fields, Ref, Side, Volume, value_at
from portkey_migrate.core.model.answers import CLOSED
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.trials import side_of_trials
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.downtime import seconds_for_pods, seconds_to_start, seconds_until_rollback
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.assignment.references import settings_of
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.moves.trial.isolation import Isolation, read_isolation
from portkey_migrate.moves.trial.on_k3s import beside_live_app, cleaned_copy, for_nodes_of_k3s
from portkey_migrate.moves.trial.pods import AppPod, contained, pods_of, why_not_contained
from portkey_migrate.moves.trial.verdict import Expected
from portkey_migrate.moves.trial.volumes import claim_of_copy, lack_of_replica_space, spec_of_copy, why_not_copied, why_not_restored
from portkey_migrate.traffic.answers.asking import Place
from portkey_migrate.traffic.answers.record import read_answers
from portkey_migrate.traffic.ip_blocks import describe, read_cuts

_HOST_OF_URL = re.compile(r"://(?:\S*@)?([a-z0-9][a-z0-9.-]*)", re.IGNORECASE)
_THIS_POD = ("localhost", "127.0.0.1", "0.0.0.0")  # noqa: S104 (an address that settings name)


class Copy(NamedTuple):
    """The throwaway copy of one volume."""

    volume: Volume
    claim: str
    spec: Fields
    place: Fields  # decides on which node its volume is created


@dataclass(frozen=True)
class Draft:
    namespace: str
    isolation: Isolation
    pods: Sequence[AppPod]
    settings: Sequence[ObjectKey]  # the Secrets and ConfigMaps that they read
    services: Mapping[ObjectKey, Fields]  # the spec of each in the trial
    copies: Sequence[Copy]
    limit: int  # bytes; a larger volume starts empty
    places: Mapping[str, Expected]
    needs: tuple[str, ...]  # what the app uses outside the trial
    empty: tuple[str, ...]  # a sentence for each volume that cannot be copied
    patience: float  # seconds for the start
    lacks_mounts: bool  # one of its `needs` is a volume or a device
    start_on_k3s: float  # seconds; 0: unknown
    cut_off: str = ""  # what the app's own policies will refuse on Talos. A trial runs without them
    side: Side = "target"  # where it runs
    left_out: Mapping[ObjectKey, str] = field(default_factory=dict)  # the workloads that it cannot run, each with the reason
    old_pods: Mapping[str, str] = field(default_factory=dict)  # the names of the app's Pods on K3s, by the addresses that end with them


def read_draft(context: Context, namespace: str, limit: int) -> Draft:
    """`context`: of the app. Raises `Blocked` if it cannot be tried."""
    outline = read_outline(context, namespace, limit)
    needs = dict.fromkeys([*_needs(context, outline.pods, outline.services, outline.left_out), *outline.needs])
    cuts = read_cuts(context)
    return replace(outline, places=dict(_places(context, outline.services, namespace)), needs=tuple(needs), cut_off=describe(cuts) if cuts else "")


def read_outline(context: Context, namespace: str, limit: int) -> Draft:
    """The part of a draft that shows whether the app can be tried. It does not ask the app, and does not look for those whom it calls."""
    inventory = inventory_of(context)
    side = side_of_trials(inventory.strategy)
    if side == "source":
        context = for_nodes_of_k3s(context)
    originals, left_out = _pods_to_try(context, side)
    mounted = {(pod.namespace, claim) for pod in originals for claim in claims_of({"spec": pod.spec})}
    volumes = (volume for volume in inventory.volumes if (volume.namespace, volume.claim) in mounted)
    obstacles = {volume: why_not_copied(volume, context) if side == "target" else why_not_restored(volume, limit, context) for volume in volumes}
    fitting: dict[Volume, Fields] = {}
    for volume in [volume for volume, obstacle in obstacles.items() if not obstacle]:
        spec = spec_of_copy(volume, limit, context, side)
        obstacles[volume] = lack_of_replica_space([*fitting.values(), spec], limit, context, side)
        if not obstacles[volume]:
            fitting[volume] = spec
    claims = {volume: "" if obstacle else claim_of_copy(volume.namespace, volume.claim, namespace, side) for volume, obstacle in obstacles.items()}
    pods = [contained(pod, {volume.claim: claim for volume, claim in claims.items() if volume.namespace == pod.namespace}) for pod in originals]
    settings = _settings(context, side, pods)
    services = _services(context, pods)
    _refuse_equal_names([*(ObjectKey("Pod", pod.namespace, pod.name) for pod in pods), *settings, *services])
    specs = {claims[volume]: spec for volume, spec in fitting.items()}
    return Draft(
        namespace,
        read_isolation(context, side),
        pods if side == "target" else [*map(beside_live_app, pods)],
        [key for key, is_token in settings.items() if not is_token],
        services,
        [Copy(volume, claim, specs[claim], _place(context, side, volume, claim, pods, specs)) for volume, claim in claims.items() if claim],
        limit,
        {},
        tuple(f"the token {key.name}" for key, is_token in settings.items() if is_token),
        tuple(f"PVC {volume.label} was empty, because {obstacle}" for volume, obstacle in obstacles.items() if obstacle),
        _patience(context) if side == "target" else seconds_for_pods(context),
        lacks_mounts=any(pod.lacks for pod in pods) or any(settings.values()),
        start_on_k3s=_start_on_k3s(context),
        side=side,
        left_out=left_out,
        old_pods=addresses_of(running_app.pods_of(context, "source")) if side == "target" else {},  # on K3s, DNS names lead to them too
    )


def _start_on_k3s(context: Context) -> float:
    members = (member for member in inventory_of(context).members if member.kind in OWNERS)
    return max(seconds_to_start(context.pods(member.ref("source"))) or 0.0 for member in members)


def _patience(context: Context) -> float:
    """A move with a downtime keeps a part of its limit for the rollback."""
    limit = context.app.outage if context.app is not None and context.rollback_seconds else 0.0
    return seconds_until_rollback(limit, context.rollback_seconds) if limit else seconds_for_pods(context)


def _pods_to_try(context: Context, side: Side) -> tuple[list[AppPod], dict[ObjectKey, str]]:
    """The Pods that a trial can run, and the other workloads with their reasons. Raises `Blocked` if no Pod is left."""
    pods: list[AppPod] = []
    left_out: dict[ObjectKey, str] = {}
    for workload, pod in _pods(context, side):
        if reason := why_not_contained(pod):
            left_out[workload] = reason
        else:
            pods.append(pod)
    if not pods:
        reasons = "; ".join(f"{key.kind} {key.name} {reason}" for key, reason in left_out.items())
        raise Blocked(reasons or "it has no Deployment, StatefulSet or DaemonSet that runs, and a trial starts neither CronJobs nor operators")
    return pods, left_out


def _pods(context: Context, side: Side) -> Iterator[tuple[ObjectKey, AppPod]]:
    """Each Pod after its workload. They lose their ServiceAccount, so they get its logins for registries."""
    for member in inventory_of(context).members:
        if member.kind not in OWNERS or is_off(member):
            continue
        workload = context.get(member.ref(side)).object if side == "target" else cleaned_copy(context, member)
        if workload is None:
            raise Blocked(f"Talos lacks {member.kind} {member.namespace}/{member.name}", hint=f"migrate preflight {arguments(context.subject)}")
        for pod in pods_of(member, workload, context.pods(member.ref("source"))):
            account = context.get(Ref(side, "ServiceAccount", pod.namespace, pod.spec.get("serviceAccountName") or "default")).object
            spec = {"imagePullSecrets": value_at(account, "imagePullSecrets") or [], **pod.spec}
            yield ObjectKey(member.kind, member.namespace, member.name), pod._replace(spec=spec)


def _refuse_equal_names(keys: Sequence[ObjectKey]) -> None:
    for (kind, name), number in Counter((key.kind, key.name) for key in keys).items():
        if number > 1:
            raise Blocked(f"it needs {number} objects {kind}/{name}, and a trial has only one namespace")


def _settings(context: Context, side: Side, pods: Sequence[AppPod]) -> dict[ObjectKey, bool]:
    """Those that the cluster has, and whether each is the token of an account. A Pod that lacks one fails as it would in the move."""
    keys = {ObjectKey(kind, pod.namespace, name) for pod in pods for kind in ("Secret", "ConfigMap") for name, _ in settings_of(pod.spec, kind)}
    found = {key: context.get(key.ref(side)).object for key in sorted(keys)}
    return {key: setting.get("type") == ACCOUNT_TOKEN for key, setting in found.items() if setting is not None}


def _services(context: Context, pods: Sequence[AppPod]) -> dict[ObjectKey, Fields]:
    """The Services that select the Pods, without addresses and node ports. They are read on K3s, where no relay stands for the app."""
    services: dict[ObjectKey, Fields] = {}
    for pod in pods:
        for service in context.list("source", "Service", pod.namespace):
            spec, name = service["spec"], service["metadata"]["name"]
            is_ours = value_at(service, MADE_BY_FIELD)
            if not is_ours and spec.get("selector") and spec["selector"].items() <= pod.labels.items():
                ports = [{key: value for key, value in port.items() if key != "nodePort"} for port in spec.get("ports") or ()]
                kept = {key: spec[key] for key in ("selector", "publishNotReadyAddresses") if key in spec}
                headless = {"clusterIP": "None"} if spec.get("clusterIP") == "None" else {}
                services[ObjectKey("Service", pod.namespace, name)] = {**kept, **headless, "ports": ports}
    return services


def _place(context: Context, side: Side, volume: Volume, claim: str, pods: Sequence[AppPod], specs: Mapping[str, Fields]) -> Fields:
    """As for the real copy, but beside the other copies of the same Pod. `specs`: those of all throwaway claims."""
    spec = next(pod.spec for pod in pods if claim in claims_of({"spec": pod.spec}))
    for_one_node = {name for name, of_claim in specs.items() if is_for_one_node(of_claim["accessModes"])}
    together = claims_on_one_node(claim, [claims_of({"spec": pod.spec}) & for_one_node for pod in pods])
    others = [{"name": other, "persistentVolumeClaim": {"claimName": other}} for other in sorted(together - {claim})]
    place = {**place_of_app(context, side, volume.namespace, volume.claim), "volumes": others}
    if node := spec.get("nodeName"):  # a helper with this field would pass the scheduler, and its claim would get no volume
        term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
        place["affinity"] = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    if others and side == "target":  # on K3s, the Pods that fill the copies take turns
        place["affinity"] = {**place.get("affinity", {}), "podAffinity": _beside_receivers(together)}
    return place


def _beside_receivers(claims: Collection[str]) -> Fields:
    """The affinity of receivers that start side by side, so that none of them has a node yet. Each has the name of its claim as a label."""
    selector = {"matchExpressions": [{"key": COPY_LABEL, "operator": "In", "values": sorted(claims)}]}
    return {"requiredDuringSchedulingIgnoredDuringExecution": [{"labelSelector": selector, "topologyKey": "kubernetes.io/hostname"}]}


def _needs(context: Context, pods: Sequence[AppPod], services: Mapping[ObjectKey, Fields], left_out: Collection[ObjectKey]) -> Iterator[str]:
    """What the objects of the app name outside the trial. An app can make its first call there long after its start."""
    inventory, assignment = inventory_of(context), read_assignment(context)
    yield from (lack for pod in pods for lack in pod.lacks)
    yield from (f"the permissions of {key.kind} {key.name}" for key in map(ObjectKey.parse, inventory.owned) if key.kind.endswith("RoleBinding"))
    if any(pod.spec.get("dnsPolicy") in ("Default", "None") for pod in pods):
        yield "the DNS servers of its `dnsPolicy`"
    known = {key.name for key in services}
    running = (ObjectKey(member.kind, member.namespace, member.name) for member in inventory.members if not is_off(member))
    workloads = [key for key in running if key.kind != "CronJob" and key not in left_out]
    for workload in workloads:
        called = sorted(assignment.calls_of(workload) - {*services})
        known |= {key.name for key in called}
        yield from (f"Service {key.namespace}/{key.name}" for key in called)
        if workload.kind not in OWNERS:
            yield f"{workload.kind.partition('.')[0]} {workload.name}, which an operator runs"
    own = {*_THIS_POD, *(host.name for host in inventory.hosts)}
    for program in assignment.programs_of(*(workload for workload in workloads if workload.kind in OWNERS)):
        # The URLs in files are mostly links in comments and names of schemas, and each would excuse a failure.
        for host in _HOST_OF_URL.findall(" ".join([*program.words, *program.variables.values()]).lower()):
            is_service = host.partition(".")[0] in known and (host.count(".") <= 1 or ".svc" in host)
            if host not in own and not is_service:
                yield f"{host}, which its settings name"


def _places(context: Context, services: Mapping[ObjectKey, Fields], namespace: str) -> Iterator[tuple[str, Expected]]:
    """Each place that a Pod of the trial would serve, with the answer of K3s now."""
    for place, answer, _ in read_answers(context, inventory_of(context))[0]:
        served = place.host or place.open_port
        if served is None or answer.connection == CLOSED:
            continue
        service = served.service_ref("source")
        if (key := ObjectKey(service.kind, service.namespace, service.name)) in services:
            request = {
                "address": f"{with_address(key, services)}.{namespace}.svc:{served.port}",
                "path": place.path,
                "headers": _headers(place) | answer.request_headers,
            }
            yield place.label, Expected(request, answer.status if place.path else int(HTTPStatus.OK), answer.service_status)


def with_address(key: ObjectKey, services: Mapping[ObjectKey, Fields]) -> str:
    """The name of the Service that has an address for this one. A headless Service gets a second one beside it."""
    return f"pm-address-{sorted(services).index(key)}" if "clusterIP" in services[key] else key.name


def _headers(place: Place) -> dict[str, Any]:
    """What an ingress controller adds. The client has an address that is reserved for examples."""
    if place.host is None:
        return {}
    name, client = place.host.asked_name, "192.0.2.1"
    forwarded = {"For": client, "Host": name, "Port": str(place.port), "Proto": "https" if place.host.uses_tls else "http"}
    return {"Host": name, "X-Real-Ip": client, "Accept": "*/*", **{f"X-Forwarded-{key}": value for key, value in forwarded.items()}}
