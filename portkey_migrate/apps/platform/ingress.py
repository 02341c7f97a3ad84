"""ingress-nginx, with a Service of type LoadBalancer."""

from __future__ import annotations

from collections.abc import Iterable

from portkey_migrate.apps.network.apps_ingress_address import service_of
from portkey_migrate.apps.platform.product import Ingress
from portkey_migrate.core.cluster.context import Context, PlannedCall


class IngressNginx(Ingress):
    """Routes move unchanged. An Ingress gets the class `nginx` if the other cluster has another controller."""

    name = "ingress-nginx"
    ingress_class = "nginx"

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return [PlannedCall("get", service_of(context, self.side))]
