"""Services of an app that clients reach at an address of the local network, such as MQTT or DNS."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.model import Ref, Side, value_at
from portkey_migrate.model.results import CheckResult, ok, warn


@check(blocks=False, scenario="service-with-address", sources="facts/kubernetes#connections-between-clusters")
def clients_know_the_address(context: Context) -> CheckResult:
    """No Service of the app has an address or a node port of its own. On Talos it gets another one, and the old one ends with K3s."""
    changes = []
    for one in inventory_of(context).called:
        if old := _addresses(context, "source", one.namespace, one.name):
            new = _addresses(context, "target", one.namespace, one.name)
            changes.append(f"{one.namespace}/{one.name} has {old} on K3s, and {new or 'no address yet'} on Talos")
    ports = list(_services_with_node_ports(context))
    values = {"value": len(changes) + len(ports), "threshold": 0, "cluster": "both"}
    sentences, fixes = [], []
    if changes:
        sentences.append(f"{'; '.join(changes)}. K3s leads clients to Talos until it ends")
        fixes.append("give the clients the new address before that")
    if ports:
        sentences.append(f"{'; '.join(ports)}. Clients of that port have to change to a node of Talos")
        fixes.append("to keep a number, set `nodePort` in the Service on Talos; then change your port forwarding")
    return warn(". ".join(sentences), fixes, **values) if sentences else ok("no Service of the app has an address of its own", **values)


def _services_with_node_ports(context: Context) -> Iterator[str]:
    for _, namespace, name in (key.split("/") for key in inventory_of(context).owned if key.startswith("Service/")):
        if old := _node_ports(context, "source", namespace, name):
            yield f"{namespace}/{name} has node port {old} on K3s, and {_node_ports(context, 'target', namespace, name) or 'none yet'} on Talos"


def _node_ports(context: Context, side: Side, namespace: str, name: str) -> str:
    found = context.get(Ref(side, "Service", namespace, name)).object or {}
    if value_at(found, "spec.type") != "NodePort":
        return ""
    return ", ".join(str(port["nodePort"]) for port in value_at(found, "spec.ports") or [] if port.get("nodePort"))


def _addresses(context: Context, side: Side, namespace: str, name: str) -> str:
    found = context.get(Ref(side, "Service", namespace, name)).object or {}
    if value_at(found, "spec.type") != "LoadBalancer":
        return ""
    return ", ".join(str(one["ip"]) for one in value_at(found, "status.loadBalancer.ingress") or [] if one.get("ip"))
