"""Reads the disks, network and time servers of a K3s machine, with programs that Debian, Ubuntu and Fedora have (facts/talos#the-old-system)."""

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from ipaddress import IPv4Address, ip_interface
from pathlib import PurePosixPath
from shlex import quote

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.managed_fields import Object
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.model.hardware import VLAN, Disk, Hardware, Link, Route
from portkey_migrate.systems.k3s.hosts import Hosts, hosts_of
from portkey_migrate.systems.k3s.k3s_service import K3sService, Read

# ---- time servers ----
# They come from timesyncd, chrony, ntpd and the leases of DHCP (facts/k3s#time-servers).

_FILES = (
    "/etc/systemd/timesyncd.conf /etc/systemd/timesyncd.conf.d/*.conf /run/systemd/timesyncd.conf.d/*.conf "
    "/etc/chrony.conf /etc/chrony.d/*.conf /etc/chrony/chrony.conf /etc/chrony/conf.d/*.conf /etc/chrony/sources.d/*.sources "
    "/etc/ntp.conf /etc/ntpsec/ntp.conf /etc/openntpd/ntpd.conf "
    "/run/chrony-dhcp/* /run/ntp.conf.dhcp /run/ntpsec/ntp.conf.dhcp /run/systemd/netif/state /run/NetworkManager/devices/*"
)
TIME_LINE = f"timedatectl show -p NTPSynchronized; timedatectl show-timesync -p ServerName; grep -shiE 'ntp|server|pool' {_FILES} || true"
_SETTING = re.compile(r"(?:ServerName|NTP|FallbackNTP|dhcp4\.ntp_servers)\s*=([^#]*)|(?:servers?|pool)\s+(?:-[46]\s+)?([^\s#]+)")
_REMOTE = re.compile(r"(?!127\.|localhost$)\w[\w.:-]*", re.ASCII)  # ntpd names the machine's own clocks 127.127.x.y


def parse_time_servers(text: str) -> tuple[tuple[str, ...], bool]:
    """The servers in the output of `LINE`, and whether the clock is synchronized. Pools come last, because Talos tries each address in turn."""
    settings = filter(None, (_SETTING.match(line.lstrip("\ufeff \t")) for line in text.splitlines()))
    names = dict.fromkeys(name for setting in settings for name in (setting[2] or setting[1]).split() if _REMOTE.fullmatch(name))
    return tuple(sorted(names, key=lambda name: "pool" in name)), "NTPSynchronized=yes" in text


# ---- search domains ----

_SEARCH_LINE = "grep -shE '^(search|domain)' {} || true"
_DOMAIN = re.compile(r"[\w-]+(\.[\w-]+)*", re.ASCII)


def parse_search_domains(text: str) -> tuple[str, ...]:
    """The domains of a resolv.conf, in which the last such line counts. systemd-resolved writes `search .` for none."""
    lines = re.findall(r"(?m)^(?:search|domain)[ \t]([^#;\n]*)", text) or [""]
    names = dict.fromkeys(name.rstrip(".").lower() for name in lines[-1].split())
    return tuple(filter(_DOMAIN.fullmatch, names))


def _search_domains(context: Context, machine: str) -> tuple[str, ...]:
    """The machine's search domains, without those that K3s keeps from its Pods. On Talos, the Pods get all."""
    hosts = hosts_of(context)
    domains = parse_search_domains(hosts.output(machine, _SEARCH_LINE.format("/etc/resolv.conf")))
    service = service_of(context, machine) if domains else None
    if service is None or not service.resolver_file:
        return domains
    of_pods = parse_search_domains(hosts.output(machine, _SEARCH_LINE.format(quote(service.resolver_file))))
    return tuple(domain for domain in domains if domain in of_pods)


# ---- name servers ----

