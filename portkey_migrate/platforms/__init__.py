"""Platforms: the GitOps engine and the ingress controller of each cluster. One file for each product.

A recipe asks a platform for steps, for example to pause GitOps, and so reads the same for every product. The plan names the products of each
cluster, and each transition records them. Only `migrate init` detects them: an Argo CD that does not answer would look like a cluster without GitOps.
"""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, ClassVar

from portkey_migrate.apps.ingress_address import controller_address
from portkey_migrate.cluster.context import Context, PlannedCall
from portkey_migrate.cluster.names import ARGOCD
from portkey_migrate.errors import UnknownName
from portkey_migrate.model import AppInventory, Ref, Side
from portkey_migrate.model.inventory import SharedDeployer
from portkey_migrate.steps.items import Item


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


@dataclass(frozen=True)
class Cluster:
    """The products of one cluster."""

    gitops: GitOps
    ingress: Ingress


_BASES: Mapping[str, type[Product]] = {"gitops": GitOps, "ingress": Ingress}
#: The products of a cluster whose entry in the plan does not name them.
DEFAULTS = {"gitops": ARGOCD, "ingress": "ingress-nginx"}


@cache
def registry() -> Mapping[str, Mapping[str, type[Any]]]:
    """All products by role (their key in the plan) and name. Each role has a folder here."""
    out = {}
    for role, base in _BASES.items():
        package = importlib.import_module(f"{__name__}.{role}")
        for module in pkgutil.iter_modules(package.__path__):
            importlib.import_module(f"{package.__name__}.{module.name}")
        found: dict[str, type[Product]] = {}
        todo = [base]
        while todo:
            for one in todo.pop().__subclasses__():
                todo.append(one)
                found[one.name] = one
        out[role] = dict(sorted(found.items()))
    return out


def clusters_of(platforms: Mapping[str, Mapping[str, str]]) -> tuple[Cluster, Cluster]:
    """The products of the source and of the target. Raises `UnknownName` for one that this version does not know."""
    return _cluster("source", platforms.get("source", {})), _cluster("target", platforms.get("target", {}))


def _cluster(side: Side, named: Mapping[str, str]) -> Cluster:
    chosen = {role: named.get(role, default) for role, default in DEFAULTS.items()}  # earlier releases also recorded `volumes`
    if unknown := sorted(name for role, name in chosen.items() if name not in registry().get(role, {})):
        raise UnknownName(f"this version does not know {' and '.join(unknown)}, which the {side} cluster has")
    return Cluster(**{role: registry()[role][name](side) for role, name in chosen.items()})


def check_paused(*clusters: Cluster) -> list[Item]:
    """The checks of these clusters' GitOps engines that a pause is in effect. A check that two engines need runs once."""
    return list(dict.fromkeys(item for one in clusters for item in one.gitops.check_paused()))


def names(platforms: Mapping[str, Mapping[str, str]]) -> dict[str, frozenset[str]]:
    """The names of each side's products, and of the products that they extend: the checks of Argo CD also run for a variant of it."""
    out = {}
    for side in ("source", "target"):
        chosen = {**DEFAULTS, **platforms.get(side, {})}
        classes = [base for role, name in chosen.items() for base in getattr(registry().get(role, {}).get(name), "__mro__", ())]
        out[side] = frozenset({*chosen.values(), *(vars(one)["name"] for one in classes if "name" in vars(one))})
    return out


def reads(inventory: AppInventory, context: Context) -> list[PlannedCall]:
    """What the checks and steps of both clusters' products read for an app."""
    clusters = clusters_of(inventory.platforms)
    products = [product for one in clusters for product in (one.gitops, one.ingress)]
    return [call for product in products for call in product.reads(context)]


def listing(side: Side, namespace: str, *kinds: str) -> list[PlannedCall]:
    """The calls that list all objects of these kinds in a namespace. Products return them from `reads`."""
    return [PlannedCall("list", Ref(side, kind, namespace, "")) for kind in kinds]
