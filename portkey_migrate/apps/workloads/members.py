"""The workloads of an app, in start order."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from portkey_migrate.apps.workloads.unknown_operators import require_stop
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.cluster.workloads import (
    BUILT_IN,
    OPERATOR_STOPS,
    OWNERS,
    POSTGRES_CLUSTER,
    REPLICAS,
    WORKLOADS,
    claims_of_pods,
    is_off,
    is_selected,
    node_folders,
    pod_spec,
    wanted_pods,
    workload_kind,
)
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import App, AppInventory, Database, Fields, Member, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import ReplicatedCluster
from portkey_migrate.core.model.relays import Relay, RelayPort
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectMeta
from portkey_migrate.inspection.assignment.reading import refuse
from portkey_migrate.inspection.storage.postgres import CONTAINER, OF_CLUSTER, PORT
from portkey_migrate.systems.kube.clients import KUBECTL


class Workload(NamedTuple):
    """A workload as it was read."""

    kind: str
    namespace: str
    object: Mapping[str, Any]
    created_labels: tuple[Mapping[str, str], ...] = ()  # of the Pods of what its operator has created and scales
    stopped: Fields | None = None  # of a kind that `WORKLOADS` lacks
    created: tuple[ObjectKey, ...] = ()  # of such a kind: all that it owns
    created_specs: tuple[Mapping[str, Any], ...] = ()  # and the specs of its Pods

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.kind, self.namespace, self.name)

    @property
    def name(self) -> str:
        return str(ObjectMeta(self.object).name)

    @property
    def pods(self) -> Mapping[str, Any]:
        """The spec of its Pods. An operator can have several, whose lists are joined."""
        if not self.created_specs:
            return pod_spec(self.kind, self.object)
        lists = ("containers", "initContainers", "volumes", "imagePullSecrets")
        return {**self.created_specs[0], **{key: [entry for spec in self.created_specs for entry in spec.get(key) or ()] for key in lists}}

    @property
    def member(self) -> Member:
        if self.stopped:
            return self._operated_member(self.stopped)
        definition = workload_kind(self.kind)
        if definition.has_replicas:
            return Member(self.kind, self.name, int(self.object["spec"].get("replicas", 1)), self.namespace)
        pods = min(wanted_pods(self.object), 1) if self.kind == "DaemonSet" else 0
        return Member(self.kind, self.name, pods, self.namespace, {path: value_at(self.object, path) for path in definition.stopped})

    def _operated_member(self, stopped: Fields) -> Member:
        """It has started when one Pod is ready. The operator decides about the others."""
        running = {path: value_at(self.object, path) for path in stopped}
        has_pods = running != stopped and any(key.kind == "Pod" for key in self.created)
        labels = {OF_CLUSTER: self.name} if self.kind == POSTGRES_CLUSTER else {}  # also of the Job that would create an empty database
        created = tuple(f"{key.kind}/{key.name}" for key in self.created if key.kind in OWNERS)
        return Member(self.kind, self.name, int(has_pods), self.namespace, running, pod_labels=labels, stopped=stopped, created=created)


def selects(service: Mapping[str, Any], workload: Workload) -> bool:
    selector = (value_at(service, "spec.selector") or {}).items()
    return is_selected(workload.kind, workload.object, service) or any(selector and selector <= labels.items() for labels in workload.created_labels)


def claims_of(workload: Workload) -> list[str]:
    """The claims that the Pods of a workload mount. Those of an operator's Pods are only among the claims of the app."""
    return [claim for pod in claims_of_pods(workload.kind, workload.object, int(value_at(workload.object, REPLICAS) or 0)) for claim in pod]


def read_workloads(app: App, assignment: Assignment, context: Context | None = None) -> list[Workload]:
    """The workloads in start order. Refuses an app with one that `migrate` cannot stop."""
    assigned = assignment.apps[app.name]
    for problem in assigned.problems:
        refuse(app, problem.what, problem.fix)
    keys = [part for key in assigned.workloads for part in _to_stop(app, key, assignment, context)]
    _refuse_operators_outside(app, assigned, assignment)
    if unused := sorted(app.stop.keys() - {key.kind for key in keys if key.kind not in WORKLOADS}):
        refuse(app, f"the plan says how {unused[0]} is stopped, but the app has no such workload", "correct `stop` or `select` in phases/apps.yaml")
    return [_workload(app, key, assignment) for key in keys]


