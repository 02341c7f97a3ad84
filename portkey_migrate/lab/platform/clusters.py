"""A cluster that does not exist until its first control plane is bootstrapped, and its Nodes.

Until then its address refuses connections. Afterwards it has its base objects and the controllers of Kubernetes itself, and nothing else: no
network, no custom resources, no ingress.

Reproduces facts/talos#bootstrap-once, facts/talos#pod-security and facts/talos#without-a-network-plugin.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.lab.api.rights import ADMINISTRATOR
from portkey_migrate.lab.controllers.attachments import Attachments, VolumeReports
from portkey_migrate.lab.controllers.binder import Binder
from portkey_migrate.lab.controllers.budgets import DisruptionBudgets, Quotas
from portkey_migrate.lab.controllers.controller import is_active
from portkey_migrate.lab.controllers.deletion import GarbageCollector, Namespaces, Protection
from portkey_migrate.lab.controllers.ingress import EndpointSlices
from portkey_migrate.lab.controllers.jobs import CronJobs, Jobs
from portkey_migrate.lab.controllers.kubelet import Kubelets
from portkey_migrate.lab.controllers.nodes import NAMESPACE as LEASES
from portkey_migrate.lab.controllers.nodes import NodeLifecycle
from portkey_migrate.lab.controllers.workloads import DaemonSets, Deployments, ReplicaSets, StatefulSets
from portkey_migrate.lab.initial_objects import make, token
from portkey_migrate.lab.machines.nodes import new_node, start_kubelet
from portkey_migrate.lab.network.connections import RelayWatcher
from portkey_migrate.lab.network.public_dns import ExternalDns
from portkey_migrate.lab.network.users import UserObserver
from portkey_migrate.lab.objects.store import Writer, timestamp
from portkey_migrate.lab.platform.components import Components
from portkey_migrate.lab.platform.controllers import Definitions, NodeNetwork, Programs
from portkey_migrate.lab.programs.containers import Containers
from portkey_migrate.lab.world import Simulation

#: The controllers of Kubernetes itself.
KUBERNETES = (
    Namespaces, GarbageCollector, Protection, Deployments, ReplicaSets, StatefulSets, DaemonSets, CronJobs, Jobs, DisruptionBudgets, Quotas, Binder,
    Attachments, Kubelets, VolumeReports, EndpointSlices, NodeLifecycle,
)  # fmt: skip
_NETWORK_MISSING = (
    "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: "
    "cni plugin not initialized"
)
KUBELET = Writer("kubelet")


def is_later(cluster_facts: Mapping[str, Any]) -> bool:
    """Whether the cluster does not exist at first. In the world's file: `starts: bootstrap`."""
    return bool(cluster_facts.get("starts") == "bootstrap")


def prepare(world: Simulation, cluster: str, version: str) -> None:
    """Adds an empty cluster, which nobody can reach."""
    world.store.add_cluster(cluster)
    world.store.needs_definitions.add(cluster)
    world.store.pod_security[cluster] = "baseline"
    world.releases[cluster] = version


def create(world: Simulation, cluster: str, authority: str) -> None:
    """The API server runs for the first time. `authority`: its CA, as a kubeconfig contains it."""
    world.environment.authorities[cluster] = authority
    world.tokens[cluster] = {token(world, cluster): ADMINISTRATOR}
    for name in ("default", "kube-system", "kube-public", LEASES):
        make(world, cluster, {"kind": "Namespace", "metadata": {"name": name}}, Writer("kube-apiserver"))
    for kind in (*KUBERNETES, ExternalDns, UserObserver, Definitions, NodeNetwork, Components, Programs, Containers, RelayWatcher):
        world.add(kind(cluster))


def register_node(world: Simulation, cluster: str, name: str, facts: Mapping[str, Any], system: str, taints: list[dict[str, str]]) -> None:
    """A kubelet reaches the API server. A Node that exists, for example after a reboot, is used again. `facts`: as for `nodes.register`."""
    start_kubelet(world, cluster, name)
    if is_active(world.store.get(cluster, "Node", "", name)):
        return
    node = new_node(world, cluster, name, facts, {}, system)
    condition = {"type": "Ready", "status": "False", "reason": "KubeletNotReady", "message": _NETWORK_MISSING}
    status = {**node["status"], "conditions": [{**condition, "lastTransitionTime": timestamp(world.now)}], "images": []}
    make(world, cluster, {**node, "spec": {"taints": taints} if taints else {}, "status": status}, KUBELET)
    if world.store.get(cluster, "Lease", LEASES, name) is None:
        lease_spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": ""}
        lease = make(world, cluster, {"kind": "Lease", "metadata": {"name": name, "namespace": LEASES}, "spec": lease_spec}, KUBELET)
        world.leases.nodes[lease["metadata"]["uid"]] = (cluster, name)


def mirror_api_server(world: Simulation, cluster: str, node: str, annotations: Mapping[str, str]) -> None:
    """A kubelet reports the static Pod of its API server."""
    name, annotations = f"kube-apiserver-{node}", {"kubernetes.io/config.mirror": node, **annotations}
    if world.store.get(cluster, "Pod", "kube-system", name) is None:
        spec = {"nodeName": node, "containers": [{"name": "kube-apiserver", "image": "registry.k8s.io/kube-apiserver"}]}
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        make(world, cluster, {"kind": "Pod", "metadata": {"name": name, "namespace": "kube-system"}, "spec": spec, "status": status}, KUBELET)
    world.store.patch(cluster, "Pod", "kube-system", name, {"metadata": {"annotations": annotations}}, KUBELET)


def open_addresses(world: Simulation, cluster: str, addresses: Iterable[str]) -> None:
    """The hosts at which the cluster's API server answers from now on. All others refuse connections. Without any, its controllers stand still."""
    addresses = list(addresses)
    if not addresses:
        world.silent_clusters.add(cluster)
    elif cluster in world.silent_clusters:
        world.end_silence(cluster)
    for host in [host for host, name in world.hosts.items() if name == cluster]:
        del world.hosts[host]
    world.hosts.update(dict.fromkeys(addresses, cluster))
