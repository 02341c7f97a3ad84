"""Services of an app that clients reach at a node port or at an address of the local network, such as MQTT or DNS."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import groupby

from portkey_migrate.apps.copies.node_ports import node_ports_in_use, place_of
from portkey_migrate.apps.patch_commands import patch_command
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.load_balancer_classes import CLASS, private_class
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.workloads import is_selected, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model import CLUSTERS, OpenPort, value_at
from portkey_migrate.core.model.inventory import TCP
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, unknown, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.route_addresses import published_addresses, readable
from portkey_migrate.inspection.platform.provided import pending, task_for_pool
from portkey_migrate.traffic.addresses import pools

Obstacle = tuple[str, str | Fix]  # why an address cannot move, and the remedy
_POD_ON_EACH_NODE = "set `externalTrafficPolicy: Cluster` on K3s, or run its Pods as a DaemonSet"
ONE_ADDRESS = "facts/platform-components#one-address-on-two-clusters"
#: Seconds. The API server clears the status of a Service at once, and the node that announces the address follows without a report.
_WITHDRAWAL = 1.0
_L2_POLICY = "CiliumL2AnnouncementPolicy.cilium.io"
_BGP = "CiliumBGPClusterConfig.cilium.io"
_REAL_CASE = "test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users"


@check(blocks=False, scenario="service-with-address", sources="facts/kubernetes#connections-between-clusters")
def clients_know_the_address(context: Context) -> CheckResult:
    """No client reaches the app at an IP address that is lost when K3s is decommissioned: a node's, or one that cannot move with the app."""
    inventory, staying = inventory_of(context), []
    for name, [*ports] in groupby((port for port in inventory.open_ports if not port.moves), _name):
        if ports[0].addresses:
            new = published_addresses(context.get(ports[0].service_ref("target")).object)
            controller = private_class(context.get(ports[0].service_ref("source")).object)
            missing = f"no IP address from {controller} yet" if controller else "no IP address yet"
            staying.append(f"{name} has {listed(ports[0].addresses)} on K3s, and {listed(new) if new else missing} on Talos")
        elif numbers := [str(port.node_port) for port in ports if port.node_port]:
            staying.append(f"{name} has node port {listed(list(dict.fromkeys(numbers)))} on all nodes, including the K3s nodes")
    if external := _external_ips(context):
        staying.append(f"the external IP {listed(external)} is lost when K3s is decommissioned")
    values: Marks = {"value": len(staying), "threshold": 0, "cluster": "both"}
    if not staying:
        return ok("no IP address of the app was found that stays on K3s", **values)
    carried = sorted({port.protocol for port in inventory.open_ports if not port.moves and (port.protocol == TCP or port.is_forwarded)})
    until = f". K3s forwards {' and '.join(carried)} clients to Talos until it is decommissioned or you run `migrate finish`" if carried else ""
    return warn("; ".join(staying) + until, "before decommissioning K3s, point the clients and your port forwarding to a Talos IP address", **values)


@check(real_case=_REAL_CASE, sources="facts/kubernetes#connections-between-clusters")
def node_ports_are_free(context: Context) -> CheckResult:
    """No other Service on Talos has a node port of the app, and an installed app has the same ones there. For a load balancer it only warns.

    Clients rarely use the node port of a load balancer.
    """
    inventory = inventory_of(context)
    ports = [port for port in inventory.open_ports if port.node_port and not (inventory.installed and port.addresses)]
    in_use = node_ports_in_use(context) if ports else {}
    taken = [port for port in ports if in_use.get(port.node_port, _name(port)) != _name(port)]
    values: Marks = {"value": len(taken), "threshold": 0, "cluster": "target"}
    if not taken and inventory.installed and (other := next((found for port in ports for found in other_node_port(port, context)), None)):
        return other
    if not taken:
        return ok("the node ports of the app are free on Talos" if ports else "the app has no node port", **values)
    what = "; ".join(dict.fromkeys(f"node port {port.node_port} of {_name(port)} belongs to {in_use[port.node_port]} on Talos" for port in taken))
    fix = "give one of the two Services another `nodePort`"
    return warn(what, fix, **values) if all(port.addresses for port in taken) else block(what, fix, **values)


def other_node_port(port: OpenPort, context: Context) -> Iterator[CheckResult]:
    """A chart that names no node port gets a random one in each cluster."""
    service = port.service_ref("target")
    for index, on_talos in enumerate(value_at(context.get(service).object, "spec.ports") or () if port.node_port else ()):
        if place_of(on_talos) == (port.protocol, port.port) and on_talos.get("nodePort") not in (None, port.node_port):
            what = f"Service {_name(port)} has node port {port.node_port} on K3s, and {on_talos['nodePort']} on Talos"
            command = patch_command(context, service, op="replace", path=f"/spec/ports/{index}/nodePort", value=port.node_port)
            holder = node_ports_in_use(context).get(port.node_port)
            first = [f"give {holder} another `nodePort`"] if holder else []
            yield block(what, [*first, Fix("give it the number that its clients know:"), *command], value=1, threshold=0, cluster="target")


