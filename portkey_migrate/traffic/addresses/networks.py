"""Whether the Services that both clusters have are in the same networks. A pool is often the border between guests, family and administrators."""

from ipaddress import IPv4Network

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.text import count
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.checks import ONE_ADDRESS


@check(for_tasks=True, real_case="test_ingress_addresses.py::test_each_address_moves_and_stays_in_its_network", sources=ONE_ADDRESS)
def services_keep_their_networks(context: Context) -> CheckResult:
    """No Service has an IP address on Talos that is in the network of a K3s pool other than its own."""
    on_k3s = {name_of(service): published_addresses(service) for service in context.list("source", "Service")}
    of_k3s = pools.pools_of(context, "source")
    known = {network for pool in of_k3s for network in _networks(pool)}
    compared = [service for service in context.list("target", "Service") if on_k3s.get(name_of(service)) and published_addresses(service)]
    problems = {}
    for service in compared:
        name = name_of(service)
        own = {network for pool in of_k3s if any(map(pool.contains, on_k3s[name])) for network in _networks(pool)}
        for address in filter(pools.ipv4_network, published_addresses(service) if own else ()):
            if pools.network_of(address) in known - own:
                fix = f"give Talos a pool in {min(own)} that selects {name}, and let no other pool select it. Or let it ask for such an address"
                problems[f"Service {name} has {on_k3s[name][0]} on K3s, but {address} on Talos, which is in the network of another pool"] = fix
    if problems:
        return block("; ".join(problems), problems.values(), value=len(problems), threshold=0, cluster="both")
    return ok(f"{count(len(compared), 'Service has', 'Services have')} an IP address on both clusters, none in another network", cluster="both")


def _networks(pool: pools.Pool) -> set[IPv4Network]:
    return {pools.network_of(str(address)) for ends in pools.ranges_of(pool.manifest) for address in ends}
