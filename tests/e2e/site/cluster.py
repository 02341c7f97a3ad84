"""A cluster with one server whose programs the site starts itself: the real datastore, API server, controller manager and scheduler."""

import json
import secrets
from dataclasses import dataclass, replace

from tests.e2e import programs
from tests.e2e.site import cilium, platforms
from tests.e2e.site.cluster_api import ClusterApi
from tests.e2e.site.images import GO_SETTINGS
from tests.e2e.site.network import run
from tests.e2e.site.node import Node
from tests.e2e.site.pod_network import PodNetwork
from tests.e2e.site.waiting import Repeated, wait_for


@dataclass(frozen=True)
class Distribution:
    """What tells K3s and Talos apart in the Kubernetes API."""

    name: str
    os_name: str
    node_label: str
    pod_network: str
    service_network: str
    storage_folder: str  # of local-path, on the node
    storage_namespace: str
    volume_type: str
    pod_security: str
    version_flags: tuple[str, ...] = ()

    @property
    def dns_address(self):
        return self.service_network.removesuffix("0") + "10"


K3S = Distribution(
    name="k3s",
    os_name="Debian GNU/Linux 12 (bookworm)",
    node_label="node.kubernetes.io/instance-type=k3s",
    pod_network="10.42.0.0",
    service_network="10.43.0.0",
    storage_folder="/var/lib/rancher/k3s/storage",
    storage_namespace="kube-system",
    volume_type="local",
    pod_security="privileged",
    version_flags=(f"--version=v{programs.KUBERNETES}+k3s1",),
)
TALOS = Distribution(
    name="talos",
    os_name="Talos (v1.12.6)",
    node_label="extensions.talos.dev/schematic=none",
    pod_network=K3S.pod_network,  # as `migrate init` proposes
    service_network=K3S.service_network,
    storage_folder="/var/mnt/local-path-provisioner",
    storage_namespace="local-path-storage",
    volume_type="hostPath",
    pod_security="baseline",
)
TALOS_WITH_ITS_OWN_NETWORKS = replace(TALOS, pod_network="10.244.0.0", service_network="10.96.0.0")
COMPONENTS = ("coredns", "traefik", "local-path")
SERVERS = ("etcd", "kine", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
SQLITE_OPTIONS = "_journal_mode=WAL&_busy_timeout=30000&_synchronous=OFF&_txlock=immediate"
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30")


class Cluster(ClusterApi):
    """The cluster whose server is a machine. Its database and its volumes are in the machine's /var, so they outlast `stop`."""

    def __init__(self, machine, distribution, components=COMPONENTS, network="kube-proxy"):
        super().__init__(machine.name, machine.address, machine.folder / distribution.name)
        self.machine, self.distribution, self._components = machine, distribution, components
        self.network, self.has_cilium = network, network == "cilium"
        self.timezone = "Etc/UTC"  # of its servers and nodes, from their next start
        self._token = secrets.token_hex(16)
        self._session.headers["Authorization"] = f"Bearer {self._token}"
        self._controllers = []
        self._write_credentials()
        self._own_node = self.add_node(machine)

    def add_node(self, machine):
        """A node on a machine, which joins when it is started."""
        self.nodes.append(Node(self, machine))
        return self.nodes[-1]

    def _write_credentials(self):
        def openssl(*arguments):
            run("openssl", *arguments, cwd=self.folder)

        openssl(
            "req",
            "-x509",
            *NEW_KEY,
            "-subj",
            f"/CN={self.distribution.name}",
            "-addext",
            "keyUsage=keyCertSign",
            "-keyout",
            "ca.key",
            "-out",
            "ca.crt",
        )
        addresses = ("127.0.0.1", self.machine.address, self.distribution.service_network.removesuffix("0") + "1")
        names = f"subjectAltName={''.join(f'IP:{address},' for address in addresses)}DNS:localhost,DNS:kubernetes.default.svc"
        signed = ("-CA", "ca.crt", "-CAkey", "ca.key", "-addext", names, "-addext", "basicConstraints=CA:FALSE")
        openssl("req", "-x509", *NEW_KEY, "-subj", "/CN=kube-apiserver", *signed, "-keyout", "server.key", "-out", "server.crt")
        openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", "accounts.key")
        (self.folder / "tokens.csv").write_text(f"{self._token},admin,admin,system:masters\n")
        self._write_kubeconfig({"token": self._token})

    def _write_admission(self):
        security = {
            "apiVersion": "pod-security.admission.config.k8s.io/v1",
            "kind": "PodSecurityConfiguration",
            "defaults": {"enforce": self.distribution.pod_security},
            "exemptions": {"namespaces": ["kube-system"]},
        }
        admission = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration"}
        file = self.folder / "admission.json"
        file.write_text(json.dumps({**admission, "plugins": [{"name": "PodSecurity", "configuration": security}]}))
        return file

    def _start_server(self, name, *flags, **options):
        arguments = [f"--{option.replace('_', '-')}={value}" for option, value in options.items()]
        self.machine.start(name, [programs.find(name), *flags, *arguments], {**GO_SETTINGS, "TZ": self.timezone})

    def _start_datastore(self):
        """K3s with one server keeps its objects in SQLite, behind kine."""
        if self.distribution == K3S:
            database = self.machine.var / "lib/rancher/k3s/server/db/state.db"
            database.parent.mkdir(parents=True, exist_ok=True)
            self._start_server("kine", endpoint=f"sqlite://{database}?{SQLITE_OPTIONS}", listen_address="127.0.0.1:2379", metrics_bind_address=0)
        else:
            self._start_server("etcd", "--unsafe-no-fsync", data_dir=self.machine.var / "lib/etcd", log_level="warn")

    def _start_api_server(self, *flags):
        folder, distribution = self.folder, self.distribution
        self._start_server(
            "kube-apiserver",
            *distribution.version_flags,
            *flags,
            admission_control_config_file=self._write_admission(),
            advertise_address=self.machine.address,
            allow_privileged="true",
            authorization_mode="Node,RBAC",
            client_ca_file=folder / "ca.crt",
            enable_aggregator_routing=str(self.has_cilium).lower(),  # Cilium serves cluster IPs only in the control group of the node
            enable_priority_and_fairness="false",
            etcd_servers="http://127.0.0.1:2379",
            kubelet_client_certificate=folder / "server.crt",
            kubelet_client_key=folder / "server.key",
            kubelet_preferred_address_types="InternalIP",
            service_account_issuer="https://kubernetes.default.svc.cluster.local",
            service_account_key_file=folder / "accounts.key",
            service_account_signing_key_file=folder / "accounts.key",
            service_cluster_ip_range=f"{distribution.service_network}/16",
            tls_cert_file=folder / "server.crt",
            tls_private_key_file=folder / "server.key",
            token_auth_file=folder / "tokens.csv",
        )

    def restart_api_server(self, *flags):
        """The flags last until its next start."""
        self.machine.stop("kube-apiserver")
        self._start_api_server(*flags)
        wait_for(f"the API server on {self.machine.name}", lambda: self.request("GET", "/readyz").ok)

    def start(self):
        """Starts the server with its components, or starts it again, and waits until it is ready."""
        self._start_datastore()
        self._start_api_server()
        wait_for(f"the API server on {self.machine.name}", lambda: self.request("GET", "/readyz").ok)
        shared = {"kubeconfig": self.kubeconfig, "leader_elect": "false", "secure_port": 0}
        keys = {"service_account_private_key_file": self.folder / "accounts.key", "root_ca_file": self.folder / "ca.crt"}
        pods = f"{self.distribution.pod_network}/16"
        self._start_server("kube-controller-manager", "--allocate-node-cidrs", cluster_cidr=pods, **shared, **keys)
        self._start_server("kube-scheduler", **shared)
        self._own_node.start()
        self._controllers = [Repeated(lambda: platforms.assign_load_balancers(self), 1)]
        if self.has_cilium:
            cilium.install(self)
        else:
            self._controllers.append(Repeated(PodNetwork(self, pods).connect, 2))
        platforms.install(self, self._components)
        wait_for(f"the node {self.machine.name}", lambda: self.get("/api/v1/nodes")["items"])
        role = {"node-role.kubernetes.io/control-plane": "true" if self.distribution == K3S else ""}
        self.patch(f"/api/v1/nodes/{self.machine.name}", {"metadata": {"labels": role}})
        # Cilium compiles its programs at each start, which takes minutes on a busy computer.
        self.wait_for_workloads("kube-system", self.distribution.storage_namespace, seconds=900)

    def stop(self):
        """Ends the control plane, the server's node and its Pods at once, as a power cut would."""
        for controller in self._controllers:
            controller.stop()
        self._own_node.stop()
        for name in reversed(SERVERS):
            self.machine.stop(name)
        self._session.close()

    @property
    def runs(self):
        return self.machine.runs("kube-apiserver")
