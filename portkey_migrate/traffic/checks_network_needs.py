"""What an app needs of its network, and neither a relay nor Talos gives it. These checks warn, because only the operator knows whether it matters."""

from __future__ import annotations

from portkey_migrate.apps.network.route_addresses import readable
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.inventory import TCP, UDP
from portkey_migrate.core.model.results import FOR_THE_QUESTION, CheckResult, ok, skip, unknown, warn
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.addresses.pools import ipv4_network

_REAL_CASE = "test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users"
_CONNECTIONS = "facts/kubernetes#connections-between-clusters"
#: Words in the images of the programs that enforce NetworkPolicies.
_ENFORCERS = ("cilium", "calico", "kube-router", "kube-network-policies", "antrea", "kube-ovn", "weave-npc")


@check(blocks=False, real_case=_REAL_CASE, reads=("source",), sources=_CONNECTIONS)
def app_needs_no_udp_relay(context: Context) -> CheckResult:
    """No UDP has to pass from one cluster to the other. A relay carries only TCP."""
    inventory = inventory_of(context)
    if inventory.strategy != ROLLING:
        return skip("the clusters never run together", cluster="source")
    needs, fixes = inventory.network_needs, []
    ports = [port for port in inventory.open_ports if port.protocol != TCP and not port.moves]
    places = [f"{port.addresses[0]}:{port.port}" if port.addresses else f"node port {port.node_port}" for port in ports]
    places += [f"{host.kind.partition('.')[0]} {host.ingress}" for host in inventory.hosts if host.protocol == UDP]
    outside = [f"after the switchover, K3s no longer answers UDP at {listed(list(dict.fromkeys(places)))}"] if places else []
    if outside:
        fixes.append("at the switchover, give these clients an address of Talos. Only an address of MetalLB or Cilium moves with an app")
    inside = [f"Pods of the other cluster cannot reach the UDP ports of {listed(needs.udp_services)}"] if needs.udp_services else []
    inside += [f"the app reaches the UDP ports of {listed(needs.udp_calls)} only if both run on one cluster"] if needs.udp_calls else []
    if inside:
        fixes.append("if Pods call each other by UDP, make them one app in phases/apps.yaml, or let them use TCP or the address of a load balancer")
    values = {"value": len(outside) + len(inside), "threshold": 0, "cluster": "source"}
    if not fixes:
        return ok("the app uses no UDP between the clusters", **values)
    note = {FOR_THE_QUESTION: f"A{outside[0][1:]}."} if outside else {}
    return warn("; ".join([*outside, *inside]), fixes, **values, **note)


@check(blocks=False, real_case=_REAL_CASE, needs_target=False, sources=_CONNECTIONS)
def app_needs_no_peer_address(context: Context) -> CheckResult:
    """Nothing shows that the app reads the address of its TCP peer, which is that of an entrance behind a relay, and in another network on Talos."""
    inventory, sentences, fixes = inventory_of(context), [], []
    local = dict.fromkeys(f"{port.namespace}/{port.service}" for port in inventory.open_ports if port.is_local and not port.moves)
    if local and inventory.strategy == ROLLING:
        sentences.append(f"{listed(list(local))} has externalTrafficPolicy Local, but clients that use K3s arrive with the address of a Pod of Talos")
        fixes.append("if the app admits or bans clients by their address, give them an address of Talos at the switchover")
    nodes = context.list("target", "Node") if inventory.network_needs.pod_networks and context.has_target else ()
    of_target = [network for node in nodes if (network := ipv4_network(str(value_at(node, "spec.podCIDR"))))]
    named = [network for text in inventory.network_needs.pod_networks if (network := ipv4_network(text))]
    if named and not (of_target and all(any(map(network.subnet_of, named)) for network in of_target)):
        new = f"Pods of Talos are in {listed([str(network) for network in of_target])}" if of_target else "Pods of Talos may be in another one"
        sentences.append(f"the settings of the app name {listed(inventory.network_needs.pod_networks)}, which includes Pods of K3s. {new}")
        fixes.append("if that is a list of trusted proxies or clients, add the Pod network of Talos before the move")
    values = {"value": len(sentences), "threshold": 0, "cluster": "both"}
    return warn("; ".join(sentences), fixes, **values) if sentences else ok("nothing shows that the app needs the address of its peer", **values)


@check(blocks=False, real_case=_REAL_CASE, needs_target=False, sources="facts/kubernetes#fixed-cluster-ips")
def app_needs_no_cluster_ip(context: Context) -> CheckResult:
    """The app names no cluster IP in its settings, and no Service of it has a fixed one, unless that Service has the same on Talos."""
    changing = [
        f"{address} (Service {service})"
        for address, service in inventory_of(context).network_needs.cluster_ips.items()
        if not context.has_target or value_at(context.get(Ref("target", "Service", *service.split("/"))).object, "spec.clusterIP") != address
    ]
    values = {"value": len(changing), "threshold": 0, "cluster": "both"}
    if changing:
        fix = "before the move, use the name of the Service in place of its address, and remove `clusterIP` from its manifest"
        return warn(f"the app names or fixes the cluster IP {listed(changing)}, which is another one on Talos", fix, **values)
    return ok("the app depends on no cluster IP", **values)


@check(blocks=False, real_case=_REAL_CASE, reads=("target", "source"), sources="facts/kubernetes#network-policies")
def target_enforces_policies(context: Context) -> CheckResult:
    """If the app has NetworkPolicies, or a planned app that gets a stand-in, a program that enforces them runs on Talos."""
    inventory = inventory_of(context)
    policies = [name.partition("/")[2] for name in (*inventory.owned, *inventory.shared) if name.startswith("NetworkPolicy/")]
    if inventory.has_relays and inventory.strategy == ROLLING:  # K3s admits the entrance, so only Talos can refuse its own callers
        copied = (ref for stand_in in context.stand_ins() if not stand_in.problem for ref in stand_in.objects)
        policies = list(dict.fromkeys([*policies, *(f"{ref.namespace}/{ref.name}" for ref in copied if ref.kind == "NetworkPolicy")]))
    if not policies:
        return ok("the app has no NetworkPolicy", value=0, threshold=0, cluster="target")
    daemon_sets = readable(context, "target", "DaemonSet")
    if daemon_sets is None:
        return unknown("`migrate` may not list the DaemonSets of Talos", "apply the roles that `migrate roles` prints", cluster="target")
    images = [str(container.get("image")) for found in daemon_sets for container in containers_of(pod_spec("DaemonSet", found))]
    if enforcer := next((word for word in _ENFORCERS if any(word in image for image in images)), ""):
        return ok(f"{enforcer} runs on Talos", value=0, threshold=0, cluster="target")
    fix = "install Cilium or Calico. From Talos 1.13, Flannel enforces policies with `kubeNetworkPoliciesEnabled`"
    what = f"no program on Talos is known to enforce NetworkPolicies, so {listed(policies)} would keep nobody out"
    return warn(what, fix, value=len(policies), threshold=0, cluster="target")
