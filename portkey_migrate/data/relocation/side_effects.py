"""What else changes when an app runs on another node, or is down for a moment. The operator learns it before the downtime."""

from collections.abc import Iterator

from portkey_migrate.apps.after_start.check import needs_you
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.relocation import Relocation
from portkey_migrate.core.model.results import CheckResult, warn
from portkey_migrate.core.text import listed
from portkey_migrate.data.relocation.discovery import RESTARTING, mounting_workloads, users_of
from portkey_migrate.data.relocation.folders import path_on_node
from portkey_migrate.data.relocation.obstacles import pulls_at_each_start, reused_path_pattern
from portkey_migrate.data.relocation.placement import node_named
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.network.route_addresses import outside_addresses
from portkey_migrate.systems.kube.volume_place import place_of
from portkey_migrate.traffic.name_servers import network_of
from portkey_migrate.traffic.own_connection import names_of_api_servers, own_tunnel


def side_effects(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    yield from _of_directory_names(relocation, context)
    if not context.migration.is_down():
        yield from _of_own_pulls(relocation, context)
        yield from _of_own_connection(relocation, context)
    yield from _of_node_addresses(relocation, context)
    for statement in _statements(relocation, context):
        yield warn(statement, cluster=relocation.side, for_the_question=f"{statement}.")


def _of_directory_names(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    """The provisioner names a new directory after the claim of `migrate`."""
    classes = context.list(relocation.side, "StorageClass")
    for volume in relocation.copied:
        if pattern := reused_path_pattern(volume.manifest, classes):
            old = "" if relocation.is_rollback else f" ({path_on_node(place_of(volume.manifest))})"
            what = (
                f"the new directory of PVC {volume.label} does not get the name of its `pathPattern`, {pattern}. "
                f"If you create that PVC again, it is empty or has the outdated files{old}"
            )
            fix = "" if relocation.is_rollback else FileEdit("remove this task from the plan, so that the volume stays on its node")
            yield report(context, "path-pattern", [volume.label], what, fix, cluster=relocation.side)


def _of_own_pulls(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    for ref, workload in mounting_workloads(relocation, context, RESTARTING) if relocation.serves_dns else ():
        if pulls_at_each_start(pod_spec(ref.kind, workload)):
            what = f"{ref.kind} {ref.namespace}/{ref.name} pulls its image at each start, which fails if it is the only DNS server of the nodes"
            fix = [FileEdit(f"give the containers of {ref.name} this line, and deploy that:"), FileEdit(to_copy="imagePullPolicy: IfNotPresent")]
            yield report(context, "pull-without-dns", [f"{ref.namespace}/{ref.name}"], what, fix, cluster=relocation.side)


def _of_own_connection(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    yield from own_tunnel(context, relocation.side, [pod["spec"] for pod in users_of(context)])
    if relocation.serves_dns and network_of(context) is not None:
        yield from names_of_api_servers(context)


def _of_node_addresses(relocation: Relocation, context: Context) -> Iterator[CheckResult]:
    """On Talos, and in a rollback, a volume returns to its earlier node, and so do its ports."""
    if not (ways := list(dict.fromkeys(_ways_by_node_address(relocation, context)))):
        return
    origins = listed(relocation.origins)
    what = f"clients that use the IP address of {origins} for {listed(ways)} need the IP address of {listed(relocation.machines)} afterwards"
    if relocation.side == "source" and not relocation.is_rollback and not context.migration.is_down():
        yield report(context, "node-address", (), what, cluster=relocation.side)
    else:
        yield warn(what, cluster=relocation.side, for_the_question=f"C{what[1:]}.")


def _statements(relocation: Relocation, context: Context) -> Iterator[str]:
    for machine in relocation.origins if not relocation.is_rollback else ():
        if value_at(node_named(relocation, machine, context), "spec.unschedulable"):
            yield f"Node {machine} is cordoned, so a rollback cannot start the app there until you uncordon it"
    nodes = (node_named(relocation, machine, context) for machine in (*relocation.origins, *relocation.machines))
    if len(architectures := sorted({*filter(None, (value_at(node, "status.nodeInfo.architecture") for node in nodes))})) > 1:
        yield f"The nodes have the CPU architectures {listed(architectures)}, so the images and any database files have to suit both"
    app = context.plan.apps.get(relocation.destination.app)
    if app is not None and app.after_start:
        yield needs_you(app.name, app.after_start, "after its start")


def _ways_by_node_address(relocation: Relocation, context: Context) -> Iterator[str]:
    """The ports and Services that answer only at the address of the node with the Pod."""
    addresses = set[str]()
    for machine in relocation.origins:
        addresses |= {entry["address"] for entry in value_at(node_named(relocation, machine, context), "status.addresses") or ()}
    for pod in users_of(context):
        if pod["spec"].get("hostNetwork"):
            yield "the ports of a Pod with hostNetwork"
        for container in containers_of(pod["spec"]):
            yield from (f"hostPort {port['hostPort']}" for port in container.get("ports") or () if port.get("hostPort"))
        for service in context.list(relocation.side, "Service", ObjectMeta(pod).namespace):
            selector = value_at(service, "spec.selector")
            if selector and selector.items() <= ObjectMeta(pod).labels.items() and _answers_only_at(service, addresses):
                yield f"Service {ObjectMeta(service).name} (externalTrafficPolicy: Local)"


def _answers_only_at(service: Object, addresses: set[str]) -> bool:
    """The address of a load balancer such as MetalLB follows the Pod. ServiceLB of K3s uses those of the nodes."""
    spec = service["spec"]
    return spec.get("externalTrafficPolicy") == "Local" and (spec.get("type") == "NodePort" or not addresses.isdisjoint(outside_addresses(service)))
