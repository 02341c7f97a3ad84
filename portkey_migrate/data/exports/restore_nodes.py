"""Chooses the Talos node on which an exported volume is restored: the one that its K3s node has become.

A new local volume is created on the node of the first Pod that mounts it. So the Pod of the restore also decides where the app will run.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain

from portkey_migrate.apps.pods.attachments import claims_on_one_node, is_for_one_node
from portkey_migrate.apps.pods.helper_pods import AppPod, Place, on_nodes, place_of_app, pods_of_app
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.names import LOCAL_PATH
from portkey_migrate.core.cluster.workloads import workload_kind
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import EXPORTED, AppInventory, Node, Plan, Ref, Volume, value_at
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta
from portkey_migrate.inspection.nodes.devices import opens_devices
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE, own_taints
from portkey_migrate.inspection.nodes.on_talos import heirs_of
from portkey_migrate.inspection.nodes.placement import is_selected, tolerates
from portkey_migrate.inspection.nodes.talos_nodes import planned_nodes
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.talos.documents import documents_of

_BEFORE_TALOS = ("planned", "prepared", "quiesced", EXPORTED)
_SELECTED_NODE = "volume.kubernetes.io/selected-node"


def machines_at_start(plan: Plan, app: str) -> list[str] | None:
    """The machines that the phases join to Talos before they start an app there. None: no phase starts it."""
    joined: list[str] = []
    for item in chain.from_iterable(chain.from_iterable(phase.items for phase in plan.phases)):
        kind, _, name = item.subject.partition("/")
        if kind == "node" and item.to == "joined":
            joined.append(name)
        elif item.subject == f"app/{app}" and item.to not in _BEFORE_TALOS:
            return joined
    return None


def nodes_for_volumes(context: Context, app: str, inventory: AppInventory) -> dict[Volume, list[str]]:
    """For each exported volume: the Talos nodes for it, the best one first. If there is none, the scheduler chooses."""
    context = replace(context, inventory=inventory)
    nodes = _talos_nodes(context, app)
    usb = context.plan.apps[app].usb if app in context.plan.apps else ()
    return {volume: _nodes_for(volume, nodes, usb[:1], context) for volume in inventory.copied}


def _nodes_for(volume: Volume, nodes: Mapping[str, Object], usb_node: Sequence[str], context: Context) -> list[str]:
    """The volumes of one Pod stay together. So a volume that was on no node's disk follows one that was."""
    inventory = inventory_of(context)
    volumes = [other for other in inventory.volumes if other.namespace == volume.namespace]
    on_one_node = {other.claim for other in volumes if _is_for_one_node(other, context)}
    pods = [*pods_of_app(context, "source", volume.namespace)]
    claims = claims_on_one_node(volume.claim, [on_one_node.intersection(pod.claims) for pod in pods])
    together = [other for other in volumes if other.claim in claims]
    users = [pod for pod in pods if claims.intersection(pod.claims)]
    on_k3s = {other.node for other in together if other.node}
    has_devices = any(opens_devices(pod.spec) for pod in users)
    if with_disks := sorted({other.disk.target_node for other in together if other.disk}):
        names = with_disks
    elif has_devices and usb_node:
        names = [*usb_node]
    elif len(on_k3s) == 1:
        is_of_operator = not users and any(not workload_kind(member.kind).template for member in inventory.members)
        names = heirs_of(min(on_k3s), context.plan.node_names, stays=has_devices or is_of_operator)
    else:
        names = []
    return [name for name in names if name in nodes and all(_may_run_on(pod, nodes[name]) for pod in users or [_unknown_pod(volume, context)])]


def _is_for_one_node(volume: Volume, context: Context) -> bool:
    if volume.node or volume.disk or volume.target_class == LOCAL_PATH:
        return True
    return is_for_one_node(value_at(context.get(Ref("source", CLAIM, volume.namespace, volume.claim)).object, "spec.accessModes"))


def _unknown_pod(volume: Volume, context: Context) -> AppPod:
    """Stands for the Pod of an operator, which has no template. It has run in spite of the taints of its K3s node."""
    node = context.get(Ref("source", "Node", "", volume.node)).object if volume.node else None
    return AppPod({"tolerations": _tolerations(node or {})}, [volume.claim])


def _tolerations(node: Object) -> list[dict[str, str]]:
    return [{"key": taint["key"], "operator": "Exists"} for taint in own_taints(node)]


