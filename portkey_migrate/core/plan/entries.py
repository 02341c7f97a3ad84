"""Pydantic models of the files in `phases/`. `docs/plan.schema.json` is generated from them.

A key gets a field only when it has an effect. Until then it is an unknown key, so that nobody relies on it.
"""

from __future__ import annotations

import re
from contextlib import suppress
from ipaddress import ip_address, ip_interface
from typing import Annotated, Any, Literal
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field

from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.model.boards import BOARDS
from portkey_migrate.core.model.findings import FINDINGS, Acceptance
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.relays import DEFAULT_IMAGE, DEFAULT_WAIT, LONGEST_WAIT
from portkey_migrate.core.plan import times
from portkey_migrate.core.plan.document import Undecided
from portkey_migrate.core.plan.faults import did_you_mean

NAME = r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"


def _matches(pattern: str, what: str) -> AfterValidator:
    shape = re.compile(pattern)

    def check(text: str) -> str:
        if not shape.fullmatch(text):  # not `match`: `$` also matches before a line break at the end
            raise ValueError(what)
        return text

    return AfterValidator(check)


def _timezone(text: str) -> str:
    try:
        ZoneInfo(text)
    except (ZoneInfoNotFoundError, ValueError, OSError):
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


class RemovedItem:
    """Replaces an invalid item of a list, so that the other items keep their index."""


def _as_row(value: Any) -> Any:
    if isinstance(value, RemovedItem):
        return []
    return value if isinstance(value, list) else [value]


def _kebab(name: str) -> str:
    return name.rstrip("_").replace("_", "-")


#: For a choice among words of `migrate`, which are all in lower case.
_ANY_CASE = BeforeValidator(lambda value: value.lower() if isinstance(value, str) else value)
Choice = Annotated[str, _ANY_CASE]  # the loader knows the words
Name = Annotated[
    str,
    _matches(NAME, "should be a Kubernetes name (lower-case letters, digits and dashes)"),
    Field(json_schema_extra={"pattern": NAME}),
]
# Stripped, because the text of a YAML block ends with a line break.
Text = Annotated[str, _matches(r"(?s).*\S.*", "should not be empty"), AfterValidator(str.strip), Field(json_schema_extra={"pattern": r"\S"})]
Duration = Annotated[
    float,
    BeforeValidator(times.seconds, json_schema_input_type=Annotated[str, Field(pattern=times.DURATION_PATTERN, examples=["3m", "1h30m", "7d"])]),
]
OutageWindow = Annotated[
    Any,
    BeforeValidator(times.parse_window, json_schema_input_type=Annotated[str, Field(pattern=times.WINDOW_PATTERN, examples=["Sat 14:00-18:00"])]),
]
_COMMAND = "should be a list of words such as [helm, version]; no shell reads it"


def _words(value: Any) -> list[str]:
    if not isinstance(value, list) or not value:
        raise ValueError(_COMMAND)
    for word in value:
        if not isinstance(word, (str, Undecided)):
            raise ValueError(f"each word should be text; quote {word!r}" if isinstance(word, int | float) else _COMMAND)  # noqa: TRY004  as in times.py
    return [word if isinstance(word, str) else "" for word in value]


def _commands(value: Any) -> list[Any]:
    several = isinstance(value, list) and bool(value) and all(isinstance(one, list) for one in value)
    return [_words(one) for one in value] if several else _words(value)


Commands = Annotated[
    Any,
    BeforeValidator(_commands, json_schema_input_type=Annotated[list[str] | list[Annotated[list[str], Field(min_length=1)]], Field(min_length=1)]),
]
Done = Annotated[
    Any,
    BeforeValidator(
        lambda value: value.lower() if isinstance(value, str) else _words(value),
        json_schema_input_type=str | Annotated[list[str], Field(min_length=1)],
    ),
]
Needs = dict[str, Choice]  # the loader checks the names, when it has read all files
Address = Annotated[str, AfterValidator(_address)]
MacAddress = Annotated[
    str, _matches(r"(?i)[0-9a-f]{2}(:[0-9a-f]{2}){5}", "should be a MAC address such as bc:24:11:ad:b2:f3"), AfterValidator(str.lower)
]
VolumeId = Annotated[str, _matches(r"[a-zA-Z][\w.-]*:\S+", "should be a Proxmox volume id such as local:iso/talos.iso")]
RelativePath = Annotated[str, _matches(r"(?!/|~)(?!(.*/)?\.\./)\S+", "should be a path inside the directory that holds phases/")]
PathInGit = Annotated[str, _matches(r"(?!/|~)(?!(.*/)?\.\.(/|$))[^\\\x00-\x1f]+", "should be a path inside the repository, such as clusters/talos")]
CopiedName = Annotated[str, _matches(r"[A-Z][\w.-]+(/[a-z0-9-]*)?/[\w.:-]+", "should be KIND/NAMESPACE/NAME, or KIND/NAME")]
_PATH_RULE = "should be a path that begins with /"
Path = Annotated[str, _matches(r"^/\S*$", _PATH_RULE), Field(json_schema_extra={"pattern": r"^/\S*$"})]


