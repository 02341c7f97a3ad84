"""Whether the volumes of a relocation, and the Pods that mount them, can be on the nodes to which they go. It holds for both directions."""

import json
from collections.abc import Iterable, Iterator
from typing import Any

from portkey_migrate.apps.fence_policy import kind_of_fence
from portkey_migrate.core.cluster.context import Context, is_finished, is_node_ready, is_ready
from portkey_migrate.core.cluster.drained_pods import controller_of, name_of
from portkey_migrate.core.cluster.workloads import pod_spec, workload_kind
from portkey_migrate.core.hints import FileEdit, Fix, Fixes, arguments
from portkey_migrate.core.model import CLUSTERS, Ref, unflatten, value_at
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.relocation import LocalVolume, Relocation
from portkey_migrate.core.model.results import CheckResult, block, not_yet
from portkey_migrate.core.text import listed
from portkey_migrate.data.relocation.discovery import machines_of_workload, mounting_workloads, relocations_of_task, users_of, volumes_left_behind
from portkey_migrate.data.relocation.obstacles import OneCluster, repel_each_other, why_pod_stays, why_spec_stays, why_volume_stays
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.nodes.on_talos import HOSTNAME
from portkey_migrate.inspection.nodes.placement import is_selected, place, places_of
from portkey_migrate.inspection.storage.folder_access import FolderAccesses
from portkey_migrate.systems.kube.clients import KUBECTL

_AFFINITY = "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"

# ---- the cluster and its nodes ----


def why_cluster_refuses(relocation: Relocation, context: Context) -> CheckResult | None:
    side = relocation.side
    cluster = CLUSTERS[side]
    if refusal := while_app_moves(relocation, context):
        return refusal
    if kind_of_fence(context, side, installed=False) != BY_POLICY:
        return block(f"{cluster} is older than 1.30, and cannot block only the Pods of certain PVCs", f"upgrade {cluster} first", cluster=side)
    nodes = sorted(node["metadata"]["name"] for node in context.list(side, "Node"))
    if missing := [machine for machine in relocation.machines if machine not in nodes]:
        fix = Fix("bring it back first") if relocation.is_rollback else FileEdit(f"as `to` of the task, name one of {listed(nodes, len(nodes))}")
        return block(f"{cluster} has no node {listed(missing)}", fix, cluster=side)
    if silent := silent_machines(relocation, [*(volume.machine for volume in relocation.copied), *relocation.machines], context):
        return block(f"{listed(silent)} of {cluster} is not Ready", Fix(to_copy=KUBECTL.line(context, side, "", "get", "nodes")), cluster=side)
    return next(filter(None, (_while_cordoned(relocation, machine, context) for machine in relocation.machines)), None)


def while_app_moves(relocation: Relocation, context: Context) -> CheckResult | None:
    """The move of an app has recorded where its volumes on K3s are, and copies from there and back."""
    subject = f"app/{relocation.destination.app}"
    if relocation.side == "source" and context.migration.reached(subject, "prepared"):
        fix = Fix(to_copy=f"migrate rollback {arguments(subject)} --to planned")
        return block(f"the move of {relocation.destination.app} to Talos has begun, so its volumes on K3s have to stay", fix, cluster="source")
    return None


def silent_machines(relocation: Relocation, machines: Iterable[str], context: Context) -> list[str]:
    """Those that are no Ready nodes."""
    return [machine for machine in dict.fromkeys(machines) if not is_node_ready(node_named(relocation, machine, context))]


def node_named(relocation: Relocation, machine: str, context: Context) -> Object:
    """Empty if the cluster has no such Node."""
    return next((node for node in context.list(relocation.side, "Node") if node["metadata"]["name"] == machine), {})


def _while_cordoned(relocation: Relocation, machine: str, context: Context, consequence: str = "") -> CheckResult | None:
    if not value_at(node_named(relocation, machine, context), "spec.unschedulable"):
        return None
    uncordon = KUBECTL.line(context, relocation.side, "", "uncordon", machine)
    return block(f"{machine} is cordoned{consequence}", Fix(to_copy=uncordon), cluster=relocation.side)


# ---- volumes and workloads ----


def obstacles(relocation: Relocation, context: Context) -> list[CheckResult]:
    """The Pods are looked at last. While the app is down, those that exist are about to be deleted."""
    found = [*_of_volumes(relocation, context), *_of_workloads(relocation, context)]
    if found or context.migration.is_down():
        return found
    return [*_of_pods(relocation, context), *_of_neighbours(relocation, context)]


