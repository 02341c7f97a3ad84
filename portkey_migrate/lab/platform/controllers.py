"""Controllers of a new cluster: those of Kubernetes that an older one does not need any more, and those that components bring along.

Reproduces facts/kubernetes#custom-resources, facts/talos#without-a-network-plugin,
facts/platform-components#addresses-of-services, facts/platform-components#devices, facts/certificates-and-secrets#certificates and
facts/certificates-and-secrets#generated-passwords.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers import Controller, Key, Object, is_active, is_ready, items_at, key_of, new_or_old, owner_name, updated_conditions
from portkey_migrate.lab.controllers.external_secrets import ExternalSecrets
from portkey_migrate.lab.initial_objects import certificate, secret_value
from portkey_migrate.lab.objects.store import timestamp

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: The label of the network plugin's Pods.
NETWORK_PLUGIN = ("k8s-app", "cilium")
GPU_PLUGIN = ("app", "intel-gpu-plugin")
GPU = "gpu.intel.com/i915"
_INTEGRATED_GPU = "00:02"  # the PCI address of Intel's integrated GPUs
#: The Secret from which External Secrets reads all values of this cluster: namespace and name.
GLOBAL_SECRETS = ("global-secrets", "global-secrets")
_CERTIFICATES_PER_WEEK = 5
_WEEK = 7 * 86400.0


class Definitions(Controller):
    """Establishes new custom resources."""

    name = "apiextensions"
    kinds = frozenset({"CustomResourceDefinition"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del kind
        if old is None and new is not None:
            yield key_of(new), world.rng(f"{self.cluster}/definitions").uniform(0.1, 1.0)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        definition = self.get(world, "CustomResourceDefinition", *key)
        if definition is not None:
            conditions = [
                {"type": "NamesAccepted", "status": "True", "reason": "NoConflicts"},
                {"type": "Established", "status": "True", "reason": "InitialNamesAccepted"},
            ]
            self.replace(world, {**definition, "status": {"conditions": updated_conditions(definition, *conditions, time=timestamp(now))}})
        return None


class NodeNetwork(Controller):
    """A node becomes Ready only when the Pod of the network plugin runs on it."""

    name = "kubelet-network"
    kinds = frozenset({"Pod", "Node"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del world
        obj = new_or_old(old, new)
        if kind == "Node":
            if new is not None:
                yield (obj["metadata"]["name"],), 0.1
        elif _has_label(obj, NETWORK_PLUGIN) and obj["spec"].get("nodeName"):
            yield (obj["spec"]["nodeName"],), 1.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        node = self.get(world, "Node", "", key[0])
        waits = node is not None and any(one["type"] == "Ready" and one["status"] == "False" for one in node["status"]["conditions"])
        if node is None or not waits or not any(pod["spec"].get("nodeName") == key[0] for pod in _ready_pods(self, world, NETWORK_PLUGIN)):
            return None
        ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "message": "kubelet is posting ready status"}
        self.replace(world, {**node, "status": {**node["status"], "conditions": updated_conditions(node, ready, time=timestamp(now))}})
        return None


class ServiceAddresses(Controller):
    """Cilium's LB IPAM: a Service of type LoadBalancer gets an address from a pool, as soon as there is one."""

    name = "cilium-lb-ipam"
    kinds = frozenset({"Service", "CiliumLoadBalancerIPPool"})
    annotations: tuple[str, ...] = ("lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips")  # with which a Service requests addresses

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del kind, old, new
        yield ("services",), world.rng(f"{self.cluster}/lb-ipam").uniform(0.05, 0.5)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del now, key
        services = self.list(world, "Service")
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
        return None

    def _pool(self, world: Simulation, service: Object, *, is_requested: bool) -> Iterator[str]:
        """The addresses that a Service may get. Of a selector, only the terms with `In` for its name and its namespace are read."""
        del is_requested
        labels = {f"io.kubernetes.service.{key}": service["metadata"][key] for key in ("namespace", "name")}
        for pool in self.list(world, "CiliumLoadBalancerIPPool"):
            terms = items_at(pool, "spec", "serviceSelector", "matchExpressions")
            for block in items_at(pool, "spec", "blocks") if all(labels.get(term["key"]) in term["values"] for term in terms) else ():
                if "cidr" in block:
                    yield from map(str, ipaddress.ip_network(block["cidr"], strict=False))
                elif "start" in block:
                    first, last = ipaddress.ip_address(block["start"]), ipaddress.ip_address(block.get("stop", block["start"]))
                    yield from (str(first + n) for n in range(int(last) - int(first) + 1))


