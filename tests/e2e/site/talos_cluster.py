"""The cluster that real Talos machines form, and a stand-in for what Cilium does besides Services: the Pods' network and its addresses."""

import base64
import ssl
from contextlib import closing, suppress
from http.client import HTTPException, HTTPSConnection
from ipaddress import ip_address

from tests.e2e.site.cluster import NEW_KEY
from tests.e2e.site.cluster_api import ClusterApi
from tests.e2e.site.network import ip, run
from tests.e2e.site.platforms import addresses_of, balanced_services
from tests.e2e.site.pod_network import PodNetwork
from tests.e2e.site.waiting import Repeated

CILIUM = "/apis/apps/v1/namespaces/kube-system/daemonsets/cilium"
EXCLUDED = "node.kubernetes.io/exclude-from-external-load-balancers"
POOLS = "/apis/cilium.io/v2alpha1/ciliumloadbalancerippools"


class TalosCluster(ClusterApi):
    """It can be asked once a control plane is installed. Its credentials come from that machine, and not from `migrate`."""

    def __init__(self, address, folder, machines):
        super().__init__("talos", address, folder)
        self.nodes = machines
        self._pod_network = None
        self._announcers = {}  # for each address, the node that answers for it and the number of its start
        self._cilium = Repeated(self._reconcile, 1)

    @property
    def runs(self):
        return self._pod_network is not None and any(node.runs for node in self.nodes)

    def stop(self):
        for node in self.nodes:
            node.stop()
        self._cilium.stop()

    def holders_of(self, address):
        """The names of the machines that have a virtual address now."""
        return [node.machine.name for node in self.nodes if node.runs and run(*node.enter, "ip", "address", "show", "to", address)]

    def answers_at(self, address):
        """Whether an API server of this cluster takes a new connection at an address, and reads from etcd."""
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.load_cert_chain(*self._session.cert)
        with suppress(OSError, HTTPException), closing(HTTPSConnection(address, 6443, timeout=30, context=context)) as connection:
            connection.request("GET", "/api/v1/namespaces/default")
            return connection.getresponse().status == 200
        return False

    def _reconcile(self):
        if self._pod_network is None:
            found = (node.documents()[0]["cluster"] for node in self.nodes if node.runs)
            if settings := next((settings for settings in found if settings["ca"].get("key")), None):
                self._write_credentials(settings["ca"])
                self._pod_network = PodNetwork(self, settings["network"]["podSubnets"][0])
        elif cilium := self.get(CILIUM):
            self._pod_network.connect()
            if cilium["metadata"]["annotations"].get("addresses") == "nodeipam":
                self._give_addresses_of_nodes()
            else:
                self._give_addresses()

    def _write_credentials(self, authority):
        for part in ("crt", "key"):
            (self.folder / f"ca.{part}").write_bytes(base64.b64decode(authority[part]))
        signed = ("-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE", "-keyout", "admin.key", "-out", "admin.crt")
        run("openssl", "req", "-x509", *NEW_KEY, "-subj", "/O=system:masters/CN=tests", *signed, cwd=self.folder)
        self._session.cert = certificate, key = (str(self.folder / "admin.crt"), str(self.folder / "admin.key"))
        self._write_kubeconfig({"client-certificate": certificate, "client-key": key})

    def _give_addresses_of_nodes(self):
        """`test_kept_addresses.py` shows the same of the real Cilium."""
        nodes = self.get(f"/api/v1/nodes?labelSelector=!{EXCLUDED}")["items"]
        places = []
        for node in nodes:
            places += [{"ip": entry["address"]} for entry in node["status"]["addresses"] if entry["type"] == "InternalIP"]
        for service in balanced_services(self):
            if list(addresses_of(service)) != [place["ip"] for place in places]:
                path = "/api/v1/namespaces/{namespace}/services/{name}/status".format_map(service["metadata"])
                self.patch(path, {"status": {"loadBalancer": {"ingress": places}}})

    def _give_addresses(self):
        blocks = [block for pool in (self.get(POOLS) or {}).get("items", ()) for block in pool["spec"]["blocks"]]
        pool = [str(ip_address(number)) for block in blocks for number in range(int(ip_address(block["start"])), int(ip_address(block["stop"])) + 1)]
        services = balanced_services(self)
        given = {address for service in services for address in addresses_of(service)}
        waiting = (service for service in services if not addresses_of(service))
        for service, address in zip(waiting, (address for address in pool if address not in given), strict=False):
            self._announce(address)
            path = "/api/v1/namespaces/{namespace}/services/{name}/status".format_map(service["metadata"])
            self.patch(path, {"status": {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"}]}}})
        for address in given:
            self._announce(address)

    def _announce(self, address):
        """A local route answers ARP as Cilium does. Talos would put an address on a card into its certificates."""
        candidates = [(node, node.starts) for node in self.nodes if node.runs and any(node.cni_folder.glob("*.conflist"))]
        if candidates and self._announcers.get(address) not in candidates:
            ip(candidates[0][0].enter, f"route replace local {address} dev lo")
            ip([], f"neighbour flush to {address}")
            self._announcers[address] = candidates[0]
