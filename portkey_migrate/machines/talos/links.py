"""Compares the links that a machine has built on its cards, such as VLANs, bonds and tunnels, with what Talos will get.

The messages name no address, so that machines with the same obstacle share one sentence.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, Fixes, file_lines
from portkey_migrate.core.model import Node
from portkey_migrate.core.model.hardware import Hardware, Link
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import listed
from portkey_migrate.systems.k3s.hardware import TUNNELS, WIFI
from portkey_migrate.systems.talos import network, patched_links, vlans

_OWN_PATCH = "configure each one in a file that the node's `patches` lists"
_OR_REMOVE = "or remove its IP addresses from the machine"
VLAN_LINES = file_lines(
    "apiVersion: v1alpha1", "kind: VLANConfig", "name: NAME", "vlanID: TAG", "parent: net0", "addresses: [{address: ADDRESS/PREFIX}]"
)
BOND_LINES = file_lines(
    "apiVersion: v1alpha1", "kind: BondConfig", "name: NAME", "bondMode: MODE", "links: [CARD, CARD]", "addresses: [{address: ADDRESS/PREFIX}]"
)


def lost_links(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """A Wi-Fi card has its own rules."""
    main = hardware.link_with(address)
    if main is None:
        yield block(f"no link of {node.name} has its IP address {address}", Fix(to_copy="ip address show"))
    elif main.kind != WIFI and network.main_card(hardware, address) is None:
        why = f"the node's IP address is on {named([main])}, and `migrate` can put it only on a physical network interface"
        yield block(why, FileEdit("give each such node a configuration of your own in phases/migration.yaml", "config: FILE"), on_machine=node.name)
        return  # that configuration has the other links too
    patched = vlans.in_patches(hardware, address, node, context.plan)
    writable = [link for link in vlans.writable(hardware, address) if link not in patched]
    missing = partial(patched_links.missing, hardware=hardware, address=address, node=node, plan=context.plan)
    others = missing(unwritable(hardware, address))
    tunnels = [link for link in others if link.kind in TUNNELS]
    built = [link for link in others if link.kind not in TUNNELS]
    if network.is_patched(node, context.plan):
        if lost := [*missing([*network.used_cards(hardware, address), *vlans.writable(hardware, address)]), *built]:
            what = f"your patches configure links, and lack the IP addresses or routes of {named(lost)}"
            yield _loss(context, node, lost, what, f"{_OWN_PATCH}, as `ip address` and `ip route` show it")
        built = []
    elif writable and patched:  # its owner can have removed them from the patch
        yield _loss(context, node, writable, f"the patch with the VLANs lacks {named(writable)}", [Fix(f"{_OWN_PATCH}:"), *VLAN_LINES])
    elif writable:
        fix = [Fix("if nothing has moved yet", "migrate init --replan"), Fix(f"or {_OWN_PATCH}:"), *VLAN_LINES]
        yield block(f"no patch gives Talos {named(writable)}", fix, on_machine=node.name)
    if tunnels:
        names = [link.name for link in tunnels]
        what = f"Talos does not get {named(tunnels)}"
        yield report(context, "tunnels", names, what, f"{_OWN_PATCH}, {_OR_REMOVE}", subject=f"node/{node.name}", on_machine=node.name)
    if built:
        has_bond = any(link.kind == "bond" for link in built)
        fix = [Fix(f"{_OWN_PATCH}, {_OR_REMOVE}"), *(BOND_LINES if has_bond else ())]
        yield block(f"`migrate` cannot write a patch for {named(built)}", fix, on_machine=node.name)


def _loss(context: Context, node: Node, links: Sequence[Link], what: str, fix: Fixes) -> CheckResult:
    return report(context, "links", [link.name for link in links], what, fix, subject=f"node/{node.name}", on_machine=node.name)


def unwritable(hardware: Hardware, address: str) -> list[Link]:
    """The links with addresses that only the owner can describe to Talos."""
    writable = vlans.writable(hardware, address)
    return [link for link in network.not_reproduced(hardware, address) if link.kind != WIFI and link not in writable]


def named(links: Sequence[Link]) -> str:
    return listed([f"{link.name} ({link.kind})" if link.kind else link.name for link in links])
