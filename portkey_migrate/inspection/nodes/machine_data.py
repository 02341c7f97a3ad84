"""Finds the data that is kept on the machines of a cluster, from its objects (facts/kubernetes#data-on-a-nodes-disk).

`migrate init`, a conversion and its rollback use it. It does not know what was copied or what the plan leaves behind.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import is_finished, is_node_ready
from portkey_migrate.core.cluster.names import MADE_BY, MADE_BY_FIELD, is_copy_pod
from portkey_migrate.core.cluster.selectors import node_labels, selects_node
from portkey_migrate.core.cluster.workloads import TEMPLATES, is_on, node_folders
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import App, Plan, value_at
from portkey_migrate.core.model.kind_names import kind_name_of
from portkey_migrate.core.model.relocation import FOLDER_CLAIM
from portkey_migrate.inspection.assignment.objects import Lister, Object, ObjectMeta
from portkey_migrate.inspection.network.route_addresses import outside_addresses
from portkey_migrate.inspection.storage import longhorn
from portkey_migrate.inspection.storage.nfs import server_of, share_of
from portkey_migrate.systems.talos.network_services import is_address

#: The keys below `leave-behind` in phases/migration.yaml.
CLAIMS, VOLUMES, HOST_PATHS, NFS, CEPH = "claims", "volumes", "host-paths", "nfs", "ceph"
_CEPH_DRIVER = ".csi.ceph.com"  # how its name ends
_CEPH_DAEMONS = ("rook-ceph-osd", "rook-ceph-mon")  # values of the label `app`
#: Claims with a second copy: of a trial restore, and the clone, the restore and the cache of VolSync. Their volumes can outlast them.
#: Kept files are older versions of the files in the volume beside them, and end with the same machine.
#: A relocation has claims for an older copy, and for the folder that the claim of the app has too.
_COPIES = re.compile(rf"pm-trial-.*|pm-kept-.*|{FOLDER_CLAIM}.*|volsync-.*-(src|dest|cache)")
_OF_VOLSYNC = ("ReplicationSource", "ReplicationDestination")
#: Folders of the platform, with all below them. What Longhorn and Rook keep in theirs is found by their volumes and daemons.
_PLATFORM_FOLDERS = (
    "/bin",
    "/etc/ceph",
    "/etc/cni",
    "/etc/iscsi",
    "/etc/kubernetes",
    "/etc/rancher",
    "/etc/selinux",
    "/lib",
    "/lib64",
    "/opt/cni",
    "/sbin",
    "/usr/bin",
    "/usr/lib",
    "/usr/libexec",
    "/usr/local/bin",
    "/usr/local/cuda",
    "/usr/local/nvidia",
    "/usr/sbin",
    "/usr/share/ca-certificates",
    "/usr/src",
    "/var/lib/akri",
    "/var/lib/calico",
    "/var/lib/cni",
    "/var/lib/containerd",
    "/var/lib/docker/containers",
    "/var/lib/iscsi",
    "/var/lib/kubelet",
    "/var/lib/longhorn",
    "/var/lib/rancher/k3s/agent",
    "/var/lib/rancher/k3s/data",
    "/var/lib/rancher/k3s/server",
    "/var/lib/rook",
)
#: Monitoring agents and CSI drivers mount these as a whole. A folder below one of them can hold data.
_SYSTEM_ROOTS = ("", "/etc", "/usr", "/var", "/var/lib", "/var/lib/docker", "/var/lib/rancher", "/var/lib/rancher/k3s")
_OF_LOCAL_PATH = ("helper-pod-create-", "helper-pod-delete-")  # facts/k3s#local-volumes
_NOT_FILES = ("Socket", "CharDevice", "BlockDevice")  # types of a hostPath


class Data(NamedTuple):
    """Data that is lost with one of these machines."""

    key: str  # under which the plan can leave it behind
    name: str  # by which the plan names it
    what: str  # for the operator
    machines: frozenset[str]  # all machines if the objects do not say which one has it
    volume: str = ""  # its PersistentVolume on K3s
    user: str = ""  # of a folder of a node: "KIND namespace/name" of the workload or the Pod that mounts it
    replicas: frozenset[str] | None = None  # only of a Longhorn volume: the Ready machines that are known to have a healthy replica
    is_on_ceph: bool = False

    @property
    def is_local(self) -> bool:
        """Whether it is a folder that only the Pods of one machine can mount."""
        return self.key in (CLAIMS, HOST_PATHS) and len(self.machines) == 1 and self.replicas is None and not self.is_on_ceph


class PodOwner(NamedTuple):
    """A workload, also a stopped one, or a Pod that has none."""

    what: str
    namespace: str
    labels: Mapping[str, str]
    spec: Object
    machines: frozenset[str]
    is_on: bool = True  # it has Pods, or creates them
    is_transient: bool = False  # a Pod that has ended, or one of `migrate`
    claim_templates: tuple[str, ...] = ()  # their names

    @property
    def is_of_longhorn(self) -> bool:
        """Whether it is Longhorn's manager, or one of the Pods that the manager creates."""
        return self.labels.get("app") == "longhorn-manager" or "longhorn.io/component" in self.labels


