"""The Secrets that the Pods of an app read, and those that its Jobs write (facts/certificates-and-secrets#generated-passwords)."""

from __future__ import annotations

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.assignment.references import settings_of
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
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
        for name, optional in settings_of(workload.pods, "Secret")
        for secret in [assignment.objects.get(ObjectKey("Secret", workload.namespace, name))]
        if (secret is not None or not optional) and not value_at(secret, _ACCOUNT)
    }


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
