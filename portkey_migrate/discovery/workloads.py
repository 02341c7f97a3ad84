"""The workloads of an app, in start order."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.errors import NotServed, Unreachable
from portkey_migrate.model import App, Member, Ref, value_at
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.workloads import (
    BUILT_IN,
    OPERATED,
    REPLICAS,
    WORKLOADS,
    claims_of_pods,
    is_selected,
    pod_spec,
    wanted_pods,
)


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
        pods = min(wanted_pods(self.object), 1) if self.kind == "DaemonSet" else 0
        return Member(self.kind, self.name, pods, self.namespace, {path: value_at(self.object, path) for path in definition.stopped})


def selects(service: Mapping[str, Any], workload: Workload) -> bool:
    return is_selected(workload.kind, workload.object, service)


def claims_of(workload: Workload) -> list[str]:
    """The claims that the Pods of a workload mount."""
    return [claim for pod in claims_of_pods(workload.kind, workload.object, int(value_at(workload.object, REPLICAS) or 0)) for claim in pod]


def read_workloads(app: App, namespaces: Sequence[str], context: Context) -> list[Workload]:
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
    return out


def members_of(workloads: Sequence[Workload]) -> tuple[Member, ...]:
    """The members to record. An operator's object can have the name of what it has created: their steps differ all the same."""
    names = [(workload.name, "" if workload.kind in BUILT_IN else workload.kind) for workload in workloads]
    return tuple(replace(workload.member, qualified=names.count(name) > 1) for workload, name in zip(workloads, names, strict=True))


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
            refuse(app, f"{missing}, but {', '.join(elsewhere)} has {app.name}")
        refuse(app, missing, "list the app's workloads as members in phases/apps.yaml")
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
            refuse(app, f"there is a {places} named {wanted}, which is not supported")
        if found:
            return found[0]
    operated = [one for kind in OPERATED for one in _operated(kind, namespaces, context) if name in (one.name, kind.lower())]
    if len(operated) != 1:
        missing = f"namespace {' and '.join(namespaces)} has no workload named {name}"
        if others := _namespaces_with(name, context):
            refuse(app, f"{missing}, but {', '.join(others)} has", f"GitOps deploys {app.name} to {' and '.join(namespaces)} only")
        refuse(app, missing, "list the app's workloads as members in phases/apps.yaml")
    return operated[0]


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