@dataclass
class MachineData:
    cluster: Lister
    resolve: Callable[[str], Collection[str] | None] = lambda _: ()  # the addresses of a host name; None: it cannot be resolved
    shared_address: str = ""  # the virtual address of K3s, which any server can have
    side: str = "source"  # the cluster whose machines are meant
    also: str = ""  # a machine that counts even if its Node was deleted

    def on_machines(self) -> Iterator[Data]:
        yield from self._volumes()
        for owner in self.owners:
            yield from self._of_pods(owner)

    def node_folders(self) -> Iterator[Data]:
        """The folders with data that Pods mount with `hostPath`, once for each workload."""
        for owner in self.owners:
            yield from self._node_folders_of(owner)

    def used_by_talos(self) -> Iterator[Data]:
        """NFS folders that Talos mounts from a machine of K3s."""
        users = [(f"PV {ObjectMeta(volume).name}", volume) for volume in self.cluster.list("target", "PersistentVolume")]
        users += [(owner.what, volume) for owner in self._read_owners("target") for volume in owner.spec.get("volumes") or ()]
        for user, volume in users:
            if (share := share_of(volume)) and (machines := self.nfs_machines(share, services=False)):
                yield Data(NFS, share, f"NFS export for {user} on Talos", machines)

    # ---- volumes ----

    def _volumes(self) -> Iterator[Data]:
        claims = {value_at(claim, "spec.volumeName"): claim["metadata"] for claim in self.cluster.list(self.side, "PersistentVolumeClaim")}
        for volume in self.cluster.list(self.side, "PersistentVolume"):
            name, reference = ObjectMeta(volume).name, value_at(volume, "spec.claimRef") or {}
            owners = {owner["kind"] for owner in claims.get(name, {}).get("ownerReferences") or ()}
            is_discarded = (value_at(volume, "status.phase"), value_at(volume, "spec.persistentVolumeReclaimPolicy")) == ("Released", "Delete")
            # An ephemeral claim ends with its Pod in any case.
            if "Pod" in owners or is_discarded or self._is_second_copy(str(reference.get("name")), claims.get(name)):
                continue
            place, machines = self._place_of(volume)
            claim = f"{reference.get('namespace')}/{reference.get('name')}"
            if not machines:
                continue
            replicas, is_on_ceph = self._healthy_replicas(volume), str(value_at(volume, "spec.csi.driver")).endswith(_CEPH_DRIVER)
            if name in claims or value_at(volume, "status.phase") == "Bound":
                yield Data(CLAIMS, claim, f"PVC {claim}{place}", machines, name, replicas=replicas, is_on_ceph=is_on_ceph)
            else:
                what = f"PV {name}{place}" + (f", whose PVC {claim} was deleted" if reference else "")
                yield Data(VOLUMES, name, what, machines, name, replicas=replicas, is_on_ceph=is_on_ceph)

    def _is_second_copy(self, claim: str, metadata: Object | None) -> bool:
        """Whether a claim has only a copy. Of a deleted one, only the name is left. An app can run on the claim into which VolSync has restored."""
        if not _COPIES.fullmatch(claim):
            return False
        if metadata is None:
            return True
        if claim.startswith("pm-"):
            return MADE_BY in (metadata.get("annotations") or {})
        is_of_volsync = any(kind_name_of(owner) in _OF_VOLSYNC for owner in metadata.get("ownerReferences") or ())
        workloads = (owner for owner in self.owners if owner.namespace == metadata["namespace"] and not owner.what.startswith("Pod "))
        volumes = (volume for owner in workloads for volume in owner.spec.get("volumes") or ())
        return is_of_volsync and all(value_at(volume, "persistentVolumeClaim.claimName") != claim for volume in volumes)

    def machines_by_claim(self) -> dict[str, frozenset[str]]:
        """The machines with the volume of each claim, also of those that have only copies."""
        bound = (volume for volume in self.cluster.list(self.side, "PersistentVolume") if value_at(volume, "status.phase") == "Bound")
        return {"{namespace}/{name}".format_map(volume["spec"]["claimRef"]): self._place_of(volume)[1] for volume in bound}

    def _place_of(self, volume: Object) -> tuple[str, frozenset[str]]:
        """How a PersistentVolume is stored, and on which machines of K3s."""
        driver = str(value_at(volume, "spec.csi.driver") or "")
        if share := share_of(volume):
            return f" on NFS ({self._server_text(share)})", self.nfs_machines(share)
        if driver == longhorn.DRIVER:
            replicas = longhorn.replicas_of(volume, self.cluster.list(self.side, "Replica"))
            return " on Longhorn", frozenset(str(value_at(replica, "spec.nodeID")) for replica in replicas) or frozenset(self._nodes)
        if driver.endswith(_CEPH_DRIVER):
            return " on Ceph", self.ceph_machines()
        if value_at(volume, "spec.local") or value_at(volume, "spec.hostPath"):
            return "", self.allowed_machines(volume)
        return "", frozenset({only_node(volume)} & self._nodes.keys())

    def allowed_machines(self, volume: Object) -> frozenset[str]:
        """The machines that the node affinity of a PersistentVolume allows."""
        terms = value_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms")
        return frozenset(name for name, node in self._nodes.items() if selects_node(terms, node))

    def ceph_machines(self) -> frozenset[str]:
        """The machines on which Rook runs the OSDs of Ceph."""
        return frozenset().union(*(owner.machines for owner in self.owners if owner.labels.get("app") == _CEPH_DAEMONS[0]))

    def _healthy_replicas(self, volume: Object) -> frozenset[str] | None:
        if value_at(volume, "spec.csi.driver") != longhorn.DRIVER:
            return None
        machines = longhorn.healthy_machines(longhorn.replicas_of(volume, self.cluster.list(self.side, "Replica")))
        return frozenset(name for name, node in self._nodes.items() if name in machines and is_node_ready(node))

    # ---- what Pods mount directly ----

    def _node_folders_of(self, owner: PodOwner) -> Iterator[Data]:
        if owner.is_of_longhorn:  # it mounts its data path, wherever that is, and its volumes tell what is there
            return
        for folder in data_folders(owner.spec):
            yield Data(HOST_PATHS, folder, f"{folder} of {owner.what}", owner.machines, user=owner.what)

    def _of_pods(self, owner: PodOwner) -> Iterator[Data]:
        if owner.labels.get("app") in _CEPH_DAEMONS:
            yield Data(CEPH, owner.namespace, f"Ceph daemons in {owner.namespace}", owner.machines)
            return
        yield from self._node_folders_of(owner)
        for share in filter(None, map(share_of, owner.spec.get("volumes") or ())):
            if machines := self.nfs_machines(share):
                yield Data(NFS, share, f"NFS directory {self._server_text(share)} of {owner.what}", machines)

    @cached_property
    def owners(self) -> list[PodOwner]:
        """The workloads and single Pods of the cluster."""
        return list(self._read_owners(self.side))

    def _read_owners(self, side: str) -> Iterator[PodOwner]:
        pods = [pod for pod in self.cluster.list(side, "Pod") if not is_helper_of_local_path(pod) and not is_copy_pod(pod)]
        owned: set[int] = set()
        by_creator = grouped(((ObjectMeta(pod).namespace, *creator), pod) for pod in pods for creator in _creators(pod))
        for kind, path in TEMPLATES.items():
            for workload in self.cluster.list(side, kind):
                namespace, name = ObjectMeta(workload).namespace, ObjectMeta(workload).name
                own = by_creator.get((namespace, kind, name), [])
                spec, labels = (value_at(workload, f"{path}.{part}") or {} for part in ("spec", "metadata.labels"))
                owned.update(id(pod) for pod in own if _places(pod["spec"]) == _places(spec))  # a Pod of an earlier template can have others
                owner = PodOwner(f"{kind} {namespace}/{name}", namespace, labels, spec, self._machines_of(spec, own), is_on(workload))
                templates = value_at(workload, "spec.volumeClaimTemplates") or ()
                yield owner._replace(claim_templates=tuple(ObjectMeta(template).name for template in templates))
        for pod in pods:
            if id(pod) not in owned:
                namespace, name, labels = ObjectMeta(pod).namespace, ObjectMeta(pod).name, pod["metadata"].get("labels") or {}
                owner = PodOwner(f"Pod {namespace}/{name}", namespace, labels, pod["spec"], self._machines_of(pod["spec"], [pod]))
                yield owner._replace(is_transient=is_finished(pod) or bool(value_at(pod, MADE_BY_FIELD)))

    def _machines_of(self, spec: Object, pods: Sequence[Object]) -> frozenset[str]:
        """The nodes of these Pods. Without one, each node on which a Pod can have run."""
        if running := frozenset(filter(None, [spec.get("nodeName"), *(value_at(pod, "spec.nodeName") for pod in pods)])):
            return running
        selector = (spec.get("nodeSelector") or {}).items()
        terms = value_at(spec, "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms")
        allowed = (name for name, node in self._nodes.items() if selector <= node_labels(node).items() and selects_node(terms, node))
        return frozenset(allowed) or frozenset(self._nodes)

    # ---- NFS servers ----

    def nfs_machines(self, share: str, *, services: bool = True) -> frozenset[str]:
        """The machines of K3s that serve an NFS folder. `services`: the folder is mounted on K3s, so its server can be a Service there."""
        server = server_of(share)
        if machines := self._machines_at(server, services=services):
            return machines
        addresses = () if is_address(server) else self.resolve(server)
        if addresses is None:
            return frozenset(self._nodes)
        return frozenset().union(*(self._machines_at(address, services=services) for address in addresses))

    def owners_behind(self, share: str) -> list[PodOwner]:
        """The workloads that serve a share through a Service."""
        server = server_of(share)
        if any(server in _addresses(node) for node in self._nodes.values()):  # with ServiceLB, each Service has these addresses
            return []
        services = (service for service in self.cluster.list(self.side, "Service") if _is_service(service, server, inside=True))
        return [owner for service in services for owner in self._selected_by(service)]

    def _selected_by(self, service: Object) -> list[PodOwner]:
        namespace, selector = ObjectMeta(service).namespace, (value_at(service, "spec.selector") or {}).items()
        return [owner for owner in self.owners if selector and owner.namespace == namespace and selector <= owner.labels.items()]

    def _server_text(self, share: str) -> str:
        server = server_of(share)
        is_unknown = not is_address(server) and not self._machines_at(server, services=True) and self.resolve(server) is None
        return f"{share}, whose server this computer cannot resolve" if is_unknown else share

    def _machines_at(self, server: str, *, services: bool) -> frozenset[str]:
        """The machines behind an address or a name."""
        if server in ("localhost", self.shared_address) or server.startswith("127."):
            return frozenset(self._nodes)
        names = {server} if is_address(server) else {server, server.partition(".")[0]}
        if nodes := frozenset(name for name, node in self._nodes.items() if names & {name, *_addresses(node)}):
            return nodes
        found = (service for service in self.cluster.list(self.side, "Service") if _is_service(service, server, inside=services))
        return frozenset().union(*map(self._machines_behind, found))

    def _machines_behind(self, service: Object) -> frozenset[str]:
        namespace, name = ObjectMeta(service).namespace, ObjectMeta(service).name
        if value_at(service, "spec.selector"):
            return frozenset().union(*(owner.machines for owner in self._selected_by(service))) or frozenset(self._nodes)
        slices = self.cluster.list(self.side, "EndpointSlice", namespace)
        endpoints = [
            end for part in slices if ObjectMeta(part).labels.get("kubernetes.io/service-name") == name for end in part.get("endpoints") or ()
        ]
        targets = {address for endpoint in endpoints for address in endpoint["addresses"]}
        if external := str(value_at(service, "spec.externalName") or ""):
            targets |= {external, external.partition(".")[0], *(self.resolve(external) or ())}
        return frozenset(name for name, node in self._nodes.items() if targets & {name, *_addresses(node)})

    @cached_property
    def _nodes(self) -> Mapping[str, Object]:
        deleted = {self.also: {"metadata": {"name": self.also, "labels": {"kubernetes.io/hostname": self.also}}}} if self.also else {}
        return deleted | {ObjectMeta(node).name: node for node in self.cluster.list(self.side, "Node")}


