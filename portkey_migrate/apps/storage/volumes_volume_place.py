"""On which nodes a Pod of `migrate` can reach a volume of an app. Each function returns fields of the Pod's `spec`; {} means any node."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.nodes.node_liveness import claims_of, nodes_of
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import is_copy_pod
from portkey_migrate.core.cluster.workloads import STOPPED_LABEL, claims_of_pods, pod_spec
from portkey_migrate.core.model import AppInventory, Ref, Side, value_at

Place = dict[str, Any]


def node_of_app(context: Context, side: Side, namespace: str, claim: str) -> Place:
    """While the app runs, or else a Pod of a copy: its volume can be attached to one node only."""
    pods = [pod for pod in context.list(side, "Pod", namespace) if claim in claims_of(pod) and not is_finished(pod)]
    nodes = nodes_of([pod for pod in pods if not is_copy_pod(pod)]) or nodes_of(pods)
    if side == "source" and context.inventory is not None:
        nodes = nodes or [volume.node for volume in context.inventory.folders if (volume.namespace, volume.claim) == (namespace, claim)]
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]} for node in nodes]  # a field takes only one value
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return {"affinity": {"nodeAffinity": required}, "tolerations": [{"operator": "Exists"}]} if nodes else {}


def may_be_anywhere(context: Context, namespace: str, claim: str, side: Side = "source") -> bool:
    """Whether the volume can be attached to any node. Another one could be on one node without saying so, such as a hostPath."""
    found = context.get(Ref(side, "PersistentVolumeClaim", namespace, claim)).object
    volume = context.get(Ref(side, "PersistentVolume", "", str(value_at(found, "spec.volumeName")))).object
    return value_at(volume, "spec.csi") is not None


def place_of_app(context: Context, side: Side, namespace: str, claim: str) -> Place:
    """A new volume is created on the node of the first Pod that uses it. All volumes of a Pod of the app have to be where that Pod can run.

    `side`: where the workload is read, which says on which nodes its Pods can run.
    """
    inventory = context.inventory
    if inventory is None:
        return {}
    reused = {volume.claim for volume in inventory.reused if volume.namespace == namespace}  # K3s may still use them
    for member in inventory.members:
        workload = context.get(member.ref(side)).object if member.namespace == namespace else None
        spec = pod_spec(member.kind, workload)
        folders = claims_of({"spec": {"volumes": with_claims(spec.get("volumes") or (), namespace, inventory)}})
        for of_pod in claims_of_pods(member.kind, workload, member.replicas):
            if claim in (claims := [*of_pod, *sorted(folders.difference(of_pod))]):
                affinity = value_at(spec, "affinity.nodeAffinity")
                others = {f"other-{n}": other for n, other in enumerate(claims) if other != claim and other not in reused}
                selector = {label: value for label, value in (spec.get("nodeSelector") or {}).items() if label != STOPPED_LABEL}
                return {
                    **({"nodeSelector": selector} if selector else {}),
                    **({"tolerations": spec["tolerations"]} if spec.get("tolerations") else {}),
                    **({"affinity": {"nodeAffinity": affinity}} if affinity else {}),
                    # Without a mount, they only take part in the choice of the node.
                    "volumes": [{"name": name, "persistentVolumeClaim": {"claimName": other}} for name, other in others.items()],
                }
    return {}


def with_claims(volumes: Sequence[Mapping[str, Any]], namespace: str, inventory: AppInventory | None) -> list[Mapping[str, Any]]:
    """The volumes of a Pod as it has them on Talos: with a claim in place of each folder of a K3s node that is copied."""
    claims = {volume.folder: volume.claim for volume in (inventory.folders if inventory is not None else ()) if volume.namespace == namespace}
    replaced = ((volume, claims.get(str(value_at(volume, "hostPath.path")).rstrip("/"))) for volume in volumes)
    return [{"name": volume["name"], "persistentVolumeClaim": {"claimName": claim}} if claim else volume for volume, claim in replaced]