@check(real_case=_REAL_CASE, sources=ONE_ADDRESS)
def addresses_can_move(context: Context) -> CheckResult:
    """Talos can announce each IP address that moves with the app, and no other Service can get it. It announces no external IP or private Service."""
    if opened := _opened_on_talos(context):
        what = f"Service {listed(opened)} lacks its `loadBalancerClass` on Talos, so your whole network can reach it there"
        fix = Fix("let the next move create it again", back_to_planned(context.subject))
        return block(what, fix, value=len(opened), threshold=0, cluster="both")
    ports = [port for port in inventory_of(context).open_ports if port.moves]
    nothing_moves = ok("no IP address moves with the app", value=0, threshold=0, cluster="both")
    result = judge_move(context, ports, _of_the_app(context, ports)) if ports else nothing_moves
    return _with_external_addresses(context, result) if result.passes else result


def _opened_on_talos(context: Context) -> list[str]:
    """The private Services whose copies have no class. Whoever has removed it, the class of a Service cannot be set again."""
    inventory = inventory_of(context)
    opened = []
    for name, port in {_name(port): port for port in inventory.open_ports if not port.moves and not inventory.installed}.items():
        if private_class(context.get(port.service_ref("source")).object):
            copy = context.get(port.service_ref("target")).object
            if value_at(copy, "spec.type") == "LoadBalancer" and not value_at(copy, CLASS):
                opened.append(name)
    return opened


def _external_ips(context: Context) -> list[str]:
    """Those of the app on K3s, each with its Service."""
    inventory = inventory_of(context)
    found = []
    for namespace in inventory.namespaces:
        for service in context.list("source", "Service", namespace):
            if f"Service/{name_of(service)}" in (*inventory.owned, *inventory.shared):
                found += [f"{address} (Service {name_of(service)})" for address in pools.external_ips(service)]
    return found


def _with_external_addresses(context: Context, result: CheckResult) -> CheckResult:
    """A copy of a Service has no `externalIPs`. GitOps gives it those of Git during the move, and Helm at the next upgrade."""
    inventory = inventory_of(context)
    addresses = _external_ips(context)
    policies = readable(context, "target", _L2_POLICY) if addresses else ()
    if policies is None:
        return unknown(f"`migrate` may not list {_L2_POLICY} on Talos", "apply the roles that `migrate roles` prints", cluster="target")
    if not any(value_at(policy, "spec.externalIPs") for policy in policies):
        return result
    what = f"Cilium on Talos may announce the external IP {listed(addresses)}, and so take it from the machine that has it"
    fix = "remove `externalIPs` from the manifest of the Service, or `externalIPs: true` from the CiliumL2AnnouncementPolicy of Talos"
    if inventory.deployed_by or (inventory.applications and context.uses("target", ARGOCD)):
        return block(what, fix, value=len(addresses), threshold=0, cluster="both")
    return worst_of([report(context, "external-ips", [], f"after your next apply, {what}", fix, cluster="both"), result], result)


def judge_move(context: Context, ports: Sequence[OpenPort], own_obstacles: Iterable[Obstacle]) -> CheckResult:
    """Whether the addresses of these ports can move, for an app and for the ingress."""
    if not pools.pools_of(context, "target") and (unread := pools.unread_pool_kinds(context, "target")):
        return unknown(f"`migrate` may not list {listed(unread)} on Talos", "apply the roles that `migrate roles` prints", cluster="target")
    if not pools.pools_of(context, "target") and (task := task_for_pool(context.tasks_ahead)):
        return pending(task, "Talos has no MetalLB or Cilium address pool")
    addresses = list(dict.fromkeys(port.addresses[0] for port in ports))
    obstacles = dict([*own_obstacles, *(obstacle for address in addresses for obstacle in _of_the_clusters(context, address))])
    values: Marks = {"value": len(obstacles), "threshold": 0, "cluster": "both"}
    if obstacles:
        return block("; ".join(obstacles), dict.fromkeys(obstacles.values()), **values)
    note = f"While {listed(addresses)} moves or is rolled back, it does not answer for a few seconds, and open connections to it are lost."
    can_move = ok(f"{listed(addresses)} can move to Talos", **values).having(for_the_question=note)
    return worst_of([*dropped_by_cilium(context, ports), can_move], can_move)


def dropped_by_cilium(context: Context, ports: Iterable[OpenPort]) -> Iterator[CheckResult]:
    """For a Talos with Cilium that has or will have several nodes. One that `migrate` creates gets Cilium, with L2 announcements."""
    local = [port for port in ports if port.is_local and port.moves]
    if not local or pools.product_of(context, "target") == pools.METALLB:
        return
    joined = context.list("target", "Node") if context.has_target else ()
    nodes = {*(node["metadata"]["name"] for node in joined), *context.plan.nodes}
    has_only_bgp = context.has_target and readable(context, "target", _BGP) and not readable(context, "target", _L2_POLICY)
    services = list(dict.fromkeys(_name(port) for port in local if not _is_on_each_node(context, port)))
    if services and len(nodes) > 1 and not has_only_bgp:
        what = f"Service {listed(services)} has externalTrafficPolicy Local"
        risk = "Cilium's L2 announcement can choose a node without its Pod, which drops all packets"
        yield report(context, "local-traffic", services, f"{what}. {risk}", _POD_ON_EACH_NODE, cluster="both")


