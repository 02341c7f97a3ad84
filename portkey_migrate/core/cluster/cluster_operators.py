"""Workloads whose Pods any other operator makes. The plan says how each kind is stopped, and owners say which Pods it has."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.model import Fields, Ref, escape_key, value_at

POSTGRES_CLUSTER = "Cluster.postgresql.cnpg.io"
#: The Pods of a cluster of CloudNativePG have this label while it follows the other side. They take no writes, and pass the fence.
REPLICA_LABEL = "portkey-migrate.io/replica"
#: The kinds for which the plan needs no `stop`.
STOPS: Mapping[str, Fields] = {POSTGRES_CLUSTER: {f"metadata.annotations.{escape_key('cnpg.io/hibernation')}": "on"}}


def is_owned(found: Mapping[str, Any], kind: str, name: str) -> bool:
    """`kind`: with or without its group."""
    return any((owner["kind"], owner["name"]) == (kind.partition(".")[0], name) for owner in found["metadata"].get("ownerReferences") or ())


def is_primary_pod(pod: Mapping[str, Any]) -> bool:
    """Of a cluster of CloudNativePG. In a replica, this is the Pod that follows the other side."""
    return (pod["metadata"].get("labels") or {}).get("cnpg.io/instanceRole") == "primary"


def own_pods(
    workload: Ref, created: Iterable[tuple[str, str]], pods: Mapping[tuple[str, str], Iterable[Mapping[str, Any]]]
) -> list[Mapping[str, Any]]:
    """The Pods of an operator's object. `created`: kind and name of the workloads that it owns. `pods`: those of its namespace, by owner."""
    owners = dict.fromkeys([(workload.kind.partition(".")[0], workload.name), *created])
    return [pod for owner in owners for pod in pods.get(owner, ()) if REPLICA_LABEL not in (value_at(pod, "metadata.labels") or {})]
