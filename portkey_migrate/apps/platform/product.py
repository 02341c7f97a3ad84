"""What a recipe can ask of a GitOps engine and of an ingress controller."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import ClassVar, TypeVar

from portkey_migrate.apps.network.route_addresses import controller_address
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.items import Item
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import AppInventory, Ref, Side
from portkey_migrate.core.model.inventory import SharedDeployer

#: The products of a cluster whose entry in the plan does not name them.
DEFAULTS = {"gitops": ARGOCD, "ingress": "ingress-nginx"}


@dataclass(frozen=True)
class Product:
    """A product on one side. Its docstring is its description in the docs."""

    name: ClassVar[str]
    side: Side

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        """What its checks and steps read."""
        return ()


class GitOps(Product):
    """A GitOps engine."""

    deployer_kinds: ClassVar[tuple[str, ...]] = ()  # the kinds of `AppInventory.deployed_by`

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """`AppInventory.objects`: what `create_app` has to copy. Raises `Blocked` if something cannot be copied."""
        return ()

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        """`AppInventory.shared_deployers`, for an inventory that has its `objects`."""
        return ()

    def create_app(self, inventory: AppInventory) -> list[Item]:
        """Creates the app's objects on this cluster, without its backups."""
        raise NotImplementedError

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        """Creates the object that schedules the app's backups."""
        raise NotImplementedError

    def pause(self, inventory: AppInventory) -> list[Item]:
        """Stops automatic changes to the app."""
        raise NotImplementedError

    def check_paused(self) -> list[Item]:
        """Checks that nothing has reverted a pause."""
        raise NotImplementedError

    def resume(self, inventory: AppInventory) -> list[Item]:
        """Resumes automatic changes, after a check that they would change only objects of this move."""
        raise NotImplementedError


class Ingress(Product):
    """An ingress controller. A move changes none of its routes."""

    ingress_class: ClassVar[str]  # the IngressClass of its Ingresses

    def address(self, context: Context) -> str:
        """The address on which it serves; "" if it has none."""
        return controller_address(context, self.side, self.name)


def listing(side: Side, namespace: str, *kinds: str) -> list[PlannedCall]:
    """The calls that list all objects of these kinds in a namespace. Products return them from `reads`."""
    return [PlannedCall("list", Ref(side, kind, namespace, "")) for kind in kinds]


Chosen = TypeVar("Chosen", bound=Product)


def chosen_name(platforms: Mapping[str, Mapping[str, str]], side: str, role: str) -> str:
    """The name of the product that a cluster has in a role, which is `gitops` or `ingress`."""
    return platforms.get(side, {}).get(role, DEFAULTS[role])


def product_named(name: str, side: Side, known: Mapping[str, type[Chosen]]) -> Chosen:
    if name not in known:
        raise UnknownName(f"this version does not know {name}, which the {side} cluster has")
    return known[name](side)
