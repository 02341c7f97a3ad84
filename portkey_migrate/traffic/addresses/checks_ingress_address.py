"""Checks of the address that users reach, while it moves from K3s to Talos."""

from __future__ import annotations

from portkey_migrate.apps.network.apps_ingress_address import addresses, moving_address
from portkey_migrate.core import text_plurals
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, unknown
from portkey_migrate.traffic.answers.apps_answer_differences import Severity
from portkey_migrate.traffic.answers.record import Comparison

_SHOWN = 3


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
    """Each host that users have reached at the address of K3s' ingress answers there again."""
    address, requests = moving_address(context), []
    for subject in (f"app/{name}" for name in (context.plan.apps if context.plan is not None else ())):
        if isinstance(inventory := context.recorded(subject), AppInventory):
            comparison = Comparison(context, inventory, subject, in_downtime=True)
            places = [place for place in comparison.places if place.host is not None and inventory.address_of(place.host, "source") == address]
            requests += [comparison.at_address(place, "target", address) for place in places]
    if not requests:
        return unknown(f"no app was reached at {address}", cluster="target")
    # Weeks can have passed since the moves, so an app may answer otherwise by now.
    found = [difference for reply in context.in_parallel([request.send for request in requests]) for difference in reply]
    if down := [difference.text for difference in found if difference.severity == Severity.DOWN]:
        return not_yet(f"at {address}: {'; '.join(down[:_SHOWN])}", waits_for="the apps to answer at the address", cluster="target")
    return ok(f"{text_plurals.count(len(requests), 'host and path answers', 'hosts and paths answer')} at {address}", cluster="target")
