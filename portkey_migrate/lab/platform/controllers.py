"""Controllers of a new cluster: those of Kubernetes that an older one does not need any more, and those that components bring along.

Reproduces facts/kubernetes#custom-resources, facts/talos#without-a-network-plugin, facts/platform-components#addresses-of-services,
facts/platform-components#devices, facts/certificates-and-secrets#certificates, facts/certificates-and-secrets#generated-passwords,
facts/k3s#addresses-of-services, facts/platform-components#metallb, facts/simplifications#platform-components, facts/ceph#driver-secrets and
facts/platform-components#custom-resource-definitions.
"""

import base64
import ipaddress
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers.controller import (
    Controller,
    Key,
    ObjectController,
    ended,
    is_active,
    is_ready,
    items_at,
    key_of,
    owner_name,
)
from portkey_migrate.lab.controllers.secrets import ExternalSecrets
from portkey_migrate.lab.initial_objects import certificate, secret_value
from portkey_migrate.lab.objects.store import Object, timestamp
from portkey_migrate.lab.programs.program import words_of
from portkey_migrate.lab.storage.volumes import claims, image_of, node_ip, volume_of

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: The label of the network plugin's Pods.
NETWORK_PLUGIN = ("k8s-app", "cilium")
#: With this setting of Cilium, Services get the addresses of the nodes that lack the label (facts/cilium#addresses-of-the-nodes).
NODE_IPAM = {"default-lb-service-ipam": "nodeipam"}
_EXCLUDED = "node.kubernetes.io/exclude-from-external-load-balancers"
GPU_PLUGIN = ("app", "intel-gpu-plugin")
GPU = "gpu.intel.com/i915"
_INTEGRATED_GPU = "00:02"  # the PCI address of Intel's integrated GPUs
#: The Secret from which External Secrets reads all values of this cluster: namespace and name.
GLOBAL_SECRETS = ("global-secrets", "global-secrets")


class Definitions(ObjectController):
    """Establishes new custom resources."""

    name = "apiextensions"
    kinds = frozenset({"CustomResourceDefinition"})
    subject = "CustomResourceDefinition"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if old is None and new is not None:
            yield key_of(new), world.rng(f"{self.cluster}/definitions").uniform(0.1, 1.0)

    def handle_object(self, world: Simulation, now: float, key: Key, definition: Object) -> None:
        accepted = {"type": "NamesAccepted", "status": "True", "reason": "NoConflicts"}
        established = {"type": "Established", "status": "True", "reason": "InitialNamesAccepted"}
        self.set_conditions(world, definition, accepted, established)


