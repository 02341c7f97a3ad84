"""The node that a step or a check is about. A plan can also name such a check in a task, which has none."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Node, NodeInventory

_NO_NODE = "the node is not known here"


def own_node(context: Context) -> Node:
    if context.node is None:
        raise Blocked(_NO_NODE)
    return context.node


def own_machine(context: Context) -> NodeInventory:
    if context.machine is None:
        raise Blocked(_NO_NODE)
    return context.machine
