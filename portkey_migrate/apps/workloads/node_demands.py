"""What a Pod demands of its node, which of these demands Talos does not meet, and the remedy for each."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from portkey_migrate.apps.patch_commands import kubectl_lines, patch_command
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.selectors import selects_node
from portkey_migrate.core.cluster.workloads import workload_kind
from portkey_migrate.core.hints import FileEdit, Fix, back_to_planned
from portkey_migrate.core.model import Member, value_at
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE, own_taints
from portkey_migrate.inspection.nodes.on_talos import HOSTNAME, is_from_git
from portkey_migrate.inspection.nodes.placement import is_selected, tolerates
from portkey_migrate.inspection.nodes.talos_nodes import has_document, patch_lines, talos_nodes

_REQUIRED_TERMS = "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
_NAME = "metadata.name"
#: Talos or its kubelet decides on these labels.
_OF_THE_SYSTEM = (_NAME, HOSTNAME, CONTROL_PLANE, "kubernetes.io/os", "kubernetes.io/arch", "beta.kubernetes.io/os", "beta.kubernetes.io/arch")


class Demand(NamedTuple):
    field: str  # nodeName, nodeSelector, or the list in a term of a node affinity
    key: str
    operator: str
    values: Sequence[str]

    def __str__(self) -> str:
        if self.field == "nodeName":
            return f"nodeName={self.values[0]}"
        return f"{self.key}={self.values[0]}" if self.field == "nodeSelector" else " ".join([self.key, self.operator, *self.values])

    @property
    def is_name(self) -> bool:
        return self.key in (_NAME, HOSTNAME) and self.operator == "In"

    @property
    def is_label(self) -> bool:
        """Whether the owner can meet the demand with a label."""
        return self.key not in _OF_THE_SYSTEM and self.operator in ("In", "Exists")

    @property
    def is_detected(self) -> bool:
        """Whether Node Feature Discovery sets the label, for a device that it finds."""
        return "feature.node.kubernetes.io/" in self.key

    def is_met_by(self, node: Object) -> bool:
        rule = {"key": self.key, "operator": self.operator, "values": self.values}
        return selects_node([{"matchFields" if self.key == _NAME else "matchExpressions": [rule]}], node)


class Shortfall(NamedTuple):
    """What the node that comes closest lacks."""

    node: Object
    unmet: Sequence[Demand]

    @property
    def name(self) -> str:
        return str(ObjectMeta(self.node).name)


def demands_of(spec: Object) -> list[Demand]:
    demands: list[Demand] = []
    for alternative in _alternatives(spec):
        demands += [demand for demand in alternative if demand not in demands]
    return demands


def _alternatives(spec: Object) -> Iterator[list[Demand]]:
    """A node has to meet all demands of one of these lists."""
    common = [Demand("nodeName", _NAME, "In", [spec["nodeName"]])] if spec.get("nodeName") else []
    common += [Demand("nodeSelector", key, "In", [value]) for key, value in (spec.get("nodeSelector") or {}).items()]
    for term in value_at(spec, _REQUIRED_TERMS) or [{}]:
        of_term = []
        for field, rules in term.items():
            of_term += [Demand(field, rule["key"], rule["operator"], rule.get("values") or []) for rule in rules or ()]
        yield [*common, *of_term]


def selected_nodes(context: Context, spec: Object) -> list[Object]:
    named = (node for node in talos_nodes(context) if spec.get("nodeName") in (None, "", ObjectMeta(node).name))
    return [node for node in named if is_selected({"spec": spec}, node)]


def repelling_taints(spec: Object, node: Object) -> list[Mapping[str, str]]:
    return [taint for taint in own_taints(node) if not tolerates({"spec": spec}, taint)]


def shortfall_of(context: Context, spec: Object) -> Shortfall | None:
    """None: a node of Talos meets all demands, or Talos has no node, which another check says."""

    def effort(shortfall: Shortfall) -> tuple[int, ...]:
        beyond_labels = sum(not demand.is_label for demand in shortfall.unmet)
        overwritten = sum(demand.key in ObjectMeta(shortfall.node).labels for demand in shortfall.unmet)
        return beyond_labels, len(repelling_taints(spec, shortfall.node)), overwritten, len(shortfall.unmet)

    shortfalls = []
    for node in talos_nodes(context) if demands_of(spec) else ():
        shortfalls += [Shortfall(node, [demand for demand in demands if not demand.is_met_by(node)]) for demands in _alternatives(spec)]
    return min(shortfalls, key=effort, default=None) if all(shortfall.unmet for shortfall in shortfalls) else None


# ---- remedies ----


def meet_demands(context: Context, member: Member, shortfall: Shortfall) -> Iterator[Fix]:
    labelled = [demand for demand in shortfall.unmet if _can_label(context, shortfall.name, demand)]
    others = [demand for demand in shortfall.unmet if demand not in labelled]
    if labelled:
        yield from label_node(context, shortfall.node, {demand.key: next(iter(demand.values), "true") for demand in labelled})
    if any(demand.is_detected for demand in labelled):
        yield Fix("or connect the device to a Talos node, where Node Feature Discovery has to run")
    for demand in others:
        yield from _rename(context, demand, shortfall.name) if demand.is_name and not is_from_git(context) else _give_up(context, member, demand)
    if others and context.can_ask_talos and context.exists(member.ref("target")):
        yield Fix("then remove the copy that Talos has", back_to_planned(context.subject))


def _can_label(context: Context, node: str, demand: Demand) -> bool:
    """The configuration of a worker cannot set each label (facts/talos#labels-and-taints-of-a-node)."""
    machine = None if context.can_ask_talos else context.plan.nodes.get(node)
    is_restricted = machine is not None and machine.becomes == "worker" and demand.key.partition("/")[0].endswith(("kubernetes.io", "k8s.io"))
    return demand.is_label and not is_restricted


def label_node(context: Context, node: Object, labels: Mapping[str, str]) -> list[Fix]:
    """The lines that give labels to a node that Talos has, or will get."""
    name = ObjectMeta(node).name
    pairs = [f"{key}={value}" for key, value in labels.items()]
    advice = f"label {name or 'a Talos node'} with {', '.join(pairs)}"
    if context.can_ask_talos and any(ObjectMeta(joined).name == name for joined in context.list("target", "Node")):
        overwrite = ["--overwrite"] if labels.keys() & ObjectMeta(node).labels.keys() else []
        return [Fix(f"{advice}:"), *kubectl_lines(context, "target", ["label", "node", name, *overwrite], *([pair] for pair in pairs))]
    machine = context.plan.nodes.get(name)
    if machine is None:
        return [Fix(f"{advice} as soon as Talos runs")]
    if has_document(machine, context.plan, "KubeNodeConfig"):
        return [FileEdit(f"{advice}. Add to its KubeNodeConfig:"), *patch_lines({"labels": labels})]
    place = machine.config or f"a file in the list `nodes.{name}.patches` of phases/migration.yaml"
    return [FileEdit(f"{advice}. Add to {place}:"), *patch_lines({"machine": {"nodeLabels": labels}})]


def _rename(context: Context, demand: Demand, node: str) -> list[Fix]:
    """The demand can have a name from `node-names` that Talos lacks."""
    names = context.plan.node_names
    on_k3s = next((old for old, new in names.items() if new == demand.values[0]), demand.values[0])
    if node and names.get(on_k3s) == node:
        return [Fix("the app was prepared before the plan had its `node-names`")]
    line = yaml_writer.entry("node-names", {**names, on_k3s: node or "NODE"})
    return [FileEdit(f"name the Talos node that corresponds to {on_k3s}, in phases/migration.yaml", line)]


def _give_up(context: Context, member: Member, demand: Demand) -> list[Fix]:
    advice = f"remove the selector {demand} of {member.kind} {member.name}"
    if demand.is_name and context.inventory is not None and context.inventory.folders:  # only the selector says which node has them
        advice = f"replace the selector {demand} of {member.kind} {member.name} with a label that one node of each cluster has"
    elif demand.is_name:
        advice += ", or allow both nodes with a node affinity"
    elif demand.key == CONTROL_PLANE:
        advice += " (on Talos the label has no value; a node affinity with `Exists` matches both)"
    elif demand.key.endswith("/arch"):
        advice += ", if its images exist for the CPU architecture of the Talos nodes"
    if is_from_git(context):
        return [FileEdit(f"in Git, {advice}")]
    if demand.field == "nodeSelector":
        path = [*workload_kind(member.kind).template.split("."), "spec", "nodeSelector", demand.key.replace("/", "~1")]
        command = patch_command(context, member.ref("source"), op="remove", path=f"/{'/'.join(path)}")
    else:
        command = kubectl_lines(context, "source", ["-n", member.namespace, "edit", member.kind.lower(), member.name])
    return [Fix(f"{advice}. That restarts its Pods:"), *command]


def remove_taints(context: Context, spec: Object) -> list[Fix]:
    """Empty unless each node that the Pod selects has a taint that it does not tolerate."""
    by_node = {ObjectMeta(node).name: repelling_taints(spec, node) for node in selected_nodes(context, spec)}
    if not by_node or not all(by_node.values()):
        return []
    name = min(by_node, key=lambda node: len(by_node[node]))
    removals = ([f"{taint['key']}:{taint['effect']}-"] for taint in by_node[name])
    if any(taint["key"] == CONTROL_PLANE for taint in by_node[name]):
        advice = f"let {name} run apps. Remove the taint from its KubeNodeConfig or, if its machine configuration has none, add:"
        return [Fix(advice), *patch_lines({"cluster": {"allowSchedulingOnControlPlanes": True}})]
    advice = f"give the workload a toleration, or remove the taint from {name}, and from its machine configuration if that has it:"
    return [Fix(advice), *kubectl_lines(context, "target", ["taint", "node", name], *removals)]
