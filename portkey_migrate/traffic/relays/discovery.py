"""The relays of an app: one for each workload that a Service selects. A Service does not have to belong to the app.

A StatefulSet whose Pods have names of their own gets one for each Pod.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any
from weakref import WeakKeyDictionary

from portkey_migrate.apps.workloads.members import Workload, selected_groups
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.cluster.workloads import OWNERS, containers_of, pod_labels, pod_template_labels, workload_kind
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relays import OF_ONE_POD, Relay, RelayPort
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.network.network_policies import is_other_policy, pod_keys

_POD_NAME, _POD_INDEX = OF_ONE_POD
_POLICY = "NetworkPolicy"


def read_relays(workloads: Sequence[Workload], assignment: Assignment) -> tuple[Relay, ...]:
    """In start order."""
    selecting = _SELECTING.get(assignment) or _SELECTING.setdefault(assignment, _Selecting(assignment))
    relays = ((relay, workload) for workload in workloads for relay in _relays_of(workload, selecting, assignment))
    return tuple(_beside_app(relay, workload, workloads, selecting, assignment) for relay, workload in relays)


def twin_of(relay: Relay, app: str, assignment: Assignment) -> ObjectKey | None:
    """A workload of another app that has the same selector. Each `pm-to` would select the other's relay, so a connection could circle."""
    for key in assignment.index.workloads_in.get(relay.namespace, ()):
        if key.kind in OWNERS and {*assignment.places[key].apps} - {app}:
            selector, labels = pod_labels(key.kind, assignment.objects[key]), pod_template_labels(key.kind, assignment.objects[key])
            if selector and selector.items() <= relay.labels.items() and relay.selector.items() <= labels.items():
                return key
    return None


class _Selecting:
    """The objects of K3s that select Pods by their labels, read once for all apps."""

    def __init__(self, assignment: Assignment) -> None:
        self._by_place: dict[tuple[str, str], list[Mapping[str, Any]]] = {}
        self._policy_keys, self._other_policies = set[str](), ""
        for key in assignment.index.keys:
            kind, manifest = _POLICY if is_other_policy(key.kind) else key.kind, assignment.objects[key]
            if kind in ("Service", "PodDisruptionBudget", _POLICY, "Node"):
                self._by_place.setdefault((kind, key.namespace), []).append(manifest)
            if key.kind == _POLICY:
                self._policy_keys |= pod_keys(manifest)
            elif kind == _POLICY:
                self._other_policies += str([manifest.get("spec"), manifest.get("specs")])

    def of_kind(self, kind: str, namespace: str = "") -> Sequence[Mapping[str, Any]]:
        return self._by_place.get((kind, namespace), ())

    def is_in_a_policy(self, label: str) -> bool:
        """Each network plugin has its own form of selectors, so their text is searched."""
        return label in self._policy_keys or label in self._other_policies


_SELECTING: WeakKeyDictionary[Assignment, _Selecting] = WeakKeyDictionary()


