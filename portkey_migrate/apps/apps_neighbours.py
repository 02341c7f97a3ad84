"""The workloads of K3s that run beside an app, in its namespaces."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.apps.nodes.node_liveness import claims_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import AppInventory, value_at

#: The kinds that are searched, each with the path of its Pod template.
TEMPLATES = {"Deployment": "spec.template", "StatefulSet": "spec.template", "DaemonSet": "spec.template", "CronJob": "spec.jobTemplate.spec.template"}


class Neighbour(NamedTuple):
    kind: str
    namespace: str
    name: str
    claims: frozenset[str]  # "namespace/name" of those that its template mounts

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


def neighbours(context: Context, inventory: AppInventory, kinds: Sequence[str] = tuple(TEMPLATES)) -> Iterator[Neighbour]:
    """Also those that are stopped: they can belong to an app that has moved and may return."""
    own = {(member.kind.partition(".")[0], member.namespace, member.name) for member in inventory.members}
    for namespace in inventory.namespaces:
        for kind in kinds:
            for workload in context.list("source", kind, namespace):
                if own.isdisjoint(_with_owners(kind, workload["metadata"])):
                    claims = claims_of(value_at(workload, TEMPLATES[kind]) or {"spec": {}})
                    yield Neighbour(kind, namespace, workload["metadata"]["name"], frozenset(f"{namespace}/{claim}" for claim in claims))


def _with_owners(kind: str, metadata: Mapping[str, Any]) -> list[tuple[str, str, str]]:
    owners = [(owner["kind"], metadata["namespace"], owner["name"]) for owner in metadata.get("ownerReferences") or ()]
    return [(kind, metadata["namespace"], metadata["name"]), *owners]
