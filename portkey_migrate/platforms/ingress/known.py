from __future__ import annotations

from collections.abc import Mapping

from portkey_migrate.model import Side
from portkey_migrate.platforms.ingress.ingress_nginx import IngressNginx
from portkey_migrate.platforms.ingress.none import NoIngress
from portkey_migrate.platforms.ingress.traefik import Traefik
from portkey_migrate.platforms.product import Ingress, chosen_name, product_named

INGRESS_CONTROLLERS: Mapping[str, type[Ingress]] = {controller.name: controller for controller in (IngressNginx, NoIngress, Traefik)}


def ingress_of(platforms: Mapping[str, Mapping[str, str]], side: Side) -> Ingress:
    return product_named(chosen_name(platforms, side, "ingress"), side, INGRESS_CONTROLLERS)
