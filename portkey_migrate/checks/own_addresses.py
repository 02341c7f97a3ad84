"""Services of an app that clients reach at an address of the local network, such as MQTT or DNS."""

from __future__ import annotations

from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.model import Ref, Side, value_at
from portkey_migrate.model.results import CheckResult, ok, warn


@check(blocks=False, scenario="service-with-address", sources="facts/kubernetes#connections-between-clusters")
def clients_know_the_address(context: Context) -> CheckResult:
    """No Service of the app has an address of its own. On Talos it gets another one, and the old one ends with K3s."""
    changes = []
    for one in inventory_of(context).called:
        if old := _addresses(context, "source", one.namespace, one.name):
            new = _addresses(context, "target", one.namespace, one.name)
            changes.append(f"{one.namespace}/{one.name} has {old} on K3s, and {new or 'no address yet'} on Talos")
    values = {"value": len(changes), "threshold": 0, "cluster": "both"}
    if changes:
        return warn(f"{'; '.join(changes)}. K3s leads clients to Talos until it ends", "give the clients the new address before that", **values)
    return ok("no Service of the app has an address of its own", **values)


def _addresses(context: Context, side: Side, namespace: str, name: str) -> str:
    found = context.get(Ref(side, "Service", namespace, name)).object or {}
    if value_at(found, "spec.type") != "LoadBalancer":
        return ""
    return ", ".join(str(one["ip"]) for one in value_at(found, "status.loadBalancer.ingress") or [] if one.get("ip"))
