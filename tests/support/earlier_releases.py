"""The old way of moving an app. Only the tests of stored journals and those in a directory `earlier_releases` may use it."""

from dataclasses import replace

from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.core.model.relays import BY_ROUTES
from portkey_migrate.traffic.earlier_releases.inventory import InventoryWithCalls


def of_the_first_release(inventory: AppInventory) -> InventoryWithCalls:
    """The inventory as the first builds of 0.1.0 recorded it: without relays, with whole namespaces, and with one quota in each."""
    fences = {"source": BY_QUOTA, "target": BY_QUOTA}
    return replace(InventoryWithCalls.of(inventory), traffic=BY_ROUTES, relays=(), owned=(), own_name="", fences=fences)
