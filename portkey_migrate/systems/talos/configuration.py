"""The machine configuration of a node: what `talosctl gen config` gets besides the secrets.

`Setup` has everything that a configuration is made from, without a secret. A step records it, so that a changed plan does not affect a machine
whose installation has begun.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.versions import minor
from portkey_migrate.systems import cilium
from portkey_migrate.systems.talos import longhorn_disks, network
from portkey_migrate.systems.talos.documents import Document, documents_in, documents_of, merged, sets_time
from portkey_migrate.systems.talos.existing_volumes import mount_options
from portkey_migrate.systems.talos.network_services import DEFAULT_TIME_SERVER, decides_search_domains

MAIN_LINK = network.alias(0)
#: The newest form of the configuration that has the fields of `Setup.patch`. Later versions of Talos read it too (facts/talos#talos-114).
_CONTRACT = "v1.13"
#: The ID that the Image Factory gives to a schematic without extensions.
NO_EXTENSIONS = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
_LOCAL_PATH = "local-path-provisioner"
_UNREAD = Hardware()
#: These have to fit together, so a patch with one of them decides all (facts/talos#the-address-of-a-node).
_ADDRESS_KEYS = ("machine.kubelet.nodeIP", "machine.kubelet.extraArgs.node-ip", "cluster.etcd.advertisedSubnets", "cluster.etcd.listenSubnets")
_ROLES = {"controlplane": "control-plane", "worker": "worker"}


@dataclass(frozen=True)
class Setup:
    """One machine, and what it has to know about its cluster."""

    name: str
    role: str  # controlplane | worker
    address: str  # with the length of its prefix: 192.168.0.12/24
    mac: str
    disk: str  # /dev/sda
    cluster: str  # the name of the plan
    vip: str
    talos: str  # version, such as v1.12.3
    kubernetes: str
    gateway: str = ""
    nameserver: str = ""
    installer: str = ""  # image
    pods: str = ""
    services: str = ""
    patches: tuple[str, ...] = ()  # files
    own: str = ""  # the operator's own machine configuration, which is used as it is
    cards: tuple[Mapping[str, Any], ...] = ()  # what the old system had besides `address` and `gateway`, see `network.cards`
    time_servers: tuple[str, ...] = ()
    serves_services: bool = False  # Services of type LoadBalancer get the address of this machine
    search_domains: tuple[str, ...] = ()

    @classmethod
    def of(cls, node: Node, plan: Plan, *, address: str, mac: str, disk: str, hardware: Hardware = _UNREAD) -> Setup:
        facts, home, own_address = plan.target.facts, Path(plan.home), address.partition("/")[0]
        return cls(
            name=node.name,
            role=node.becomes,
            address=address,
            mac=mac.lower(),
            disk=disk,
            cluster=plan.name,
            vip=facts.get("vip", ""),
            talos=facts.get("talos", ""),
            kubernetes=facts.get("kubernetes", ""),
            gateway=node.machine.gateway or network.gateway(hardware, own_address),
            nameserver=node.machine.nameserver,
            installer=_planned_installer(node, plan),
            pods=facts.get("pods", ""),
            services=facts.get("services", ""),
            patches=tuple(str(home / patch) for patch in node.machine.patches),
            own=str(home / node.config) if node.config else "",
            cards=() if network.is_patched(node, plan) else tuple(network.cards(hardware, own_address, plan)),
            time_servers=hardware.time_servers,
            serves_services=cilium.serves_at_nodes(plan),
            search_domains=hardware.search_domains,
        )

    @property
    def endpoint(self) -> str:
        return f"https://{self.vip}:6443"

    @property
    def ip(self) -> str:
        return self.address.partition("/")[0]

    @property
    def has_domain(self) -> bool:
        """See facts/talos#names-with-dots."""
        return "." in self.name

    @property
    def contract(self) -> str:
        """The version of Talos whose form and defaults the configuration has."""
        return min(self.talos, _CONTRACT, key=minor)

    @property
    def image(self) -> str:
        return self.installer or default_installer(self.talos)

    @property
    def patch_option(self) -> str:
        return f"--config-patch-{_ROLES[self.role]}"

    def arguments(self, secrets: str) -> list[str]:
        """The arguments of `talosctl`, which reads `patch` from its input. The operator's patches come last, so they have the last word.

        `secrets`: the file with the secrets of the cluster; "" makes new ones, for a configuration that is only validated.
        """
        patches = (word for file in ("/dev/stdin", *self.patches) for word in (self.patch_option, f"@{file}"))
        return [
            "gen", "config", self.cluster, self.endpoint, *(["--with-secrets", secrets] if secrets else []),
            "--talos-version", self.contract, "--kubernetes-version", self.kubernetes, "--install-image", self.image, "--install-disk", self.disk,
            "--with-docs=false", "--with-examples=false", *patches, "--output-types", self.role, "--output", "-",
        ]  # fmt: skip

    def patch(self) -> str:
        """A patch of several YAML documents, each written as JSON. See facts/talos#machine-configuration."""
        return "".join(f"---\n{json.dumps(document)}\n" for document in merged([*self.cluster_parts(), *self.role_parts(), *self.node_parts()]))

    def cluster_parts(self) -> Iterator[Document]:
        """The parts of the patch that are usually the same on all machines."""
        patched = self._patched()
        subnets = {key: [value] for key, value in (("podSubnets", self.pods), ("serviceSubnets", self.services)) if value}
        yield {"machine": {"certSANs": [self.vip]}, "cluster": {"network": {"cni": {"name": "none"}, **subnets}, "proxy": {"disabled": True}}}
        yield {"machine": {"install": {"image": self.image}}}
        if mount := _longhorn_mount(patched):
            yield {"machine": {"kubelet": mount}}
        if self.time_servers and not sets_time(patched):
            yield _document("TimeSyncConfig", ntp={"servers": [*dict.fromkeys((*self.time_servers, DEFAULT_TIME_SERVER))]})
        resolver: dict[str, Any] = {"nameservers": [{"address": self.nameserver}]} if self.nameserver else {}
        search: dict[str, Any] = {"domains": [*self.search_domains]} if self.search_domains else {}
        if self.has_domain:  # Talos would search it, which the Pods on K3s did not
            search["disableDefault"] = True
        if search and not decides_search_domains(patched):
            resolver["searchDomains"] = search
        if resolver:
            yield _document("ResolverConfig", **resolver)
        if not any(document.get("kind") == "UserVolumeConfig" and document.get("name") == _LOCAL_PATH for document in patched):
            yield _document("UserVolumeConfig", name=_LOCAL_PATH, volumeType="directory", **mount_options(self.talos))

    def role_parts(self) -> Iterator[Document]:
        """The parts of the patch for each machine with this role."""
        yield {"machine": {"type": self.role}}
        if self.role == "controlplane":
            yield {"cluster": {"allowSchedulingOnControlPlanes": True, "apiServer": {"certSANs": [self.vip]}}}
            yield _document("Layer2VIPConfig", name=self.vip, link=MAIN_LINK)
            if self.serves_services and cilium.NO_LOAD_BALANCER not in str(self._patched()):  # a second deletion would fail
                yield {"machine": {"nodeLabels": {cilium.NO_LOAD_BALANCER: {"$patch": "delete"}}}}

    def node_parts(self) -> Iterator[Document]:
        """The parts of the patch that only this machine has."""
        patched = self._patched()
        yield {"machine": {"certSANs": [self.ip], "install": {"disk": self.disk}}}
        if self.role == "controlplane":
            yield {"cluster": {"apiServer": {"certSANs": [self.ip]}}}
        if not any(value_at(document, key) for document in patched for key in _ADDRESS_KEYS):
            own = f"{self.ip}/{128 if ':' in self.ip else 32}"
            has_ipv6 = any(":" in str(value_at(document, "cluster.network.serviceSubnets")) for document in patched)
            yield {"machine": {"kubelet": {"nodeIP": {"validSubnets": [own, "::/0"] if has_ipv6 else [own]}}}}
            if self.role == "controlplane":
                yield {"cluster": {"etcd": {"advertisedSubnets": [own]}}}
        if self.has_domain:
            yield {"machine": {"kubelet": {"registerWithFQDN": True}}}
        yield _document("HostnameConfig", hostname=self.name, auto="off")
        yield from self._links()

    def _patched(self) -> list[dict[str, Any]]:
        return [document for file in self.patches for document in documents_in(file)]

    def _links(self) -> Iterator[Mapping[str, Any]]:
        """One `LinkConfig` ends DHCP on all cards, so each card gets its own. See facts/talos#the-network-of-a-machine."""
        main, *others = self.cards or ({"mtu": 0, "dhcp": False, "addresses": [], "routes": []},)
        default = [{"gateway": self.gateway}] if self.gateway else []
        main = {**main, "mac": self.mac, "addresses": [self.address, *main["addresses"]], "routes": [*default, *main["routes"]]}
        for number, card in enumerate((main, *others)):
            name = network.alias(number)
            # Some cards have no permanent address.
            match = " || ".join(f'mac(link.{field}) == "{card["mac"]}"' for field in ("permanent_addr", "hardware_addr"))
            yield _document("LinkAliasConfig", name=name, selector={"match": match})
            values = {"mtu": card["mtu"], "addresses": [{"address": address} for address in card["addresses"]], "routes": card["routes"]}
            yield _document("LinkConfig", name=name, **{key: value for key, value in values.items() if value})
            if card["dhcp"]:
                yield network.dhcp_document(name)


