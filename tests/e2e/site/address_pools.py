"""A stand-in for MetalLB, written after its source: Services get addresses from pools, and the node answers for those that are advertised."""

import json
from ipaddress import ip_address, ip_network

from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

NAMESPACE = "kube-system"
KINDS = {"IPAddressPool": "ipaddresspools", "L2Advertisement": "l2advertisements"}
API = f"/apis/metallb.io/v1beta1/namespaces/{NAMESPACE}"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def addresses_of(service):
    return [entry["ip"] for entry in service["status"]["loadBalancer"].get("ingress", ())]


def requested(service):
    annotations = service["metadata"].get("annotations", {})
    return annotations.get("metallb.io/loadBalancerIPs") or service["spec"].get("loadBalancerIP")


def sharing_key(service):
    annotations = service["metadata"].get("annotations", {})
    return annotations.get("metallb.io/allow-shared-ip") or annotations.get("metallb.universe.tf/allow-shared-ip")


def balanced_services(cluster):
    return [service for service in cluster.get("/api/v1/services")["items"] if service["spec"]["type"] == "LoadBalancer"]


class AddressPools:
    """The load balancers of several clusters. `conflicts`: the Services that had or wanted an address when another cluster gave it out."""

    def __init__(self, networks):
        """`networks`: the addresses of the pool `lan` of each cluster."""
        self.conflicts = []
        self._announced = {cluster: set() for cluster in networks}
        for cluster, network in networks.items():
            self._define(cluster)
            for kind, spec in (("IPAddressPool", {"addresses": [network]}), ("L2Advertisement", {"ipAddressPools": ["lan"]})):
                manifest = {"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": {"name": "lan"}, "spec": spec}
                cluster.request("POST", f"{API}/{KINDS[kind]}", manifest).raise_for_status()

    @staticmethod
    def _define(cluster):
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        versions = [{"name": "v1beta1", "served": True, "storage": True, "schema": schema}]
        for kind, plural in KINDS.items():
            spec = {"group": "metallb.io", "names": {"kind": kind, "plural": plural}, "scope": "Namespaced", "versions": versions}
            cluster.request("POST", DEFINITIONS, {"metadata": {"name": f"{plural}.metallb.io"}, "spec": spec}).raise_for_status()
            wait_for(plural, lambda plural=plural: cluster.get(f"{API}/{plural}"))

    def remove(self):
        for cluster in self._announced:
            self._announce(cluster, set())
            for plural in KINDS.values():
                cluster.request("DELETE", f"{DEFINITIONS}/{plural}.metallb.io")
                wait_for(f"the end of {plural}", lambda cluster=cluster, plural=plural: not cluster.get(f"{DEFINITIONS}/{plural}.metallb.io"))

    def names(self, cluster):
        """Of its pools and advertisements."""
        return [found["metadata"]["name"] for plural in KINDS.values() for found in cluster.get(f"{API}/{plural}")["items"]]

    def reconcile(self, cluster):
        """One look at a cluster. The ingress controller keeps the address of its node."""
        pools, advertisements = ((cluster.get(f"{API}/{plural}") or {"items": []})["items"] for plural in KINDS.values())
        pool_of = {str(address): pool for pool in pools for network in pool["spec"]["addresses"] for address in ip_network(network)}
        services = [service for service in balanced_services(cluster) if service["metadata"]["namespace"] != NAMESPACE]
        for service in services:
            others = [other for other in services if other is not service and not (sharing_key(other) and sharing_key(other) == sharing_key(service))]
            free = [address for address in pool_of if not any(address in addresses_of(other) for other in others)]
            automatic = sorted((address for address in free if pool_of[address]["spec"].get("autoAssign", True)), key=ip_address)
            wanted = [requested(service)] if requested(service) else addresses_of(service) or automatic[:1]
            if (given := [address for address in wanted if address in free]) != addresses_of(service):
                self._give(cluster, service, given)
        advertised = {name for advertisement in advertisements for name in advertisement["spec"]["ipAddressPools"]}
        held = {address for service in services for address in addresses_of(service) if address in pool_of}
        self._announce(cluster, {address for address in held if pool_of[address]["metadata"]["name"] in advertised})

    def _give(self, cluster, service, addresses):
        status = {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"} for address in addresses]}}
        elsewhere = [found for other in self._announced if other is not cluster for found in balanced_services(other)]
        path = "/api/v1/namespaces/{namespace}/services/{name}/status".format_map(service["metadata"])
        if cluster.request("PUT", path, {**service, "status": status}).ok:  # it fails if the Service has changed since it was read
            service["status"] = status
            self.conflicts += [json.dumps(other) for other in elsewhere if {requested(other), *addresses_of(other)} & set(addresses)]

    def _announce(self, cluster, addresses):
        for address in addresses ^ self._announced[cluster]:
            run(*cluster.machine.enter, "ip", "address", "add" if address in addresses else "delete", f"{address}/32", "dev", "eth0")
            run("ip", "neighbour", "flush", "to", address)  # what a gratuitous ARP does for the clients
        self._announced[cluster] = addresses