def is_helper_of_local_path(pod: Object) -> bool:
    """Whether the provisioner has started a Pod to create or delete the folder of a volume."""
    return ObjectMeta(pod).name.startswith(_OF_LOCAL_PATH) and not pod["metadata"].get("ownerReferences")


def data_folders(pod_spec: Object) -> list[str]:
    """The folders and files with data that a Pod mounts with `hostPath`. Sockets, devices and folders of the system are none."""
    volumes = [volume for volume in pod_spec.get("volumes") or () if value_at(volume, "hostPath.type") not in _NOT_FILES]
    folders = (folder for folder in dict.fromkeys(node_folders({"volumes": volumes})) if folder not in _SYSTEM_ROOTS and not folder.endswith(".sock"))
    return [folder for folder in folders if not any(f"{folder}/".startswith(f"{known}/") for known in _PLATFORM_FOLDERS)]


def single_files(pod_spec: Object) -> list[str]:
    """Those of `data_folders` that the Pod declares to be files."""
    volumes = [volume for volume in pod_spec.get("volumes") or () if value_at(volume, "hostPath.type") in ("File", "FileOrCreate")]
    return data_folders({"volumes": volumes})


def folders_left_behind(app: App, plan: Plan | None) -> set[str]:
    """The folders of nodes that the plan gives up: for this app, or for all."""
    return {folder.rstrip("/") for folder in (*app.leave_behind, *(plan.leave_behind.get(HOST_PATHS, ()) if plan is not None else ()))}


