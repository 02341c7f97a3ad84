"""The model of `phases/migration.yaml`."""

from contextlib import suppress
from ipaddress import ip_address, ip_interface
from typing import Annotated, Any, Literal
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

from pydantic import AfterValidator, Field

from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.model.boards import BOARDS
from portkey_migrate.core.model.findings import FINDINGS, Acceptance
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.relays import DEFAULT_IMAGE, DEFAULT_WAIT, LONGEST_WAIT
from portkey_migrate.core.plan.entries.values import (
    ANY_CASE,
    PATH_RULE,
    Duration,
    Entry,
    Name,
    NamespacedName,
    NfsFolder,
    NodeName,
    ObjectName,
    OutageWindow,
    Text,
    matches,
)
from portkey_migrate.core.plan.faults import did_you_mean


def _timezone(text: str) -> str:
    try:
        ZoneInfo(text)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise ValueError(f"unknown time zone{did_you_mean(text, available_timezones())}") from None
    return text


def _zone_of_k3s(text: str) -> str:
    """Kubernetes has to know the name too. This computer also opens `localtime`, and may ignore the case of letters."""
    if not _timezone(text)[0].isupper():
        raise ValueError("not the name of a time zone, such as Europe/Berlin")
    return text


def _address(text: str) -> str:
    try:
        ip_address(text)
    except ValueError:
        raise ValueError("should be an IP address") from None
    return text


def _network(text: str) -> str:
    """Returns the text unchanged. Host bits are allowed, because existing clusters can have them; `migrate lint` warns about them."""
    with suppress(ValueError):
        ip_interface(text)
        if "/" in text:
            return text
    raise ValueError("should be a CIDR such as 10.44.0.0/16")


Address = Annotated[str, AfterValidator(_address)]
MacAddress = Annotated[
    str, matches(r"(?i)[0-9a-f]{2}(:[0-9a-f]{2}){5}", "should be a MAC address such as bc:24:11:ad:b2:f3"), AfterValidator(str.lower)
]
VolumeId = Annotated[str, matches(r"[a-zA-Z][\w.-]*:\S+", "should be a Proxmox volume id such as local:iso/talos.iso")]
RelativePath = Annotated[str, matches(r"(?!/|~)(?!(.*/)?\.\./)\S+", "should be a path inside the directory that holds phases/")]
PathInGit = Annotated[str, matches(r"(?!/|~)(?!(.*/)?\.\.(/|$))[^\\\x00-\x1f]+", "should be a path inside the repository, such as clusters/talos")]

#: The keys of a cluster that name its products.
PRODUCTS = ("gitops", "ingress")


class ClusterEntry(Entry):
    """One of the two clusters. `migrate lint` compares the facts of both, and screens show them."""

    uid: Annotated[
        str,
        matches(r"^(pending|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$", "should be the UID of namespace kube-system, or pending"),
    ] = Field("pending", description="UID of the namespace kube-system. Optional. If set, it must match the confirmed cluster.")
    vip: Address | None = Field(None, description="IP address of the API server.")
    pods: Annotated[str, AfterValidator(_network)] | None = None
    services: Annotated[str, AfterValidator(_network)] | None = None
    kubernetes: Text | None = Field(None, description="Version.")

    gitops: Annotated[Name, ANY_CASE] = Field("argocd", description="The GitOps engine that deploys the apps.")
    ingress: Annotated[Name, ANY_CASE] = Field("ingress-nginx", description="The ingress controller that the users reach.")
    argocd_namespace: Name = Field(PlatformNames.argocd_namespace, description="The namespace of the Argo CD Applications.")
    ingress_service: NamespacedName = Field(PlatformNames.ingress_service, description="The Service of the ingress, as NAMESPACE/NAME.")
    volumes: Text | None = Field(None, description="Has no effect: each volume has its own way.", json_schema_extra={"deprecated": True})

    def facts(self) -> dict[str, str]:
        return self.model_dump(
            exclude={"kind", "uid", "machines", "vms", "volumes", "timezone", *PRODUCTS, *vars(PlatformNames())}, exclude_none=True
        )

    def names(self) -> PlatformNames:
        given = self.model_dump(include=set(vars(PlatformNames())), exclude_none=True)
        names: dict[str, Any] = {key: tuple(value) if isinstance(value, list) else value for key, value in given.items()}
        return PlatformNames(**names)


