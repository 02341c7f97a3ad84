"""Finds what a move needs of the app that it stops. Without its DNS server or its VPN, `migrate` could neither go on nor roll back."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.workloads.known_programs import VPN
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.traffic.name_servers import network_of
from portkey_migrate.traffic.network_needs import counted

_LOSS = "own-connection"


@check(
    blocks=False,
    real_case="test_home_dns.py::test_dns_of_the_home_fails_only_within_its_downtimes",
    reads=("source",),
    sources="facts/kubernetes#udp-to-another-cluster",
    settled_by=("time",),
)
def move_works_without_the_app(context: Context) -> CheckResult:
    """If the app is a DNS server, the API servers and its shares use IP addresses, not names. If it is a VPN, this computer uses no tunnel."""
    return counted(list(needs_of_the_move(context)), "the move needs nothing from the app", "source")


def needs_of_the_move(context: Context) -> Iterator[CheckResult]:
    has_downtime = context.rollback_seconds > 0
    if network_of(context) is None or context.inventory is None or not has_downtime:
        return
    if context.inventory.serves_dns:
        yield from names_of_api_servers(context)
        yield from _names_of_shares(context)
    specs = [pod_spec(member.kind, context.get(member.ref("source")).object) for member in context.inventory.members]
    yield from own_tunnel(context, "source", specs)


def own_tunnel(context: Context, side: str, specs: Iterable[Mapping[str, Any]]) -> Iterator[CheckResult]:
    """The tunnel through which this computer reaches a cluster, if the Pods that stop may be its VPN."""
    network = network_of(context)
    names = [context.subject]
    for spec in specs:
        names += [program.image for program in programs_of(spec)]
    if network is None or not any(re.search(VPN, name) for name in names):
        return
    if tunnel := next(filter(None, map(network.tunnel_to, kube_of(context, side).addresses()["addresses"])), ""):
        what = (
            f"this computer reaches {CLUSTERS[side]} through the tunnel {tunnel}. "
            "If that is this app, it stays down until somebody runs `migrate` on the LAN"
        )
        yield report(context, _LOSS, ["vpn"], what, "run the move on a computer on the LAN, inside tmux or screen")


def names_of_api_servers(context: Context) -> Iterator[CheckResult]:
    """The API servers that `migrate` could not find while the DNS server is down."""
    for side in context.sides:
        api = kube_of(context, side).addresses()
        host = api["host"]
        if api["addresses"] and host not in ("localhost", *api["addresses"]):
            address = min(api["addresses"], key=lambda address: ":" in address)
            lines = [f"server: {api['server'].replace(host, address)}", f"tls-server-name: {host}"]
            fix = [Fix(f"in your kubeconfig, give the cluster of the context {api['context']} these lines:"), *(Fix(to_copy=line) for line in lines)]
            what = f"`migrate` reaches {CLUSTERS[side]} as {host}, which may not resolve while this app is down"
            yield report(context, _LOSS, [host], what, fix)


def _names_of_shares(context: Context) -> Iterator[CheckResult]:
    inventory = inventory_of(context)
    shares = (*inventory.shares, *(volume.share for volume in inventory.volumes if volume.share))
    for server in dict.fromkeys(share.partition(":")[0] for share in shares):
        if (addresses := context.resolve(server)) and server not in addresses:
            what = f"the app mounts a share of {server}, which may not resolve while this app is down"
            yield report(context, _LOSS, [server], what, f"name that server as {addresses[0]} in the volume")
