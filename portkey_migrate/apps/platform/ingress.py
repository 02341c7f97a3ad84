"""The ingress controllers that a plan can name."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from portkey_migrate.apps.network.route_addresses import service_of
from portkey_migrate.apps.platform.product import Ingress, chosen_name, product_named
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import Ref, Side


# ingress-nginx, with a Service of type LoadBalancer.
class IngressNginx(Ingress):
    """Routes move unchanged. An Ingress gets the class `nginx` if the other cluster has another controller."""

    name = "ingress-nginx"
    ingress_class = "nginx"

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return [PlannedCall("get", service_of(context, self.side))]


# Traefik, as K3s or its chart installs it.
class Traefik(Ingress):
    """Routes move unchanged. An Ingress gets the class `traefik` if the other cluster has another controller."""

    name = "traefik"
    ingress_class = "traefik"

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return [PlannedCall("list", Ref(self.side, kind, "", "")) for kind in ("Service", "IngressRoute", "Middleware")]


class NoIngress(Ingress):
    """The cluster has no ingress controller, or another one. Routes move unchanged, and Talos needs the same classes and Gateways."""

    name = "none"
    ingress_class = ""


INGRESS_CONTROLLERS: Mapping[str, type[Ingress]] = {controller.name: controller for controller in (IngressNginx, NoIngress, Traefik)}


def ingress_of(platforms: Mapping[str, Mapping[str, str]], side: Side) -> Ingress:
    return product_named(chosen_name(platforms, side, "ingress"), side, INGRESS_CONTROLLERS)