def _workload(app: App, key: ObjectKey, assignment: Assignment) -> Workload:
    manifest, pods = assignment.objects[key], assignment.pods_of(key)
    if key.kind in WORKLOADS:
        return Workload(key.kind, key.namespace, manifest, tuple(template.labels for template in pods if workload_kind(key.kind).creates))
    created = tuple(assignment.index.children.get(key, ()))
    # A Service can select a label that the operator adds to a running Pod.
    labels = (*(template.labels for template in pods), *(ObjectMeta(assignment.objects[child]).labels for child in created if child.kind == "Pod"))
    return Workload(
        key.kind, key.namespace, manifest, labels, {**OPERATOR_STOPS, **app.stop}[key.kind], created, tuple(template.spec for template in pods)
    )


def _to_stop(app: App, key: ObjectKey, assignment: Assignment, context: Context | None) -> list[ObjectKey]:
    """A workload, after what its operator has created but does not stop."""
    if key.kind in OPERATOR_STOPS:
        return [key]
    if key.kind not in WORKLOADS:
        if "." in key.kind or key.kind in app.stop:
            require_stop(app, key, assignment.objects[key], context)
            return [key]
        fix = Fix("run it as a Deployment, or if the app does not need it", f"phases/apps.yaml: leave-behind: [{key}]")
        refuse(app, f"{key.kind} {key.namespace}/{key.name} belongs to no Deployment, StatefulSet, DaemonSet or CronJob", fix)
    if workload_kind(key.kind).template or workload_kind(key.kind).creates:
        return [key]
    return [*(child for child in assignment.index.children.get(key, ()) if child.kind == "StatefulSet"), key]


def _refuse_operators_outside(app: App, assigned: AssignedApp, assignment: Assignment) -> None:
    """An operator puts the address of its database into a Secret. On Talos it leads nowhere if the database cannot get a relay."""
    for key in (needed for workload in assigned.workloads for needed in sorted(assignment.companions_of(workload)) if needed.kind == "Secret"):
        owner = assignment.index.top(key)
        is_outside = owner in assignment.index.workloads and owner.kind not in (*BUILT_IN, *OPERATOR_STOPS) and owner not in assigned.workloads
        if is_outside and assignment.places[owner].assignment not in ("platform", "left-behind"):
            what = f"its Secret {key.name} comes from the operator of {owner.kind} {owner.namespace}/{owner.name}, which does not move with it"
            refuse(app, what, Fix(f"add it to `select` of {app.name} in phases/apps.yaml, or move it yourself", f"leave-behind: [{owner}]"))


def members_of(workloads: Sequence[Workload]) -> tuple[Member, ...]:
    """The members to record. An operator's object can have the name of what it has created: their steps differ all the same."""
    has_own_steps = {kind for kind, definition in WORKLOADS.items() if kind not in BUILT_IN and not definition.has_replicas}
    names = [(workload.name, workload.kind if workload.kind in has_own_steps else "") for workload in workloads]
    return tuple(replace(workload.member, qualified=names.count(name) > 1) for workload, name in zip(workloads, names, strict=True))


# ---- workloads whose Pods an operator makes ----
# The plan or `OPERATOR_STOPS` says how such a workload is stopped.

_DURABILITY = "spec.postgresql.synchronous.dataDurability"


def replicated_claims(workloads: Sequence[ObjectKey], assignment: Assignment) -> set[ObjectKey]:
    """The claims that do not move, because the operator on Talos makes its own."""
    clusters = (key for key in workloads if key.kind == POSTGRES_CLUSTER)
    parts = (part for key in clusters for part in (*assignment.companions_of(key), *assignment.index.children.get(key, ())))
    return {part for part in parts if part.kind == CLAIM}


def replicating_apps(assignment: Assignment) -> list[str]:
    """The apps that cannot move in one evening, because their database needs both clusters at the same time."""
    return [name for name, app in assignment.apps.items() if any(key.kind == POSTGRES_CLUSTER for key in app.workloads)]


