"""Compares the VLANs that a node gets on Talos with those that Cilium lets through (facts/cilium#vlans)."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Node
from portkey_migrate.core.model.results import CheckResult, Marks, block
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.cilium_on_talos import how_to_set, settings_on_talos
from portkey_migrate.systems import cilium
from portkey_migrate.systems.talos import vlans

_ALL = "0"
_LONGEST_LIST = 5


def filtered_vlans(context: Context, node: Node) -> Iterator[CheckResult]:
    """With the value `devices`, Cilium can manage other interfaces than those with an IP address, so the outcome is not certain."""
    configured = [*vlans.configured(node, context.plan)]
    settings = settings_on_talos(context) if configured else {}
    bypassed = settings.get(cilium.VLAN_BYPASS, "").split()
    if not settings or _ALL in bypassed:
        return
    dropped = [str(vlan.tag) for vlan in configured if not vlan.has_address and str(vlan.tag) not in bypassed]
    is_too_long = len(configured) - len(dropped) > _LONGEST_LIST
    if is_too_long:
        what = f"the node would have no Pod network, because Cilium fails with more than {_LONGEST_LIST} VLANs"
    elif dropped:
        what = f"Cilium would drop all traffic of VLAN {listed(dropped)}, in which the node has no IP address"
    else:
        return
    fix = how_to_set(context, "bpf: { vlanBypass: [0] }")
    where: Marks = {"on_machine": node.name}
    if is_too_long and not settings.get(cilium.DEVICES):
        yield block(what, fix, **where)
    else:
        yield report(context, "vlan-filter", (), what, fix, subject=f"node/{node.name}", **where)