def _is_on_each_node(context: Context, port: OpenPort) -> bool:
    """Whether the Service selects a DaemonSet that asks for no particular nodes."""
    service = context.get(port.service_ref("source")).object or {}
    daemon_sets = (found for found in context.list("source", "DaemonSet", port.namespace) if is_selected("DaemonSet", found, service))
    specs = (pod_spec("DaemonSet", found) for found in daemon_sets)
    return any({*(spec.get("nodeSelector") or ())} <= {"kubernetes.io/os"} and not value_at(spec, "affinity.nodeAffinity") for spec in specs)


def _of_the_app(context: Context, ports: Sequence[OpenPort]) -> Iterator[Obstacle]:
    for port in {_name(port): port for port in ports}.values():
        address, service = port.addresses[0], context.get(port.service_ref("source")).object or {}
        if address not in published_addresses(service):
            yield f"{_name(port)} does not have {address} on K3s any more", Fix(to_copy=back_to_planned(context.subject))
        if (product := pools.product_of(context, "target")) and pools.annotations_named(service, product.names_pool):
            fix = f"in its manifest, replace the annotation address-pool with metallb.io/loadBalancerIPs: {address}"
            yield f"{_name(port)} asks for a pool by its name, and {address} is in a pool of its own on Talos", fix


def _of_the_clusters(context: Context, address: str) -> Iterator[Obstacle]:
    for holder in pools.holders_of(context, "target", address):
        yield f"{holder} already has {address} on Talos", "give that Service another IP address"
    for pool in (pool for pool in pools.pools_of(context, "target") if pool.contains(address) and pool.name != pools.pool_name(address)):
        fix = "take the IP addresses that K3s uses out of the pools on Talos. The move adds a pool for each one"
        yield f"the pool {pool.name} on Talos contains {address}, which K3s uses", fix
    if (product := pools.product_of(context, "target")) is None:
        yield "Talos has no MetalLB or Cilium address pool", "create one with IP addresses that K3s does not use"
    elif product.advertisement_kinds and not pools.advertisements_of(context):
        yield f"{product.name} on Talos announces no IP address", "create an L2Advertisement or a BGPAdvertisement on Talos"
    for service in context.list("source", "Service"):  # a released address returns to its pool
        is_waiting = value_at(service, "spec.type") == "LoadBalancer" and not value_at(service, "status.loadBalancer.ingress")
        if is_waiting and not private_class(service) and all(value_at(service, request) in (None, "", address) for request in pools.REQUESTS):
            yield f"{name_of(service)} waits for an IP address on K3s, and would get {address}", "let it ask for another IP address, or delete it"


@check(real_case="test_addresses.py::test_addresses_of_an_app_and_of_the_ingress_move_and_return", when="moving", timeout=15.0, sources=ONE_ADDRESS)
def address_is_free(context: Context) -> CheckResult:
    """Before one cluster takes an IP address of the app, no Service of the other cluster has it, and the app's Services there do not ask for it."""
    taking, ports = context.changing, [port for port in inventory_of(context).open_ports if port.moves]
    address = next((port.addresses[0] for port in ports if taking is not None and port.service_ref(taking.system) == taking), "")
    if taking is None or not address:
        return unknown("no IP address of the app is moving", cluster="both")
    side = "source" if taking.system == "target" else "target"
    return has_released(context, side, address, {_name(port) for port in ports if address in port.addresses})


def has_released(context: Context, side: str, address: str, own: Collection[str]) -> CheckResult:
    """`own`: `namespace/name` of the Services that ask for the address while they have the type LoadBalancer."""
    cluster = CLUSTERS[side]
    if getattr(context.systems.get(side), "has_ended", side not in context.systems):
        return ok(f"{cluster} is off", cluster=side)
    asking = [name_of(found) for found in context.list(side, "Service") if name_of(found) in own and value_at(found, "spec.type") == "LoadBalancer"]
    if holders := list(dict.fromkeys([*pools.holders_of(context, side, address), *asking])):
        waiting = not_yet(f"{listed(holders)} still has {address} on {cluster}", waits_for=f"{cluster} to release the IP address", cluster=side)
        return waiting.changed(fix=f"on {cluster}, give {listed(holders)} another IP address or another type, then repeat the command")
    if context.seconds_since(f"{address} free on {CLUSTERS[side]}") < _WITHDRAWAL:
        return not_yet(f"{cluster} has just released {address}", waits_for=f"the nodes of {cluster} to stop announcing it", cluster=side)
    return ok(f"{cluster} has released {address}", cluster=side)


def _name(port: OpenPort) -> str:
    return f"{port.namespace}/{port.service}"