class SourceEntry(ClusterEntry):
    kind: Annotated[Literal["k3s"], ANY_CASE]
    timezone: Annotated[str, AfterValidator(_zone_of_k3s)] | None = Field(
        None, description="Time zone of K3s. CronJobs and Pods that follow it keep it on Talos.", examples=["Europe/Berlin"]
    )
    vms: dict[NodeName, Annotated[int, Field(ge=100)]] = Field(
        default_factory=dict, description="VM ids in Proxmox VE of the K3s nodes that are not converted. They need a snapshot like the `nodes`."
    )
    global_secrets: list[Name] = Field(list(PlatformNames.global_secrets), description="The namespaces whose Secrets `seed-global-secrets` copies.")
    secret_generators: list[Name] = Field(
        list(PlatformNames.secret_generators), description="Name prefixes of Jobs that generate passwords. They block apps with data."
    )


class MachineEntry(Entry):
    """What a Talos machine gets."""

    iso: VolumeId | None = Field(None, description="The Talos ISO (nocloud) in Proxmox VE.", examples=["local:iso/talos-v1.14.9-nocloud-amd64.iso"])
    installer: Text | None = Field(None, description="Installer image with the extensions that your nodes need.")
    storage: Name | None = Field(None, description="Storage in Proxmox VE for the new disk.")
    disk: Annotated[int, Field(ge=10, description="Size of the new disk in GiB. A board has only its own, or that of its K3s disk")] | None = None
    gateway: Address | None = None
    nameserver: Address | None = None
    bridge: Name | None = Field(None, description="Network bridge in Proxmox VE for a new VM. Default: `vmbr0`.")
    vlan: Annotated[int, Field(ge=1, le=4094, description="VLAN tag of the network interface of a new VM")] | None = None
    patches: list[RelativePath] | None = Field(None, description="Patches for the machine configuration, relative to the parent of `phases/`.")


class TargetEntry(ClusterEntry):
    kind: Annotated[Literal["talos"], ANY_CASE]
    talos: Text | None = Field(None, description="Version.")
    takes_over_vip: Address | None = Field(
        None, description="The VIP of the K3s API. `migrate finish` adds it to the control planes, which keep `vip`."
    )
    machines: MachineEntry = Field(MachineEntry.model_construct(), description="Settings for all Talos nodes. A node can override each one.")
    git_folder: PathInGit | None = Field(None, description="The Talos directory in your Git repository. Default: `talos`, beside the K3s directory.")


class NewNode(Entry):
    """A virtual machine that does not exist yet."""

    host: Name
    ip: Address
    cpu: Annotated[int, Field(ge=1)]
    memory: Annotated[int, Field(ge=1024, description="MiB")]


class NodeEntry(MachineEntry):
    """A machine. Without `vm`, you boot it and change its disks yourself when `migrate` asks for it."""

    vm: Annotated[int, Field(ge=100, description="VM id in Proxmox VE")] | None = None
    mac: MacAddress | None = Field(None, description="MAC address by which a machine without `vm` is recognized.")
    board: Annotated[Text, Field(json_schema_extra={"enum": list(BOARDS)}), ANY_CASE] | None = Field(
        None, description="Talos' overlay for a single-board computer. You write Talos to a new SD card, and swap it for the K3s card."
    )
    becomes: Annotated[Literal["controlplane", "worker"], ANY_CASE]
    agent: bool = Field(default=False, description="It is a K3s agent, so `migrate lint` does not count it as a member of etcd.")
    new: NewNode | None = None
    install_disk: Annotated[str, matches(r"/dev/\S+", "should be a disk such as /dev/nvme1n1")] | None = Field(
        None, description="Disk for Talos, as the old system names it. Required if a machine without `vm` has more than one."
    )
    config: RelativePath | None = Field(None, description="Your own machine configuration. `migrate` applies it as it is.")
    accept_waiting: list[Name] = Field(
        default_factory=list, description="Apps that may be down from the drain of this node until another one has capacity for them."
    )
    restart_any_time: list[Name] = Field(default_factory=list, description="Apps that the drain of this node may restart outside their `window`.")


