"""What an app or a machine consists of, as it was read before its move."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from portkey_migrate.core.model.changes import Fields, Ref
from portkey_migrate.core.model.hardware import DataDisk, Hardware
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.core.model.relays import BY_RELAYS, Relay
from portkey_migrate.core.model.relocation import Relocation
from portkey_migrate.core.model.tasks import ROLLING, CopiedObjects
from portkey_migrate.core.model.ways import COPY, DISK, EXPORT, REBIND, REMOUNT

#: The kinds of fences: an admission policy for the app's Pods, a quota for its whole namespace, or none.
BY_POLICY, BY_QUOTA, NO_FENCE = "policy", "quota", "none"
#: What a route carries. gRPC, and TLS that the app itself ends, count as TCP.
HTTP, TCP, UDP = "HTTP", "TCP", "UDP"


@dataclass(frozen=True)
class Member:
    """One workload of an app."""

    kind: str  # one of `core/cluster/workloads.py`
    name: str
    replicas: int  # on the source before the move. A DaemonSet has 1 if it runs on any node, because Talos has other nodes
    namespace: str
    running: Fields = field(default_factory=dict)  # of a kind without replicas: the fields with which it runs, as on the source before the move
    qualified: bool = False  # another member has the same name
    pod_labels: Mapping[str, str] = field(default_factory=dict)  # that all its Pods have, for the fence
    tagged_images: tuple[str, ...] = ()  # those of its images that K3s names without a digest
    stopped: Fields = field(default_factory=dict)  # of an operator's object that `core/cluster/workloads.py` does not know: how it is stopped
    created: tuple[str, ...] = ()  # of such an object: "KIND/name" of the workloads that its operator has made on K3s

    @property
    def label(self) -> str:
        """What the names of steps call it."""
        return f"{self.kind}/{self.namespace}/{self.name}" if self.qualified else self.name

    def ref(self, side: str) -> Ref:
        return Ref(side, self.kind, self.namespace, self.name)


@dataclass(frozen=True)
class Host:
    """One way in which users reach an app through a route: a host name, a path and a port."""

    name: str  # as the route has it: it can be `*.example.org`, or `*` for every name
    path: str  # shows whether the app works (`http:` in the plan, or `route_path`); "": it cannot be asked by HTTP here
    namespace: str  # of the route
    ingress: str  # the name of the route
    service: str  # "": no Pod of the app answers, as with a redirect
    port: int  # of the Service
    tls_secret: str  # in the route's namespace; "": the route has no certificate of its own
    kind: str = "Ingress"  # of the route
    https: bool = False  # users reach it with TLS, also if it has no certificate of its own
    route_path: str = "/"  # the path that the route serves
    protocol: str = HTTP  # HTTP, TCP or UDP
    service_namespace: str = ""  # "": that of the route
    served_by: str = ""  # "KIND/namespace/name" of its IngressClass or Gateway, or `traefik`; "": the controller that the plan names
    source_address: str = ""  # at which that controller serves on the source; "": unknown
    target_address: str = ""  # the same on the target, when the move began
    listener_port: int = 0  # on which that controller serves it; 0: the usual one of HTTP or HTTPS
    is_external: bool = False  # its Service leads to another computer, which no move stops or starts
    own_path: str = ""  # a path of the route itself, if the plan has put another one in `path`

    @property
    def uses_tls(self) -> bool:
        return self.https or (bool(self.tls_secret) and self.listener_port != 80)  # noqa: PLR2004 (the port of HTTP)

    @property
    def public_port(self) -> int:
        """The port on which users reach it. 0: it does not speak HTTP, and the port of its entry point is unknown."""
        return self.listener_port or (0 if self.protocol != HTTP else 443 if self.uses_tls else 80)

    @property
    def asked_name(self) -> str:
        """A name that the route serves, for a request."""
        return "portkey-migrate.invalid" if self.name == "*" else self.name.replace("*", "portkey-migrate", 1)

    def ref(self, side: str) -> Ref:
        """The route."""
        return Ref(side, self.kind, self.namespace, self.ingress)

    def service_ref(self, side: str) -> Ref:
        return Ref(side, "Service", self.service_namespace or self.namespace, self.service)


@dataclass(frozen=True)
class OpenPort:
    """A port of a Service of type NodePort or LoadBalancer, which clients reach without a route."""

    namespace: str
    service: str
    protocol: str  # TCP, UDP or SCTP
    port: int  # of the Service, and so at `addresses`
    node_port: int = 0  # the same on both clusters; 0: clients use none
    addresses: tuple[str, ...] = ()  # of its load balancer on the source
    moves: bool = False  # these addresses are from a pool and move with the app. Else they are those of nodes, and end with K3s
    is_local: bool = False  # `externalTrafficPolicy: Local`: only a node that has a Pod of the Service answers
    is_forwarded: bool = False  # it is a UDP port that each cluster leads to the one on which the app runs (`traffic/udp`)
    sharing_key: str = ""  # the same for all Services that get one new address on Talos; "": it has its address alone, or that moves
    external_ips: tuple[str, ...] = ()  # those of its Service that it keeps on Talos, because machines have them

    @property
    def label(self) -> str:
        return f"{self.namespace}/{self.service}:{self.port}"

    @property
    def is_dns(self) -> bool:
        return (self.protocol, self.port) == (UDP, 53) and bool(self.addresses)

    def service_ref(self, side: str) -> Ref:
        return Ref(side, "Service", self.namespace, self.service)


@dataclass(frozen=True)
class NetworkNeeds:
    """What an app needs of the network of K3s, and neither a relay nor Talos gives it."""

    udp_services: tuple[str, ...] = ()  # "namespace/name" of its Services with a port that is not TCP
    udp_calls: tuple[str, ...] = ()  # the same for the Services of other apps that its settings name
    cluster_ips: Mapping[str, str] = field(default_factory=dict)  # that it names or fixes → "namespace/name" of their Service
    callers: tuple[str, ...] = ()  # "KIND namespace/name" of the other workloads whose settings name one of its Services


@dataclass(frozen=True)
class Volume:
    """A PersistentVolumeClaim of an app on the source, and where its storage keeps the data."""

    namespace: str
    claim: str
    volume: str  # the PersistentVolume
    size: str
    storage_class: str
    pool: str = ""  # of a Ceph image
    image: str = ""  # "": it is not a Ceph image
    csi_secrets: tuple[str, ...] = ()  # "namespace/name" of each Secret that the CSI driver needs
    way: str = REBIND  # one of `ways.py`
    share: str = ""  # "server:/path" if it is on a file server
    folder: str = ""  # the hostPath that Pods mount without a claim. The move creates the claim and the volume for it, on both clusters
    node: str = ""  # the node that has that folder, or the files of an exported local volume
    target_class: str = ""  # the StorageClass of its copy; "": the same name as on the source if the target has it, else the default one
    target_size: str = ""  # of its copy; "": as on the source
    qualified: bool = False  # the app has a claim of this name in another namespace
    disk: DataDisk | None = None  # with the way `disk`
    path_on_disk: str = ""
    inner_folders: tuple[str, ...] = ()  # the hostPaths inside `folder` that its claim replaces too

    def sub_path(self, inner_folder: str) -> str:
        """Where the claim has one of `inner_folders`."""
        return inner_folder.removeprefix(self.folder).lstrip("/")

    @property
    def label(self) -> str:
        """What the names of steps call it."""
        return f"{self.namespace}/{self.claim}" if self.qualified else self.claim


@dataclass(frozen=True)
class Database:
    """A database that runs in the Pods of an app."""

    namespace: str
    member: str  # its `Member.label`
    container: str
    engine: str  # one of `volumes/database_scripts`


@dataclass(frozen=True)
class ReplicatedCluster:
    """A cluster of CloudNativePG."""

    namespace: str
    name: str
    link: Relay  # leads a replica to the primary on the other side
    claims: tuple[str, ...]  # on K3s. They stay there
    volumes: tuple[str, ...]  # the PersistentVolumes of these claims

    def ref(self, side: str) -> Ref:
        return Ref(side, "Cluster.postgresql.cnpg.io", self.namespace, self.name)


@dataclass(frozen=True)
class SharedDeployer:
    """A Kustomization, a HelmRelease or an Application that deploys more than one app."""

    name: str  # "KIND/namespace/name"
    others: tuple[str, ...]  # "KIND/namespace/name" of what it deploys besides the app, and what would run or act on the target
    automated: Fields | None = None  # of an Application: its policy for automatic sync before the first app paused it


@dataclass(frozen=True)
class Adoption:
    """What `migrate adopt` has found on Talos besides the app."""

    stand_ins: tuple[str, ...] = ()  # "namespace/name" of the relays that lead its callers on Talos to K3s
    copies: tuple[str, ...] = ()  # "namespace/name" of the claims whose copy can still have Pods


@dataclass(frozen=True)
class AppInventory:
    """The objects of an app, as read from the source cluster. They can be in several namespaces."""

    applications: tuple[str, ...]  # its names in GitOps, for example those of its Argo CD Applications on each cluster
    members: tuple[Member, ...]  # in start order
    hosts: tuple[Host, ...]  # (): it has no route
    secrets: tuple[str, ...]  # "namespace/name" of those that the members use and of `generated`, without TLS Secrets
    source_address: str  # IP of the source's ingress; "": it has none, and the app has no hosts
    target_address: str  # IP of the target's ingress; "": it has none yet
    volumes: tuple[Volume, ...] = ()  # of the members, in start order
    backups: tuple[str, ...] = ()  # "namespace/name" of each ReplicationSource
    shares: tuple[str, ...] = ()  # "server:/path" of each NFS folder that the members can write to
    concurrent_shares: tuple[str, ...] = ()  # those of them to which the plan lets other workloads write meanwhile
    databases: tuple[Database, ...] = ()
    installed: bool = False  # the target has it already, stopped, in a namespace that others use too
    platforms: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # the products of each side, as in `Plan.platforms`
    deployed_by: tuple[str, ...] = ()  # "KIND/namespace/name" of the objects with which Flux deploys it on the source
    objects: tuple[str, ...] = ()  # "KIND/namespace/name" of everything that a move copies because no GitOps engine creates it, in this order
    owned: tuple[str, ...] = ()  # "KIND/namespace/name" of the objects of this app alone
    shared: tuple[str, ...] = ()  # "KIND/namespace/name" of the objects that it needs and that other apps use too
    shared_deployers: tuple[SharedDeployer, ...] = ()  # those of `deployed_by` and `applications` that deploy more than this app
    own_name: str = ""  # ends the names of the objects that its move creates
    fences: Mapping[str, str] = field(default_factory=lambda: {"source": BY_POLICY, "target": BY_POLICY})  # by side: the kind of its fence
    common_claims: tuple[str, ...] = ()  # "namespace/name" of its claims for shares that other workloads mount too
    strategy: str = ROLLING
    versions: tuple[tuple[str, str], ...] = ()  # "KIND/namespace/name" and `version_of` of each object, to notice a later change
    helm_objects: tuple[str, ...] = ()  # "KIND/namespace/name" of the objects that `helm upgrade` changes
    open_ports: tuple[OpenPort, ...] = ()
    network_needs: NetworkNeeds = NetworkNeeds()
    route_namespaces: tuple[str, ...] = ()  # that have no member, but a route of the app or an object that it needs
    adoption: Adoption | None = None  # None: it was read from K3s
    timezone: str = ""  # of K3s, which the copies of its workloads get; "": the plan has named none
    zone_mounts: tuple[str, ...] = ()  # "KIND/namespace/name" of the workloads whose copies have the files of that zone from a ConfigMap
    generated: tuple[str, ...] = ()  # "namespace/name" of the Secrets that would get new values from their controller on Talos
    healthy: tuple[tuple[str, str], ...] = ()  # "KIND/namespace/name" of a custom resource, and a condition that holds on K3s
    helm_charts: tuple[tuple[str, ...], ...] = ()  # for each HelmChart of K3s that deploys it: the same as a command of Helm
    extensions: tuple[str, ...] = ()  # "KIND//name" of its webhook configurations and APIServices, which Talos gets only when it runs there
    operator_state: OperatorState = field(default_factory=OperatorState)
    traffic: str = BY_RELAYS  # how users and callers reach it on the other cluster
    relays: tuple[Relay, ...] = ()  # (): no Service selects it, or the clusters never run together
    replicated: tuple[ReplicatedCluster, ...] = ()
    gitops_needs: tuple[str, ...] = ()  # "KIND/namespace/name" of the sources, variables, keys and accounts with which GitOps deploys it

    def address_of(self, host: Host, side: str) -> str:
        """The address at which a cluster served a host when the move began; "" if it is unknown."""
        own, planned = (host.source_address, self.source_address) if side == "source" else (host.target_address, self.target_address)
        return own or ("" if host.served_by else planned)

    @property
    def is_public(self) -> bool:
        """Whether users reach it from outside the cluster, through a route or an open port."""
        return bool(self.hosts or self.open_ports)

    @property
    def serves_dns(self) -> bool:
        return any(port.is_dns for port in self.open_ports)

    @property
    def connections_can_wait(self) -> bool:
        """Whether a Service of the app leads to a relay during its downtime, so that new connections wait."""
        return any(relay.services for relay in self.relays)

    def shared_deployer(self, kind: str, namespace: str, name: str) -> SharedDeployer | None:
        return next((deployer for deployer in self.shared_deployers if deployer.name == f"{kind}/{namespace}/{name}"), None)

    @property
    def own_claims(self) -> tuple[str, ...]:
        """`namespace/name` of the claims that only this app may mount."""
        claims = (f"{volume.namespace}/{volume.claim}" for volume in self.volumes)
        return tuple(claim for claim in claims if claim not in self.common_claims)

    @property
    def namespaces(self) -> tuple[str, ...]:
        """In start order."""
        return tuple(dict.fromkeys(member.namespace for member in self.members))

    @property
    def target_namespaces(self) -> tuple[str, ...]:
        """Its namespaces and those of its routes, which a move creates on the target."""
        return () if self.installed else (*self.namespaces, *self.route_namespaces)

    @property
    def moves_alone(self) -> bool:
        """Whether the move was begun while both clusters run. The plan can have got another strategy since."""
        return self.strategy == ROLLING

    @property
    def copied(self) -> tuple[Volume, ...]:
        """The volumes whose files are copied or exported to new volumes."""
        return tuple(volume for volume in self.volumes if volume.way in (COPY, EXPORT))

    @property
    def reused(self) -> tuple[Volume, ...]:
        """The volumes whose data both clusters use, one after the other."""
        return tuple(volume for volume in self.volumes if volume.way in (REBIND, REMOUNT, DISK))

    @property
    def folders(self) -> tuple[Volume, ...]:
        """The volumes that are folders of a node, without a claim."""
        return tuple(volume for volume in self.volumes if volume.folder)

    @property
    def disks(self) -> tuple[DataDisk, ...]:
        return tuple(dict.fromkeys(volume.disk for volume in self.volumes if volume.disk))

    @property
    def images(self) -> tuple[Volume, ...]:
        """The Ceph images that both clusters use."""
        return tuple(volume for volume in self.volumes if volume.image)

    @property
    def tls_secrets(self) -> tuple[str, ...]:
        """`namespace/name` of the certificate of each Ingress."""
        return tuple(dict.fromkeys(f"{host.namespace}/{host.tls_secret}" for host in self.hosts if host.tls_secret))

    @property
    def host_namespaces(self) -> tuple[str, ...]:
        """The namespaces that have an Ingress of the app."""
        return tuple(dict.fromkeys(host.namespace for host in self.hosts))

    @property
    def routes(self) -> tuple[Ref, ...]:
        """Its routes on the source. One can serve several hosts."""
        return tuple(dict.fromkeys(host.ref("source") for host in self.hosts))

    def hosts_in(self, namespace: str) -> tuple[Host, ...]:
        return tuple(host for host in self.hosts if host.namespace == namespace)


# ---- a node's machine, as read before its conversion ----


@dataclass(frozen=True)
class NodeInventory:
    """A machine as it was before `migrate` changed it."""

    name: str
    address: str  # its IP address, which it keeps
    mac: str = ""
    host: str = ""  # its Proxmox host; "": it is not a VM of Proxmox, or it is not created yet
    server: bool = False  # whether it is a K3s server
    etcd: bool = False  # whether K3s uses embedded etcd; a single server can use SQLite, which has no members
    other_servers: tuple[str, ...] = ()  # addresses of the other K3s servers
    disk: str = ""  # the key of its system disk in the VM's configuration, for example scsi0
    volume: str = ""  # the volume id of that disk
    efi_volume: str = ""  # the volume id of its EFI disk, if it is a VM with UEFI
    labels: Mapping[str, str] = field(default_factory=dict)  # of its Node
    taints: tuple[Mapping[str, str], ...] = ()  # those that somebody gave its Node
    hardware: Hardware | None = None  # None: it was not read, as for a new machine
    needs_signing_key: bool = False  # whether its move makes the secrets of Talos, with the key with which K3s signs tokens

    @property
    def is_last_server(self) -> bool:
        """Whether K3s ends with this machine."""
        return self.server and not self.other_servers


Inventory = AppInventory | NodeInventory | CopiedObjects | Relocation
_ABSENT = {("gitops", "none"): "no GitOps engine", ("ingress", "none"): "no ingress controller"}


def products(platforms: Mapping[str, Mapping[str, str]]) -> str:
    """The products of both clusters as text: `argocd and ingress-nginx on both clusters`."""
    names = ([_ABSENT.get((role, name), name) for role, name in platforms.get(side, {}).items()] for side in ("source", "target"))
    source, target = (" and ".join(", ".join(of_side).rsplit(", ", 1)) for of_side in names)
    return f"{source} on both clusters" if source == target else f"{source} on K3s; {target} on Talos"
