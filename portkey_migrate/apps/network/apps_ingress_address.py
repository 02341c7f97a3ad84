"""The address that users reach, while it moves from the ingress of K3s to that of Talos."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Ref, Side, value_at

ADDRESS_POOL = "address-pool"  # the step that creates the pool
POOL_BLOCKS = "spec.blocks"


def addresses(context: Context, side: Side) -> list[str]:
    """The addresses at which the ingress of a cluster serves."""
    return published_addresses(context.get(service_of(context, side)).object)


def moving_address(context: Context) -> str:
    """The address that moves. It is recorded in the pool, which is created while K3s still has it."""
    pool = context.changes.get(ADDRESS_POOL)
    blocks = (pool.after or {}).get(POOL_BLOCKS) if pool is not None else None
    found = str(blocks[0]["start"]) if blocks else next(iter(addresses(context, "source")), "")
    if not found:
        why = f"the Service {context.names('source').ingress_service} has none; name the right one as `ingress-service` in phases/migration.yaml"
        raise Blocked("the ingress of K3s has no address", why=why, hint="kubectl get service --all-namespaces")
    return found


def controller_address(context: Context, side: Side, product: str) -> str:
    """The address of the ingress controller that the plan names. For ingress-nginx, the plan can also name its Service. "": it has none."""
    if product == "ingress-nginx" and side in context.systems and (named := context.get(service_of(context, side)).object) is not None:
        return next(iter(published_addresses(named)), "")
    return address_of(context, side, product)


def address_of(context: Context, side: Side, product: str) -> str:
    """The address of an ingress controller, whatever the namespace of its Service. "": it has none."""
    if side not in context.systems:
        return ""
    return next((next(iter(published_addresses(service)), "") for service in controller_services(context, side, product)), "")


def controller_services(context: Context, side: Side, product: str) -> list[Mapping[str, Any]]:
    """The Services of type LoadBalancer of all installations of an ingress controller."""
    services = context.list(side, "Service")
    return context.remembered(f"{product} on the {side}", lambda: [service for service in services if is_controller_service(service, product)])


def is_controller_service(service: Mapping[str, Any], product: str) -> bool:
    meta = service["metadata"]
    return product in (meta["name"], (meta.get("labels") or {}).get("app.kubernetes.io/name")) and value_at(service, "spec.type") == "LoadBalancer"


def published_addresses(published: Mapping[str, Any] | None) -> list[str]:
    """The addresses in the status of a Service or an Ingress."""
    return [str(place["ip"]) for place in value_at(published, "status.loadBalancer.ingress") or [] if place.get("ip")]


def service_of(context: Context, side: Side) -> Ref:
    """The Service of ingress-nginx."""
    return Ref(side, "Service", *context.names(side).ingress_service.split("/"))
