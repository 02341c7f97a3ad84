"""Whether clients find an app on Talos where they have found it on K3s. A move does not wait for that, because its users can be waiting."""

from collections.abc import Iterator

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.findings import judged
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import OpenPort, value_at
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, block, ok, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.checks import ONE_ADDRESS, other_node_port
from portkey_migrate.traffic.addresses.steps import arriving_ports
from portkey_migrate.traffic.name_servers import names_without_address


@check(
    real_case="test_answers.py::test_commit_is_refused_while_a_name_has_no_address",
    when="moving",
    reads=("target",),
    sources=ONE_ADDRESS,
    settled_by=("time",),
)
def app_has_its_addresses(context: Context) -> CheckResult:
    """On Talos, the app has its node ports and the IP addresses that move with it, no Service waits for one, and its host names still resolve."""
    refusals: dict[str, CheckResult] = {}
    for port in arriving_ports(inventory_of(context)):
        finding = Finding(context.subject, "addresses", f"{port.namespace}/{port.service}")
        refusals |= {refusal.message: judged(context.plan, [finding], refusal) for refusal in _lacks(port, context)}
    return worst_of([*refusals.values(), *names_without_address(context)], ok("no IP address or node port of the app is missing", cluster="target"))


def _lacks(port: OpenPort, context: Context) -> Iterator[CheckResult]:
    """A Service that was deleted or has got another type is as its owner wants it."""
    if not port.addresses:
        yield from other_node_port(port, context)
        return
    service = context.get(port.service_ref("target")).object
    if value_at(service, "spec.type") != "LoadBalancer" or private_class(service):
        return
    now = published_addresses(service)
    if port.addresses[0] not in now if port.moves else not now and pools.product_of(context, "target"):
        what = f"Service {port.namespace}/{port.service} had {listed(port.addresses)} on K3s, and has {listed(now) or 'no IP address'} on Talos"
        look = KUBECTL.line(context, "target", port.namespace, "describe", "service", port.service)
        advice = f"let it ask for {port.addresses[0]}, from a pool that has it" if port.moves else "give a pool on Talos a free IP address for it"
        yield block(what, Fix(advice, look), cluster="target")
