"""Checks of the nodes that will run the app."""

from __future__ import annotations

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.text import shell_word


@check(
    scenario="target-node-not-ready", reads=("target",),
    sources="facts/kubernetes#silent-nodes",
)  # fmt: skip
def target_nodes_are_ready(context: Context) -> CheckResult:
    """Every node of the target is Ready, and at least one can run Pods."""
    nodes = context.list("target", "Node")
    down = sorted(node["metadata"]["name"] for node in nodes if not is_node_ready(node))
    schedulable = [node for node in nodes if is_node_ready(node) and not node["spec"].get("unschedulable")]
    values = {"value": len(nodes) - len(down), "threshold": len(nodes), "cluster": "target"}
    if down:
        return block(f"not Ready: {', '.join(down)}", f"kubectl describe node/{shell_word(down[0])}", **values)
    if not schedulable:
        return block("no node of the target can run Pods" if nodes else "the target has no node", "kubectl uncordon NODE", **values)
    return ok(f"{len(nodes)} of {len(nodes)} Ready: {', '.join(sorted(node['metadata']['name'] for node in nodes))}", **values)
