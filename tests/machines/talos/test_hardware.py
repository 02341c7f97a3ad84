"""Layouts of disks and links that the machines of tests/e2e cannot have."""

import json

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Node
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.systems.k3s import hardware
from portkey_migrate.systems.talos import install_disk, network

ADDRESS = "192.168.0.12"


def parsed(disks=(), mounts=(), links=()):
    mounted = [{"target": target, "source": source} for target, source in mounts]
    return hardware.parse("\n".join(json.dumps(part) for part in ({"blockdevices": disks}, {"filesystems": mounted}, links, [])))


def disk(name, *children, **values):
    return {"name": f"/dev/{name}", "type": "disk", "size": 10**11, "ro": False, "children": [*children], **values}


def volume(name, fstype, *children, **values):
    return {"name": f"/dev/{name}", "fstype": fstype, "children": [*children], **values}


def link(name, mac, kind="", address="", **values):
    addresses = [{"family": "inet", "local": address, "prefixlen": 24, "scope": "global"}] if address else []
    return {"ifname": name, "address": mac, "link_type": "ether", "mtu": 1500, "addr_info": addresses, "linkinfo": {"info_kind": kind}, **values}


ROOT = volume("mapper/vg-root", "ext4")


@pytest.mark.parametrize(
    ("first", "second", "source"),
    [
        (volume("sda1", "LVM2_member", ROOT), volume("sdb1", "LVM2_member", ROOT), "/dev/mapper/vg-root"),
        (volume("sda1", "btrfs", uuid="1"), volume("sdb1", "btrfs", uuid="1"), "/dev/sda1"),
        (volume("sda1", "zfs_member", label="rpool"), volume("sdb1", "zfs_member", label="rpool"), "rpool/ROOT/debian"),
    ],
)
def test_each_disk_of_a_root_on_several_disks_has_k3s(first, second, source):
    found = parsed([disk("sda", first), disk("sdb", second), disk("sdc", volume("sdc1", "xfs"))], [("/", source)])
    assert [candidate.has_k3s for candidate in found.disks] == [True, True, False]


def test_each_disk_with_content_may_have_k3s_if_the_root_is_not_found():
    found = parsed([disk("sda", volume("sda1", "ext4")), disk("sdb")], [("/", "overlay")])
    assert [candidate.has_k3s for candidate in found.disks] == [True, False]


def test_volumes_of_pods_and_devices_in_memory_are_no_disks():
    found = parsed([disk("zram0"), disk("rbd0"), disk("sdb", tran="iscsi"), disk("sdc", size=0), disk("mmcblk0boot0"), disk("mmcblk0")])
    assert [candidate.name for candidate in found.disks] == ["/dev/mmcblk0"]


def test_disk_is_found_by_its_wwid_in_the_spelling_of_talos():
    before = [Disk("/dev/sda", 1, wwid="0x5000c5001"), Disk("/dev/sdb", 1, wwid="0x5000c5002")]
    now = [Disk("/dev/sda", 1, wwid="naa.5000c5002"), Disk("/dev/sdb", 1, wwid="naa.5000c5001")]
    assert install_disk.found_again(before[1], before, now, Node("attic", 0, "worker")).name == "/dev/sda"


def test_bridge_on_one_card_counts_as_that_card():
    found = parsed(links=[link("eno1", "aa:01", master="br0"), link("br0", "ff:ff", "bridge", ADDRESS), link("cni0", "cc:01", "bridge", "10.42.0.1")])
    assert (network.main_card(found, ADDRESS).mac, network.not_reproduced(found, ADDRESS)) == ("aa:01", [])


def test_bond_and_vlan_are_not_reproduced():
    cards = [link("eno1", "aa:01", master="bond0"), link("eno2", "aa:01", master="bond0", permaddr="aa:02")]
    found = parsed(links=[*cards, link("bond0", "aa:01", "bond", ADDRESS), link("bond0.20", "aa:01", "vlan", "10.20.0.12")])
    assert network.main_card(found, ADDRESS) is None
    assert [lost.name for lost in network.not_reproduced(found, ADDRESS)] == ["bond0", "bond0.20"]


def test_selector_that_could_match_several_disks_is_refused():
    found = parsed([disk("sda", serial="A"), disk("nvme0n1", serial="B")])
    node = Node("attic", 0, "controlplane", config="own.yaml")
    with pytest.raises(Blocked, match=r"could match .*sda.*nvme0n1"):
        install_disk.chosen(found, node, {"diskSelector": {"size": ">= 10GB"}})
    assert [chosen.name for chosen in install_disk.chosen(found, node, {"diskSelector": {"serial": "B"}})] == ["/dev/nvme0n1"]


def test_selector_with_the_serial_of_a_sata_disk_is_refused_while_k3s_runs():
    """Talos would not find the disk: tests/e2e/areas/machines/test_talos_vm.py shows the serials that it reports."""
    found = parsed([disk("sda", serial="A"), disk("sdb", serial="B")])
    with pytest.raises(Blocked, match=r"a different serial, or none, for /dev/sdb"):
        install_disk.chosen(found, Node("attic", 0, "controlplane", config="own.yaml"), {"diskSelector": {"serial": "B"}})


@pytest.mark.parametrize("match", ['disk.dev_path == "/dev/sda"', '"/dev/disk/by-id/ata-photos" in disk.symlinks', "disk.rotational"])
def test_own_configuration_of_talos_1_14_does_not_erase_a_kept_disk(tmp_path, match):
    (tmp_path / "own.yaml").write_text(json.dumps({"kind": "UnattendedInstallConfig", "provisioning": {"diskSelector": {"match": match}}}))
    node = Node("attic", 0, "worker", config="own.yaml")
    kept = Disk(name="/dev/sda", size=10**12, links=("/dev/disk/by-id/ata-photos",), is_kept=True)
    with pytest.raises(Blocked, match="which an app keeps as its data disk"):
        install_disk.chosen(Hardware((kept, Disk(name="/dev/sdb", size=10**11, serial="S2"))), node, install_disk.own_install(node, tmp_path))
