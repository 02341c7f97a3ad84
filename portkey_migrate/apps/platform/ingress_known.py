from __future__ import annotations

from collections.abc import Mapping

from portkey_migrate.apps.platform.ingress import IngressNginx
from portkey_migrate.apps.platform.ingress_none import NoIngress
from portkey_migrate.apps.platform.ingress_traefik import Traefik
from portkey_migrate.apps.platform.product import Ingress, chosen_name, product_named
from portkey_migrate.core.model import Side

INGRESS_CONTROLLERS: Mapping[str, type[Ingress]] = {controller.name: controller for controller in (IngressNginx, NoIngress, Traefik)}


def ingress_of(platforms: Mapping[str, Mapping[str, str]], side: Side) -> Ingress:
    return product_named(chosen_name(platforms, side, "ingress"), side, INGRESS_CONTROLLERS)