#: The later files have the servers behind Tailscale and systemd-resolved, which put themselves into the first one.
_RESOLVER_FILES = "/etc/resolv.conf /etc/resolv.pre-tailscale-backup.conf /run/systemd/resolve/resolv.conf"
_FORWARDERS = ("127.0.0.53", "100.100.100.100")


def read_name_servers(read: Read) -> tuple[str, ...]:
    """The IPv4 name servers of a machine, in the order in which it asks them."""
    text = read(f"grep -shE '^nameserver' {_RESOLVER_FILES} || true")
    return tuple(server for server in ipv4_addresses(re.findall(r"(?m)^nameserver[ \t]+([^\s#;]+)", text)) if server not in _FORWARDERS)


def read_static_hosts(read: Read) -> dict[str, str]:
    """The IPv4 address of each name in a machine's /etc/hosts, in which the first line counts."""
    hosts: dict[str, str] = {}
    for line in read("grep -s '' /etc/hosts || true").lower().splitlines():
        words = line.partition("#")[0].split()
        if ipv4_addresses(words[:1]):
            hosts = dict.fromkeys(words[1:], words[0]) | hosts
    return hosts


def ipv4_addresses(words: Iterable[str]) -> list[str]:
    """The words that are such addresses, each once."""
    found = []
    for word in dict.fromkeys(words):
        with suppress(ValueError):
            found.append(str(IPv4Address(word)))
    return found


# ---- the whole machine ----


_JSON_COMMANDS = (
    "lsblk --json --bytes --paths --output NAME,TYPE,SIZE,RO,TRAN,MODEL,SERIAL,WWN,FSTYPE,LABEL,PARTLABEL,UUID,MOUNTPOINT",
    "findmnt --json --list --nofsroot --output TARGET,SOURCE",
    "ip -json -details address show",
    "ip -json -4 route show",
)
LINE = " && ".join([*_JSON_COMMANDS, r"find /dev -path '/dev/disk/by-*' -type l -printf '%p %l\n'"])

_NO_DISK = re.compile(r"/dev/(zram|ram|loop|rbd|nbd|drbd|zd|dm-|md|mmcblk\d+(boot|rpmb))")
_SYSTEM_FOLDERS = ("/boot/efi", "/efi", "/etc/rancher", "/usr/local/bin", "/var/lib/kubelet", "/var/lib/rancher/k3s/server/db")
_OF_PODS = ("/var/lib/kubelet/", "/run/")
_VIRTUAL_CARD = "veth"
_ON_CARDS = (VLAN, "macvlan", "ipvlan")
WIFI = "wifi"
#: `ip` shows a Wi-Fi card like one with a cable, and names no driver.
_CARDS_LINE = "ls -d /sys/class/net/*/phy80211 /sys/class/net/*/wireless /sys/bus/usb/drivers/*/*:*/net/* 2>/dev/null || true"
TUNNELS = ("wireguard", "tun")
_OF_CLUSTER = ("flannel", "cilium", "wireguard.cali", "wg-v6.cali")


def read(context: Context, machine: str) -> Hardware:
    """`machine`: as `systems/k3s/hosts.py` names it. Raises `Unreachable` if it does not answer, or with something else than expected."""
    found = read_devices(hosts_of(context), machine)
    disks = tuple(replace(disk, has_k3s=disk.has_k3s or _has_data_dir(context, machine, disk)) for disk in found.disks)
    servers, is_synchronized = parse_time_servers(hosts_of(context).output(machine, TIME_LINE))
    return Hardware(disks, found.links, time_servers=servers, is_synchronized=is_synchronized, search_domains=_search_domains(context, machine))


