"""A cluster without an ingress controller that `migrate` knows."""

from __future__ import annotations

from portkey_migrate.model import AppInventory
from portkey_migrate.platforms import Ingress
from portkey_migrate.steps.items import Item


class NoIngress(Ingress):
    """The cluster has no ingress controller, or another one. Routes move unchanged, and Talos needs the same classes and Gateways."""

    name = "none"
    ingress_class = ""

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
