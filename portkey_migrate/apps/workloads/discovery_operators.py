"""What a move needs to know about a workload whose Pods an operator makes, if the plan or `operators.STOPS` says how it is stopped."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.assignment.discovery_object_index import CLAIM
from portkey_migrate.apps.assignment.discovery_refusal import refuse
from portkey_migrate.apps.storage.postgres import CONTAINER, OF_CLUSTER, PORT
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.cluster.cluster_operators import POSTGRES_CLUSTER
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.cluster.workloads import is_off, node_folders
from portkey_migrate.core.model import App, AppInventory, Database, value_at
from portkey_migrate.core.model.inventory import ReplicatedCluster
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.core.model.relays import Relay, RelayPort
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.text import shell_line

_DURABILITY = "spec.postgresql.synchronous.dataDurability"


def replicated_claims(workloads: Sequence[ObjectKey], assignment: Assignment) -> set[ObjectKey]:
    """The claims that do not move, because the operator on Talos makes its own."""
    clusters = (key for key in workloads if key.kind == POSTGRES_CLUSTER)
    parts = (part for key in clusters for part in (*assignment.companions_of(key), *assignment.index.children.get(key, ())))
    return {part for part in parts if part.kind == CLAIM}


def with_operators(app: App, inventory: AppInventory, workloads: Sequence[Workload], assignment: Assignment, data: str) -> AppInventory:
    """Adds the Secrets that operators have made up, whose passwords the data needs, and the clusters of CloudNativePG."""
    operated = [workload for workload in workloads if workload.stopped]
    for workload in operated:
        _refuse_unmovable(app, workload, data)
    secrets = {f"{key.namespace}/{key.name}" for workload in operated for key in _children(workload, assignment) if key.kind == "Secret"}
    clusters = [workload for workload in operated if workload.kind == POSTGRES_CLUSTER]
    asked = (workload for workload in clusters if app.database(workload.name, CONTAINER).engine != "none")
    labels = {ObjectKey(member.kind, member.namespace, member.name): member.label for member in inventory.members}
    return replace(
        inventory,
        secrets=tuple(sorted({*inventory.secrets, *secrets} - {*inventory.tls_secrets})),
        databases=(
            *inventory.databases,
            *(Database(workload.namespace, labels[workload.key], CONTAINER, "postgres", has_trial=True) for workload in asked),
        ),
        replicated=tuple(_replicated(workload, assignment) for workload in clusters),
    )


def _refuse_unmovable(app: App, workload: Workload, data: str) -> None:
    name = f"{workload.kind} {workload.namespace}/{workload.name}"
    by_hand = f"move it yourself, then in phases/apps.yaml: leave-behind: [{workload.key}]"
    if folders := node_folders(workload.pods):
        refuse(app, f"{name} uses the folder {folders[0]} of its node, and only its operator can change that", by_hand)
    if workload.kind != POSTGRES_CLUSTER:
        if data == "none" and any(volume.get("persistentVolumeClaim") for volume in workload.pods.get("volumes") or ()):
            refuse(app, f"{name} mounts a claim, which its method does not move", "phases/apps.yaml: method: copy")
    elif app.strategy != ROLLING or app.installed:
        refuse(app, f"{name} moves by replication, for which K3s and Talos must run at the same time", by_hand)
    elif data != "copied":
        refuse(app, f"{name} moves by replication, which needs a method that copies", "phases/apps.yaml: method: copy")
    elif value_at(workload.object, "spec.replica"):
        refuse(app, f"{name} takes part in a replication of its own (`spec.replica`)", by_hand)
    elif value_at(workload.object, "spec.postgresql.synchronous") and value_at(workload.object, _DURABILITY) != "preferred":
        what = f"{name} confirms no write without a second instance, and Talos has only one at the switchover"
        refuse(app, what, f"until the move is complete, set in the Cluster (in Git, if it is from there): {_DURABILITY}: preferred")
    elif is_off(workload.member):
        refuse(
            app,
            f"{name} hibernates, so it cannot send its data",
            shell_line(["kubectl", "annotate", "-n", workload.namespace, workload.kind, workload.name, "cnpg.io/hibernation-"]),
        )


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
    return ReplicatedCluster(workload.namespace, workload.name, link, names, tuple(filter(None, volumes)), tries_room=True)


def _children(workload: Workload, assignment: Assignment) -> Sequence[ObjectKey]:
    return assignment.index.children.get(workload.key, ())


def selected_groups(
    workload: Workload, services: Sequence[Mapping[str, Any]], assignment: Assignment
) -> Iterator[tuple[str, Mapping[str, str], Mapping[str, str]]]:
    """For each selector that finds its Pods: the name of a Service, the selector, and the labels that those Pods have in common.

    An operator gives its Pods labels for their roles, such as primary, and has a Service for each role.
    """
    pods = [assignment.objects[key]["metadata"].get("labels") or {} for key in _children(workload, assignment) if key.kind == "Pod"]
    selectors = {frozenset((value_at(service, "spec.selector") or {}).items()): service["metadata"]["name"] for service in reversed(services)}
    for selector, name in sorted(selectors.items(), key=lambda pair: pair[1]):
        if selector and (selected := [labels for labels in pods or workload.created_labels if selector <= labels.items()]):
            yield name, dict(sorted(selector)), dict(sorted(frozenset.intersection(*(frozenset(labels.items()) for labels in selected))))
