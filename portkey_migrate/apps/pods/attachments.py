"""Keeps a volume that attaches on the node where the app will start (facts/kubernetes#attaching-volumes).

Such a volume does not choose a node, as a local one does, but each change of its node takes time. So the placeholder of a Pod prefers the node that
has its volumes, receivers prefer that of the placeholder, and so does the app (`local_starts.py`). None of them requires a node, which could be full.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.apps.pods.helper_pods import Place, may_be_anywhere, place_of_app
from portkey_migrate.apps.pods.placeholder_pods import name_of, nodes_with_images
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.local_images import preferring
from portkey_migrate.core.cluster.workloads import claims_of_pods
from portkey_migrate.core.model import Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.nodes.node_liveness import claims_of, nodes_of

_FOR_SEVERAL_NODES = frozenset({"ReadWriteMany", "ReadOnlyMany"})


class _AppPod(NamedTuple):
    workload: ObjectKey
    placeholder: str  # the name of that Pod
    claims: frozenset[str]  # those that only one node can have


def is_for_one_node(access_modes: Collection[str] | None) -> bool:
    return _FOR_SEVERAL_NODES.isdisjoint(access_modes or ())


def claims_on_one_node(claim: str, pods: Sequence[Collection[str]]) -> set[str]:
    """The claims that have to be on the node of this one. `pods`: the claims of each Pod, without those for several nodes."""
    together = {claim}
    while more := {other for claims in pods if together.intersection(claims) for other in claims} - together:
        together |= more
    return together


def decides_on_node(context: Context, side: Side, namespace: str, claim: str) -> bool:
    """Whether a Pod has a reason to name a claim that it does not mount. That also attaches the volume, and can take it from another Pod."""
    volume = context.get(Ref(side, "PersistentVolume", "", _volume_of(context, side, namespace, claim))).object
    return value_at(volume, "spec.csi") is None or bool(value_at(volume, "spec.nodeAffinity"))


def nodes_for_claim(context: Context, side: Side, namespace: str, claim: str) -> list[str]:
    """The nodes that a Pod with this claim should prefer. There are none unless its volume can change from one node to another."""
    app_pods = _pods_on_one_node(context, side, namespace, claim) if may_be_anywhere(context, namespace, claim, side) else []
    if not app_pods:
        return []
    pods = [pod for pod in context.list(side, "Pod", namespace) if not is_finished(pod)]
    with_room = nodes_of([pod for pod in pods if any(pod["metadata"]["name"] == own.placeholder for own in app_pods)])
    with_volumes = nodes_of([pod for pod in pods if any(claims_of(pod) & own.claims for own in app_pods)])
    with_both = [node for node in with_room if node in with_volumes]
    return with_both or with_room[:1] or with_volumes or _nodes_of_start(context, side, app_pods)


def place_on_talos(context: Context, namespace: str, claim: str) -> Place:
    """For a Pod that fills a volume which no other Pod has."""
    place = place_of_app(context, "target", namespace, claim)
    if "volumes" in place:
        named = ((volume, volume["persistentVolumeClaim"]["claimName"]) for volume in place["volumes"])
        place["volumes"] = [volume for volume, other in named if decides_on_node(context, "target", namespace, other)]
    return preferring(place, nodes_for_claim(context, "target", namespace, claim))


def place_on_k3s(context: Context, namespace: str, claim: str) -> Place:
    """For the receiver of a rollback. It has no selector of the app, because that can name a node which has left K3s."""
    nodes = nodes_for_claim(context, "source", namespace, claim)
    tolerations = place_of_app(context, "source", namespace, claim).get("tolerations") if nodes else None
    return preferring({"tolerations": tolerations} if tolerations else {}, nodes)


def attached_nodes(context: Context, side: Side, namespace: str, claim: str) -> list[str]:
    """The nodes to which the volume of a claim is attached. There are none if its driver attaches nothing."""
    if not may_be_anywhere(context, namespace, claim, side):
        return []
    volume = _volume_of(context, side, namespace, claim)
    specs = (attachment["spec"] for attachment in context.list(side, "VolumeAttachment"))
    return sorted(spec["nodeName"] for spec in specs if value_at(spec, "source.persistentVolumeName") == volume)


def nodes_of_start(context: Context, side: Side, namespace: str, claim: str) -> list[str]:
    """The nodes that the app's Pods with this claim will prefer."""
    return _nodes_of_start(context, side, _pods_on_one_node(context, side, namespace, claim))


def _nodes_of_start(context: Context, side: Side, app_pods: Sequence[_AppPod]) -> list[str]:
    return sorted({node for pod in app_pods for node in nodes_with_images(context.results, side, pod.workload)})


def _pods_on_one_node(context: Context, side: Side, namespace: str, claim: str) -> list[_AppPod]:
    """The Pods of the app that have to be on the node of a claim."""
    pods = [*_app_pods(context, side, namespace)]
    together = claims_on_one_node(claim, [pod.claims for pod in pods])
    return [pod for pod in pods if pod.claims & together]


def _app_pods(context: Context, side: Side, namespace: str) -> Iterator[_AppPod]:
    for member in context.inventory.members if context.inventory is not None else ():
        if member.namespace != namespace:
            continue
        workload = context.get(member.ref(side)).object
        for replica, claims in enumerate(claims_of_pods(member.kind, workload, member.replicas)):
            modes = {claim: value_at(context.get(_claim(side, namespace, claim)).object, "spec.accessModes") for claim in claims}
            own = frozenset(claim for claim in claims if is_for_one_node(modes[claim]))
            yield _AppPod(ObjectKey(member.kind, namespace, member.name), name_of(member.kind, member.name, replica), own)


def _volume_of(context: Context, side: Side, namespace: str, claim: str) -> str:
    return str(value_at(context.get(_claim(side, namespace, claim)).object, "spec.volumeName"))


def _claim(side: Side, namespace: str, name: str) -> Ref:
    return Ref(side, "PersistentVolumeClaim", namespace, name)
