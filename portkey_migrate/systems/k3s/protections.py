"""Asks a node whether its disks are encrypted, and whether it has a firewall of its owner (facts/k3s#protections-of-a-node)."""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.systems.k3s.hardware import is_remote

_DEVICES = "lsblk --json --paths --output NAME,TYPE,TRAN,FSTYPE,MOUNTPOINT"
_DATASETS = "zfs get -H -o name,value encryptionroot"
_NFT = "nft list ruleset"
_IPTABLES = ("iptables-save", "ip6tables-save", "iptables-legacy-save", "ip6tables-legacy-save")
_MARK = "=== "
#: Prints a section for each of the programs that the node has, with its exit status in the last line.
LINE = (
    f"PATH=$PATH:/usr/sbin:/sbin; for asked in {' '.join(repr(words) for words in (_DEVICES, _DATASETS, _NFT, *_IPTABLES))}; do "
    f'if command -v "${{asked%% *}}" >/dev/null; then echo "{_MARK}$asked"; $asked 2>&1; printf \'\\n%s\\n\' $?; fi; done'
)

#: The chains that Kubernetes, its network plugins, Tailscale and the guards of ssh call from INPUT. They overwrite an owner's rules there.
_CHAINS_OF_OTHERS = re.compile(
    r"KUBE-(FIREWALL|PROXY-FIREWALL|(EXTERNAL-)?SERVICES|NODEPORTS|IPVS-FILTER|ROUTER-(INPUT|SERVICES))|(OLD_)?CILIUM_INPUT|cali-INPUT|ts-input"
    r"|f2b-[\w.-]+|sshguard"
)
#: The tables of nftables that such programs, container engines and hypervisors create for themselves.
_TABLES_OF_OTHERS = ("kube-proxy", "calico", "docker-bridges", "netavark", "libvirt_network", "lxd", "incus", "f2b-table", "sshguard")
#: Where the kubelet has a CSI driver mount a volume.
_OF_CSI = re.compile(r"/(plugins/kubernetes\.io/csi|volumes/kubernetes\.io~csi)/")
_NOTES = re.compile(r'"(?!REJECT")(\\.|[^"\\])*"|/\*.*?\*/')
_REFUSES = re.compile(r"(?i)(?<![\w-])(xt_)?(drop|reject)(?![\w-])")
_LEADS_TO = re.compile(r"(?:jump|goto|-j|-g) ([\w.-]+)")
#: Talos has no ssh, and an invalid packet opens no connection.
_GUARDS_NOTHING = re.compile(r"(?<!! )(--dport 22|tcp dport 22|--(ct)?state INVALID|ct state invalid)(?![\w:,-])")
_NOT_IN_THE_KERNEL = re.compile(r"(?i)protocol not supported|modules are not loaded|modules cannot be auto-loaded|/dev/zfs")


class Found(NamedTuple):
    """What a node has of one protection."""

    names: Sequence[str] = ()
    unread: str = ""  # why that is not known


class Protections(NamedTuple):
    encrypted: Found  # devices and ZFS datasets
    firewall: Found  # the programs that have made the rules


class _Section(NamedTuple):
    text: str
    error: str


def read_protections(read: Callable[[str], str]) -> Protections:
    sections = {}
    for part in re.split(rf"(?m)^{_MARK}", read(LINE))[1:]:
        asked, *lines, status = part.rstrip().splitlines()
        text = "\n".join(lines).strip()
        has_failed = status != "0" and not _NOT_IN_THE_KERNEL.search(text)
        reason = text.rpartition("\n")[2][:200] or f"exit status {status}"
        sections[asked] = _Section(text if status == "0" else "", f"{asked.split()[0]}: {reason}" if has_failed else "")
    return Protections(_encrypted(sections), _firewall(sections))


# ---- disks ----


