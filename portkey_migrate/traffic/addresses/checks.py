"""Services of an app that clients reach at a node port or at an address of the local network, such as MQTT or DNS."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.network.route_addresses import published_addresses
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.model import OpenPort, Ref, value_at
from portkey_migrate.core.model.results import FOR_THE_QUESTION, CheckResult, block, not_yet, ok, unknown, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.addresses import pools

_ONE_ADDRESS = "facts/platform-components#one-address-on-two-clusters"
#: Seconds. The API server clears the status of a Service at once, and the node that announces the address follows without a report.
_WITHDRAWAL = 1.0
_REAL_CASE = "test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users"


@check(blocks=False, scenario="service-with-address", sources="facts/kubernetes#connections-between-clusters")
def clients_know_the_address(context: Context) -> CheckResult:
    """No client reaches the app at an address that ends with K3s: that of a node, or one that cannot move with the app."""
    inventory, staying = inventory_of(context), []
    for (namespace, name), ports in _by_service([port for port in inventory.open_ports if not port.moves]).items():
        if ports[0].addresses:
            new = published_addresses(context.get(Ref("target", "Service", namespace, name)).object)
            staying.append(f"{namespace}/{name} has {listed(ports[0].addresses)} on K3s, and {listed(new) if new else 'no address yet'} on Talos")
        elif numbers := [str(port.node_port) for port in ports if port.node_port]:
            staying.append(f"{namespace}/{name} has node port {listed(list(dict.fromkeys(numbers)))} on all nodes, also on those of K3s")
    sentences = [f"{'; '.join(staying)}. K3s leads TCP clients to Talos until it ends"] if staying else []
    fixes = ["before K3s ends, give the clients and your port forwarding an address of Talos"] if staying else []
    if on_nodes := list(_on_ports_of_nodes(context)):
        sentences.append(f"{listed(on_nodes)} uses hostNetwork or a hostPort. After the switchover, only a node of Talos answers there")
        fixes.append("in the downtime, give its clients the address of the Talos node that runs it")
    values = {"value": len(staying) + len(on_nodes), "threshold": 0, "cluster": "both"}
    return warn(". ".join(sentences), fixes, **values) if sentences else ok("no address of the app ends with K3s", **values)


def _on_ports_of_nodes(context: Context) -> Iterator[str]:
    for member in inventory_of(context).members:
        workloads = (found for found in context.list("source", member.kind, member.namespace) if found["metadata"]["name"] == member.name)
        spec = pod_spec(member.kind, next(workloads, None))
        if spec.get("hostNetwork") or any(port.get("hostPort") for container in containers_of(spec) for port in container.get("ports") or []):
            yield f"{member.kind} {member.name}"


@check(real_case=_REAL_CASE, sources="facts/kubernetes#connections-between-clusters")
def node_ports_are_free(context: Context) -> CheckResult:
    """No other Service of Talos has a node port of the app. That of a load balancer, which clients rarely use, is only a warning."""
    inventory = inventory_of(context)
    ports = [port for port in inventory.open_ports if port.node_port and not inventory.installed]
    in_use = pools.node_ports_in_use(context) if ports else {}
    taken = [port for port in ports if in_use.get(port.node_port, _name(port)) != _name(port)]
    values = {"value": len(taken), "threshold": 0, "cluster": "target"}
    if not taken:
        return ok("the node ports of the app are free on Talos" if ports else "the app has no node port", **values)
    what = "; ".join(dict.fromkeys(f"node port {port.node_port} of {_name(port)} belongs to {in_use[port.node_port]} on Talos" for port in taken))
    fix = "give one of the two Services another `nodePort`"
    return warn(what, fix, **values) if all(port.addresses for port in taken) else block(what, fix, **values)


@check(real_case=_REAL_CASE, sources=_ONE_ADDRESS)
def addresses_can_move(context: Context) -> CheckResult:
    """Talos can announce each address that moves with the app, and neither cluster can give it to another Service."""
    services = _by_service([port for port in inventory_of(context).open_ports if port.moves])
    if not services:
        return ok("no address moves with the app", value=0, threshold=0, cluster="both")
    if not pools.pools_of(context, "target") and (unread := pools.unread_pool_kinds(context, "target")):
        return unknown(f"`migrate` may not list {listed(unread)} on Talos", "apply the roles that `migrate roles` prints", cluster="target")
    addresses = list(dict.fromkeys(ports[0].addresses[0] for ports in services.values()))
    obstacles = dict(
        [*(obstacle for ports in services.values() for obstacle in _obstacles(context, ports[0])), *_waiting_on_source(context, addresses)]
    )
    values = {"value": len(obstacles), "threshold": 0, "cluster": "both"}
    if obstacles:
        return block("; ".join(obstacles), dict.fromkeys(obstacles.values()), **values)
    note = f"While {listed(addresses)} moves, also in a rollback, it does not answer for some seconds, and open connections to it end."
    return ok(f"{listed(addresses)} can move to Talos", **values, **{FOR_THE_QUESTION: note})


def _obstacles(context: Context, port: OpenPort) -> Iterator[tuple[str, str]]:
    """Why the address of a Service cannot move, each with its remedy."""
    address, on_target = port.addresses[0], pools.pools_of(context, "target")
    service = context.get(port.service_ref("source")).object or {}
    if address not in published_addresses(service):
        yield f"{_name(port)} does not have {address} on K3s any more", f"migrate rollback {context.subject.replace('/', ' ')} --to planned"
    for holder in pools.holders_of(context, "target", address):
        yield f"{holder} has {address} on Talos already", "give that Service another address"
    for pool in (pool for pool in on_target if pool.contains(address) and pool.name != pools.pool_name(address)):
        yield (
            f"the pool {pool.name} of Talos contains {address}, which K3s uses",
            "take the addresses that K3s uses out of the pools of Talos. The move adds a pool for each one",
        )
    if not on_target:
        yield "Talos has no pool of MetalLB or Cilium any more", "create one with addresses that K3s does not use"
        return
    product = on_target[0].product
    if product.advertisement_kinds and not pools.advertisements_of(context, product):
        yield f"{product.name} on Talos announces no address", "create an L2Advertisement or a BGPAdvertisement on Talos"
    if pools.annotations_named(service, product.names_pool):
        yield (
            f"{_name(port)} asks for a pool by its name, and {address} is in a pool of its own on Talos",
            f"in its manifest, replace the annotation address-pool with metallb.io/loadBalancerIPs: {address}",
        )


def _waiting_on_source(context: Context, addresses: Sequence[str]) -> Iterator[tuple[str, str]]:
    """A released address returns to its pool."""
    requests = [name for product in pools.LOAD_BALANCERS for name in product.requests]
    for service in context.list("source", "Service"):
        is_waiting = value_at(service, "spec.type") == "LoadBalancer" and not value_at(service, "status.loadBalancer.ingress")
        requested = value_at(service, pools.REQUESTED_ADDRESS) or next(iter(pools.annotations_named(service, requests).values()), "")
        if is_waiting and requested in ("", *addresses):
            name = f"{service['metadata']['namespace']}/{service['metadata']['name']}"
            yield f"{name} waits for an address on K3s, and would get the one that the app releases", "let it ask for another address, or delete it"


@check(real_case="test_addresses.py::test_address_moves_with_its_app_and_never_has_two_holders", when="moving", timeout=15.0, sources=_ONE_ADDRESS)
def address_is_free(context: Context) -> CheckResult:
    """Before one cluster takes an address of the app: no Service of the other cluster has it, and the app's Services there do not ask for it."""
    taking, ports = context.changing, [port for port in inventory_of(context).open_ports if port.moves]
    address = next((port.addresses[0] for port in ports if taking is not None and port.service_ref(taking.system) == taking), "")
    if taking is None or not address:
        return unknown("no address of the app is moving", cluster="both")
    side, cluster = ("source", "K3s") if taking.system == "target" else ("target", "Talos")
    if getattr(context.systems.get(side), "has_ended", side not in context.systems):
        return ok(f"{cluster} is off", cluster=side)
    own = {_name(port) for port in ports if address in port.addresses}
    services = {f"{service['metadata']['namespace']}/{service['metadata']['name']}": service for service in context.list(side, "Service")}
    asking = [name for name in sorted(own) if value_at(services.get(name), "spec.type") == "LoadBalancer"]
    if holders := list(dict.fromkeys([*pools.holders_of(context, side, address), *asking])):
        waiting = not_yet(f"{listed(holders)} still has {address} on {cluster}", waits_for=f"{cluster} to release the address", cluster=side)
        return waiting.changed(fix=f"on {cluster}, give {listed(holders)} another address or another type, then repeat the command")
    now = context.clock.monotonic()
    if now - context.observations.setdefault(f"{address} free on the {side} since", now) < _WITHDRAWAL:
        return not_yet(f"{cluster} has just released {address}", waits_for=f"the nodes of {cluster} to stop announcing it", cluster=side)
    return ok(f"{cluster} has released {address}", cluster=side)


def _by_service(ports: Sequence[OpenPort]) -> dict[tuple[str, str], list[OpenPort]]:
    grouped: dict[tuple[str, str], list[OpenPort]] = {}
    for port in ports:
        grouped.setdefault((port.namespace, port.service), []).append(port)
    return grouped


def _name(port: OpenPort) -> str:
    return f"{port.namespace}/{port.service}"
