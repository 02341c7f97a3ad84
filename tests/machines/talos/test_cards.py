"""The overlays of boards, the image for a card, and names with dots. `tests/e2e/areas/machines/test_boards.py` compares a card on real Talos."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Confirm, Question
from portkey_migrate.core.model import Cluster, MachineSettings, Node, NodeInventory, Plan
from portkey_migrate.core.model.boards import board_of
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.core.model.talos_settings import plan_problems
from portkey_migrate.core.sizes import GIB
from portkey_migrate.machines import recipes
from portkey_migrate.machines.talos import boards
from portkey_migrate.machines.talos.checks import talos_configuration_is_valid
from portkey_migrate.machines.talos.steps import ReplaceK3s
from portkey_migrate.systems.talos.configuration import Setup

INSTALLER = f"factory.talos.dev/metal-installer/{'a' * 64}:v1.14.1"
OLD = Hardware(disks=(Disk("/dev/mmcblk0", 63_864_569_856, has_k3s=True), Disk("/dev/sda", 10**12)))


def node(name="pi", board="rpi_5", installer=INSTALLER, disk=0):
    return Node(name, 0, "controlplane", board=board, machine=MachineSettings(installer=installer, disk=disk))


def plan_with(*nodes):
    target = Cluster("talos", facts={"talos": "v1.14.1"})
    return Plan("home", "UTC", Cluster("k3s"), target, {entry.name: entry for entry in nodes}, {}, {}, (), {}, "", "")


@pytest.mark.parametrize(
    ("model", "overlay"),
    [
        ("Raspberry Pi 3 Model B Rev 1.2", "rpi_generic"),
        ("Raspberry Pi Compute Module 4 Rev 1.1", "rpi_generic"),
        ("Raspberry Pi 5 Model B Rev 1.0", "rpi_5"),
        ("Radxa ROCK 5B", "rock5b"),
        ("Radxa ROCK 5B+", "rock5b-plus"),
        ("Radxa ROCK Pi 4B plus", "rockpi4"),
        ("BananaPi-M64", "bananapi_m64"),
        ("Pine64 PINE A64+", "pine64"),
        ("Pine64 RockPro64 v2.1", "rockpro64"),
        ("Radxa ROCK 4C+", "rock4cplus"),
        ("Turing Machines RK1", "turingrk1"),
        ("Xunlong Orange Pi 5 Plus", "orangepi-5-plus"),
        ("Hardkernel ODROID-M1S", None),
        ("Pine64 PINE A64 LTS", None),
        ("Radxa ROCK 3A", None),
        ("Raspberry Pi Zero 2 W Rev 1.0", None),
    ],
)
def test_model_has_its_overlay(model, overlay):
    assert getattr(board_of(model), "overlay", None) == overlay


@pytest.mark.parametrize(("model", "verdict"), [("Raspberry Pi 5 Model B", "ok"), ("Raspberry Pi 4 Model B", "block"), ("Carrier X", "warn")])
def test_model_is_compared_with_the_plan(model, verdict):
    assert boards.compare_model(node(), model).verdict == verdict


@pytest.mark.parametrize(
    ("nodes", "why"),
    [
        ([node(installer="")], "with the overlay rpi_5"),
        ([node(installer="ghcr.io/siderolabs/installer:v1.14.1")], "with the overlay rpi_5"),
        ([node(), node("pc", board="")], "its own"),
        ([node(installer=INSTALLER.replace("14.1", "12.2"))], "has no overlay"),
    ],
)
def test_installer_that_cannot_have_the_overlay_is_refused(nodes, why):
    with pytest.raises(Blocked, match=why):
        boards.image_of(nodes[0], plan_with(*nodes))


def test_installer_from_the_schematic_of_another_board_is_refused(tmp_path):
    (tmp_path / "talos").mkdir()
    (tmp_path / "talos/schematic-rpi_generic.yaml").write_text("overlay: {image: siderolabs/sbc-raspberrypi, name: rpi_generic}")
    pi = node(installer=INSTALLER.replace("a" * 64, "ee21ef4a5ef808a9b7484cc0dda0f25075021691c8c09a276591eedb638ea1f9"))
    with pytest.raises(Blocked, match="with the overlay rpi_5"):
        boards.image_of(pi, replace(plan_with(pi), home=str(tmp_path)))


def test_board_that_runs_an_iso_gets_no_configuration():
    with pytest.raises(Blocked, match="has not booted from a card"):
        boards.new_card(node(), OLD, OLD.disks, "")


@pytest.mark.parametrize("disk", [0, 64])
def test_card_of_the_same_nominal_size_is_enough(disk):
    assert 32 * 10**9 < boards.least_size(node(disk=disk), OLD) < 62 * 10**9


@pytest.mark.parametrize("gib", [10, 30, 250, 2000])
def test_proposed_size_holds_the_data(gib):
    assert boards.least_size(node(disk=boards.disk_with_at_least(gib)), OLD) >= gib * GIB


@pytest.mark.parametrize("method", [recipes.CONVERT, recipes.CONVERT_STOPPED])
def test_conversion_of_a_board_erases_nothing(method):
    machine = NodeInventory("pi", "192.168.1.5", server=True, hardware=OLD)
    for items in (*method.forward(node(), machine).values(), *method.back(node(), machine).values()):
        assert not any(isinstance(item, ReplaceK3s) for item in items)
        questions = " ".join(item.question for item in items if isinstance(item, (Confirm, Question)))
        assert "erase" not in questions
        assert "ISO" not in questions


def test_control_planes_need_different_host_names():
    first = node("k3s.attic.lan")
    assert plan_problems(plan_with(first, node("nuc.attic.lan")), first) == []
    assert "only one can become a control plane" in plan_problems(plan_with(first, node("k3s.shed.lan")), first)[0]


@pytest.mark.parametrize("setting", ["registerWithFQDN", "disableDefault"])
@pytest.mark.parametrize("name", ["pi", "pi.home.arpa"])
def test_domain_stays_in_the_name_and_is_not_searched(name, setting):
    setup = Setup.of(node(name), plan_with(node(name)), address="192.168.1.5/24", mac="02:00:00:00:00:05", disk="/dev/mmcblk0")
    assert (f'"{setting}": true' in setup.patch()) == ("." in name)


def test_own_configuration_is_refused_until_it_keeps_the_domain(tmp_path):
    file = tmp_path / "pi.yaml"
    file.write_text("machine: {type: controlplane}")
    board = replace(node("pi.home.arpa"), config=str(file))
    talosctl = Mock(version=lambda: "v1.14.1", refusal_of=lambda _: "")
    context = Mock(node=board, plan=plan_with(board), system=lambda _: talosctl)
    assert "registerWithFQDN: true" in talos_configuration_is_valid.run(context).fix
    file.write_text("machine: {type: controlplane, kubelet: {registerWithFQDN: true}}")
    assert talos_configuration_is_valid.run(context).verdict == "ok"


@pytest.mark.parametrize(("board", "medium"), [("rpi_5", "microSD card"), ("rock64", "microSD card"), ("turingrk1", "NVMe or USB disk")])
def test_questions_name_a_medium_from_which_the_board_starts(board, medium):
    planned = node(board=board)
    on_nvme = Hardware(disks=(Disk("/dev/nvme0n1", 500 * 10**9, has_k3s=True),))
    result = boards.card_to_prepare(planned, plan_with(planned), on_nvme)
    assert f"a new {medium} of at least 440 GB" in result.for_the_question
    assert ("For a smaller card, set the node's `disk`" in result.fix) == ("card" in medium)
    assert "SSD" not in boards.card_to_prepare(planned, plan_with(planned), OLD).fix
    (swap,) = recipes.start_in_maintenance(planned, NodeInventory("pi", "192.168.1.5", hardware=on_nvme))
    assert f"Put in the {medium} with Talos" in swap.question
    assert ("a different MAC address" in swap.question) == (board != "rpi_5")