def _paths(value: Any) -> Any:
    """One path, or a path for each host."""
    for path in value.values() if isinstance(value, dict) else (value,):
        if path is not None and not (isinstance(path, str) and re.fullmatch(r"/\S*", path)):
            raise ValueError(_PATH_RULE)
    return value


Paths = Annotated[Any, BeforeValidator(_paths, json_schema_input_type=Path | dict[Name, Path | None] | None)]


class Entry(BaseModel):
    """The base class: keys in kebab-case, no unknown keys, no conversion between types (`outage: 3` is neither a text nor a duration)."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=True, alias_generator=_kebab)

    @classmethod
    def keys(cls) -> dict[str, Any]:
        """The type of each key's value."""
        return {str(field.alias): field.annotation for field in cls.model_fields.values()}


#: The keys of a cluster that name its products.
PRODUCTS = ("gitops", "ingress")


NodeName = Annotated[str, _matches(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?", "should be the name of a node (lower-case letters, digits, dashes and dots)")]
NamespacedName = Annotated[str, _matches(r"[a-z0-9-]+/[a-z0-9.-]+", "should be NAMESPACE/NAME")]


class ClusterEntry(Entry):
    """One of the two clusters. `migrate lint` compares the facts of both, and screens show them."""

    uid: Annotated[
        str,
        _matches(r"^(pending|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$", "should be the UID of namespace kube-system, or pending"),
    ] = Field("pending", description="UID of the namespace kube-system. Optional. If set, it must match the confirmed cluster.")
    vip: Address | None = Field(None, description="IP address of the API server.")
    pods: Annotated[str, AfterValidator(_network)] | None = None
    services: Annotated[str, AfterValidator(_network)] | None = None
    kubernetes: Text | None = Field(None, description="Version.")

    gitops: Annotated[Name, _ANY_CASE] = Field("argocd", description="The GitOps engine that deploys the apps.")
    ingress: Annotated[Name, _ANY_CASE] = Field("ingress-nginx", description="The ingress controller that the users reach.")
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
    kind: Annotated[Literal["k3s"], _ANY_CASE]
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

    iso: VolumeId | None = Field(None, description="The Talos ISO (nocloud) in Proxmox VE.", examples=["local:iso/talos-v1.14.1-nocloud-amd64.iso"])
    installer: Text | None = Field(None, description="Installer image with the extensions that your nodes need.")
    storage: Name | None = Field(None, description="Storage in Proxmox VE for the new disk.")
    disk: Annotated[int, Field(ge=10, description="Size of the new disk in GiB. A board has only its own, or that of its K3s disk")] | None = None
    gateway: Address | None = None
    nameserver: Address | None = None
    bridge: Name | None = Field(None, description="Network bridge in Proxmox VE for a new VM. Default: `vmbr0`.")
    vlan: Annotated[int, Field(ge=1, le=4094, description="VLAN tag of the network interface of a new VM")] | None = None
    patches: list[RelativePath] | None = Field(None, description="Patches for the machine configuration, relative to the parent of `phases/`.")


class TargetEntry(ClusterEntry):
    kind: Annotated[Literal["talos"], _ANY_CASE]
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
    board: Annotated[Text, Field(json_schema_extra={"enum": list(BOARDS)}), _ANY_CASE] | None = Field(
        None, description="Talos' overlay for a single-board computer. You write Talos to a new SD card, and swap it for the K3s card."
    )
    becomes: Annotated[Literal["controlplane", "worker"], _ANY_CASE]
    agent: bool = Field(default=False, description="It is a K3s agent, so `migrate lint` does not count it as a member of etcd.")
    new: NewNode | None = None
    install_disk: Annotated[str, _matches(r"/dev/\S+", "should be a disk such as /dev/nvme1n1")] | None = Field(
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
    exports: Annotated[Text, _matches(r"rest:https?://\S+|[~/]\S*", "should be rest:http://HOST:PORT/NAME, or a directory")] = Field(
        description="A restic repository that is not on a K3s node. The K3s objects and the files that Talos cannot reach are exported to it. "
        "A directory on your computer is enough if all files are on Ceph or NFS.",
        examples=["rest:http://192.168.1.5:8000/home"],
    )


_OBJECT = r"[A-Za-z][A-Za-z0-9.-]*/([a-z0-9-]+/)?[^/\s]+"
ObjectName = Annotated[str, _matches(_OBJECT, "should be KIND/NAMESPACE/NAME, or KIND/NAME for an object without a namespace")]
FolderOrObject = Annotated[str, _matches(rf"/\S*|{_OBJECT}", f"{_PATH_RULE}, or an object as KIND/NAMESPACE/NAME")]
KindName = Annotated[str, _matches(r"[A-Z][A-Za-z0-9]*\.[a-z0-9.-]+", "should be KIND.GROUP, such as PodMonitor.monitoring.coreos.com")]
NfsFolder = Annotated[str, _matches(r"\S+:/.*", "should be SERVER:/PATH")]
PodFolder = Annotated[str, _matches(r"[-a-z0-9]+/[-.a-z0-9]+:/.*", "should be NAMESPACE/WORKLOAD:/PATH")]


class LeaveBehindEntry(Entry):
    """What does not move on purpose. Its data may be lost when the machines of K3s get Talos."""

    claims: list[NamespacedName] = Field(default_factory=list, description="PVCs, each as NAMESPACE/NAME.")
    volumes: list[Text] = Field(default_factory=list, description="PVs that have no PVC.")
    host_paths: list[Annotated[str, _matches(r"/.*", _PATH_RULE)]] = Field(
        default_factory=list, description="Directories and files that Pods mount with `hostPath`."
    )
    nfs: list[NfsFolder] = Field(default_factory=list, description="Directories that a node serves over NFS, each as SERVER:/PATH.")
    ceph: list[Name] = Field(default_factory=list, description="Namespaces in which Rook runs Ceph's OSDs and monitors.")
    objects: list[ObjectName] = Field(default_factory=list, description="Workloads, routes and other objects, each as KIND/NAMESPACE/NAME.")
    pod_files: list[PodFolder] = Field(default_factory=list, description="Files that may be lost with their Pod, as NAMESPACE/WORKLOAD:/PATH.")


ImageName = Annotated[str, _matches(r"[a-zA-Z0-9][-\w./:@]*", "should be an image, such as registry.example/library/python:3.13-slim")]


class HelperImagesEntry(Entry):
    """The images of the Pods that `migrate` runs, for clusters that cannot pull from Docker Hub."""

    copy_: ImageName | None = Field(None, alias="copy", description="Copies volumes. It needs Python 3.11 or newer with SQLite, and `openssl`.")
    export: ImageName | None = Field(None, description="Exports and restores volumes. It needs `restic` 0.18.")
    storage_test: ImageName | None = Field(None, description="Tests the storage of Talos. It needs `sh`, `grep` and `sync`.")


def _known_loss(text: str) -> str:
    name = Acceptance.parse(text).name
    if name not in FINDINGS:
        raise ValueError(f"unknown loss{did_you_mean(name, FINDINGS)}")
    if FINDINGS[name].object is None:
        raise ValueError("cannot be accepted; `migrate preflight` prints its remedy")
    return text


AcceptedLoss = Annotated[
    str,
    _matches(r"(?s)(?!\S+ - ).*", "the next line is indented more than this one; indent both alike"),
    _matches(r"(app|node|phase|task)/[^\s:]+:\S*[^\s:]", "should be a line such as app/NAME:LOSS:OBJECT"),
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
    components: dict[Name, Annotated[Literal["carry", "leave"], _ANY_CASE]] = Field(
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
    edition: int = Field(1, ge=1, description="The edition of the checks for which the plan was written. Newer checks warn instead of blocking.")
    accept_losses: list[AcceptedLoss] | None = Field(
        None,
        description="The losses and risks that may not block a move, as refusals print them. A line without an object covers all objects.",
        examples=[["app/plex:host-ports:plex"]],
    )
    notify: dict[Name, Annotated[list[Annotated[Name, Field(json_schema_extra={"enum": list(MESSAGE_KINDS)}), _ANY_CASE]], Field(min_length=1)]] = (
        Field(
            default_factory=dict,
            description="Channels, each with the messages that it gets. Their URLs are in your own settings, not in the plan.",
        )
    )
    not_copied: dict[Text, list[Text]] = Field(
        default_factory=dict, description="Your objects beside the platform that no task copies, by reason. `migrate finish` repeats them."
    )
    doubts: list[Text] = Field(default_factory=list, description="Open questions. `migrate lint` repeats each one until you delete its line.")


class AtOnce(Entry):
    prepare: Annotated[int, Field(ge=1)] = 4
    cutover: Annotated[int, Field(ge=1)] = 1


Trial = Annotated[Literal["run", "accept-failure", "skip"], _ANY_CASE]
_TRIAL = (
    "`run`: the app is tried on Talos before its downtime, and a failure stops its move. `accept-failure`: it moves all the same. "
    "In an all-at-once migration, only `migrate try app NAME` starts a trial."
)


class Defaults(Entry):
    """Values for apps that do not set their own."""

    outage: Duration = 300.0
    soak: Duration = 172_800.0
    trial: Trial = Field("skip", description=_TRIAL)
    at_once: AtOnce = AtOnce()


class SnapshotEntry(Entry):
    """Your own commands that take a snapshot of an app's files, for example with ZFS. `{move}` is a unique name for it."""

    run: Commands = Field(description="Your own command as a list of words, or a list of such commands.")
    done: Commands = Field(description="A command that exits with 0 if the snapshot exists.")


class UsbEntry(Entry):
    """A USB device that an app needs on Talos."""

    node: NodeName = Field(description="The Talos node that gets the device.")
    mapping: Name = Field(description="The name of its resource mapping in Proxmox VE.")


class CountEntry(Entry):
    """Lines of a file that are counted before the app stops and after it has started."""

    member: Name = Field(description="The workload that has the file.")
    file: Text = Field(description="The path of the file in its first container.")
    text: Text = Field(description="Lines with this text are counted.")


class SelectorEntry(Entry):
    """Workloads of one namespace: all that are no part of the platform, or those with the labels and those with the names."""

    namespace: Name
    labels: dict[Text, Text] = Field(default_factory=dict, description="Labels that a workload or its Pods have, all of them.")
    names: list[Annotated[str, _matches(r"([A-Za-z][A-Za-z0-9.-]*/)?[^/\s]+", "should be NAME or KIND/NAME")]] = Field(
        default_factory=list, description="Workloads as NAME, or objects of any kind as KIND/NAME."
    )


VolumeName = Annotated[str, _matches(r"/.+|[a-z0-9-]+/[a-z0-9.-]+", "should be NAMESPACE/PVC, or a /DIRECTORY on a node")]
Way = Annotated[Literal["rebind", "remount", "copy", "disk"], _ANY_CASE]


class VolumeEntry(Entry):
    """How one volume of an app moves. A single word is its way."""

    way: Way | None = Field(None, description="`rebind` for Ceph, `remount` for a share, `disk` for a data disk, or `copy`. Default: by the method.")
    storage_class: Text | None = Field(None, description="The StorageClass of its copy on Talos. Default: the same name, else the default one.")
    size: Annotated[str, _matches(r"[1-9]\d*(Mi|Gi|Ti|M|G|T)", "should be a size such as 20Gi")] | None = Field(
        None, description="The size of its copy on Talos. Default: that of the PVC, and 10Gi for a directory on a node."
    )


def _short_for(key: str, accepted: Any) -> BeforeValidator:
    """Lets a single word stand for an entry with only this key."""
    return BeforeValidator(lambda value: {key: value} if isinstance(value, str) else value, json_schema_input_type=accepted)


DatabaseName = Annotated[str, _matches(r"[a-z0-9.-]+(/[a-z0-9-]+)?", "should be WORKLOAD or WORKLOAD/CONTAINER")]
DatabaseEngine = Annotated[Literal["postgres", "mariadb", "none"], _ANY_CASE]


class DatabaseEntry(Entry):
    """A database server that `migrate` does not recognise, or cannot log in to. A single word is its engine."""

    engine: DatabaseEngine | None = Field(None, description="`mariadb` is also MySQL. `none`: it is no database. Default: by its image.")
    user: Text | None = Field(None, description="A user who may read all databases. Default: as the environment of the container says.")
    password_variable: Annotated[str, _matches(r"[A-Za-z_][A-Za-z0-9_]*", "should be the name of an environment variable")] | None = Field(
        None, description="The container's environment variable with the password."
    )
    password_file: Path | None = Field(None, description="The file in the container that has the password.")
    port: Annotated[int, Field(ge=1, le=65535)] | None = None
    test_restore: bool = Field(default=True, description="Whether its dump is restored once as a test, before the downtime.")


DatabaseOrEngine = Annotated[DatabaseEntry, _short_for("engine", DatabaseEngine | DatabaseEntry)]


OperatorKind = Annotated[str, _matches(r"[A-Z][A-Za-z0-9]*\.[a-z0-9.-]+", "should be KIND.GROUP, such as Dragonfly.dragonflydb.io")]
FieldPath = Annotated[
    str,
    _matches(r"(spec|metadata\.(labels|annotations))\.\S+", "should be a field such as spec.replicas; write a dot in a key as \\."),
]


class AfterStartEntry(Entry):
    """What you do for each Pod of a workload after its start."""

    workload: Annotated[str, _matches(r"[a-z0-9.-]+", "should be the name of a workload")]
    ask: Text = Field(description="The question that asks whether you have done it.")
    container: Name | None = Field(None, description="The container that has to run for it. Default: the first one.")
    command: list[Text] = Field(default_factory=list, description="What you run in that container, as a list of words. `migrate` only prints it.")
    until: Annotated[Literal["answered", "ready"], _ANY_CASE] = Field(
        "answered", description="`ready`: the Pod is not ready before you have done it, so the question closes by itself."
    )


class AppEntry(Entry):
    """An app. All of its workloads move together."""

    method: Choice = Field(description="How the app and its data are moved.")
    select: Annotated[list[SelectorEntry], Field(min_length=1)] | None = Field(
        None, description="Its workloads. Default: those of the namespace that has its name, or to which GitOps deploys it."
    )
    members: Annotated[list[Name], Field(min_length=1)] | None = Field(
        None, description="Its workloads in start order, without the name of the app as prefix. Default: all workloads in its namespace."
    )
    outage: Duration | None = Field(None, description="Limit for the downtime. A move that would pass it is rolled back early enough.")
    soak: Duration | None = None
    trial: Trial | None = Field(None, description=_TRIAL)
    http: Paths = Field(
        "/",
        description="Path that shows whether the app works. It has to answer on Talos as it does on K3s. For several hosts: a path for the first "
        "part of each name. null: the app does not speak HTTP.",
    )
    usb: UsbEntry | None = Field(None, description="A USB device that the app needs on Talos, for a Proxmox VE VM.")
    while_stopped: dict[Annotated[Literal["talos", "k3s"], _ANY_CASE], Text] = Field(
        default_factory=dict,
        description="A question about something that you do while the app is stopped, such as plugging in a device.",
    )
    after_start: list[AfterStartEntry] | None = Field(
        None, description="Questions about what you do after each start, such as unsealing Vault. `[]`: the app needs nobody."
    )
    snapshot: SnapshotEntry | None = Field(None, description="How to take a snapshot of the app's NFS directories, while nobody writes to them.")
    databases: dict[DatabaseName, DatabaseOrEngine] = Field(
        default_factory=dict, description="Corrections for its database servers, by WORKLOAD or WORKLOAD/CONTAINER."
    )
    stop: dict[OperatorKind, Annotated[dict[FieldPath, bool | int | str], Field(min_length=1)]] = Field(
        default_factory=dict,
        description="For each kind of an operator: the fields with which the operator stops all Pods of an object.",
        examples=[{"Dragonfly.dragonflydb.io": {"spec.replicas": 0}}],
    )
    count: dict[Text, CountEntry] = Field(
        default_factory=dict,
        description="What must be complete on Talos, such as the paired devices: its name, and the lines of a file that list it.",
    )
    leave_behind: list[FolderOrObject] = Field(
        default_factory=list,
        description="What the app does not need on Talos: directories on K3s nodes (`hostPath`), and objects as KIND/NAMESPACE/NAME.",
    )
    volumes: dict[VolumeName, Annotated[VolumeEntry, _short_for("way", Way | VolumeEntry)]] = Field(
        default_factory=dict, description="Settings for single volumes, by NAMESPACE/PVC or by the directory that a Pod mounts with `hostPath`."
    )
    data_on: dict[NodeName, Annotated[Literal["disk", "card"], _ANY_CASE]] = Field(
        default_factory=dict, description="The K3s nodes that have its local data, each with what stores it. Only `migrate plan` reads this."
    )
    keep_replaced_in: Name | None = Field(
        None, description="A PVC on K3s, in the namespace of the volumes, for what a copy back replaces. Default: a new PVC for each volume."
    )
    in_memory: dict[Annotated[str, _matches(r"[a-z0-9.-]+", "should be the name of a workload")], Annotated[Literal["cache", "data"], _ANY_CASE]] = (
        Field(
            default_factory=dict,
            description="For each workload whose Redis or Valkey saves to no PVC. `cache`: its keys may be lost. `data`: they may not.",
        )
    )
    accept_lost_acls: bool = Field(default=False, description="Copy the files even to a Talos volume that cannot store their ACLs.")
    concurrent_shares: list[NfsFolder] = Field(
        default_factory=list, description="Shares to which other workloads write too, each as SERVER:/PATH. They go on writing while the app moves."
    )
    installed: bool = Field(default=False, description="Talos already has the app, stopped. `migrate` only stops it on K3s and starts it there.")
    called: bool = Field(default=True, description="Whether other apps may call it. If not, Talos gets no relay for it before its own move.")
    window: OutageWindow | None = Field(None, description="When a downtime may begin.")
    tell: Text | None = Field(None, description="What users of the app should know.")
    silent_node: Annotated[Literal["ask", "blocklist"], _ANY_CASE] = Field(
        "ask", description="What to do if the K3s node does not answer: ask the operator, or block its access to Ceph after 20 seconds."
    )
    needs: Needs = Field(default_factory=dict)


class AppsFile(Entry):
    """`phases/apps.yaml`: the settings of each app."""

    defaults: Defaults = Defaults()
    apps: dict[Name, AppEntry]


class DestinationEntry(Entry):
    """The local volumes of an app, and the machine that they go to."""

    app: Name
    to: NodeName
    cluster: Annotated[Literal["k3s", "talos"], _ANY_CASE] = Field(description="The cluster that has the app and both nodes.")
    claims: list[NamespacedName] = Field(default_factory=list, description="Default: all local volumes of the app.")


class ItemEntry(Entry):
    """One item of `do`: an app, a node, a task, or a subject of another kind. The loader checks which keys can be combined."""

    app: str | None = None
    node: str | None = None
    task: Name | None = None
    to: Choice | None = Field(None, description="The state to reach. Default: `committed` for an app, `joined` for a node.")
    ask: Text | None = Field(None, description="Makes the task a question that the operator has to confirm.")
    run: Commands | None = Field(None, description="Your own command as a list of words, or a list of such commands.")
    done: Done | None = Field(None, description="When the task is done: the name of a check, or a command that exits with 0 then.")
    seen: Choice | None = Field(None, description="An alias of `done` with the name of a check.", json_schema_extra={"deprecated": True})
    timeout: Duration | None = Field(None, description="Limit for the commands in `run`, and again for `done` after them. Default: 10m.")
    undo: Commands | None = Field(None, description="Command for a rollback. Without it, a rollback leaves in place what `run` has installed.")
    component: Name | None = Field(None, description="The task is part of the plan only if `components` in migration.yaml carries this one.")
    overrides: dict[str, Any] | None = Field(None, description="Values for the `helm upgrade` in `run`, by path. `null` removes the K3s value.")
    copies: list[CopiedName] | None = Field(None, description="Makes the task copy these K3s objects: KIND/NAMESPACE/NAME, or KIND/NAME.")
    volumes: DestinationEntry | None = Field(None, description="Makes the task move the local volumes of an app to another node of its cluster.")
    needs: Needs = Field(default_factory=dict)


Row = Annotated[list[ItemEntry], BeforeValidator(_as_row, json_schema_input_type=ItemEntry | list[ItemEntry])]


class PhaseFile(Entry):
    """`phases/N-name.yaml`. Items run from top to bottom. Items of an inner list run at the same time."""

    goal: Text
    needs: Needs = Field(default_factory=dict)
    do: Annotated[list[Row], Field(min_length=1)]
    done_when: list[Choice] = Field(default_factory=list, description="Checks that must succeed at the end of the phase.")
    soak: Duration = 0.0
    accept: dict[str, Text] = Field(
        default_factory=dict, description="Accepted warnings of `migrate lint`. The value says why, by whom and until when."
    )
