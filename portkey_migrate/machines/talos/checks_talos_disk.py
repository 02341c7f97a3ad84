"""Check of the disk with Talos, before the rollback of its machine decides whether to destroy it."""

from __future__ import annotations

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model.results import CheckResult, ok, unknown, warn
from portkey_migrate.core.text import listed
from portkey_migrate.machines.talos.nodes_talos_local_data import data_on

_SHOWN = 8


@check(blocks=False, scenario="data-on-talos-disk", reads=("target",), sources="facts/kubernetes#data-on-a-nodes-disk", needs_target=False)
def talos_disk_has_no_data(context: Context) -> CheckResult:
    """No volume of the new cluster, and no folder that its Pods mount, is on the machine's disk. Only then does a rollback destroy that disk."""
    if context.node is None:
        return unknown("only a node has a machine", cluster="target")
    name = context.node.name
    if not context.has_target or f"apply-config:{name}" not in context.changes:
        return ok(f"no Pod of the new cluster has run on {name}", cluster="target")
    try:
        found = data_on(context, name)
    except MigrateError:  # a rollback has to end without the new cluster
        return warn(f"the new cluster cannot be read, so the Talos disk of {name} may have the only copy of some volumes", cluster="target")
    if found:
        return warn(f"the Talos disk of {name} may have the only copy of {listed(found, _SHOWN)}", value=len(found), threshold=0, cluster="target")
    return ok(f"the Talos disk of {name} has no volume", value=0, threshold=0, cluster="target")
