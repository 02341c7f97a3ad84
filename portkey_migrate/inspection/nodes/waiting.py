"""An app that has been down on K3s since a drain, as its plan accepts. Its move relies on what was recorded before that drain."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.findings import accepts
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.answers import RecordedAnswers
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import NestedDetails
from portkey_migrate.inspection.assignment.objects import has_prefix
from portkey_migrate.inspection.nodes.placement import device_of

WAITS = "the app has no node on K3s since a drain, as the plan accepts"


def unaccepted_waits(plan: Plan, machine: str, apps: Iterable[str], namespace: str, workload: str) -> list[Finding]:
    """What the plan still has to accept before the drain of a machine leaves a Pod without a node."""
    subject = f"node/{machine}"
    prefixes = (line.object for line in plan.accepted("waiting", subject) if line.is_prefix)
    if any(has_prefix(namespace, prefix) or has_prefix(workload, prefix) for prefix in prefixes):
        return []
    findings = (Finding(subject, "waiting", name) for name in [*apps] or [f"namespace/{namespace}"])
    return [finding for finding in findings if not accepts(plan, finding)]


@dataclass(frozen=True)
class AppBeforeDrain(RecordedAnswers):
    digests: Mapping[str, str] | None = None  # image → the digest that ran


@dataclass(frozen=True)
class WaitingApps(NestedDetails):
    answers: Mapping[str, AppBeforeDrain]  # by subject


def records_of_drains(context: Context) -> list[AppBeforeDrain]:
    """What was recorded about the app before each drain that was to leave it without a node."""
    nodes = (f"node/{name}" for name in context.plan.nodes if context.plan.accepted("waiting", f"node/{name}"))
    results = (context.migration.passed_entry_check(node, "waiting-apps-can-move") for node in nodes if context.migration.reached(node, "drained"))
    return [apps.answers[context.subject] for apps in map(WaitingApps.of, results) if apps and context.subject in apps.answers]


def before_the_drain(context: Context) -> AppBeforeDrain | None:
    """What was recorded about an app that waits for a node now. None: it does not wait."""
    if context.inventory is None:
        return None
    records = records_of_drains(context)
    pods = (pod for member in context.inventory.members for pod in context.pods(member.ref("source")) if not is_ready(pod))
    waits = records and any(condition_of(pod, "PodScheduled").get("reason") == "Unschedulable" or device_of(pod) for pod in pods)
    return max(records, key=lambda record: len(record.answers)) if waits else None  # a later drain has found it down
