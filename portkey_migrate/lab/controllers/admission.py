"""What the API server says to a Pod that a controller creates: Pod security, admission policies and quotas, in the server's order.

Reproduces facts/kubernetes#admission-policies and facts/kubernetes#quota-of-zero-pods.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from portkey_migrate.lab.api.admission import policy_refusal
from portkey_migrate.lab.api.pod_security import pod_refusal
from portkey_migrate.lab.api.quota import quota_refusal

if TYPE_CHECKING:
    from portkey_migrate.lab.objects.store import Object
    from portkey_migrate.lab.world import Simulation


def refusal(world: Simulation, cluster: str, pod: Object) -> str:
    """Why the server refuses a new Pod; "" if it accepts it."""
    return pod_refusal(world.store, cluster, pod["metadata"]["namespace"], pod["spec"]) or start_refusal(world, cluster, pod)


def start_refusal(world: Simulation, cluster: str, pod: Object) -> str:
    """The same without Pod security."""
    return policy_refusal(world.store, cluster, pod) or quota_refusal(world.store, cluster, "Pod", pod)


def next_pod(workload: Object) -> Object:
    """The Pod that a workload would create, with the owner that it would have, and without a name."""
    kind, name, spec = workload["kind"], workload["metadata"]["name"], workload["spec"]
    template = (spec["jobTemplate"]["spec"] if kind == "CronJob" else spec)["template"]
    owner_kind, owner_name = {"Deployment": ("ReplicaSet", f"{name}-5d4f8b7c9"), "CronJob": ("Job", f"{name}-29000000")}.get(kind, (kind, name))
    owners = [{"kind": owner_kind, "name": owner_name, "controller": True}]
    metadata = {**template.get("metadata", {}), "namespace": workload["metadata"]["namespace"], "ownerReferences": owners}
    return {"metadata": metadata, "spec": template["spec"]}
