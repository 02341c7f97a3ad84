"""The wait for a Pod of `migrate` that is still `Pending`. It may never be scheduled, mounted or pulled, so the wait says why, and has an end."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from portkey_migrate.apps.pods.helper_pods import PATIENCE
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import FileEdit, Fix, LookAtPod
from portkey_migrate.core.model import CLUSTERS, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import duration
from portkey_migrate.inspection.workloads.pod_problems import StartEvents, events_of_pod, problems_of
from portkey_migrate.systems.kube.clients import KUBECTL

# Seconds.
LONGEST_START = 300.0
LONGEST_PULL = 1800.0
_EVENTS_EVERY = 5.0  # a usual start is shorter, and costs no request


class PendingPod(NamedTuple):
    """What is known about a Pod whose container has not started."""

    ref: Ref
    seconds: float  # since this command first saw it
    why: str  # in the words of Kubernetes
    lacks_image: bool
    events: StartEvents

    def __str__(self) -> str:
        name = f"Pod {self.ref.namespace}/{self.ref.name} on {CLUSTERS[self.ref.system]}"
        if self.why:
            return f"{name} has not started: {self.why.rstrip('.')}"
        return f"{name} {'pulls its image' if self.events.is_pulling else 'is starting'}"

    @property
    def has_its_volumes(self) -> bool:
        """A kubelet looks for the image only after it has mounted them."""
        return self.lacks_image or self.events.has_mounted

    def failure(self, context: Context) -> CheckResult | None:
        """None while it is worth waiting for."""
        if self.seconds < (LONGEST_PULL if self.events.is_pulling and not self.lacks_image else LONGEST_START):
            return None
        kubectl = KUBECTL.line(context, self.ref.system, self.ref.namespace)
        fixes: list[Fix] = [LookAtPod(to_copy=f"{kubectl} describe pod/{self.ref.name}", without_pod=f"{kubectl} events --for pod/{self.ref.name}")]
        if self.lacks_image:
            fixes.insert(0, FileEdit("let the node reach the registry, or name another image below `helper-images` in phases/migration.yaml"))
        return block(f"after {duration(int(self.seconds))}, {self}", fixes)


@dataclass
class _LastLook:
    at: float = 0.0
    events: StartEvents = field(default_factory=StartEvents)


def pending_pod(context: Context, ref: Ref) -> PendingPod | None:
    """None if the Pod has started, or does not exist."""
    seen = context.get(ref)
    if seen.object is None or not is_pending(seen):
        return None
    seconds = context.seconds_since(f"start of {ref} {seen.uid}")
    last = context.state(_LastLook, ref, seen.uid)
    if seconds - last.at >= _EVENTS_EVERY:
        last.events = events_of_pod(context, ref, seen)
        last.at = seconds
    problem = "; ".join(problems_of(seen.object))
    reasons = (value_at(status, "state.waiting.reason") or "" for status in value_at(seen.object, "status.containerStatuses") or ())
    lacks_image = any("Image" in reason for reason in reasons)
    return PendingPod(ref, seconds, problem if lacks_image else last.events.warning or problem, lacks_image, last.events)


def is_pending(pod: Observation) -> bool:
    return pod.object is not None and value_at(pod.object, "status.phase") in (None, "Pending")


def is_overdue(pod: Observation, now: datetime) -> bool:
    """Whether a repeated command replaces the Pod. A new one follows the plan as it is now, and the kubelet tries it without a pause."""
    created = value_at(pod.object, "metadata.creationTimestamp")
    return is_pending(pod) and bool(created) and (now - datetime.fromisoformat(created)).total_seconds() > PATIENCE
