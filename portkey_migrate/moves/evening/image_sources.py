"""Finds the images whose only source ends with K3s: the disk of a node, or a registry that runs there."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import Any
from urllib.parse import urlsplit

from portkey_migrate.apps.each_app import expected_apps, of_each_app
from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import BUILT_IN, containers_of, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, Fixes
from portkey_migrate.core.model import Member, Plan, value_at
from portkey_migrate.core.model.results import CheckResult, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import shell_word
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.network.routes import covers
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.nodes.node_liveness import nodes_of
from portkey_migrate.inspection.nodes.on_talos import is_from_git
from portkey_migrate.inspection.workloads.images import digest, imported_images
from portkey_migrate.moves.state_machines.app import STATES
from portkey_migrate.systems.registry import parse
from portkey_migrate.traffic.external_dns import host_names

Spec = Mapping[str, Any]

_WEB_PORTS = (80, 443)


@check(
    real_case="test_day_before.py::test_each_refusal_ends_with_its_remedy",
    reads=("source",),
    sources="facts/kubernetes#image-pulls",
    probes=True,
)
@of_each_app
def images_outlive_k3s(context: Context) -> CheckResult:
    """In an all-at-once migration: no image is only on the disk of a node, or in a registry that is down when the app starts on Talos."""
    inventory = inventory_of(context)
    if inventory.installed:
        return skip("Talos has its own definition of the app", cluster="source")
    results: list[CheckResult] = []
    for member in inventory.members:
        for spec in specs_of(context, member):
            results += _problems(context, member, spec)
    return worst_of(results, ok("no image was found that only K3s has", cluster="source"))


def specs_of(context: Context, member: Member) -> list[Spec]:
    """The spec of a workload's Pods, or of each Pod that its operator runs."""
    if member.kind in BUILT_IN:
        return [pod_spec(member.kind, context.get(member.ref("source")).object)]
    return [pod["spec"] for pod in context.pods(member.ref("source"))]


def is_from_disk(context: Context, member: Member, container: Spec) -> bool:
    """A node can still call an image imported after it was pushed and pulled. With `Always`, a registry has answered for it."""
    policy = container.get("imagePullPolicy")
    return policy == "Never" or (policy != "Always" and container["name"] in imported_images(context, member.ref("source")))


def _problems(context: Context, member: Member, spec: Spec) -> Iterator[CheckResult]:
    for container in containers_of(spec):
        image = container["image"]
        what = f"{member.kind} {member.name} takes {image} from"
        if is_from_disk(context, member, container):
            yield lost_images(context, [image], f"{what} the disk of a K3s node, so Talos would lack it", save_image(context, member, image))
        elif (parsed := parse(image)) and _is_on_k3s(context, parsed.host):
            registry = _app_at(context, parsed.host)
            if registry in ("", context.subject):
                yield lost_images(
                    context, [image], f"{what} a registry on K3s, which no other app brings to Talos", save_image(context, member, image)
                )
            elif _start_of(context.plan, registry) >= _start_of(context.plan, context.subject):
                advice = FileEdit(f"in the all-at-once phase, move this item to a line of its own, before {context.subject} starts:")
                line = FileEdit(to_copy=f"- {{ app: {registry.removeprefix('app/')}, to: protected }}")
                yield lost_images(context, [image], f"{what} {registry}, which does not start before it", [advice, line])


def lost_images(context: Context, images: Iterable[str], what: str, fix: Fixes) -> CheckResult:
    return report(context, "images", images, what, fix, cluster="source")


def save_image(context: Context, member: Member, name: str) -> list[Fix]:
    """The commands that bring an image from a node to a registry. A node has only the layers for its own platform."""
    image = parse(name)
    if image is None:
        return [Fix(f"correct the name of the image {name}")]
    nodes = {node["metadata"]["name"]: node for node in context.list("source", "Node")}
    node = next(iter(nodes_of(context.pods(member.ref("source"), ended=True))), "")
    architecture = value_at(nodes.get(node) or next(iter(nodes.values()), None), "status.nodeInfo.architecture") or "amd64"
    local = f"{image.host.removeprefix('registry-1.')}/{image.repository}{'@' if digest(name) else ':'}{image.reference}"
    saved = f"REGISTRY/{image.repository.rpartition('/')[2]}:{'saved' if digest(name) else image.reference}"
    fix = [
        Fix(f"unless a registry outside K3s has the image, push it to one, as root on {node or 'the node that has it'}:"),
        Fix(to_copy="k3s ctr images tag \\"),
        Fix(to_copy=f"  {shell_word(local)} {saved}"),
        Fix(to_copy=f"k3s ctr images push --platform {shell_word(f'linux/{architecture}')} \\"),
        Fix(to_copy=f"  --user USER {saved}"),
    ]
    advice = "give the container that image, `imagePullPolicy: Always`, and a pull secret if it needs one. That restarts its Pods"
    if is_from_git(context):
        return [*fix, FileEdit(f"then, in Git, {advice}")]
    return [*fix, Fix(f"then {advice}:"), *kubectl_lines(context, "source", ["-n", member.namespace, "edit", member.kind.lower(), member.name])]


# ---- a registry on K3s ----


def _names_of(context: Context, registry: str) -> set[str]:
    """The host of a registry, and its addresses."""
    host = urlsplit(f"//{registry}").hostname or ""
    return {host, *context.remembered(f"addresses of {host}", lambda: context.resolve(host))}


def _is_on_k3s(context: Context, registry: str) -> bool:
    own = context.remembered("names and addresses of K3s", lambda: _own_names(context))
    return any(any(covers(pattern, name) for pattern in own) for name in _names_of(context, registry))


def _own_names(context: Context) -> set[str]:
    names = {"localhost", "127.0.0.1", "*.svc", "*.cluster.local", *host_names(context, "source", with_excluded=True)}
    for node in context.list("source", "Node"):
        names |= {node["metadata"]["name"], address_of(node)}
    for service in context.list("source", "Service"):
        names |= {*published_addresses(service), *(service["spec"].get("externalIPs") or ()), service["spec"].get("clusterIP", "")}
    return names


def _app_at(context: Context, registry: str) -> str:
    """The subject that serves a registry through a route or an open port; "" if there is none."""
    names = _names_of(context, registry)
    own_port = urlsplit(f"//{registry}").port
    ports = (own_port,) if own_port else _WEB_PORTS
    for app, inventory in context.remembered("expected apps", lambda: expected_apps(context)).items():
        has_route = any(host.name in names and (not own_port or host.public_port == own_port) for host in inventory.hosts)
        has_port = any(port.node_port in ports or (port.port in ports and names & {*port.addresses}) for port in inventory.open_ports)
        if has_route or has_port:
            return f"app/{app}"
    return ""


def _start_of(plan: Plan, subject: str) -> int:
    """The number of the line of the phases that starts an app on Talos. The items of one line can move in parallel."""
    rows = [*chain.from_iterable(phase.items for phase in plan.phases)]
    stopped = STATES[: STATES.index("started")]
    return next((n for n, row in enumerate(rows) if any(item.subject == subject and item.to not in stopped for item in row)), len(rows))
