"""The card of a board on real Talos in container mode, with a board's answers. `test_three_machines.py` converts two boards."""

import re
from dataclasses import replace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import MachineSettings
from portkey_migrate.machines.talos.steps import ReplaceK3s
from tests.e2e.conversion import Conversion
from tests.e2e.site import hardware, talos_hardware
from tests.e2e.site.talos_root import VERSION
from tests.e2e.site.waiting import wait_for

SCHEMATIC = "a1" * 32


def planned(move, schematic=SCHEMATIC, version=VERSION, disk=0):
    machine = MachineSettings(installer=f"factory.talos.dev/metal-installer/{schematic}:{version}", disk=disk)
    move.context.node = replace(move.context.node, machine=machine)
    return move


def refusal(move, check):
    result = move.check(check)
    assert result.verdict == "block"
    return f"{result.message} {result.fix}"


def assert_that_another_mac_address_needs_its_line(move):
    """The record and the plan get an address that the boot loader of the old system has made up."""
    context = move.context
    old = context.machine.hardware
    made_up = "ce:a3:0b:00:00:01"
    context.machine = replace(context.machine, hardware=replace(old, links=tuple(replace(link, mac=made_up) for link in old.links)))
    context.node = replace(context.node, mac=made_up)
    context.plan = replace(context.plan, nodes={context.node.name: context.node})
    (printed,) = re.findall(r'mac: "(\S+)"', refusal(move, "machine-is-in-maintenance"))
    context.node = replace(context.node, mac=printed)


def test_card_is_compared_with_the_plan_before_it_gets_a_configuration(k3s_host, talos, tmp_path):
    k3s_host.stop()
    k3s_host.disks = [hardware.k3s_card(), hardware.empty_disk("sda")]
    k3s_host.answer_as_board("Raspberry Pi 4 Model B Rev 1.4", "armv7l")
    k3s_host.start()
    move = planned(Conversion(k3s_host, talos, tmp_path, board="rpi_generic"))
    assert not isinstance(move.step, ReplaceK3s)
    assert move.check("machine-firmware-fits").verdict == "ok"
    assert f"https://factory.talos.dev/image/{SCHEMATIC}/{VERSION}/metal-arm64.raw.xz" in move.check("disk-for-talos-is-certain").fix

    k3s_host.stop()
    other = hardware.empty_disk("sda")
    other.partitions = hardware.talos_partitions(other)
    talos.disks = [other]
    talos.write_card(hardware.empty_card(31_914_983_424), SCHEMATIC)
    talos.switch_on()
    wait_for("maintenance", lambda: move.stage() == "maintenance")
    assert f"has Talos {VERSION}, and the plan has v1.14.99" in refusal(planned(move, version="v1.14.99"), "installer-fits-the-machine")
    assert "has the schematic a1a1" in refusal(planned(move, schematic="b2" * 32), "installer-fits-the-machine")
    assert "could use the wrong one" in refusal(planned(move), "install-disk-is-known")
    other.partitions = []
    talos_hardware.describe(talos)
    assert refusal(move, "install-disk-is-known").endswith("disk: 29")

    assert_that_another_mac_address_needs_its_line(move)

    planned(move, disk=29).install()
    assert talos.machine.mac in talos.documents("LinkAliasConfig")[0]["selector"]["match"]
    assert talos.documents()[0]["machine"]["install"]["disk"] in talos.system_disk.symlinks
    wait_for("the start with the configuration", lambda: talos.runs and move.runs_from_its_disk())
    with pytest.raises(Blocked, match="was used before"):
        move.step.observe(move.step.ref(move.context), move.context.refresh(), attempted=False)
