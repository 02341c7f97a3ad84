"""The nodes on which an app will run: those that Talos has, or those that the plan will give it."""

from collections.abc import Sequence

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import Node, Plan
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import own_taints
from portkey_migrate.inspection.nodes.on_talos import kept_taints, labels_on_talos, planned_labels
from portkey_migrate.systems.talos.documents import Document, documents_of


def talos_nodes(context: Context) -> Sequence[Object]:
    """A node that does not exist yet has only its name, its labels and its taints."""
    if not context.can_ask_talos:
        return planned_nodes(context)
    joined = context.list("target", "Node")
    ahead = set(context.machines_ahead).difference(ObjectMeta(node).name for node in joined)
    return [*joined, *(node for node in planned_nodes(context) if ObjectMeta(node).name in ahead)] if ahead else joined


def planned_nodes(context: Context) -> list[Object]:
    """The nodes that the machines of the plan become, and one for each other node of K3s."""
    plan = context.plan
    on_k3s = {ObjectMeta(node).name: node for node in context.list("source", "Node")}
    labels = {name: planned_labels(machine, on_k3s.get(name), plan) for name, machine in plan.nodes.items()}
    for name in sorted(on_k3s.keys() - plan.nodes.keys()):  # another machine has neither its labels nor, unless the plan says so, its name
        new_name = plan.node_names.get(name, "")
        labels.setdefault(new_name, labels_on_talos(on_k3s[name], new_name, is_converted=False))
    taints = {name: kept_taints(own_taints(node)) for name, node in on_k3s.items() if name in plan.nodes}
    return [{"metadata": {"name": name, "labels": of_node}, "spec": {"taints": taints.get(name, [])}} for name, of_node in labels.items()]


def has_document(machine: Node, plan: Plan, kind: str) -> bool:
    """Talos refuses a field of `machine` beside the document that replaces it (facts/talos#talos-114)."""
    return any(document.get("kind") == kind for document in documents_of(machine, plan))


def patch_lines(patch: Document) -> list[Fix]:
    return file_lines(*yaml_writer.document(patch).splitlines())
