"""The Secrets that the Pods of an app read, and those that its Jobs write (facts/certificates-and-secrets#generated-passwords)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok

_ACCOUNT = r"metadata.annotations.kubernetes\.io/service-account\.name"


def required_secrets(workload: Workload, assignment: Assignment) -> set[str]:
    """The Secrets that the Pods use. Optional ones are included only if they exist.

    A token of a ServiceAccount is not among them. Talos issues its own, and deletes one that is created before its account.
    """
    return {
        name
        for name, optional in _secret_references(workload.pods)
        for secret in [assignment.objects.get(ObjectKey("Secret", workload.namespace, name))]
        if (secret is not None or not optional) and not value_at(secret, _ACCOUNT)
    }


def _secret_references(pod: Mapping[str, Any]) -> Iterator[tuple[str, bool]]:
    """The name of each Secret, and whether it is optional."""
    for container in containers_of(pod):
        references = [value_at(one, "secretRef") for one in container.get("envFrom") or []]
        references += [value_at(one, "valueFrom.secretKeyRef") for one in container.get("env") or []]
        yield from ((one["name"], bool(one.get("optional"))) for one in references if one)
    for volume in pod.get("volumes") or []:
        if own := volume.get("secret"):
            yield own["secretName"], bool(own.get("optional"))
        for part in value_at(volume, "projected.sources") or []:
            if own := part.get("secret"):
                yield own["name"], bool(own.get("optional"))
    yield from ((one["name"], True) for one in pod.get("imagePullSecrets") or [])


@check(
    data=WITH_DATA,
    scenario="secret-generator-runs",
    sources="facts/certificates-and-secrets#generated-passwords",
)
def secret_generator_is_quiet(context: Context) -> CheckResult:
    """No Job of `secret-generators` in the plan is running. While its password store is down, it would write new passwords to the clusters."""
    active = [
        f"{job['metadata']['namespace']}/{job['metadata']['name']} on the {side}"
        for side in ("source", "target")
        for job in context.list(side, "Job")
        if job["metadata"]["name"].startswith(context.names("source").secret_generators) and value_at(job, "status.active")
    ]
    values = {"value": len(active), "threshold": 0, "cluster": "both"}
    if active:
        return block(
            f"the secret generator is running: {', '.join(active)}",
            "wait until the Job has finished; on the target, exclude it until the app runs there",
            **values,
        )
    return ok("no Job of the secret generator is running", **values)
