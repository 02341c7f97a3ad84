"""The workloads of an app, in start order."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from portkey_migrate.cluster.workloads import (
    BUILT_IN,
    REPLICAS,
    WORKLOADS,
    claims_of_pods,
    is_selected,
    pod_spec,
    wanted_pods,
)
from portkey_migrate.discovery.assignment import AssignedApp, Assignment
from portkey_migrate.discovery.objects import ObjectKey
from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.model import App, Member, value_at


class Workload(NamedTuple):
    """A workload as it was read."""

    kind: str
    namespace: str
    object: Mapping[str, Any]
    created_labels: tuple[Mapping[str, str], ...] = ()  # of the Pods of what its operator has created and scales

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
    selector = (value_at(service, "spec.selector") or {}).items()
    return is_selected(workload.kind, workload.object, service) or any(selector and selector <= labels.items() for labels in workload.created_labels)


def claims_of(workload: Workload) -> list[str]:
    """The claims that the Pods of a workload mount."""
    return [claim for pod in claims_of_pods(workload.kind, workload.object, int(value_at(workload.object, REPLICAS) or 0)) for claim in pod]


def read_workloads(app: App, assignment: Assignment) -> list[Workload]:
    """The workloads in start order. Refuses an app with one that `migrate` cannot stop."""
    assigned = assignment.apps[app.name]
    for problem in assigned.problems:
        refuse(app, problem.what, problem.fix)
    keys = [part for key in assigned.workloads for part in _to_stop(app, key, assignment)]
    _refuse_operators_outside(app, assigned, assignment)
    return [Workload(key.kind, key.namespace, assignment.objects[key], _created_labels(key, assignment)) for key in keys]


def _created_labels(key: ObjectKey, assignment: Assignment) -> tuple[Mapping[str, str], ...]:
    return tuple(pods.labels for pods in assignment.pods_of(key)) if WORKLOADS[key.kind].creates else ()


def _to_stop(app: App, key: ObjectKey, assignment: Assignment) -> list[ObjectKey]:
    """A workload, after what its operator has created but does not stop."""
    if key.kind not in WORKLOADS:
        if "." in key.kind:
            what = f"{key.kind} {key.namespace}/{key.name} is run by an operator that `migrate` cannot stop and start"
            refuse(app, what, f"move it yourself, then in phases/apps.yaml: leave-behind: [{key}]")
        fix = f"run it as a Deployment, or if the app does not need it: phases/apps.yaml: leave-behind: [{key}]"
        refuse(app, f"{key.kind} {key.namespace}/{key.name} belongs to no Deployment, StatefulSet, DaemonSet or CronJob", fix)
    if WORKLOADS[key.kind].template or WORKLOADS[key.kind].creates:
        return [key]
    return [*(child for child in assignment.index.children.get(key, ()) if child.kind == "StatefulSet"), key]


def _refuse_operators_outside(app: App, assigned: AssignedApp, assignment: Assignment) -> None:
    """An operator puts the address of its database into a Secret, where no search for calls finds it. On Talos it would lead nowhere."""
    for key in (needed for workload in assigned.workloads for needed in sorted(assignment.companions_of(workload)) if needed.kind == "Secret"):
        owner = assignment.index.top(key)
        is_outside = owner in assignment.index.workloads and owner.kind not in BUILT_IN and owner not in assigned.workloads
        if is_outside and assignment.places[owner].assignment not in ("platform", "left-behind"):
            what = f"its Secret {key.name} comes from the operator of {owner.kind} {owner.namespace}/{owner.name}, which does not move with it"
            refuse(app, what, f"add it to `select` of {app.name} in phases/apps.yaml, or move it yourself: leave-behind: [{owner}]")


def members_of(workloads: Sequence[Workload]) -> tuple[Member, ...]:
    """The members to record. An operator's object can have the name of what it has created: their steps differ all the same."""
    names = [(workload.name, "" if workload.kind in BUILT_IN or WORKLOADS[workload.kind].has_replicas else workload.kind) for workload in workloads]
    return tuple(replace(workload.member, qualified=names.count(name) > 1) for workload, name in zip(workloads, names, strict=True))
