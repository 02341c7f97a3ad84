"""Finds IP addresses that a load balancer pool could give to a Service, although a VIP, a node or the other cluster needs them."""

from collections.abc import Iterator, Mapping
from itertools import chain

from portkey_migrate.apps.platform.installed import documents_in
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit
from portkey_migrate.core.model import Plan, Task, value_at
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.model.talos_settings import taken_over_address
from portkey_migrate.core.model.tasks import IN_THE_PLAN
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.kube_vip import kube_vip_addresses
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.nodes.k3s_servers import addresses_of
from portkey_migrate.inspection.platform.provided import task_for_pool
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.pools import Pool

Users = dict[str, str]  # an IP address → what needs it


def addresses_in_pools(context: Context) -> Iterator[CheckResult]:
    """A pool of K3s does not count if everything moves at once, because it has ended when Talos starts."""
    plan = context.plan
    is_beside_k3s = not plan.moves_at_once and "source" in context.sides
    new = _new_addresses(plan)
    for pool in pools.pools_of(context, "source") if is_beside_k3s else ():
        yield from _overlap(context, pool, new, "on K3s")
    needed = _existing_addresses(context) | new
    for pool in pools.pools_of(context, "target"):
        yield from _overlap(context, pool, needed if _has_several_addresses(pool) else new, "on Talos")
    # A later task can give Talos the range of K3s, once the apps have left it.
    first_task = task_for_pool([*plan.tasks.values()]) if is_beside_k3s else ""
    for task in plan.tasks.values():
        if context.migration.reached(f"task/{task.name}", "done"):
            continue
        of_services = _addresses_of_services(context) if task.name == first_task else {}
        for pool in pools.planned_pools([task], plan):
            users = of_services | needed if _has_several_addresses(pool) else new
            yield from _overlap(context, pool, users, f"in {_file_with(pool, task, plan)}")


def _file_with(pool: Pool, task: Task, plan: Plan) -> str:
    words = chain.from_iterable(task.commands.run)
    return next(word.partition(IN_THE_PLAN)[2] for word in words if pool.manifest in documents_in(word, plan.home))


def _new_addresses(plan: Plan) -> Users:
    found = {str(node.new["ip"]).partition("/")[0]: f"node {node.name}" for node in plan.nodes.values() if node.new is not None}
    return found | {plan.target.facts.get("vip", ""): "the Talos VIP"}


def _existing_addresses(context: Context) -> Users:
    """The DNS server is not among them, because it is often a Service."""
    plan = context.plan
    found = {node.machine.gateway: "the gateway" for node in plan.nodes.values()}
    for side in context.sides:
        for node in context.list(side, "Node"):
            found |= dict.fromkeys(addresses_of(node), f"node {node['metadata']['name']}")
    of_k3s = [plan.source.facts.get("vip", ""), *kube_vip_addresses(context)] if not plan.moves_at_once and "source" in context.sides else []
    return found | dict.fromkeys((*of_k3s, taken_over_address(plan)), "the K3s VIP")


def _addresses_of_services(context: Context) -> Users:
    services = context.list("source", "Service")
    return {**dict.fromkeys(published_addresses(service), f"Service {name_of(service)} on K3s") for service in services}


def _has_several_addresses(pool: Pool) -> bool:
    """A pool with only the address of a node or of a Service is there to give a Service exactly that address."""
    return any(first != last for first, last in pools.ranges_of(pool.manifest))


def _overlap(context: Context, pool: Pool, users: Mapping[str, str], origin: str) -> Iterator[CheckResult]:
    inside = {address: user for address, user in users.items() if pool.contains(address)}
    if not inside or value_at(pool.manifest, "spec.autoAssign") is False or value_at(pool.manifest, "spec.disabled"):
        return
    named = listed([f"{address} ({user})" for address, user in inside.items()])
    what = f"the {pool.product.pool_kind} {pool.name} {origin} contains {named}, and could give that IP address to a Service"
    fix = "change the range of the pool, so that it no longer contains that IP address"
    is_vip_fixed = context.has_target or any(context.migration.reached(f"node/{name}", "installed") for name in context.plan.nodes)
    if context.plan.target.facts.get("vip") in inside and not is_vip_fixed:
        fix = "choose a `vip` outside the pool in phases/migration.yaml, or change the range of the pool"
    # One line of `accept-losses` counts for all nodes.
    subject = next((f"node/{name}" for name in context.plan.nodes), context.subject)
    yield report(context, "pool-overlap", inside, what, FileEdit(fix), subject=subject)