def default_installer(version: str, platform: str = "metal") -> str:
    """The image without extensions. talosctl would name that of its own version, which can be a later one than the plan's."""
    repository = f"factory.talos.dev/{platform}-installer/{NO_EXTENSIONS}" if minor(version) >= (1, 14) else "ghcr.io/siderolabs/installer"
    return f"{repository}:{version}"


def _planned_installer(node: Node, plan: Plan) -> str:
    return node.machine.installer or default_installer(plan.target.facts.get("talos", ""), "nocloud" if node.vm else "metal")


def _longhorn_mount(patched: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """The kubelet's mount of Longhorn's folder, unless one of the operator's patches has it. See facts/talos#folders-on-the-disk."""
    lists = [value_at(document, "machine.kubelet.extraMounts") for document in patched]
    if any(value_at(mount, "destination") == longhorn_disks.FOLDER for mounts in lists if isinstance(mounts, list) for mount in mounts):
        return {}
    return {"extraMounts": [longhorn_disks.kubelet_mount(longhorn_disks.FOLDER)]}


def _document(kind: str, **values: Any) -> dict[str, Any]:
    return {"apiVersion": "v1alpha1", "kind": kind, **values}


# ---- the installer image ----


def installer_of(node: Node, plan: Plan) -> str:
    """Finds the image from which a machine installs Talos, in the plan and in the operator's files; "" if these name none."""
    documents = documents_of(node, plan)
    planned = "" if node.config else _planned_installer(node, plan)
    named = [str(image) for document in documents for key in ("machine.install.image", "installer.image") if (image := value_at(document, key))]
    return [planned, *named][-1]
