"""The product that a cluster has in each role, and the ingress controllers that a plan can name."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import Ref, Side
from portkey_migrate.inspection.network.route_addresses import service_of

#: The products of a cluster whose entry in the plan does not name them.
DEFAULTS = {"gitops": ARGOCD, "ingress": "ingress-nginx"}


@dataclass(frozen=True)
class Ingress:
    """An ingress controller. A move changes none of its routes."""

    name: str
    ingress_class: str  # the IngressClass of its Ingresses
    reads: Callable[[Context, Side], Iterable[PlannedCall]]  # what its checks and steps read


_CONTROLLERS = (
    Ingress("ingress-nginx", "nginx", lambda context, side: [PlannedCall("get", service_of(context, side))]),
    Ingress("none", "", lambda *_: ()),
    Ingress("traefik", "traefik", lambda _, side: listing(side, "", "Service", "IngressRoute", "Middleware")),
)
INGRESS_CONTROLLERS = {controller.name: controller for controller in _CONTROLLERS}


def ingress_of(platforms: Mapping[str, Mapping[str, str]], side: Side) -> Ingress:
    return product_named(chosen_name(platforms, side, "ingress"), side, INGRESS_CONTROLLERS)


def listing(side: Side, namespace: str, *kinds: str) -> list[PlannedCall]:
    """The calls that list all objects of these kinds in a namespace. Products return them from `reads`."""
    return [PlannedCall("list", Ref(side, kind, namespace, "")) for kind in kinds]


def chosen_name(platforms: Mapping[str, Mapping[str, str]], side: str, role: str) -> str:
    """The name of the product that a cluster has in a role, which is `gitops` or `ingress`."""
    return platforms.get(side, {}).get(role, DEFAULTS[role])


def product_named[Product](name: str, side: Side, known: Mapping[str, Product]) -> Product:
    if name not in known:
        raise UnknownName(f"this version does not know {name}, which the {side} cluster has")
    return known[name]
