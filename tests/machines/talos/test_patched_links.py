"""Which links of a machine the owner's patches have."""

import json
from dataclasses import replace

import pytest

from portkey_migrate.core.model import MachineSettings
from portkey_migrate.core.model.hardware import Hardware, Link, Route
from portkey_migrate.systems.talos.patched_links import missing
from portkey_migrate.systems.talos.schematics import id_of

MAIN = Link("eth0", addresses=("192.168.0.11/24",), leased=True, routes=(Route("default", "192.168.0.1"),))
ROUTED = replace(MAIN, routes=(*MAIN.routes, Route("10.9.0.0/24", "192.168.0.2")))
CARD = Link("eth1", addresses=("10.0.0.11/24",))
VLAN = Link("vlan10", kind="vlan", parent="eth1", vlan=10)
BOND = "{kind: BondConfig, name: bond0}"


@pytest.mark.parametrize(
    ("link", "patch"),
    [
        (CARD, "{kind: LinkConfig, name: enp2s0, addresses: [{address: 10.0.0.11/24}]}"),
        (CARD, "machine: {network: {interfaces: [{interface: enp2s0, addresses: [10.0.0.11/24]}]}}"),
        (replace(CARD, leased=True), "{kind: DHCPv4Config, name: enp2s0}"),
        (ROUTED, "{kind: LinkConfig, name: net0, routes: [{destination: 10.9.0.0/24, gateway: 192.168.0.2}]}"),
        (VLAN, "{kind: VLANConfig, name: vlan10, vlanID: 10, parent: enp2s0}"),
        (Link("wg0", kind="wireguard", addresses=("10.8.0.2/32",)), "{kind: WireguardConfig, name: wg0, addresses: [{address: 10.8.0.2/32}]}"),
        (Link("tailscale0", kind="tun", addresses=("100.64.0.2/32",)), "{kind: ExtensionServiceConfig, name: tailscale}"),
    ],
)
def test_link_is_missing_until_a_patch_has_it(home, link, patch):
    links = [link] if link is ROUTED else [MAIN, link]
    assert lacking(home, links, BOND) == [link]
    assert lacking(home, links, f"{BOND}\n---\n{patch}") == []


def test_vlan_on_an_alias_that_no_card_gets_is_missing(home):
    patch = f"{BOND}\n---\n{{kind: VLANConfig, name: vlan10, vlanID: 10, parent: net1}}"
    assert lacking(home, [MAIN, VLAN], patch) == [VLAN]
    assert lacking(home, [MAIN, VLAN], f"{patch}\n---\n{{kind: LinkAliasConfig, name: net1}}") == []


@pytest.mark.parametrize("service", ["wg", "wg0", "tailscale"])
def test_extension_service_does_not_replace_a_link_that_only_has_its_name(home, service):
    link = Link(f"{service}0", kind="wireguard", addresses=("10.8.0.2/32",))
    assert lacking(home, [MAIN, link], f"{{kind: ExtensionServiceConfig, name: {service}}}") == [link]


@pytest.mark.parametrize("extension", ["tailscale", "i915"])
def test_tailscale_needs_its_extension_in_the_installer(home, extension):
    schematic = {"customization": {"systemExtensions": {"officialExtensions": [f"siderolabs/{extension}"]}}}
    (home.folder / "talos").mkdir()
    (home.folder / "talos/schematic.yaml").write_text(json.dumps(schematic))
    link = Link("tailscale0", kind="tun", addresses=("100.64.0.2/32",))
    installer = f"factory.talos.dev/metal-installer/{id_of(schematic)}:v1.12.3"
    assert lacking(home, [MAIN, link], "{kind: ExtensionServiceConfig, name: tailscale}", installer=installer) == [link] * (extension == "i915")


def lacking(home, links, patch, **settings):
    (home.folder / "own.yaml").write_text(patch)
    node = replace(home.plan.nodes["metal1"], machine=MachineSettings(patches=("own.yaml",), **settings))
    return missing(links, Hardware(links=tuple(links)), "192.168.0.11", node, home.plan)