def _relays_of(workload: Workload, selecting: _Selecting, assignment: Assignment) -> Iterator[Relay]:
    """Nothing here depends on the app of the workload, so each move that needs a relay comes to the same one."""
    if workload.stopped:
        yield from _relays_of_operator(workload, selecting, assignment)
        return
    created = {key: value for labels in workload.created_labels for key, value in labels.items()}
    labels, in_namespace = {**created, **pod_template_labels(workload.kind, workload.object)}, selecting.of_kind("Service", workload.namespace)
    name = workload.name if workload.kind == "Deployment" else f"{workload.name}/{workload.kind}"
    pods = _named_pods(workload, labels, in_namespace)
    for pod, own in pods.items() or [("", {})]:
        services = [service for service in in_namespace if service_selects(service, {**labels, **own})]
        if not services or not (ports := ports_of(_pods(workload, assignment), services)):
            continue
        selected = {key: value for service in services for key, value in service["spec"]["selector"].items()}
        headless = [service for service in services if pod and _gives_names(service, workload)]
        nodes = _nodes_for_clients(workload, pod, services, assignment)
        yield Relay(
            workload.namespace,
            own_name(f"{pod}/Pod" if len(pods) > 1 else name),
            # With any other label, an operator could take it for a member.
            labels={key: value for key, value in {**labels, **own}.items() if key in selected or selecting.is_in_a_policy(key)},
            # Other labels, such as a version, can change with an upgrade. Those of the Services keep a neighbour with similar labels out.
            selector={**pod_labels(workload.kind, workload.object), **selected, **({_POD_NAME: pod} if pod else {})},
            ports=ports,
            publishes_not_ready=all(service["spec"].get("publishNotReadyAddresses") for service in headless or services),
            replicas=1 if len(pods) > 1 or len(selecting.of_kind("Node")) == 1 else max(Relay.replicas, len(nodes)),
            hostname=pod if headless else "",
            subdomain=headless[0]["metadata"]["name"] if headless else "",
            has_policies=bool(selecting.of_kind(_POLICY, workload.namespace)),
            source_nodes=nodes,
            is_headless=any(map(_is_headless, services)),
        )


def _relays_of_operator(workload: Workload, selecting: _Selecting, assignment: Assignment) -> Iterator[Relay]:
    """One for each role of its Pods."""
    in_namespace = selecting.of_kind("Service", workload.namespace)
    for name, selector, common in selected_groups(workload, in_namespace, assignment):
        services = [service for service in in_namespace if service_selects(service, selector)]
        if ports := ports_of(workload.pods, services):
            yield Relay(
                workload.namespace,
                own_name(f"{name}/{workload.name}"),
                labels={key: value for key, value in common.items() if key in selector or selecting.is_in_a_policy(key)},
                selector=selector,
                ports=ports,
                replicas=1 if len(selecting.of_kind("Node")) == 1 else Relay.replicas,
                has_policies=bool(selecting.of_kind(_POLICY, workload.namespace)),
                is_headless=any(map(_is_headless, services)),
            )


def _nodes_for_clients(workload: Workload, pod: str, services: Sequence[Mapping[str, Any]], assignment: Assignment) -> tuple[str, ...]:
    """With `externalTrafficPolicy: Local`, clients use the nodes that run the workload, and only a node with a relay answers them later."""
    if not any(value_at(service, "spec.externalTrafficPolicy") == "Local" for service in services):
        return ()
    children = assignment.index.children.get(workload.key, ())
    nodes = (value_at(assignment.objects[child], "spec.nodeName") for child in children if child.kind == "Pod" and pod in ("", child.name))
    return tuple(sorted(set(filter(None, nodes))))


def _named_pods(workload: Workload, labels: Mapping[str, str], services: Sequence[Mapping[str, Any]]) -> dict[str, dict[str, str]]:
    """The Pods of a StatefulSet with the labels of each, if callers can tell them apart: by their names in DNS, or by a Service for one of them."""
    if workload.kind != "StatefulSet":
        return {}
    first = int(value_at(workload.object, "spec.ordinals.start") or 0)
    pods = {f"{workload.name}-{n}": {_POD_NAME: f"{workload.name}-{n}", _POD_INDEX: str(n)} for n in range(first, first + workload.member.replicas)}
    for_one = any(
        service_selects(service, {**labels, **own}) and not service_selects(service, labels) for service in services for own in pods.values()
    )
    return pods if for_one or any(_gives_names(service, workload) and service_selects(service, labels) for service in services) else {}


def _gives_names(service: Mapping[str, Any], workload: Workload) -> bool:
    return _is_headless(service) and service["metadata"]["name"] == value_at(workload.object, "spec.serviceName")


def _is_headless(service: Mapping[str, Any]) -> bool:
    return bool(value_at(service, "spec.clusterIP") == "None")


