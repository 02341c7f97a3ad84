"""What a node of K3s prints about its disks and its firewall, and the manual's patches that protect Talos."""

import json
import re
from pathlib import Path

LUKS = {"name": "/dev/mapper/sda2_crypt", "type": "crypt", "fstype": "ext4"}
#: Rules of kube-proxy and of the controller for NetworkPolicies.
OF_K3S = (
    "-A INPUT -j KUBE-FIREWALL",
    '-A INPUT -m comment --comment "kube-router netpol" -j KUBE-ROUTER-INPUT',
    "-A KUBE-FIREWALL ! -s 127.0.0.0/8 -d 127.0.0.0/8 -j DROP",
    "-A KUBE-ROUTER-INPUT -s 10.42.0.9/32 -j REJECT",
)
_ASKED = {
    "disks": "lsblk --json --paths --output NAME,TYPE,TRAN,FSTYPE,MOUNTPOINT",
    "zfs": "zfs get -H -o name,value encryptionroot",
    "nft": "nft list ruleset",
    "iptables": "iptables-save",
    "legacy": "iptables-legacy-save",
}


def disk(*children):
    return {"name": "/dev/sda", "type": "disk", "tran": "sata", "children": children}


def iptables(*lines):
    return "\n".join(["*filter", *lines, "COMMIT"])


def nft(table, policy, *rules, **others):
    chains = {"input": [f"type filter hook input priority filter; policy {policy};", *rules], **others}
    blocks = (f"\tchain {name} {{\n" + "".join(f"\t\t{rule}\n" for rule in lines) + "\t}\n" for name, lines in chains.items())
    return f"table inet {table} {{\n{''.join(blocks)}}}\n"


def printed(disks=None, **others):
    """Each program has its output, or else its error with the exit status."""
    sections = {"disks": disks if isinstance(disks, tuple) else json.dumps({"blockdevices": disks or [disk()]}), **others}
    results = {name: result if isinstance(result, tuple) else (result, 0) for name, result in sections.items()}
    return "".join(f"=== {_ASKED[name]}\n{text}\n{status}\n" for name, (text, status) in results.items())


def patch_of_the_manual(heading):
    page = Path(__file__).parents[2] / "docs/guides/convert-a-node.md"
    return re.search(rf"(?s)### {heading}\n.*?```yaml\n(.*?)```", page.read_text())[1]
