"""The Services through which an app and other apps call each other."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.apps.calls import find_calls
from portkey_migrate.cluster.context import Context
from portkey_migrate.discovery.assignment import Assignment
from portkey_migrate.discovery.objects import ObjectKey
from portkey_migrate.discovery.workloads import Workload, selects
from portkey_migrate.model import App, CalledService, value_at


class _Calls(NamedTuple):
    """All calls between the workloads of K3s, in both directions."""

    services: Mapping[ObjectKey, set[ObjectKey]]  # of each caller
    callers: Mapping[ObjectKey, set[ObjectKey]]  # of each Service


def read_calls(
    app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context
) -> tuple[tuple[CalledService, ...], tuple[CalledService, ...]]:
    """The Services of the app that others call, by name or at an address of their own, and the Services of others that the app calls."""
    assigned, found = assignment.apps[app.name], context.remembered("calls between apps", lambda: _find(assignment))
    own = {*assigned.workloads, *assigned.created}
    services = [key for key in (*assigned.owned, *assigned.shared, *assigned.created) if key.kind == "Service"]
    selected = [key for key in services if any(one.namespace == key.namespace and selects(assignment.objects[key], one) for one in workloads)]
    called = {key: _names(found.callers.get(key, set()) - own) for key in selected}
    for key in selected:
        if value_at(assignment.objects[key], "spec.type") == "LoadBalancer":
            called[key].append("clients of its address")
    # A Service that moves with the app leads to the same place from Talos, also if it has no selector.
    others = {service for caller in own for service in found.services.get(caller, ())}.difference(services)
    return (
        tuple(_called_service(assignment.objects[key], callers) for key, callers in sorted(called.items()) if callers),
        tuple(_called_service(assignment.objects[key], _names(found.callers[key] & own)) for key in sorted(others)),
    )


def _find(assignment: Assignment) -> _Calls:
    """A Service that `migrate` has opened for a caller on Talos is no part of any app."""
    named = {
        ObjectKey(caller.kind, caller.namespace, caller.name): {ObjectKey("Service", *service) for service in caller.services}
        for caller in find_calls(assignment.index).callers
    }
    for workload in assignment.index.workloads:
        by_short_name = (key for key in assignment.calls_of(workload) if key.namespace == workload.namespace)
        named.setdefault(workload, set()).update(key for key in by_short_name if value_at(assignment.objects[key], "spec.selector"))
    existing, callers = set(assignment.index.of_kind("Service")), dict[ObjectKey, set[ObjectKey]]()
    services = {caller: keys & existing for caller, keys in named.items()}
    for caller, keys in services.items():
        for key in keys:
            callers.setdefault(key, set()).add(caller)
    return _Calls(services, callers)


def _names(callers: Iterable[ObjectKey]) -> list[str]:
    return [f"{caller.kind} {caller.namespace}/{caller.name}" for caller in callers]


def _called_service(service: Mapping[str, Any], callers: Sequence[str]) -> CalledService:
    metadata = service["metadata"]
    ports = {str(port.get("name", "")): int(port["port"]) for port in service["spec"].get("ports") or []}
    return CalledService(metadata["namespace"], metadata["name"], ports, tuple(sorted(callers)))