def _encrypted(sections: Mapping[str, _Section]) -> Found:
    devices = sections.get(_DEVICES, _Section("", "lsblk is not installed"))
    datasets = sections.get(_DATASETS, _Section("", ""))
    roots = {root for root in re.findall(r"(?m)\t(.+)$", datasets.text) if root != "-"}
    try:
        listing, _ = json.JSONDecoder().raw_decode(devices.text[devices.text.find("{") :])  # lsblk can warn first
        local = [device for device in listing["blockdevices"] if not is_remote(device["name"], device.get("tran") or "")]
    except ValueError, KeyError, TypeError:
        return Found(sorted(roots), devices.error or "lsblk lists no devices")
    return Found(sorted({*_opened_by_dm_crypt(local), *roots}), datasets.error)


def _opened_by_dm_crypt(devices: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Talos has no swap, and a CSI driver encrypts its volumes there too."""
    for device in devices:
        if device["type"] == "crypt" and device.get("fstype") != "swap" and not _OF_CSI.search(device.get("mountpoint") or ""):
            yield device["name"]
        yield from _opened_by_dm_crypt(device.get("children") or ())


# ---- the firewall ----


class _Table:
    """The chains of one table, as the text of their rules. A policy counts as a rule."""

    def __init__(self) -> None:
        self.rules: dict[str, list[str]] = defaultdict(list)
        self.entrances: list[str] = []  # the chains that get the packets for the node itself

    def refuses_packets(self) -> bool:
        waiting = [*self.entrances]
        seen = set()
        while waiting:
            chain = waiting.pop()
            if chain in seen or _CHAINS_OF_OTHERS.fullmatch(chain):
                continue
            seen.add(chain)
            for rule in (_NOTES.sub("", rule) for rule in self.rules[chain]):
                if _GUARDS_NOTHING.search(rule) and "vmap" not in rule:
                    continue
                if _REFUSES.search(rule):
                    return True
                waiting += _LEADS_TO.findall(rule)
        return False


def _firewall(sections: Mapping[str, _Section]) -> Found:
    """The rules in the kernel count, whatever has made them. nft also shows those of iptables, unless that is the legacy one."""
    names = []
    for asked in (*_IPTABLES, _NFT):
        parse = _tables_of_nft if asked == _NFT else _tables_of_iptables
        for name, table in parse(sections[asked].text if asked in sections else ""):
            if name not in _TABLES_OF_OTHERS and table.refuses_packets():
                names.append(_maker(name, table, "nftables" if asked == _NFT else "iptables"))
    replaced_by_nft = _IPTABLES[:2] if _NFT in sections else ()
    errors = (sections[asked].error for asked in (_NFT, *_IPTABLES) if asked in sections and asked not in replaced_by_nft)
    return Found(names[:1], next(filter(None, errors), ""))


def _maker(name: str, table: _Table, otherwise: str) -> str:
    if name == "firewalld" or "INPUT_ZONES" in table.rules:
        return "firewalld"
    return "ufw" if any(chain.startswith("ufw") for chain in table.rules) else otherwise


def _tables_of_iptables(text: str) -> Iterator[tuple[str, _Table]]:
    for name, body in re.findall(r"(?ms)^\*(\w+)$(.*?)^COMMIT$", text):
        table = _Table()
        table.entrances.append("INPUT")
        for chain, rule in re.findall(r"(?m)^(?::|-A )(\S+) (.*)", body):
            table.rules[chain].append(rule)
        yield name, table


def _tables_of_nft(text: str) -> Iterator[tuple[str, _Table]]:
    for name, body in re.findall(r"(?ms)^table \S+ (\S+) \{$(.*?)^\}", text):
        table = _Table()
        for chain, rules in re.findall(r"(?ms)^\tchain (\S+) \{$(.*?)^\t\}", body):
            table.rules[chain] = rules.splitlines()
            if re.search(r"(?m)^\s*type filter hook input ", rules):
                table.entrances.append(chain)
        yield name, table