def _of_volumes(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    classes = context.list(relocation.side, "StorageClass")
    accesses = FolderAccesses(OneCluster(context, relocation.side))
    for volume in relocation.copied:
        manifest = {**volume.manifest, "metadata": {**volume.manifest["metadata"], "name": volume.name}}
        if why := why_volume_stays(manifest, classes, accesses):
            fix = "only a local-path volume whose directory nothing else mounts can move to another node"
            yield block(f"PVC {volume.label} {why}", fix, cluster=relocation.side)


def _of_workloads(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    """Also those without a Pod, such as a CronJob."""
    for ref, workload in mounting_workloads(relocation, context):
        spec = pod_spec(ref.kind, workload)
        if why := why_spec_stays(spec):
            yield block(f"{_name(ref)} {why}", cluster=relocation.side)
            continue
        for machine in machines_of_workload(relocation, ref, workload):
            node = node_named(relocation, machine, context)
            if spec.get("nodeName") not in (None, "", machine) or not is_selected({"spec": spec}, node):
                what = f"{_name(ref)} selects nodes other than {machine}"
                yield block(what, _untying(ref, workload, node, context), cluster=relocation.side)
    for ref, volume in volumes_left_behind(relocation, context):
        what = f"a Pod of {_name(ref)} also needs PVC {volume.label}, which stays on node {volume.machine}"
        yield block(what, _taking_along(relocation, volume, context), cluster=relocation.side)


def _name(workload: Ref) -> str:
    return f"{workload.kind} {workload.namespace}/{workload.name}"


def _taking_along(relocation: Relocation, volume: LocalVolume, context: Context) -> Fixes:
    """A rollback takes such a volume along by itself, unless its node was deleted."""
    if not relocation.is_rollback:
        return FileEdit("add it to `claims` of the task")
    delete = KUBECTL.line(context, relocation.side, volume.namespace, "delete", "pvc", volume.claim, "--wait=false")
    return [Fix("its files are lost with that node. Delete the PVC, and deploy the app again, which creates an empty one"), Fix(to_copy=delete)]


def _untying(ref: Ref, workload: Object, node: Object, context: Context) -> list[Fix]:
    """A selector for the destination would leave the Pod without a node until its volume is there, so the remedy only takes away."""
    spec = pod_spec(ref.kind, workload)
    labels = value_at(node, "metadata.labels") or {}
    selector = {key: value for key, value in (spec.get("nodeSelector") or {}).items() if labels.get(key) != value}
    lines = [f"nodeName: {spec['nodeName']}"] if spec.get("nodeName") else []
    lines += ["nodeSelector:", *(f"  {key}: {json.dumps(value)}" for key, value in selector.items())] if selector else []
    removed: dict[str, Any] = {"nodeName": None} if spec.get("nodeName") else {}
    removed |= {"nodeSelector": dict.fromkeys(selector)} if selector else {}
    if not is_selected({"spec": {"affinity": spec.get("affinity")}}, node):
        lines += ["affinity:", "  nodeAffinity:", f"    {_AFFINITY.rpartition('.')[2]}: …"]
        removed |= unflatten({_AFFINITY: None})
    patch = json.dumps(unflatten({f"{workload_kind(ref.kind).template}.spec": removed}))
    is_by_name = "nodeName" in removed or HOSTNAME in selector
    reason = "Its volume keeps it on the right node" if is_by_name else "Or give the destination what they select"
    return [
        FileEdit(f"remove these lines from the Pods of {ref.name} in Git or in its Helm values, and deploy that. {reason}:"),
        *(FileEdit(to_copy=line) for line in lines),
        Fix(
            "if neither deploys it",
            KUBECTL.line(context, ref.system, ref.namespace, "patch", ref.kind.lower(), ref.name, "--type=merge", "-p", patch),
        ),
    ]


# ---- Pods ----


def _of_pods(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    """An app that does not work is a reason for a rollback, and for going forward again after one."""
    earlier = [other for other in relocations_of_task(context.subject, context) if other.turn < relocation.turn]
    may_be_broken = relocation.is_rollback or (bool(earlier) and earlier[-1].is_rollback)
    for pod in users_of(context):
        if why := why_pod_stays(pod):
            yield block(f"Pod {name_of(pod)} {why}", cluster=relocation.side)
        elif controller_of(pod)["kind"] == "Job":
            if pod["spec"].get("nodeName") or not may_be_broken:
                yield block(f"Pod {name_of(pod)} of a Job uses a volume", "wait until that Job has ended", cluster=relocation.side)
        elif not is_ready(pod) and not may_be_broken:
            yield _while_not_ready(relocation, pod, context)


def _while_not_ready(relocation: Relocation, pod: Object, context: Context) -> CheckResult:
    """After a drain, the Pod waits for the node that has its volume. Any other one may be starting, as it does after the commit of its app."""
    namespace = pod["metadata"]["namespace"]
    mounted = (volume for volume in relocation.volumes if volume.namespace == namespace and volume.claim in claims_of(pod))
    consequence = f", so Pod {name_of(pod)} cannot start. The app has to run when its volumes are copied"
    if not pod["spec"].get("nodeName") and (refusal := _while_cordoned(relocation, next(mounted).machine, context, consequence)):
        return refusal
    look = KUBECTL.line(context, relocation.side, namespace, "describe", "pod", pod["metadata"]["name"])
    what = f"Pod {name_of(pod)} is not ready, so its start on {_machine_of(relocation, pod)} could not be verified"
    return not_yet(what, Ref(relocation.side, "Pod", namespace, ""), "Pods to be ready", cluster=relocation.side).changed(fix=Fix(to_copy=look))


def _of_neighbours(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    """A placeholder lacks the labels of its app, so the scheduler cannot tell it of an anti-affinity that selects those."""
    side = relocation.side
    moving = users_of(context)
    staying = [pod for pod in context.list(side, "Pod") if not is_finished(pod) and pod not in moving]
    elsewhere = [] if relocation.is_rollback else [FileEdit("or name another node as `to` of the task")]
    for found in places_of(context, side):
        machine = found.node["metadata"]["name"]
        arriving = [pod for pod in moving if _machine_of(relocation, pod) == machine]
        for pod, why in place([pod for pod in arriving if pod["spec"].get("nodeName") != machine], [found]):
            yield block(f"Pod {name_of(pod)} does not fit on {machine}: {why}", ["remove that cause", *elsewhere], cluster=side)
        neighbours = [pod for pod in staying if pod["spec"].get("nodeName") == machine]
        for pod in arriving:
            if other := next((other for other in neighbours if repel_each_other(pod, other)), None):
                what = f"a required podAntiAffinity keeps Pod {name_of(pod)} away from Pod {name_of(other)}, which needs {machine} too"
                yield block(what, ["make that rule a preferred one", *elsewhere], cluster=side)
            neighbours.append(pod)


def _machine_of(relocation: Relocation, pod: Object) -> str:
    return relocation.machine_with(pod["metadata"]["namespace"], claims_of(pod))
