"""Traefik, as K3s or its chart installs it."""

from __future__ import annotations

from collections.abc import Iterable

from portkey_migrate.apps.platform.product import Ingress
from portkey_migrate.core.cluster.context import Context, PlannedCall
from portkey_migrate.core.model import Ref


class Traefik(Ingress):
    """Routes move unchanged. An Ingress gets the class `traefik` if the other cluster has another controller."""

    name = "traefik"
    ingress_class = "traefik"

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return [PlannedCall("list", Ref(self.side, kind, "", "")) for kind in ("Service", "IngressRoute", "Middleware")]
