"""Traefik, as K3s or its chart installs it."""

from __future__ import annotations

from collections.abc import Iterable

from portkey_migrate.cluster.context import Context, PlannedCall
from portkey_migrate.model import AppInventory, Ref
from portkey_migrate.platforms import Ingress
from portkey_migrate.steps.items import Check, Item, Undo
from portkey_migrate.steps.traefik import ProbeMiddleware, ProxyTransport, TraefikCloseRoute, TraefikProbe, TraefikProxyService, TraefikRoute
from portkey_migrate.steps.traffic import ClosedService, ProxyEndpoints, ProxyService


class Traefik(Ingress):
    """Each Ingress and IngressRoute of the app is changed so that it forwards to the other cluster's ingress. DNS does not change."""

    name = "traefik"
    ingress_class = "traefik"

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return [PlannedCall("list", Ref(self.side, kind, "", "")) for kind in ("Service", "IngressRoute", "Middleware")]

    def prepare_forwarding(self, inventory: AppInventory) -> list[Item]:
        out: list[Item] = []
        for namespace in inventory.host_namespaces:
            if any(host.public_port == 443 for host in inventory.hosts_in(namespace)):  # noqa: PLR2004 (the port of HTTPS)
                out += [ProxyTransport(namespace), TraefikProxyService(namespace), ProxyEndpoints(namespace)]
            else:
                out += [ProxyService(namespace), ProxyEndpoints(namespace)]
        return out

    def prepare_closing(self, inventory: AppInventory) -> list[Item]:
        return [ClosedService(namespace) for namespace in inventory.host_namespaces]

    def probe(self, inventory: AppInventory) -> list[Item]:
        return [step(self.side, namespace) for namespace in inventory.host_namespaces for step in (ProbeMiddleware, TraefikProbe)]

    def switch(self, inventory: AppInventory) -> list[Item]:
        return [TraefikRoute(one.kind, one.namespace, one.name) for one in inventory.routes]

    def close(self, inventory: AppInventory) -> list[Item]:
        closed = [TraefikCloseRoute(one.kind, one.namespace, one.name) for one in inventory.routes]
        return [*closed, Check("route-is-closed")] if closed else []

    def switch_back(self, inventory: AppInventory, *, closed: bool) -> list[Item]:
        places = [(one.kind, one.namespace, one.name) for one in inventory.routes]
        return [Undo(TraefikRoute(*place), over=TraefikCloseRoute(*place) if closed else None) for place in places]