def only_node(volume: Object) -> str:
    """The only node that can mount a PersistentVolume; "": there are several."""
    terms = value_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms") or ()
    expressions = (expression for term in terms for expression in (*(term.get("matchExpressions") or ()), *(term.get("matchFields") or ())))
    return next((str(rule["values"][0]) for rule in expressions if rule["operator"] == "In" and len(rule.get("values") or ()) == 1), "")


def _addresses(node: Object) -> list[str]:
    return [str(entry["address"]).lower() for entry in value_at(node, "status.addresses") or ()]


def _places(spec: Object) -> list[Any]:
    """The folders that Pods with this spec mount without a claim."""
    return [place for volume in spec.get("volumes") or () if (place := value_at(volume, "hostPath.path") or share_of(volume))]


def _creators(pod: Object) -> set[tuple[str, str]]:
    """Kind and name of the workloads that have created a Pod. The ReplicaSet of a Deployment and the Job of a CronJob have its name and a suffix."""
    above = {"ReplicaSet": "Deployment", "Job": "CronJob"}
    owners = [(str(owner["kind"]), str(owner["name"])) for owner in pod["metadata"].get("ownerReferences") or ()]
    return {(above[kind], name.rpartition("-")[0]) if kind in above else (kind, name) for kind, name in owners}


def _is_service(service: Object, server: str, *, inside: bool) -> bool:
    """Whether an address or a name is that of a Service. `inside`: also those that only its own cluster reaches."""
    name = f"{ObjectMeta(service).name}.{ObjectMeta(service).namespace}"
    is_internal = server in (value_at(service, "spec.clusterIP"), name) or f"{server}.".startswith(f"{name}.svc.")
    return server in outside_addresses(service) or (inside and is_internal)
