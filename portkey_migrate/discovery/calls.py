"""The Services through which an app and other apps call each other."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.discovery.workloads import Workload, selects
from portkey_migrate.model import App, CalledService, value_at
from portkey_migrate.quoting import shell_line
from portkey_migrate.systems.calls import Service, find_calls
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.names import MADE_BY_FIELD


def read_calls(app: App, workloads: Sequence[Workload], context: Context) -> tuple[tuple[CalledService, ...], tuple[CalledService, ...]]:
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
                refuse(app, f"Service {name[1]} has externalTrafficPolicy Local, so the nodes of K3s could not forward its clients to Talos", fix)
            called.setdefault(name, []).append("clients of its address")
    return (
        tuple(_called_service(services[name], callers) for name, callers in sorted(called.items()) if name in selected),
        tuple(_called_service(services[name], callers) for name, callers in sorted(calls.items()) if name in services and name not in selected),
    )


def _called_service(service: Mapping[str, Any], callers: Sequence[str]) -> CalledService:
    meta = service["metadata"]
    ports = {str(port.get("name", "")): int(port["port"]) for port in service["spec"].get("ports") or []}
    return CalledService(meta["namespace"], meta["name"], ports, tuple(sorted(callers)))