def with_operators(
    app: App, inventory: AppInventory, workloads: Sequence[Workload], assignment: Assignment, context: Context, data: str
) -> AppInventory:
    """Adds the Secrets that operators have made up, whose passwords the data needs, and the clusters of CloudNativePG."""
    operated = [workload for workload in workloads if workload.stopped]
    for workload in operated:
        _refuse_unmovable(app, workload, context, data)
    secrets = {f"{key.namespace}/{key.name}" for workload in operated for key in workload.created if key.kind == "Secret"}
    clusters = [workload for workload in operated if workload.kind == POSTGRES_CLUSTER]
    asked = (workload for workload in clusters if app.database(workload.name, CONTAINER).engine != "none")
    labels = {ObjectKey(member.kind, member.namespace, member.name): member.label for member in inventory.members}
    return replace(
        inventory,
        secrets=tuple(sorted({*inventory.secrets, *secrets} - {*inventory.tls_secrets})),
        databases=(
            *inventory.databases,
            *(Database(workload.namespace, labels[workload.key], CONTAINER, "postgres") for workload in asked),
        ),
        replicated=tuple(_replicated(workload, assignment) for workload in clusters),
    )


def _refuse_unmovable(app: App, workload: Workload, context: Context, data: str) -> None:
    name = f"{workload.kind} {workload.namespace}/{workload.name}"
    by_hand = Fix("move it yourself, then in phases/apps.yaml", f"leave-behind: [{workload.key}]")
    if folders := node_folders(workload.pods):
        refuse(app, f"{name} uses the directory {folders[0]} of its node, and only its operator can change that", by_hand)
    if workload.kind != POSTGRES_CLUSTER:
        if data == "none" and any(volume.get("persistentVolumeClaim") for volume in workload.pods.get("volumes") or ()):
            refuse(app, f"{name} mounts a PVC, which its method does not move", FileEdit(to_copy="phases/apps.yaml: method: copy"))
    elif not app.moves_alone or app.installed:
        rolling = [] if app.installed else [Fix("plan a rolling migration, in which Talos starts on a free or an additional machine. Otherwise")]
        refuse(app, f"{name} moves by replication, for which K3s and Talos must run at the same time", [*rolling, by_hand])
    elif data != "copied":
        refuse(app, f"{name} moves by replication, which needs a method that copies", FileEdit(to_copy="phases/apps.yaml: method: copy"))
    elif value_at(workload.object, "spec.replica"):
        refuse(app, f"{name} takes part in a replication of its own (`spec.replica`)", by_hand)
    elif value_at(workload.object, "spec.postgresql.synchronous") and value_at(workload.object, _DURABILITY) != "preferred":
        what = f"{name} does not confirm writes without a second instance, and Talos has only one at the switchover"
        refuse(app, what, Fix("until the move is complete, set in the Cluster (in Git, if it is from there)", f"{_DURABILITY}: preferred"))
    elif is_off(workload.member):
        fix = Fix(to_copy=KUBECTL.line(context, "source", workload.namespace, "annotate", workload.kind, workload.name, "cnpg.io/hibernation-"))
        refuse(app, f"{name} hibernates, so it cannot send its data", fix)


def _replicated(workload: Workload, assignment: Assignment) -> ReplicatedCluster:
    writable = assignment.objects.get(ObjectKey("Service", workload.namespace, f"{workload.name}-rw"))
    link = Relay(
        workload.namespace,
        own_name(f"{workload.name}/replication"),
        labels={},
        selector=value_at(writable, "spec.selector") or {OF_CLUSTER: workload.name, "cnpg.io/instanceRole": "primary"},
        ports=(RelayPort(PORT),),
        replicas=1,
        has_policies=any(key.namespace == workload.namespace for key in assignment.index.of_kind("NetworkPolicy")),
    )
    claims = sorted(replicated_claims([workload.key], assignment))
    volumes = (value_at(assignment.objects[claim], "spec.volumeName") for claim in claims)
    names = tuple(claim.name for claim in claims)
    return ReplicatedCluster(workload.namespace, workload.name, link, names, tuple(filter(None, volumes)))


def selected_groups(
    workload: Workload, services: Sequence[Mapping[str, Any]], assignment: Assignment
) -> Iterator[tuple[str, Mapping[str, str], Mapping[str, str]]]:
    """For each selector that finds its Pods: the name of a Service, the selector, and the labels that those Pods have in common.

    An operator gives its Pods labels for their roles, such as primary, and has a Service for each role.
    """
    pods = [assignment.objects[key]["metadata"].get("labels") or {} for key in workload.created if key.kind == "Pod"]
    selectors = {frozenset((value_at(service, "spec.selector") or {}).items()): ObjectMeta(service).name for service in reversed(services)}
    for selector, name in sorted(selectors.items(), key=lambda pair: pair[1]):
        if selector and (selected := [labels for labels in pods or workload.created_labels if selector <= labels.items()]):
            yield name, dict(sorted(selector)), dict(sorted(frozenset.intersection(*(frozenset(labels.items()) for labels in selected))))
