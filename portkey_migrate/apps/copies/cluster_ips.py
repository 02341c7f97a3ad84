"""The cluster IP that a Service has on Talos: that of K3s, if it is free there (facts/kubernetes#fixed-cluster-ips)."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Fields, Ref, value_at
from portkey_migrate.inspection.network.cluster_networks import services_of

_CLUSTER_IP = "spec.clusterIP"


def is_free_on_talos(address: str, context: Context) -> bool:
    """Whether a new Service of Talos can get an address."""
    network = services_of(context, "target")
    taken = {value_at(service, _CLUSTER_IP) for service in context.list("target", "Service")} if context.has_target else set()
    return network is not None and address not in taken and any(single.subnet_of(network) for single in networks_in(address))


def with_cluster_ip(service: Ref, content: Fields, context: Context) -> Fields:
    """The content of a copy with its cluster IP. That of an existing Service cannot be changed."""
    if not context.has_target or f"{service.namespace}/{service.name}" in map(name_of, context.list("target", "Service")):
        return content
    address = str(value_at(context.get(Ref("source", "Service", service.namespace, service.name)).object, _CLUSTER_IP))
    return {**content, _CLUSTER_IP: address} if is_free_on_talos(address, context) else content


def fix_for_cluster_ip(refusal: SendRefused) -> str:
    """The remedy if Talos refuses an address that seemed to be free."""
    if "provided IP is already allocated" in refusal.message:
        return "another Service on Talos has just taken this IP address. Repeat the command"
    if "failed to allocate IP" in refusal.message:
        return "set the Service CIDR of Talos as `services` under `target` in phases/migration.yaml, and repeat the command"
    return ""
