"""A cluster without an ingress controller that `migrate` knows."""

from __future__ import annotations

from typing import ClassVar

from portkey_migrate.cluster.context import Context
from portkey_migrate.model import AppInventory
from portkey_migrate.platforms import Ingress
from portkey_migrate.steps.items import Item


class NoIngress(Ingress):
    """The cluster has no ingress controller, or another one. Apps without routes move, and each app with a route is refused."""

    name = "none"
    ingress_class = ""
    kinds: ClassVar[tuple[str, ...]] = ()

    def address(self, context: Context) -> str:
        return ""

    def prepare_forwarding(self, inventory: AppInventory) -> list[Item]:
        return []

    def prepare_closing(self, inventory: AppInventory) -> list[Item]:
        return []

    def probe(self, inventory: AppInventory) -> list[Item]:
        return []

    def switch(self, inventory: AppInventory) -> list[Item]:
        return []

    def close(self, inventory: AppInventory) -> list[Item]:
        return []

    def switch_back(self, inventory: AppInventory, *, closed: bool) -> list[Item]:
        return []
