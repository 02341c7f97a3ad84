"""The items with which the users and callers of an app without relays follow it to the other cluster, and back."""

from dataclasses import dataclass, replace

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.items import Check, Confirm, Item, Undo, undo
from portkey_migrate.core.model import Side
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.earlier_releases.calls import (
    EndLeadingCalls,
    LeadCalls,
    LeadCallsBack,
    OpenToCalls,
    StopLeadingCalls,
    prepare_called_services,
)
from portkey_migrate.traffic.earlier_releases.ingress_nginx import ClosedService, CloseRoute, ProbeIngress, ProxyEndpoints, ProxyService, Route
from portkey_migrate.traffic.earlier_releases.inventory import InventoryWithCalls
from portkey_migrate.traffic.earlier_releases.traefik import (
    ProbeMiddleware,
    ProxyTransport,
    TraefikCloseRoute,
    TraefikProbe,
    TraefikProxyService,
    TraefikRoute,
)

_TRAEFIK, _NONE, _HTTPS = "traefik", "none", 443
#: The steps whose objects `migrate finish` removes.
TEMPORARY_STEPS = (ProxyService, ProxyEndpoints, ClosedService, ProbeIngress, ProxyTransport, OpenToCalls, LeadCalls)


@dataclass(frozen=True)
class Rerouting:
    """The traffic of an app without relays."""

    inventory: InventoryWithCalls

    def with_warning(self, confirmation: Confirm) -> Confirm:
        """The question before the switchover. An app that trusts the local network would trust everybody."""
        warned = "Until its names lead to Talos, the app and its allow lists there see K3s as the address of every client. Continue?"
        return replace(confirmation, question=confirmation.question.replace("Continue?", warned)) if self.inventory.hosts else confirmation

    def warn_of_node_ports(self) -> list[Item]:
        return [Check("only-nodes-reach-called-services")] if self.inventory.called or self.inventory.calls else []

    def prepare(self, *, stops: bool) -> list[Item]:
        namespaces = self.inventory.host_namespaces if self._controller("source") != _NONE else ()
        return [
            *prepare_called_services(self.inventory),
            *(step for namespace in namespaces for step in self._forwarding(namespace)),
            *(ClosedService(namespace) for namespace in namespaces if stops),
            *self.probes("target"),
            *self.probes("source"),
        ]

    def remove(self, *, stops: bool) -> list[Item]:
        """The namespaces are deleted last, with those of the app."""
        calls = prepare_called_services(self.inventory)
        routes = self.prepare(stops=stops)[len(calls) :]
        services = (*self.inventory.calls, *self.inventory.called)
        ends = dict.fromkeys(EndLeadingCalls("target", service.namespace, service.name) for service in services)
        return [*undo(routes), *ends, *undo(step for step in calls if not isinstance(step, MakeNamespace))]

    def close(self) -> list[Item]:
        """In a rollback, before the app stops on Talos."""
        closed = [close for _, close in self._routes()]
        return [*closed, *([Check("route-is-closed")] if closed else []), *undo(self._for_callers(LeadCalls, "source"))]

    def stop_leading_calls(self) -> list[Step]:
        return self._for_callers(StopLeadingCalls, "target")

    def switch_over(self) -> list[Item]:
        return [*(switch for switch, _ in self._routes()), *self._for_callers(LeadCalls, "source")]

    def switch_back(self) -> list[Item]:
        answers = [Check("source-answers")] if self.inventory.hosts else []
        return [*self._lead_callers_back(), *answers, *(Undo(switch, over=close) for switch, close in self._routes())]

    def hand_over(self) -> list[Item]:
        return [*(switch for switch, _ in self._routes()), *self.stop_leading_calls(), *self._for_callers(LeadCalls, "source")]

    def hand_back(self) -> list[Item]:
        return [*(Undo(switch) for switch, _ in self._routes()), *undo(self._for_callers(LeadCalls, "source")), *self._lead_callers_back()]

    def _for_callers(self, step: type[LeadCalls | StopLeadingCalls], side: Side) -> list[Step]:
        """One step for each Service of the app that others call. `side`: where these callers are."""
        return [step(side, service.namespace, service.name) for service in self.inventory.called]

    def _lead_callers_back(self) -> list[Item]:
        return [*undo(self.stop_leading_calls()), *self._for_callers(LeadCallsBack, "target")]

    def probes(self, side: Side) -> list[Step]:
        """The objects of a path on which the route is tested before users need it."""
        steps = {_TRAEFIK: (ProbeMiddleware, TraefikProbe), _NONE: ()}.get(self._controller(side), (ProbeIngress,))
        return [step(side, namespace) for namespace in self.inventory.host_namespaces for step in steps]

    def _controller(self, side: Side) -> str:
        return self.inventory.platforms.get(side, {}).get("ingress", "ingress-nginx")

    def _forwarding(self, namespace: str) -> list[Step]:
        if self._controller("source") == _TRAEFIK and any(host.public_port == _HTTPS for host in self.inventory.hosts_in(namespace)):
            return [ProxyTransport(namespace), TraefikProxyService(namespace), ProxyEndpoints(namespace)]
        return [ProxyService(namespace), ProxyEndpoints(namespace)]

    def _routes(self) -> list[tuple[Step, Step]]:
        """For each route: the step that leads it to Talos, and the one that closes it."""
        routes = self.inventory.routes if self._controller("source") != _NONE else ()
        if self._controller("source") == _TRAEFIK:
            return [(TraefikRoute(*place), TraefikCloseRoute(*place)) for place in ((route.kind, route.namespace, route.name) for route in routes)]
        return [(Route(route.namespace, route.name), CloseRoute(route.namespace, route.name)) for route in routes]