def _addresses(service: Object) -> list[str]:
    return [one["ip"] for one in items_at(service, "status", "loadBalancer", "ingress")]


class StoredSecrets(ExternalSecrets):
    """External Secrets of a new cluster: reads the values from the Secret `global-secrets`.

    The generator of that Secret runs with it. It generates new passwords if there are none.
    """

    kinds = frozenset({"ExternalSecret", "Secret", "Namespace"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind != "Namespace":
            yield from super().affected_keys(world, kind, old, new)

    def remote_value(self, world: Simulation, key: str) -> str | None:
        namespace, name = GLOBAL_SECRETS
        store = self.get(world, "Secret", namespace, name)
        if store is None:
            if self.get(world, "Namespace", "", namespace) is None:
                self.create(
                    world, "Namespace", {"metadata": {"name": namespace}, "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}
                )
            store = self.create(world, "Secret", {"metadata": {"name": name, "namespace": namespace}, "type": "Opaque", "data": {}})
        if store is None:
            return None
        if key not in store.get("data", {}):
            generated = secret_value(world, f"generated-{world.rng(f'{self.cluster}/generator').getrandbits(64):016x}")
            store = self.patch(world, store, {"data": {key: generated}})
        return self.decoded(store["data"][key])


class CertManager(Controller):
    """Requests a certificate for each name in an Ingress whose TLS Secret is missing."""

    name = "cert-manager"
    kinds = frozenset({"Ingress", "Secret"})

    def __init__(self, cluster: str) -> None:
        super().__init__(cluster)
        self.orders: list[tuple[float, str]] = []  # time and host of each certificate that was issued
        self.issued_at: dict[Key, float] = {}  # Secret → when its certificate is there

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del world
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
            if sum(other == host and when > now - _WEEK for when, other in self.orders) >= _CERTIFICATES_PER_WEEK:
                return now + 3600.0  # urn:ietf:params:acme:error:rateLimited
            issued = self.issued_at.setdefault((namespace, name), now + world.latency("certificate", self.cluster))
            if now < issued:
                return issued
            del self.issued_at[namespace, name]
            self.orders.append((now, host))
            number = f"{host} {self.cluster} {len(self.orders)}"
            data = {"tls.crt": certificate(world, number), "tls.key": secret_value(world, f"{number}-key")}
            self.create(world, "Secret", {"metadata": {"name": name, "namespace": namespace}, "type": "kubernetes.io/tls", "data": data})
        return None


class GpuDevices(Controller):
    """Intel's device plugin: a node with a GPU reports it as an extended resource."""

    name = "intel-gpu-plugin"
    kinds = frozenset({"Pod"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del world, kind
        pod = new_or_old(old, new)
        if _has_label(pod, GPU_PLUGIN) and pod["spec"].get("nodeName"):
            yield (pod["spec"]["nodeName"],), 1.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del now
        node = self.get(world, "Node", "", key[0])
        machine = world.parts["machines"].machines.get(key[0]) if "machines" in world.parts else None
        ready = any(pod["spec"].get("nodeName") == key[0] for pod in _ready_pods(self, world, GPU_PLUGIN))
        if node is not None and machine is not None and any(one == GPU or _INTEGRATED_GPU in one for one in machine.devices):
            shared = max((int(one["spec"].get("sharedDevNum", 1)) for one in self.list(world, "GpuDevicePlugin")), default=1)
            count = {GPU: str(shared) if ready else "0"}
            self.patch(world, node, {"status": {"capacity": count, "allocatable": count}})
        return None


def _has_label(obj: Object, label: tuple[str, str]) -> bool:
    return bool(obj["metadata"].get("labels", {}).get(label[0]) == label[1])


def _ready_pods(controller: Controller, world: Simulation, label: tuple[str, str]) -> list[Object]:
    return [
        one for one in controller.list(world, "Pod") if _has_label(one, label) and is_ready(one) and is_active(one) and owner_name(one, "DaemonSet")
    ]