#: The kinds of messages, see `commands/report/team/messages.py`.
MESSAGE_KINDS = ("announcement", "downtime", "rollback", "question", "soak", "problem")


class AllAtOnceEntry(Entry):
    """The other strategy: all apps stop, every machine becomes a Talos machine, and then everything starts there."""

    outage: Duration = Field(28_800.0, description="Limit for the downtime of all apps together.")
    window: OutageWindow | None = Field(None, description="When the downtime may begin.")
    exports: Annotated[Text, matches(r"rest:https?://\S+|[~/]\S*", "should be rest:http://HOST:PORT/NAME, or a directory")] = Field(
        description="A restic repository that is not on a K3s node. The K3s objects and the files that Talos cannot reach are exported to it. "
        "A directory on your computer is enough if all files are on Ceph or NFS.",
        examples=["rest:http://192.168.1.5:8000/home"],
    )


KindName = Annotated[str, matches(r"[A-Z][A-Za-z0-9]*\.[a-z0-9.-]+", "should be KIND.GROUP, such as PodMonitor.monitoring.coreos.com")]
PodFolder = Annotated[str, matches(r"[-a-z0-9]+/[-.a-z0-9]+:/.*", "should be NAMESPACE/WORKLOAD:/PATH")]


class LeaveBehindEntry(Entry):
    """What does not move on purpose. Its data may be lost when the machines of K3s get Talos."""

    claims: list[NamespacedName] = Field(default_factory=list, description="PVCs, each as NAMESPACE/NAME.")
    volumes: list[Text] = Field(default_factory=list, description="PVs that have no PVC.")
    host_paths: list[Annotated[str, matches(r"/.*", PATH_RULE)]] = Field(
        default_factory=list, description="Directories and files that Pods mount with `hostPath`."
    )
    nfs: list[NfsFolder] = Field(default_factory=list, description="Directories that a node serves over NFS, each as SERVER:/PATH.")
    ceph: list[Name] = Field(default_factory=list, description="Namespaces in which Rook runs Ceph's OSDs and monitors.")
    objects: list[ObjectName] = Field(default_factory=list, description="Workloads, routes and other objects, each as KIND/NAMESPACE/NAME.")
    pod_files: list[PodFolder] = Field(default_factory=list, description="Files that may be lost with their Pod, as NAMESPACE/WORKLOAD:/PATH.")


ImageName = Annotated[str, matches(r"[a-zA-Z0-9][-\w./:@]*", "should be an image, such as registry.example/library/python:3.13-slim")]


class HelperImagesEntry(Entry):
    """The images of the Pods that `migrate` runs, for clusters that cannot pull from Docker Hub."""

    copy_: ImageName | None = Field(None, alias="copy", description="Copies volumes. It needs Python 3.11 or newer with SQLite, and `openssl`.")
    export: ImageName | None = Field(None, description="Exports and restores volumes. It needs `restic` 0.18.")
    storage_test: ImageName | None = Field(None, description="Tests the storage of Talos. It needs `sh`, `grep` and `sync`.")


def _known_loss(text: str) -> str:
    name = Acceptance.parse(text).name
    if name not in FINDINGS:
        raise ValueError(f"unknown loss{did_you_mean(name, FINDINGS)}")
    return text


