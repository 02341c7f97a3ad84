"""The relays of an app: one for each workload that a Service selects. A Service does not have to belong to the app."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.cluster.names import own_name
from portkey_migrate.cluster.workloads import WORKLOADS, containers_of, pod_labels, pod_template_labels
from portkey_migrate.discovery.assignment import Assignment
from portkey_migrate.discovery.objects import ObjectKey
from portkey_migrate.discovery.workloads import Workload, selects
from portkey_migrate.model import value_at
from portkey_migrate.model.relays import Relay, RelayPort


def read_relays(workloads: Sequence[Workload], assignment: Assignment) -> tuple[Relay, ...]:
    """In start order."""
    return tuple(relay for workload in workloads for relay in relays_of(workload, assignment))


def relays_of(workload: Workload, assignment: Assignment) -> list[Relay]:
    """Nothing here depends on the app of the workload, so each move that needs a relay comes to the same one."""
    services = [service for service in _services_in(workload.namespace, assignment) if selects(service, workload)]
    ports = _ports(_pods(workload, assignment), services)
    if not services or not ports:
        return []
    created = {key: value for labels in workload.created_labels for key, value in labels.items()}
    # Other labels, such as a version, can change with an upgrade. Those of the Services keep a neighbour with similar labels out.
    selector = {
        **pod_labels(workload.kind, workload.object),
        **{key: value for service in services for key, value in service["spec"]["selector"].items()},
    }
    return [
        Relay(
            workload.namespace,
            own_name(workload.name if workload.kind == "Deployment" else f"{workload.name}/{workload.kind}"),
            labels={**created, **pod_template_labels(workload.kind, workload.object)},
            selector=selector,
            ports=ports,
            publishes_not_ready=all(service["spec"].get("publishNotReadyAddresses") for service in services),
        )
    ]


def _services_in(namespace: str, assignment: Assignment) -> Iterator[Mapping[str, Any]]:
    for key in assignment.index.of_kind("Service"):
        if key.namespace == namespace and key not in assignment.index.made_by_migrate:
            yield assignment.objects[key]


def _pods(workload: Workload, assignment: Assignment) -> Mapping[str, Any]:
    """The spec of its Pods. An operator has written it into what it has created."""
    creates = WORKLOADS[workload.kind].creates
    children = assignment.index.children.get(ObjectKey(workload.kind, workload.namespace, workload.name), ())
    created = (value_at(assignment.objects[child], "spec.template.spec") for child in children if child.kind == creates)
    return next(filter(None, created), workload.pods)


def _ports(pods: Mapping[str, Any], services: Sequence[Mapping[str, Any]]) -> tuple[RelayPort, ...]:
    """The TCP ports that containers declare, which a headless Service offers too, and those that only a Service names."""
    declared = [port for container in containers_of(pods) for port in container.get("ports") or [] if _is_tcp(port)]
    named = {port["name"]: int(port["containerPort"]) for port in reversed(declared) if port.get("name")}  # the first of a name counts
    targets = [port.get("targetPort") or port["port"] for service in services for port in service["spec"].get("ports") or [] if _is_tcp(port)]
    numbers = {*(int(port["containerPort"]) for port in declared), *(target for target in targets if isinstance(target, int))}
    ports = [*(RelayPort(number, name) for name, number in named.items()), *map(RelayPort, numbers - {*named.values()})]
    return tuple(sorted(ports, key=lambda port: (port.number, port.name)))


def _is_tcp(port: Mapping[str, Any]) -> bool:
    return bool(port.get("protocol", "TCP") == "TCP")