class NodeNetwork(Controller):
    """A node becomes Ready only when the Pod of the network plugin runs on it."""

    name = "kubelet-network"
    kinds = frozenset({"Pod", "Node"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Node":
            if new is not None:
                yield (obj["metadata"]["name"],), 0.1
        elif _has_label(obj, NETWORK_PLUGIN) and obj["spec"].get("nodeName"):
            yield (obj["spec"]["nodeName"],), 1.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        node = self.get(world, "Node", "", key[0])
        waits = node is not None and any(one["type"] == "Ready" and one["status"] == "False" for one in node["status"]["conditions"])
        if node is None or not waits or not _is_ready_on(key[0], self.list(world, "Pod"), NETWORK_PLUGIN):
            return
        self.set_conditions(world, node, {"type": "Ready", "status": "True", "reason": "KubeletReady", "message": "kubelet is posting ready status"})


class ServiceAddresses(Controller):
    """Cilium's LB IPAM: a Service of type LoadBalancer gets an address from a pool, as soon as there is one."""

    name = "cilium-lb-ipam"
    kinds = frozenset({"Service", "CiliumLoadBalancerIPPool", "Node"})
    annotations: tuple[str, ...] = ("lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips")  # with which a Service requests addresses

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind != "Node" or self._has_node_ipam(world):
            yield ("services",), world.rng(f"{self.cluster}/lb-ipam").uniform(0.05, 0.5)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        services = self.list(world, "Service")
        if self._has_node_ipam(world):
            self._give_addresses_of_nodes(world, services)
            return
        used = {address for service in services if service["spec"].get("type") == "LoadBalancer" for address in _addresses(service)}
        for service in services:
            has = _addresses(service)
            if service["spec"].get("type") != "LoadBalancer":
                if has:
                    self.patch(world, service, {"status": {"loadBalancer": {"ingress": None}}})
                continue
            annotations = service["metadata"].get("annotations", {})
            text = next((annotations[one] for one in self.annotations if annotations.get(one)), service["spec"].get("loadBalancerIP") or "")
            wanted = [address for address in text.split(",") if address]
            if has and (not wanted or set(wanted) == set(has)):
                continue
            free = [address for address in self._pool(world, service, is_requested=bool(wanted)) if address not in used or address in has]
            new = [address for address in wanted if address in free] if wanted else free[:1]
            if new and new != has:
                used |= {*new}
                self.patch(world, service, {"status": {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"} for address in new]}}})

    def _has_node_ipam(self, world: Simulation) -> bool:
        return (self.get(world, "ConfigMap", "kube-system", "cilium-config") or {}).get("data") == NODE_IPAM

    def _give_addresses_of_nodes(self, world: Simulation, services: Iterable[Object]) -> None:
        nodes = (node["metadata"] for node in self.list(world, "Node"))
        places = [{"ip": node_ip(world, self.cluster, node["name"])} for node in nodes if _EXCLUDED not in node.get("labels", {})]
        for service in services:
            if service["spec"].get("type") == "LoadBalancer":
                self.set_status(world, service, {"loadBalancer": {"ingress": places} if places else {}})

    def _pool(self, world: Simulation, service: Object, *, is_requested: bool) -> Iterator[str]:
        """The addresses that a Service may get. Of a selector, only the terms with `In` or `NotIn` for its name and its namespace are read."""
        labels = {f"io.kubernetes.service.{key}": service["metadata"][key] for key in ("namespace", "name")}
        for pool in self.list(world, "CiliumLoadBalancerIPPool"):
            terms = items_at(pool, "spec", "serviceSelector", "matchExpressions")
            is_selected = all((labels.get(term["key"]) in term["values"]) == (term["operator"] == "In") for term in terms)
            for block in items_at(pool, "spec", "blocks") if is_selected else ():
                yield from _range([block[key] for key in ("cidr", "start", "stop") if key in block])


def _range(ends: list[str]) -> Iterator[str]:
    """The addresses of one network, or those from a first to a last one."""
    first, last = (ipaddress.ip_network(ends[end].strip(), strict=False)[end] for end in (0, -1))
    return (str(first + n) for n in range(int(last) - int(first) + 1))


def _addresses(service: Object) -> list[str]:
    return [one["ip"] for one in items_at(service, "status", "loadBalancer", "ingress")]


class StoredSecrets(ExternalSecrets):
    """External Secrets of a new cluster: reads the values from the Secret `global-secrets`.

    The generator of that Secret runs with it. It generates new passwords if there are none.
    """

    def remote_value(self, world: Simulation, key: str) -> str | None:
        namespace, name = GLOBAL_SECRETS
        store = self.get(world, "Secret", namespace, name)
        if store is None:
            self.create(world, "Namespace", {"metadata": {"name": namespace}, "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}})
            store = self.create(world, "Secret", {"metadata": {"name": name, "namespace": namespace}, "type": "Opaque", "data": {}})
        if store is None:
            return None
        if key not in store.get("data", {}):
            generated = secret_value(world, f"generated-{world.rng(f'{self.cluster}/generator').getrandbits(64):016x}")
            store = self.patch(world, store, {"data": {key: generated}})
        return base64.b64decode(store["data"][key]).decode()


@dataclass
class CertManager(Controller):
    """Requests a certificate for each name in an Ingress whose TLS Secret is missing."""

    name = "cert-manager"
    kinds = frozenset({"Ingress", "Secret"})

    orders: list[tuple[float, str]] = field(default_factory=list)  # time and host of each certificate that was issued

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Ingress" and new is not None:
            yield key_of(new), 0.5
        elif kind == "Secret" and new is None and old is not None and old.get("type") == "kubernetes.io/tls":
            yield (old["metadata"]["namespace"], ""), 0.5

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        due = [
            self._check(world, now, one) for one in self.list(world, "Ingress", key[0]) if key[1] in ("", one["metadata"]["name"]) and is_active(one)
        ]
        return min((when for when in due if when is not None), default=None)

    def _check(self, world: Simulation, now: float, ingress: Object) -> float | None:
        namespace = ingress["metadata"]["namespace"]
        for tls in ingress["spec"].get("tls", ()):
            name, host = tls.get("secretName", ""), next(iter(tls.get("hosts", ())), "")
            if not name or not host or self.get(world, "Secret", namespace, name) is not None:
                continue
            if self.get(world, "Certificate", namespace, name) is None:
                spec = {"secretName": name, "dnsNames": list(tls["hosts"]), "issuerRef": {"kind": "ClusterIssuer", "name": "letsencrypt"}}
                self.create(world, "Certificate", {"metadata": {"name": name, "namespace": namespace}, "spec": spec, "status": {}})
            if issued := self.busy_until(world, (namespace, name), world.latency("certificate", self.cluster)):
                return issued
            self.orders.append((now, host))
            number = f"{host} {self.cluster} {len(self.orders)}"
            data = {"tls.crt": certificate(world, number), "tls.key": secret_value(world, f"{number}-key")}
            self.create(world, "Secret", {"metadata": {"name": name, "namespace": namespace}, "type": "kubernetes.io/tls", "data": data})
        return None


class GpuDevices(Controller):
    """Intel's device plugin: a node with a GPU reports it as an extended resource."""

    name = "intel-gpu-plugin"
    kinds = frozenset({"Pod"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if _has_label(obj, GPU_PLUGIN) and obj["spec"].get("nodeName"):
            yield (obj["spec"]["nodeName"],), 1.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        node = self.get(world, "Node", "", key[0])
        machine = world.machines.machines.get(key[0])
        ready = _is_ready_on(key[0], self.list(world, "Pod"), GPU_PLUGIN)
        if node is not None and machine is not None and any(one == GPU or _INTEGRATED_GPU in one for one in machine.devices):
            shared = max((int(one["spec"].get("sharedDevNum", 1)) for one in self.list(world, "GpuDevicePlugin")), default=1)
            count = {GPU: str(shared) if ready else "0"}
            self.patch(world, node, {"status": {"capacity": count, "allocatable": count}})


def _has_label(obj: Object, label: tuple[str, str]) -> bool:
    return bool(obj["metadata"].get("labels", {}).get(label[0]) == label[1])


def _is_ready_on(node: str, pods: Iterable[Object], plugin: tuple[str, str]) -> bool:
    own = (pod for pod in pods if _has_label(pod, plugin) and pod["spec"].get("nodeName") == node)
    return any(is_ready(pod) and is_active(pod) and owner_name(pod, "DaemonSet") for pod in own)


# ---- addresses ----
# Other sources of addresses for Services of type LoadBalancer: K3s' ServiceLB, and MetalLB.


class ServiceLB(Controller):
    """A Service gets the addresses of all nodes on which its ports are free. The older Service keeps a port."""

    name = "k3s-servicelb"
    kinds = frozenset({"Service", "Node"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        yield ("services",), world.rng(f"{self.cluster}/servicelb").uniform(0.5, 3.0)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        nodes = [node_ip(world, self.cluster, one["metadata"]["name"]) for one in self.list(world, "Node")]
        taken: set[tuple[str, int]] = set()  # address and port
        services = [one for one in self.list(world, "Service") if one["spec"].get("type") == "LoadBalancer"]
        for service in sorted(services, key=lambda one: (one["metadata"]["creationTimestamp"], one["metadata"]["uid"])):
            ports = {port["port"] for port in service["spec"]["ports"]}
            own = [address for address in nodes if not any((address, port) in taken for port in ports)]
            taken |= {(address, port) for address in own for port in ports}
            status = {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"} for address in own]} if own else {}}
            self.set_status(world, service, status)


class MetalLB(ServiceAddresses):
    """MetalLB: an address from a pool, in the notation FIRST-LAST or as a network."""

    name = "metallb-controller"
    kinds = frozenset({"Service", "IPAddressPool"})
    annotations = ("metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs")

    def _pool(self, world: Simulation, service: Object, *, is_requested: bool) -> Iterator[str]:
        for pool in self.list(world, "IPAddressPool"):
            for block in items_at(pool, "spec", "addresses") if is_requested or pool["spec"].get("autoAssign", True) else ():
                yield from _range(block.split("-"))


# ---- storage ----
# Storage of a new cluster: the connection to an external Ceph, snapshots, and Pods that test a volume.

#: What Rook needs to connect, in its namespace.
_ACCESS = (("ConfigMap", "rook-ceph-mon-endpoints"), ("Secret", "rook-csi-rbd-node"), ("Secret", "rook-csi-rbd-provisioner"))
_FIRST_LOOK, _NEXT_LOOK = 5.0, 60.0


class CephClusters(ObjectController):
    """Rook: connects to an external Ceph cluster, as soon as its monitors and keys are known."""

    name = "rook-ceph-operator"
    kinds = frozenset({"CephCluster"})
    subject = "CephCluster"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if old is None and new is not None:
            yield key_of(new), _FIRST_LOOK

    def handle_object(self, world: Simulation, now: float, key: Key, cluster: Object) -> float | None:
        connected = all(self.get(world, kind, key[0], name) is not None for kind, name in _ACCESS)
        self.patch(world, cluster, {"status": {"phase": "Connected" if connected else "Connecting"}})
        return None if connected else now + _NEXT_LOOK


class Snapshots(ObjectController):
    """The snapshot controller: makes the snapshots of claims. VolSync's own are made by its controller."""

    name = "snapshot-controller"
    kinds = frozenset({"VolumeSnapshot"})
    subject = "VolumeSnapshot"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if old is None and new is not None and not new["metadata"]["name"].startswith("volsync-"):
            yield key_of(new), world.rng(f"{self.cluster}/snapshots").uniform(1.0, 3.0)

    def handle_object(self, world: Simulation, now: float, key: Key, snapshot: Object) -> float | None:
        if not self.list(world, "VolumeSnapshotClass"):
            error = {"message": "cannot find default snapshot class", "time": timestamp(now)}
            self.patch(world, snapshot, {"status": {"readyToUse": False, "error": error}})
            return now + _NEXT_LOOK
        claim = snapshot["spec"]["source"].get("persistentVolumeClaimName", "")
        image = image_of(world, volume_of(world, self.cluster, key[0], claim))
        if image is None:
            return now + _NEXT_LOOK
        content = f"snapcontent-{snapshot['metadata']['uid']}"
        world.volsync.snapshot_contents[content] = world.ceph.content(world, image)
        files = world.environment.files
        files[content] = dict(files.get(image.name, {}))
        status = {"readyToUse": True, "boundVolumeSnapshotContentName": content, "creationTime": timestamp(now), "error": None}
        self.patch(world, snapshot, {"status": status})
        return None


class Programs(Controller):
    """Ends Pods that run once and have no owner: the simulation of an owner ends its own Pods.

    It understands a shell that writes a line to a file, or looks for one; others just succeed.
    """

    name = "programs"
    kinds = frozenset({"Pod"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        runs_once = obj["spec"].get("restartPolicy") == "Never" and not obj["metadata"].get("ownerReferences")
        runs_once = runs_once and not words_of(obj)[0]  # Containers runs the others
        if new is not None and runs_once and is_ready(obj) and obj["status"].get("phase") == "Running":
            yield key_of(obj), 1.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        pod = self.get(world, "Pod", *key)
        if pod is None or pod["status"].get("phase") != "Running":
            return
        succeeds = self._run(world, pod, " ".join(pod["spec"]["containers"][0].get("command", ())))
        self.replace(world, ended(pod, int(not succeeds), timestamp(now)))

    def _run(self, world: Simulation, pod: Object, command: str) -> bool:
        written, wanted = re.search(r"echo (\S+) > (\S+?);?(?:\s|$)", command), re.search(r"grep -x (\S+) (\S+)", command)
        if not (written or wanted) or not claims(pod):
            return True
        files = self._files(world, pod["metadata"]["namespace"], next(iter(claims(pod))))
        if written:
            files[written[2]] = written[1]
        return wanted is None or files.get(wanted[2]) == wanted[1]

    def _files(self, world: Simulation, namespace: str, claim: str) -> dict[str, str]:
        """The files of a claim's volume. One that was restored from a snapshot begins with those of the snapshot."""
        volume, files = volume_of(world, self.cluster, namespace, claim), world.environment.files
        image = image_of(world, volume)
        if image is None:
            return {} if volume is None else files.setdefault(volume["metadata"]["name"], {})
        if image.name not in files:
            spec = (self.get(world, "PersistentVolumeClaim", namespace, claim) or {"spec": {}})["spec"]
            source = spec.get("dataSource") or spec.get("dataSourceRef") or {}
            snapshot = self.get(world, "VolumeSnapshot", namespace, source.get("name", "")) or {}
            files[image.name] = dict(files.get(snapshot.get("status", {}).get("boundVolumeSnapshotContentName", ""), {}))
        return files[image.name]
