"""Checks whether a rollback is currently possible."""

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.names import ARGOCD, FENCE, MADE_BY_FIELD, of_app
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok
from portkey_migrate.core.model.shown_details import OldVolumes
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count
from portkey_migrate.data.volumes.claims import claims_have_their_volumes, volume_in_use
from portkey_migrate.inspection.nodes.machine_data import only_node
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.dns import address_task


@check(
    scenario="rollback-blocked", when="between", reads=("source",),
    sources="facts/kubernetes#quota-of-zero-pods",
)  # fmt: skip
def rollback_is_possible(context: Context) -> CheckResult:
    """K3s can take the app back: a node can run Pods, the app's objects exist there, and no quota except that of `migrate` blocks its Pods."""
    inventory, missing = inventory_of(context), []
    nodes = context.list("source", "Node")
    names = {node["metadata"]["name"] for node in nodes}
    schedulable = [node for node in nodes if is_node_ready(node) and not node["spec"].get("unschedulable")]
    if not schedulable:
        missing.append(f"none of {len(nodes)} K3s nodes can run Pods")
    wanted = [*inventory.routes, *dict.fromkeys(host.service_ref("source") for host in inventory.hosts if host.service)]
    wanted += [context.application("source", name) for name in inventory.applications] if context.uses("source", ARGOCD) else []
    wanted += [Ref("source", *name.split("/")) for name in inventory.deployed_by]
    wanted += [member.ref("source") for member in inventory.members]
    wanted += [Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim) for volume in inventory.volumes]
    wanted += [Ref("source", "PersistentVolume", "", volume_in_use(context, volume)) for volume in inventory.volumes]
    for ref in wanted:
        observed = context.get(ref)
        if observed.object is None or observed.deleting:
            missing.append(f"{ref} is {'being deleted' if observed.deleting else 'missing'}")
        elif ref.kind == "PersistentVolume" and (node := only_node(observed.object)) and node not in names:
            missing.append(f"{ref} is on the disk of {node}, which is not part of K3s: roll back that node first, unless its disk was erased")
    for quota in (one for namespace in inventory.namespaces for one in context.list("source", "ResourceQuota", namespace)):
        foreign = quota["metadata"]["name"] != of_app(FENCE, inventory.own_name) or not value_at(quota, MADE_BY_FIELD)
        if foreign and str(value_at(quota, "spec.hard.pods")) == "0":
            missing.append(f"ResourceQuota {quota['metadata']['name']} blocks Pod starts and was not created by this move")
    task, has_moved = address_task(context)
    if moved := task if has_moved and "target" not in context.identity else "":  # while Talos runs, its relay leads users back
        missing.append("the address that users reach has moved to Talos")
    if not missing and not (claims := claims_have_their_volumes(context)).passes:
        return claims.changed(message=f"claims-have-their-volumes: {claims.message}")
    values: Marks = {"value": len(missing), "threshold": 0, "cluster": "source"}
    if missing:
        uncordon = Fix(to_copy=KUBECTL.line(context, "source", "", "uncordon", "NODE"))
        fix = uncordon if not schedulable else Fix(to_copy=f"migrate rollback task {moved}") if moved else ""
        return block("; ".join(missing), fix, **values)
    return ok(f"{count(len(schedulable), 'node')} can run Pods, {len(wanted)} objects exist", **values).having(
        details=OldVolumes(_machines_of_volumes(context))
    )


def _machines_of_volumes(context: Context) -> list[str]:
    """For `journal/way_back.py`. A volume that both clusters use outlasts the machines of K3s, unless it is on the disk of one."""
    inventory = inventory_of(context)
    machines = {""} if inventory.replicated else set[str]()
    for volume in inventory.volumes:
        if volume.disk or volume in inventory.copied:
            machines.add(only_node(context.get(Ref("source", "PersistentVolume", "", volume_in_use(context, volume))).object or {}))
    return sorted(machines)