def _may_run_on(pod: AppPod, node: Object) -> bool:
    manifest = {"spec": pod.spec}
    if named := pod.spec.get("nodeName"):
        return bool(named == ObjectMeta(node).name)
    return is_selected(manifest, node) and all(tolerates(manifest, taint) for taint in own_taints(node))


def _talos_nodes(context: Context, app: str) -> dict[str, Object]:
    """The nodes that Talos has, and those that the plan gives it before the app starts."""
    plan = context.plan
    machines = machines_at_start(plan, app)
    planned = {ObjectMeta(node).name: node for node in planned_nodes(context)}
    expected = {name: _with_taint_of_role(planned[name], plan.nodes[name], plan) for name in (plan.nodes if machines is None else machines)}
    return expected | _joined_nodes(context)


def _joined_nodes(context: Context) -> dict[str, Object]:
    return {ObjectMeta(node).name: node for node in context.list("target", "Node")} if context.has_target else {}


def _with_taint_of_role(node: Object, machine: Node, plan: Plan) -> Object:
    """A control plane from `migrate` accepts Pods, unless a patch says otherwise. One with the owner's own configuration does so only if it says."""
    accepts_pods = not machine.config
    for document in documents_of(machine, plan):
        if document.get("kind") == "KubeNodeConfig" and machine.config:
            accepts_pods = CONTROL_PLANE not in (document.get("taints") or {})
        elif (allows := value_at(document, "cluster.allowSchedulingOnControlPlanes")) is not None:
            accepts_pods = bool(allows)
    if accepts_pods or machine.becomes != "controlplane":
        return node
    return {**node, "spec": {"taints": [*node["spec"]["taints"], {"key": CONTROL_PLANE, "effect": "NoSchedule"}]}}


# ---- the Pod of a restore ----


def place_of_restore(context: Context, namespace: str, claim: str) -> Place:
    """Raises `Blocked` while the node for the volume takes no Pod, because a volume that is created elsewhere stays there."""
    place = place_of_app(context, "source", namespace, claim)
    named = [claim, *(volume["persistentVolumeClaim"]["claimName"] for volume in place.get("volumes") or ())]
    if any(_has_its_node(context, namespace, name) for name in named):
        return place
    by_volume = nodes_for_volumes(context, context.subject.removeprefix("app/"), inventory_of(context))
    by_claim = {volume.claim: names for volume, names in by_volume.items() if volume.namespace == namespace and names}
    names = next((by_claim[name] for name in named if name in by_claim), [])
    if not names:
        return place
    joined = _joined_nodes(context)
    replacements = [name for name in names[1:] if name in context.plan.node_names.values()]
    for name in (names[0], *replacements):
        if name in joined and is_node_ready(joined[name]) and not value_at(joined[name], "spec.unschedulable"):
            # With the tolerations of `on_nodes`, a node that has just failed would get the volume for good.
            return {**place, **on_nodes([name]), "tolerations": _tolerations(joined[name])}
    state, remedy = _absence(names[0], joined.get(names[0]), context)
    origins = (volume.node for volume in by_volume if volume.namespace == namespace and volume.claim in named and volume.node)
    line = f"node-names: {{{next(origins, names[0])}: NODE}}"
    other_node = f"Or, if the app can run on another node, add `{line}` to phases/migration.yaml"
    raise Blocked(f"PVC {namespace}/{claim} belongs on node {names[0]}, which {state}", why=f"{remedy}. {other_node}")


def _absence(name: str, node: Object | None, context: Context) -> tuple[str, str]:
    """Why a node takes no Pod, and what ends that."""
    if node is None:
        return "is not a node of Talos", "let it join Talos first"
    if not is_node_ready(node):
        return "is not Ready", "repair that node"
    return "is cordoned", f"run `{KUBECTL.line(context, 'target', '', 'uncordon', name)}`"


def _has_its_node(context: Context, namespace: str, claim: str) -> bool:
    """Whether a PVC on Talos is tied to a node already: by an earlier attempt, by a data disk, or because Talos had the app before."""
    found = context.get(Ref("target", CLAIM, namespace, claim)).object or {"metadata": {}}
    if name := value_at(found, "spec.volumeName"):
        return bool(value_at(context.get(Ref("target", "PersistentVolume", "", name)).object, "spec.nodeAffinity"))
    return _SELECTED_NODE in ObjectMeta(found).annotations
