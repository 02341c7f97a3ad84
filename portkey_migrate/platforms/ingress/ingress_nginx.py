"""ingress-nginx, with a Service of type LoadBalancer."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.apps.ingress_address import address_of, addresses, controller_services, published_addresses, service_of
from portkey_migrate.cluster.context import Context, PlannedCall
from portkey_migrate.cluster.names import nginx_annotation
from portkey_migrate.model import AppInventory, value_at
from portkey_migrate.platforms import Ingress
from portkey_migrate.steps.items import Check, Item, Undo
from portkey_migrate.steps.traffic import ClosedService, CloseRoute, ProbeIngress, ProxyEndpoints, ProxyService, Route


class IngressNginx(Ingress):
    """Each Ingress of the app is changed so that it forwards to the other cluster's ingress. DNS does not change."""

    name = "ingress-nginx"
    ingress_class = "nginx"

    def address(self, context: Context) -> str:
        if self.side not in context.systems:
            return ""
        if context.get(service_of(context, self.side)).object is None:
            return address_of(context, self.side, self.name)
        return next(iter(addresses(context, self.side)), "")

    def problem(self, kind: str, route: Mapping[str, Any], context: Context) -> str:
        name = f"{kind} {route['metadata']['name']}"
        if value_at(route, nginx_annotation("rewrite-target")):  # both clusters would change the path, one after the other
            return f"the annotation rewrite-target of {name} is not supported"
        if self._may_be_of_another_controller(route, context):
            return f"{name} cannot be moved: K3s has several controllers of {self.name}, and only that at {self.address(context)} can forward"
        return ""

    def _may_be_of_another_controller(self, route: Mapping[str, Any], context: Context) -> bool:
        """A controller writes its address into the status of the Ingresses that it serves. Without one, the usual Service is assumed."""
        services = controller_services(context, self.side, self.name)
        others = {address for service in services for address in published_addresses(service)} - {self.address(context)}
        if len(services) <= 1 or not others:
            return False
        if served := published_addresses(route):
            return others.issuperset(served)
        return context.get(service_of(context, self.side)).object is None

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return [PlannedCall("get", service_of(context, self.side))]

    def prepare_forwarding(self, inventory: AppInventory) -> list[Item]:
        return [step(namespace) for namespace in inventory.host_namespaces for step in (ProxyService, ProxyEndpoints)]

    def prepare_closing(self, inventory: AppInventory) -> list[Item]:
        return [ClosedService(namespace) for namespace in inventory.host_namespaces]

    def probe(self, inventory: AppInventory) -> list[Item]:
        return [ProbeIngress(self.side, namespace) for namespace in inventory.host_namespaces]

    def switch(self, inventory: AppInventory) -> list[Item]:
        return [Route(one.namespace, one.name) for one in inventory.routes]

    def close(self, inventory: AppInventory) -> list[Item]:
        if not inventory.hosts:
            return []
        return [*(CloseRoute(one.namespace, one.name) for one in inventory.routes), Check("route-is-closed")]

    def switch_back(self, inventory: AppInventory, *, closed: bool) -> list[Item]:
        places = [(one.namespace, one.name) for one in inventory.routes]
        return [Undo(Route(*place), over=CloseRoute(*place) if closed else None) for place in places]
