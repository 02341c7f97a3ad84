"""The disks, the network and the time servers of a machine, as its old system reported them."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Disk:
    """A disk of a machine. Its name can differ from one start to the next, so it is recognized by its serial, its WWID or its links."""

    name: str  # /dev/sda
    size: int  # bytes
    model: str = ""
    serial: str = ""
    wwid: str = ""
    links: tuple[str, ...] = ()  # below /dev/disk
    content: tuple[str, ...] = ()  # file systems and other signatures, such as ext4; (): it is empty
    mounts: tuple[str, ...] = ()
    has_k3s: bool = False  # the old system or K3s needs it to start
    has_talos: bool = False
    is_kept: bool = False  # it is the `DataDisk` of an app

    @property
    def lasting_name(self) -> str:
        """A name for the plan that stays the same, if the disk has one."""
        return min((link for link in self.links if link.startswith("/dev/disk/by-id/")), default=self.name)

    def __str__(self) -> str:
        mounted = f" at {', '.join(self.mounts[:3])}" if self.mounts else ""
        content = "K3s" if self.has_k3s else "Talos" if self.has_talos else f"{', '.join(self.content)}{mounted}" if self.content else "empty"
        facts = (f"{self.size / 1e9:.0f} GB", self.model, self.serial and f"serial {self.serial}", content)
        return f"{self.name} ({', '.join(filter(None, facts))})"


#: In the change of a repeated installation: whether Talos saw the disks of K3s untouched just before it.
FINDS_K3S = "finds_k3s"
#: A link on a data disk to its top folder. Talos keeps an empty mount point if the disk is missing, and an app would start on that.
LINK_TO_TOP = ".portkey-migrate-disk/top"


@dataclass(frozen=True)
class DataDisk:
    """A disk with only data, which Talos mounts again."""

    uuid: str  # of its file system
    node: str  # the machine of K3s that has it
    address: str
    mount: str  # where it is mounted there
    top: str  # owner, group and mode of its top folder, as `1000:1000 775`
    target_node: str  # the machine of Talos that gets it
    target_address: str  # "": Talos does not have that machine yet

    @property
    def machine(self) -> str:
        return f"{self.node}@{self.address}"

    def __str__(self) -> str:
        return f"the disk {self.mount} of {self.node}"


@dataclass(frozen=True)
class Route:
    destination: str  # a network, or `default`
    gateway: str


VLAN = "vlan"


@dataclass(frozen=True)
class Link:
    """A network card, or a link that is built on cards, such as a bond."""

    name: str
    mac: str = ""  # the permanent address of a card
    kind: str = ""  # bond, bridge, vlan, wireguard, wifi …; "": a card with a cable
    mtu: int = 1500
    addresses: tuple[str, ...] = ()  # with the length of the prefix
    leased: bool = False  # its IPv4 address comes from DHCP
    routes: tuple[Route, ...] = ()
    master: str = ""  # the bond or bridge that it is part of
    parent: str = ""  # the link that a VLAN is on
    vlan: int = 0  # its tag
    vlan_protocol: str = ""  # 802.1q or 802.1ad
    usb_driver: str = ""  # of a USB adapter


@dataclass(frozen=True)
class Hardware:
    disks: tuple[Disk, ...] = ()  # without boot media, and without disks from the network
    links: tuple[Link, ...] = ()  # without those of containers
    erased: tuple[str, ...] = ()  # names of the disks that the installation of Talos may erase; (): a VM gets a new one, or none is certain
    unread: str = ""  # why the machine could not be read
    time_servers: tuple[str, ...] = ()
    is_synchronized: bool = False  # its clock
    search_domains: tuple[str, ...] = ()

    @property
    def erased_disks(self) -> list[Disk]:
        return [disk for disk in self.disks if disk.name in self.erased]

    def link_with(self, address: str) -> Link | None:
        return next((link for link in self.links if any(own.partition("/")[0] == address for own in link.addresses)), None)
