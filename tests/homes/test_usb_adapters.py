"""A node whose network adapter is connected by USB."""

import re

import yaml

from portkey_migrate.lab.machines.k3s_commands import CARD
from portkey_migrate.systems.talos.schematics import id_of
from tests.homes.remedies import blocks, fix_of

CHECK = "network-fits-talos"


def with_adapter(load, driver):
    home = load("three-machines")
    paths = f"/sys/bus/usb/drivers/{driver}/2-1:1.0/net/{CARD}\n"
    home.ssh = lambda machine, line: paths if machine == "attic" and "/sys/bus/usb/" in line else None
    home.init()
    return home


def test_adapter_blocks_until_the_installer_has_the_extension_with_its_driver(load):
    home = with_adapter(load, "ax88179_178a")
    [extension] = re.findall(r"siderolabs/\S+", fix_of(home, CHECK, "node", "attic"))
    before = id_of(yaml.safe_load(home.read("talos/schematic.yaml")))
    schematic = {"customization": {"systemExtensions": {"officialExtensions": [extension]}}}
    (home.folder / "talos/schematic.yaml").write_text(yaml.safe_dump(schematic))
    (home.folder / "phases/migration.yaml").write_text(home.read("phases/migration.yaml").replace(before, id_of(schematic)))
    assert CHECK not in blocks(home, "node", "attic")


def test_unknown_driver_blocks(load):
    assert "node/attic:links:" in fix_of(with_adapter(load, "pegasus"), CHECK, "node", "attic")


def test_driver_that_talos_includes_passes(load):
    assert CHECK not in blocks(with_adapter(load, "r8152"), "node", "attic")
