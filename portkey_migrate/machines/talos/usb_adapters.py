"""Checks that Talos gets the driver of each USB network adapter that a node uses (facts/talos#usb-network-adapters)."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Node
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.systems.talos import network
from portkey_migrate.systems.talos.configuration import installer_of
from portkey_migrate.systems.talos.schematics import lacks_extension

_IN_TALOS = "r8152"
_EXTENSION = "siderolabs/usb-modem-drivers"
_IN_THE_EXTENSION = ("aqc111", "asix", "ax88179_178a", "cdc_ether", "cdc_ncm", "dm9601", "r8153_ecm", "rndis_host", "smsc75xx", "smsc95xx", "sr9700")


def missing_drivers(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    used = network.used_cards(hardware, address)
    for card in hardware.links:
        if card.kind or card.usb_driver in ("", _IN_TALOS) or not (card in used or card.master or card.addresses):
            continue
        what = f"the USB network adapter {card.name} of {node.name} needs the driver {card.usb_driver}"
        if card.usb_driver not in _IN_THE_EXTENSION:
            fix = "use another network interface, unless you have seen this one work with the Talos ISO"
            yield report(context, "links", [card.name], f"{what}, and it is not known whether Talos has it", fix, subject=f"node/{node.name}")
        elif lacks_extension(context.plan, installer_of(node, context.plan), _EXTENSION):
            fix = (
                f"add {_EXTENSION} to the node's schematic, and boot an image with the new ID (docs/guides/convert-a-node.md#add-a-system-extension)"
            )
            yield block(f"{what}, which Talos has only in an extension", fix)
