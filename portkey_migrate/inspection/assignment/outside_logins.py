"""Finds the workloads with a token for a service outside the cluster, which verifies it by the public key of K3s (facts/kubernetes#token-reviews)."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.assignment import Assignment

#: The audiences of Istio, Linkerd, SPIRE and Konnectivity, whose servers ask their own cluster.
_REVIEWED = frozenset({"istio-ca", "identity.l5d.io", "spire-server", "system:konnectivity-server"})


def outside_logins(assignment: Assignment) -> dict[ObjectKey, set[str]]:
    """The audiences by workload. The Pods count too, because the webhooks of AWS and Azure add their volume only there."""
    index = assignment.index
    specs = [(key, pods.spec) for key, templates in index.workloads.items() for pods in templates]
    specs += [(index.top(key), index.objects[key].get("spec") or {}) for key in index.of_kind("Pod")]
    found: dict[ObjectKey, set[str]] = {}
    for key, spec in specs:
        for audience in _audiences(spec):
            if assignment.places[key].assignment != "left-behind" and not _is_reviewed(audience, assignment):
                found.setdefault(key, set()).add(audience)
    return found


def _audiences(spec: Mapping[str, Any]) -> Iterator[str]:
    for volume in spec.get("volumes") or ():
        for source in value_at(volume, "projected.sources") or ():
            if audience := value_at(source, "serviceAccountToken.audience"):
                yield str(audience)


def _is_reviewed(audience: str, assignment: Assignment) -> bool:
    """Whether the audience is a workload that uses TokenReviews, or one of its Services. `tokens-can-be-reviewed` is about those."""
    if audience in _REVIEWED:
        return True
    host = re.sub(r"^\w+://|\.svc\b.*|[:/].*", "", audience)
    for reviewer in assignment.token_logins:
        named = [reviewer, *(key for key in assignment.companions_of(reviewer) if key.kind == "Service")]
        if any(host in (key.name, f"{key.name}.{key.namespace}") for key in named):
            return True
    return False