def service_selects(service: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Kubernetes ignores the selector of a Service of type ExternalName."""
    selector = value_at(service, "spec.selector") if value_at(service, "spec.type") != "ExternalName" else None
    return bool(selector and selector.items() <= labels.items())


def _beside_app(relay: Relay, own: Workload, workloads: Sequence[Workload], selecting: _Selecting, assignment: Assignment) -> Relay:
    """The relay with the budgets and the rules for the scheduler that take it for its app. A budget of several apps stays as it is."""
    budgets = (
        budget for budget in selecting.of_kind("PodDisruptionBudget", relay.namespace) if assignment.places[ObjectKey.of(budget)].assignment == "app"
    )
    specs = [_pods(workload, assignment) for workload in workloads if workload.namespace == relay.namespace]
    avoided = {is_required for spec in specs for term, is_required in _avoided(spec) if _matches(term, relay.labels)}
    # Policies do not know a relay on standby, so a mere preference is not worth the calls that they would refuse.
    is_bridged = True in avoided or (bool(avoided) and not any(map(selecting.is_in_a_policy, relay.labels)) and not relay.has_policies)
    services = tuple(found["metadata"]["name"] for found in selecting.of_kind("Service", relay.namespace) if service_selects(found, relay.labels))
    return replace(
        relay,
        budgets=tuple(budget["metadata"]["name"] for budget in budgets if selects_labels(value_at(budget, "spec.selector"), relay.labels)),
        bridged_services=services if is_bridged else (),
        workload=own.name,
        # Pods that find each other in DNS would take a relay for one of them.
        services=() if (relay.is_headless or relay.subdomain) and own.member.replicas > 1 else services,
    )


def _avoided(pods: Mapping[str, Any]) -> Iterator[tuple[Mapping[str, Any], bool]]:
    """The terms that keep Pods apart from others, and whether each is required."""
    apart = value_at(pods, "affinity.podAntiAffinity") or {}
    yield from ((term, True) for term in apart.get("requiredDuringSchedulingIgnoredDuringExecution") or ())
    yield from ((term["podAffinityTerm"], False) for term in apart.get("preferredDuringSchedulingIgnoredDuringExecution") or ())
    yield from ((term, term.get("whenUnsatisfiable") == "DoNotSchedule") for term in pods.get("topologySpreadConstraints") or ())


def _matches(term: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """`matchLabelKeys` asks for further labels of the new Pod, usually for `pod-template-hash`."""
    return selects_labels(term.get("labelSelector"), labels) and all(key in labels for key in term.get("matchLabelKeys") or ())


def _pods(workload: Workload, assignment: Assignment) -> Mapping[str, Any]:
    """The spec of its Pods. An operator has written it into what it has created."""
    creates = workload_kind(workload.kind).creates
    children = assignment.index.children.get(workload.key, ())
    created = (value_at(assignment.objects[child], "spec.template.spec") for child in children if child.kind == creates)
    return next(filter(None, created), workload.pods)


def ports_of(pods: Mapping[str, Any], services: Sequence[Mapping[str, Any]]) -> tuple[RelayPort, ...]:
    """The TCP ports that containers declare, which a headless Service offers too, and those that only a Service names."""
    declared = [port for container in containers_of(pods) for port in container.get("ports") or [] if _is_tcp(port)]
    named = {port["name"]: int(port["containerPort"]) for port in reversed(declared) if port.get("name")}  # the first of a name counts
    targets = [port.get("targetPort") or port["port"] for service in services for port in service["spec"].get("ports") or [] if _is_tcp(port)]
    numbers = {*(int(port["containerPort"]) for port in declared), *(target for target in targets if isinstance(target, int))}
    ports = [*(RelayPort(number, name, name in targets) for name, number in named.items()), *map(RelayPort, numbers - {*named.values()})]
    return tuple(sorted(ports, key=lambda port: (port.number, port.name)))


def _is_tcp(port: Mapping[str, Any]) -> bool:
    return bool(port.get("protocol", "TCP") == "TCP")