def read_devices(hosts: Hosts, machine: str) -> Hardware:
    """The part of `read` with the disks and the links."""
    text = hosts.output(machine, LINE)
    try:
        found = parse(text)
    except (ValueError, KeyError, TypeError) as error:
        raise Unreachable(f"the disks and the network of {machine.partition('@')[0]} cannot be read", why=f"lsblk, findmnt or ip: {error}") from None
    paths = hosts.output(machine, _CARDS_LINE)
    wireless = re.findall(r"(?m)^/sys/class/net/([^/]+)/", paths)
    drivers = {name: driver for driver, name in re.findall(r"(?m)^/sys/bus/usb/drivers/([^/]+)/[^/]+/net/(.+)", paths)}
    links = (replace(link, kind=WIFI if link.name in wireless else link.kind, usb_driver=drivers.get(link.name, "")) for link in found.links)
    return replace(found, links=tuple(links))


def service_of(context: Context, machine: str) -> K3sService | None:
    for role in ("server", "agent"):
        with suppress(Blocked):  # it has the other role
            return hosts_of(context).service(machine, role=role)
    return None


def _has_data_dir(context: Context, machine: str, disk: Disk) -> bool:
    """Whether K3s was told to keep its data on this disk."""
    service = service_of(context, machine) if disk.mounts else None
    if service is None:
        return False
    folder = PurePosixPath(service.data_dir)
    return any(folder.is_relative_to(target) or PurePosixPath(target).is_relative_to(folder) for target in disk.mounts)


def parse(text: str) -> Hardware:
    """The output of `LINE`."""
    decoder, parts = json.JSONDecoder(), []
    for _ in _JSON_COMMANDS:
        part, end = decoder.raw_decode(text := text.lstrip())
        parts.append(part)
        text = text[end:]
    devices, mounts, addresses, routes = parts
    return Hardware(_disks(devices["blockdevices"], mounts["filesystems"], text), _links(addresses, routes))


def is_disk(name: str, transport: str, size: int) -> bool:
    """Whether a block device is a disk of the machine itself, and not one in memory, on other disks or from the network."""
    return size > 0 and transport != "iscsi" and not _NO_DISK.match(name)


def is_remote(name: str, transport: str) -> bool:
    """Whether a block device is a volume from the network, as Longhorn and Ceph attach them."""
    return transport == "iscsi" or name.startswith(("/dev/rbd", "/dev/nbd"))


def is_needed_by_system(mount: str) -> bool:
    return any(PurePosixPath(folder).is_relative_to(mount) for folder in _SYSTEM_FOLDERS)


def is_boot_medium(file_system: str, label: str) -> bool:
    """Whether a volume shows that its disk is a USB stick with an ISO image."""
    return file_system == "iso9660" or label.startswith("TALOS_V") or label == "VTOYEFI"


# ---- disks ----


def _disks(devices: Sequence[Object], mounts: Sequence[Object], listing: str) -> tuple[Disk, ...]:
    links = defaultdict(list)
    for line in listing.splitlines():
        link, _, target = line.rpartition(" ")
        links[f"/dev/{PurePosixPath(target).name}"].append(link)
    volumes = [volume for device in devices for volume in _volumes(device)]
    disks = [
        (device, sorted({target for volume in _volumes(device) for target in _mounts(volume, volumes, mounts)}))
        for device in devices
        if device["type"] == "disk"
        and not int(device["ro"])  # util-linux before 2.33 prints numbers and flags as text
        and is_disk(device["name"], device.get("tran") or "", int(device["size"]))
        and not any(is_boot_medium(volume.get("fstype") or "", volume.get("label") or "") for volume in _volumes(device))
    ]
    root_is_known = any("/" in mounted for _, mounted in disks)
    return tuple(_disk(device, mounted, links[device["name"]], root_is_known=root_is_known) for device, mounted in disks)


