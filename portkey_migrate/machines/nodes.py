"""Nodes of both clusters: cordons and deletes them, restores their labels, and removes their member from K3s' etcd."""

from collections.abc import Mapping, Sequence

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.model import CLUSTERS, Change, Fields, NodeInventory, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Sharing, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import REMOVE, REMOVED, STARTUP_TAINTS, is_removed
from portkey_migrate.inspection.nodes.on_talos import kept_labels, kept_taints
from portkey_migrate.systems.kube.clients import KUBECTL

_REMOVE, _REMOVED = (f"metadata.annotations.{escape_key(name)}" for name in (REMOVE, REMOVED))


class NodeStep(Step):
    """A step that takes a node out of either cluster."""

    side: Side
    node: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Node", "", self.node)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """A rollback has to take the machine out of the new cluster, which it can have joined as soon as it had a configuration."""
        return self.side == "target" and f"apply-config:{self.node}" in recorded_changes


class Cordon(NodeStep):
    """No new Pods on a node."""

    kind = "cordon"
    name_format = "cordon:{side}/{node}"
    title = Title("Drain the node on {side}", undo="Let {side} use the node")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return {"spec.unschedulable": True} if observed.object is not None else None


class K3sNodeStep(Step):
    """A step on the Node of a machine that leaves K3s, or returns to it."""

    name_format = "{kind}:{node}"
    timeout = 300.0
    node: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", "Node", "", self.node)


class RemoveEtcdMember(K3sNodeStep):
    """Asks K3s to remove a server from etcd while it runs. Needed with two servers, because one alone could not remove the other.

    The check `k3s-member-is-removed` waits for it. The server can join again (`JoinThrough`).
    """

    kind = "remove-etcd-member"
    title = Title("Remove it from K3s' etcd")
    #: K3s deletes the annotation when it has removed the member.
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {_REMOVE: "true"}

    def reason_to_leave(self, context: Context) -> str:
        node = context.get(self.ref(context)).object
        return "K3s has removed the member" if node is not None and is_removed(node) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        """K3s can be done before the first look."""
        return ok() if self.reason_to_leave(context) else super().verify(change, context)


class ForgetEarlierRemoval(K3sNodeStep):
    """Deletes the name of a removed etcd member from a Node that has joined again. With it, K3s would skip the next removal.

    A conversion does so too, because whoever removes a member and lets it join again leaves that name (facts/k3s#removing-a-server).
    """

    kind = "forget-earlier-removal"
    #: The name is that of a member that no longer exists.
    on_rollback = OnRollback.NOTHING
    sharing = Sharing.WITH_CONTROLLERS

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """Old versions of K3s keep the request, and would carry it out again if only the name were deleted."""
        if observed.object is None:
            return None
        is_stale = REMOVED in ObjectMeta(observed.object).annotations and not is_removed(observed.object)
        return {_REMOVE: None, _REMOVED: None} if is_stale else {}

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return RemoveEtcdMember(self.node).name in recorded_changes


class DeleteNode(NodeStep):
    """Deletes a Node whose machine is off. K3s keeps it until its etcd member is removed."""

    kind = "delete-node"
    name_format = "delete-node:{side}/{node}"
    title = Title("Delete the node on {side}")
    #: The machine registers its Node again when it starts.
    on_rollback = OnRollback.NOTHING
    timeout = 300.0
    verbs = ("get", "delete")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None


class RestoreLabelsAndTaints(K3sNodeStep):
    """Gives a Node that K3s has registered again the labels and taints that it had before it was deleted.

    Part of a rollback (facts/k3s#what-a-returning-node-loses).
    """

    kind = "restore-labels-and-taints"
    #: It restores what the Node had.
    on_rollback = OnRollback.NOTHING

    def wanted(self, machine: NodeInventory) -> tuple[Mapping[str, str], Sequence[Mapping[str, str]]]:
        return machine.labels, machine.taints

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """The list of taints is written as a whole, so the step waits until the controllers have removed theirs."""
        observed = context.get(ref)
        starting = [taint["key"] for taint in value_at(observed.object, "spec.taints") or () if taint["key"] in STARTUP_TAINTS]
        if starting and "spec.taints" in self.desired(observed, context):
            raise Unreachable(f"{self.node} still has the taint {starting[0]}")
        return observed

    def desired(self, observed: Observation, context: Context) -> Fields:
        """A label that the Node has again keeps its new value."""
        if context.machine is None or observed.object is None:
            side = self.ref(context).system
            raise Blocked(f"{CLUSTERS[side]} has no node {self.node}", hint=KUBECTL.line(context, side, "", "get", "nodes"))
        labels, taints = ObjectMeta(observed.object).labels, value_at(observed.object, "spec.taints") or []
        wanted_labels, wanted_taints = self.wanted(context.machine)
        present = {(taint["key"], taint["effect"]) for taint in taints}
        lost = [taint for taint in wanted_taints if (taint["key"], taint["effect"]) not in present]
        return {
            **{f"metadata.labels.{escape_key(key)}": value for key, value in wanted_labels.items() if key not in labels},
            **({"spec.taints": [*taints, *lost]} if lost else {}),
        }

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return DeleteNode("source", self.node).name in recorded_changes


class KeepLabelsAndTaints(RestoreLabelsAndTaints):
    """Gives them to the Node on Talos. The configuration of a worker could not set them all (facts/talos#labels-and-taints-of-a-node)."""

    kind = "keep-labels-and-taints"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Node", "", self.node)

    def wanted(self, machine: NodeInventory) -> tuple[Mapping[str, str], Sequence[Mapping[str, str]]]:
        return kept_labels(machine.labels), kept_taints(machine.taints)
