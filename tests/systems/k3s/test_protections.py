"""Which disks and which rules count as a protection of the owner. `tests/e2e/areas/machines/test_protections.py` asks the real programs."""

import pytest

from portkey_migrate.systems.k3s.protections import Found, read_protections
from tests.support.protected_node import LUKS, OF_K3S, disk, iptables, nft, printed

FIREWALLD = """\
table inet firewalld {
	chain filter_INPUT {
		type filter hook input priority filter + 10; policy accept;
		ct state invalid drop
		jump filter_INPUT_ZONES
		reject with icmpx admin-prohibited
	}
}
"""


def read(**sections):
    return read_protections(lambda _line: printed(**sections))


@pytest.mark.parametrize(
    ("sections", "maker"),
    [
        ({"iptables": iptables(":INPUT DROP [0:0]", "-A INPUT -j ufw-before-input", ":ufw-before-input - [0:0]")}, "ufw"),
        ({"iptables": iptables(*OF_K3S, "-A INPUT -j own", "-A own -p tcp --dport 2222 -j REJECT --reject-with tcp-reset")}, "iptables"),
        ({"iptables": iptables("-A INPUT -p tcp -m tcp ! --dport 22 -j DROP")}, "iptables"),
        ({"legacy": iptables(":INPUT DROP [0:0]"), "nft": ""}, "iptables"),
        ({"nft": FIREWALLD, "iptables": iptables(*OF_K3S)}, "firewalld"),
        ({"nft": nft("filter", "drop")}, "nftables"),
        ({"nft": nft("kubernetes", "drop")}, "nftables"),
        ({"nft": nft("filter", "accept", "jump docker_host", docker_host=["tcp dport 2375 drop"])}, "nftables"),
        ({"iptables": iptables("-A INPUT -j KUBE-API", "-A KUBE-API -p tcp --dport 6443 -j DROP")}, "iptables"),
        ({"iptables": iptables("-A INPUT -j DOCKER-USER", "-A DOCKER-USER -j DROP")}, "iptables"),
        ({"nft": nft("filter", "accept", "ct state vmap { invalid : drop, new : jump own }", own=["tcp dport 6443 drop"])}, "nftables"),
    ],
)
def test_rules_that_refuse_incoming_packets_are_a_firewall(sections, maker):
    assert read(**sections).firewall == Found([maker])


@pytest.mark.parametrize(
    "sections",
    [
        {},
        {"iptables": iptables(*OF_K3S)},
        {"iptables": iptables(":FORWARD DROP [0:0]", "-A FORWARD -j DOCKER-USER", "-A DOCKER-USER -j DROP")},
        {"iptables": iptables("-A INPUT -j ufw-reject-input", ":ufw-reject-input - [0:0]")},
        {"iptables": iptables("-A INPUT -j ts-input", "-A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP")},
        {"iptables": iptables("-A INPUT -j f2b-sshd", "-A f2b-sshd -s 192.0.2.9/32 -j REJECT", "-A INPUT -p tcp --dport 22 -j DROP")},
        {"iptables": iptables('-A INPUT -m comment --comment "do not drop" -j ACCEPT', "-A INPUT -j INPUT")},
        {"nft": nft("filter", "accept")},
        {"nft": nft("kube-proxy", "accept", "ip daddr 10.43.0.9 reject")},
        {"nft": nft("filter", "accept"), "iptables": ("Error: table filter is incompatible, use 'nft' tool", 1)},
        {"nft": ("netlink: Error: cache initialization failed: Protocol not supported", 1)},
    ],
)
def test_rules_of_other_programs_and_for_ssh_are_none(sections):
    assert read(**sections).firewall == Found([])


@pytest.mark.parametrize(
    ("sections", "why"), [({"nft": ("", 139)}, "nft: exit status 139"), ({"iptables": ("no permission", 4)}, "iptables-save: no permission")]
)
def test_rules_that_cannot_be_listed_are_unknown(sections, why):
    assert read(**sections).firewall == Found([], why)


@pytest.mark.parametrize(
    ("sections", "found"),
    [
        ({"disks": [disk({"name": "/dev/sda2", "type": "part", "children": [LUKS]})]}, Found([LUKS["name"]])),
        ({"zfs": "tank\t-\ntank/safe\ttank/safe\ntank/safe/photos\ttank/safe"}, Found(["tank/safe"])),
        ({"disks": [disk({**LUKS, "fstype": "swap"})]}, Found([])),
        ({"disks": [disk({**LUKS, "name": "/dev/mapper/pvc-data", "mountpoint": "/srv"})]}, Found(["/dev/mapper/pvc-data"])),
        ({"disks": [disk({**LUKS, "mountpoint": "/var/lib/kubelet/pods/1a/volumes/kubernetes.io~csi/pvc-1/mount"})]}, Found([])),
        ({"disks": [disk(LUKS) | {"tran": "iscsi"}, disk(LUKS) | {"name": "/dev/rbd0"}]}, Found([])),
        ({"zfs": ("The ZFS modules are not loaded.", 1)}, Found([])),
        ({"disks": ("lsblk: failed to access sysfs", 1)}, Found([], "lsblk: lsblk: failed to access sysfs")),
    ],
)
def test_only_local_disks_with_data_count_as_encrypted(sections, found):
    assert read(**sections).encrypted == found