def _disk(device: Object, mounted: Sequence[str], links: Sequence[str], *, root_is_known: bool) -> Disk:
    """If no disk is known to have the root file system, each one with content counts as having K3s."""
    volumes = [*_volumes(device)]
    file_systems = sorted({volume["fstype"] for volume in volumes if volume.get("fstype")})
    content = tuple(file_systems) or (("partitions",) if len(volumes) > 1 else ("unknown data",) if mounted else ())
    return Disk(
        name=device["name"],
        size=int(device["size"]),
        model=(device.get("model") or "").strip(),
        serial=(device.get("serial") or "").strip(),
        wwid=device.get("wwn") or "",
        links=tuple(sorted(links)),
        content=content,
        mounts=tuple(target for target in mounted if not target.startswith(_OF_PODS)),
        has_k3s=any(map(is_needed_by_system, mounted)) or (bool(content) and not root_is_known),
        has_talos=any(volume.get("partlabel") == "META" or volume.get("label") == "EPHEMERAL" for volume in volumes),
    )


def _volumes(device: Object) -> Iterator[Object]:
    """A device and all that is built on it: partitions, LVM, RAID, encryption."""
    yield device
    for child in device.get("children") or ():
        yield from _volumes(child)


def _mounts(volume: Object, volumes: Sequence[Object], mounts: Sequence[Object]) -> set[str]:
    """Where a volume is mounted. Btrfs on several disks is mounted from one of them, and ZFS by the name of its pool."""
    same = [volume, *(other for other in volumes if volume.get("fstype") == "btrfs" and other.get("uuid") == volume.get("uuid"))]
    names = {other["name"] for other in same}
    pool = volume.get("label") if volume.get("fstype") == "zfs_member" else None
    found = {mount["target"] for mount in mounts if mount["source"] in names or (pool and (mount["source"] or "").partition("/")[0] == pool)}
    return found | {other["mountpoint"] for other in same if (other.get("mountpoint") or "").startswith("/")}


# ---- network ----


def _links(links: Sequence[Object], routes: Sequence[Object]) -> tuple[Link, ...]:
    every = [_link(link, routes) for link in links if link.get("ifname") and link.get("link_type") != "loopback"]
    cards = [link for link in every if not link.kind]
    masters = {link.master for link in every if link in cards or link.kind in ("bond", *_ON_CARDS)}
    return tuple(
        link
        for link in every
        if link in cards or link.name in masters or (link.kind in (*_ON_CARDS, *TUNNELS) and not link.name.startswith(_OF_CLUSTER))
    )


def _link(link: Object, routes: Sequence[Object]) -> Link:
    own = [address for address in link.get("addr_info") or () if address.get("scope") == "global"]
    addresses = _lasting_addresses(own)
    kind = (link.get("linkinfo") or {}).get("info_kind", "")
    tagging = link["linkinfo"].get("info_data") or {} if kind == VLAN else {}
    through = sorted(
        (route for route in routes if route.get("dev") == link["ifname"] and "gateway" in route), key=lambda route: route.get("metric", 0)
    )
    # In a network namespace, the card is a veth. Those of Pods have no address.
    is_card = kind == _VIRTUAL_CARD and bool(addresses) and not link["ifname"].startswith(_OF_CLUSTER)
    return Link(
        name=link["ifname"],
        mac=(link.get("permaddr") or link.get("address") or "").lower(),
        kind="" if is_card else kind or ("" if link.get("link_type") == "ether" else link.get("link_type", "")),
        mtu=link["mtu"],
        addresses=addresses,
        leased=any(address.get("dynamic") for address in own if address["family"] == "inet"),
        routes=tuple(Route(route["dst"], route["gateway"]) for route in through),
        master=link.get("master", ""),
        parent=link.get("link") or "" if tagging else "",
        vlan=tagging.get("id", 0),
        vlan_protocol=tagging.get("protocol", "").lower(),
    )


def _lasting_addresses(addresses: Sequence[Object]) -> tuple[str, ...]:
    """The addresses of a link, the primary one of each network first, without IPv6 addresses that a router hands out."""
    own = [address for address in addresses if address["family"] == "inet" or not address.get("dynamic")]
    ordered = sorted(own, key=lambda address: bool(address.get("secondary")))
    return tuple(str(ip_interface(f"{address['local']}/{address['prefixlen']}")) for address in ordered)
