"""ingress-nginx, with a Service of type LoadBalancer."""

from __future__ import annotations

from collections.abc import Iterable

from portkey_migrate.apps.ingress_address import service_of
from portkey_migrate.cluster.context import Context, PlannedCall
from portkey_migrate.model import AppInventory
from portkey_migrate.platforms import Ingress
from portkey_migrate.steps.items import Check, Item, Undo
from portkey_migrate.steps.traffic import ClosedService, CloseRoute, ProbeIngress, ProxyEndpoints, ProxyService, Route


class IngressNginx(Ingress):
    """Each Ingress of the app is changed so that it forwards to the other cluster's ingress. DNS does not change."""

    name = "ingress-nginx"
    ingress_class = "nginx"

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
