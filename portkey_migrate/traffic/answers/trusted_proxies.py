"""Recognizes an app that trusts only proxies in the Pod network of K3s, and so refuses what the ingress controller of Talos forwards."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from http import HTTPStatus
from importlib.resources import files
from ipaddress import IPv4Network

from portkey_migrate.apps.workloads.in_containers import run_in
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, skip
from portkey_migrate.core.model.talos_settings import DEFAULT_NETWORKS
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed, visible
from portkey_migrate.systems.talos.documents import documents_of
from portkey_migrate.traffic.addresses.pools import ipv4_network

#: K3s and Talos give each node a part of a network of this size.
_USUAL_PREFIX = 16
_NO_SETTINGS = re.compile(r"(/host)?/(dev|proc|sys|var/run/secrets)(/|$)")
_OF_HOME_ASSISTANT = "/.storage/http"


def networks_of_nodes(context: Context, side: str) -> list[IPv4Network]:
    """The part of the Pod network that each node of a cluster has."""
    return [network for node in context.list(side, "Node") if (network := ipv4_network(str(value_at(node, "spec.podCIDR"))))]


def networks_of_talos(context: Context) -> list[IPv4Network]:
    """Where the Pods of Talos are, or will be if everything moves at once. Empty: that is not known yet."""
    plan = context.plan
    if plan.all_at_once is None:
        return networks_of_nodes(context, "target") if context.has_target else []
    planned = (text for machine in plan.nodes.values() if machine.becomes == "controlplane" for text in _planned_subnets(machine, plan))
    return sorted({network for text in planned if (network := ipv4_network(str(text)))})


def _planned_subnets(machine: Node, plan: Plan) -> Sequence[str]:
    """A patch replaces `target.pods`, and the operator's own configuration does not get it (facts/talos#machine-configuration)."""
    of_plan = "" if machine.config else plan.target.facts.get("pods")
    subnets = [of_plan or DEFAULT_NETWORKS["pods"]]
    for document in documents_of(machine, plan):
        subnets = value_at(document, "cluster.network.podSubnets") or document.get("podSubnets") or subnets
    return subnets


def explain_refusal(before: int, now: int, of_k3s: Sequence[IPv4Network], of_talos: Sequence[IPv4Network]) -> str:
    """The likely cause and its remedy, if the status of an answer has turned to 400 or 403 and the Pod networks differ. Otherwise it is empty."""
    is_refused = HTTPStatus.OK <= before < HTTPStatus.BAD_REQUEST and now in (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN)
    if not (is_refused and of_k3s and of_talos) or pod_network(of_k3s) == pod_network(of_talos):
        return ""
    return (
        f"The app may trust only proxies in {pod_network(of_k3s)}, the Pod network of K3s: add {pod_network(of_talos)} to its list of trusted proxies"
    )


def pod_network(parts: Sequence[IPv4Network]) -> str:
    """The Pod network that these parts are of, so that a remedy also covers the nodes that join later."""
    return listed(sorted({str(part.supernet(new_prefix=min(part.prefixlen, _USUAL_PREFIX))) for part in parts}))


@check(
    real_case="test_ordinary_apps.py::test_app_that_trusts_only_the_proxies_of_k3s",
    needs_target=False,
    sources="facts/kubernetes#connections-between-clusters",
)
def app_trusts_the_new_proxies(context: Context) -> CheckResult:
    """No list of trusted proxies in the app's variables or mounted files has the Pod network of K3s without that of Talos."""
    inventory, of_k3s, of_talos = inventory_of(context), networks_of_nodes(context, "source"), networks_of_talos(context)
    if not of_talos:
        return skip("the Pod network of Talos is not known", cluster="both")
    if not (inventory.hosts and context.rollback_seconds and of_k3s) or pod_network(of_k3s) == pod_network(of_talos):
        return skip("no downtime brings the app proxies in another network", cluster="both")
    script, places, unread = files(__package__).joinpath("find_proxies.sh").read_text(), [], []
    remedies = []
    containers = []
    for member in inventory.members:
        pod = next(filter(is_ready, context.pods(member.ref("source"))), {})
        for container in (program.spec for program in running_programs(pod.get("spec", {}))):
            folders = [mount["mountPath"] for mount in container.get("volumeMounts") or () if not _NO_SETTINGS.match(mount["mountPath"])]
            result, name = run_in(context, pod, container["name"], "sh", "-c", script, "sh", *folders), f"{member.label}/{container['name']}"
            for place in lists_without_talos(result.stdout, of_k3s, of_talos):
                places.append(f"{visible(place)} of {name}")
                containers.append(name)
                remedies.append(remedy_for(place, of_talos))
            unread += [name] if result.code else []
    if places:
        what = f"the trusted proxies in {listed(places)} include the Pod network of K3s ({pod_network(of_k3s)}), and not that of Talos"
        if context.plan.all_at_once is None:
            return block(what, dict.fromkeys(remedies), cluster="both")
        # Some apps serve a proxy that they do not trust, so the evening need not fail.
        return report(context, "trusted-proxies", containers, what, dict.fromkeys(remedies), cluster="both")
    return ok(f"found no list of proxies that lacks Talos{f'; {listed(unread)} could not be searched' if unread else ''}", cluster="both")


def remedy_for(place: str, of_talos: Sequence[IPv4Network]) -> str:
    """How the owner completes the list at a place that find_proxies.sh has printed."""
    if place.endswith(_OF_HOME_ASSISTANT):
        return f"in Home Assistant, add {pod_network(of_talos)} under Settings > System > Network, and confirm the change. YAML has no effect"
    return f"add {pod_network(of_talos)} to that list, on K3s"


def lists_without_talos(output: str, of_k3s: Sequence[IPv4Network], of_talos: Sequence[IPv4Network]) -> Iterator[str]:
    """The places in the output of find_proxies.sh that trust the Pods of a node of K3s, and not all Pods of Talos."""
    lines = (line.partition(" ") for line in output.splitlines())
    for place, trusted in grouped((place, network) for text, _, place in lines if (network := ipv4_network(text))).items():
        covered = {part for part in (*of_k3s, *of_talos) if any(map(part.subnet_of, trusted))}
        if covered.intersection(of_k3s) and not covered.issuperset(of_talos):
            yield place
