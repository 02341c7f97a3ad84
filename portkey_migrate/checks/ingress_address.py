"""Checks of the address that users reach, while it moves from K3s to Talos."""

from __future__ import annotations

from portkey_migrate.apps.ingress_address import addresses, moving_address
from portkey_migrate.checks import check
from portkey_migrate.checks.last_server import hosts_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.model.results import CheckResult, not_yet, ok, unknown

_SERVER_ERROR = 500


@check(scenario="address-taken-twice", when="moving", reads=("source",), sources="facts/platform-components#one-address-on-two-clusters")
def ingress_address_is_free(context: Context) -> CheckResult:
    """K3s has released the address of its ingress, and nothing answers there."""
    address = moving_address(context)
    if address in addresses(context, "source"):
        return not_yet(f"K3s still has {address}", waits_for="K3s to release the address")
    reply = context.fetch(address, address, "/", 1.0)
    return not_yet(f"{address} still answers", waits_for="K3s to release the address") if reply.status else ok(f"nothing answers at {address}")


@check(
    scenario="target-ingress-down", when="moving", reads=("target",), timeout=120.0, sources="facts/platform-components#one-address-on-two-clusters"
)
def apps_answer_at_the_ingress_address(context: Context) -> CheckResult:
    """Each host that the ingress of Talos serves answers at the address that users reach. Hosts without HTTP are left out."""
    address, apps = moving_address(context), context.plan.apps.values() if context.plan is not None else ()
    hosts = [host for host in hosts_of(context, "target") if all(app.path_of(host) for app in apps)]
    if not hosts:
        return unknown("the ingress of Talos serves no host", cluster="target")
    silent = [host for host in hosts if not 0 < context.fetch(address, host, "/").status < _SERVER_ERROR]
    if silent:
        return not_yet(f"{', '.join(silent[:5])} do not answer at {address}", waits_for="the apps to answer at the address", cluster="target")
    return ok(f"{len(hosts)} hosts answer at {address}", cluster="target")