AcceptedLoss = Annotated[
    str,
    matches(r"(?s)(?!\S+ - ).*", "the next line is indented more than this one; indent both alike"),
    matches(r"(app|node|phase|task)/[^\s:]+:\S*[^\s:]", "should be a line such as app/NAME:LOSS:OBJECT"),
    AfterValidator(_known_loss),
]


def _connection_wait(seconds: float) -> float:
    if not 1 <= seconds <= LONGEST_WAIT:
        raise ValueError("should be between 1s and 10m")
    return seconds


class MigrationFile(Entry):
    """`phases/migration.yaml`: the two clusters and their nodes."""

    schema_: Literal[API_VERSION] = Field(alias="schema")  # type: ignore[valid-type]  # a constant is not a valid type for mypy
    name: Name
    timezone: Annotated[str, AfterValidator(_timezone)] = Field(description="Time zone of all windows.", examples=["Asia/Dubai"])
    source: SourceEntry
    target: TargetEntry
    etcd_snapshots: Text | None = Field(
        None, description="Directory on this computer for etcd snapshots of both clusters. It also contains the K3s server token, a secret."
    )
    database_dumps: Text | None = Field(None, description="Directory on this computer for the apps' database dumps.")
    helper_images: HelperImagesEntry = Field(HelperImagesEntry(), description="Other images for the Pods of `migrate`.")
    all_at_once: AllAtOnceEntry | None = Field(
        None, description="Stops everything, converts all nodes, and starts everything on Talos. Without it, the plan is a rolling migration."
    )
    nodes: dict[NodeName, NodeEntry] = Field(default_factory=dict)
    node_names: dict[NodeName, NodeName] = Field(default_factory=dict, description="For a K3s node: the Talos node that stands in for it.")
    leave_behind: LeaveBehindEntry = Field(LeaveBehindEntry(), description="Data that may be lost when the nodes get Talos.")
    components: dict[Name, Annotated[Literal["carry", "leave"], ANY_CASE]] = Field(
        default_factory=dict, description="For a component of K3s: whether the tasks that name it in `component` are part of the plan."
    )
    return_volumes: bool = Field(
        default=True, description="Whether the tasks that move volumes to another Talos node are part of the plan. Each is a short downtime."
    )
    copy_kinds: list[KindName] = Field(
        default_factory=list,
        description="Custom resources that a move may create on Talos and that a rollback may delete there. An app with any other is refused, "
        "because its controller may act outside the cluster.",
        examples=[["PodMonitor.monitoring.coreos.com"]],
    )
    relay_image: Annotated[str, Field(pattern=r"^[A-Za-z0-9][\w.:/@-]*$")] = Field(
        DEFAULT_IMAGE, description="Image of relays and entrances. It needs `sh`, and `haproxy` 2.6 or newer with TLS."
    )
    connection_wait: Annotated[Duration, AfterValidator(_connection_wait)] = Field(
        DEFAULT_WAIT, description="How long a new connection through a relay waits for an app that is down or busy: 1s to 10m. Default: 30s."
    )
    edition: int = Field(1, ge=1, description="Has no effect.")
    accept_losses: list[AcceptedLoss] | None = Field(
        None,
        description="The losses and risks that may not block a move, as refusals print them. A line without an object covers all objects.",
        examples=[["app/plex:host-ports:plex"]],
    )
    notify: dict[Name, Annotated[list[Annotated[Name, Field(json_schema_extra={"enum": list(MESSAGE_KINDS)}), ANY_CASE]], Field(min_length=1)]] = (
        Field(
            default_factory=dict,
            description="Channels, each with the messages that it gets. Their URLs are in your own settings, not in the plan.",
        )
    )
    not_copied: dict[Text, list[Text]] = Field(
        default_factory=dict, description="Your objects beside the platform that no task copies, by reason. `migrate finish` repeats them."
    )
    doubts: list[Text] = Field(default_factory=list, description="Open questions. `migrate lint` repeats each one until you delete its line.")
