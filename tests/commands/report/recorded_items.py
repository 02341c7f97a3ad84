"""The items of the recipes, as the journal stores them."""

from typing import Any

from portkey_migrate.core.model import App
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.recipes import stateless
from portkey_migrate.moves.recorded.stored_items import to_data
from tests.support.inventories import make_image, make_inventory

_IMAGES = ("csi-vol-2f1c7d90", "csi-vol-1")
_APPS = (
    (METHODS["handover"], make_inventory("vaultwarden", *(make_image("vaultwarden", image) for image in _IMAGES), backup=True)),
    (stateless.STATELESS, make_inventory("speedtest")),
)
_ITEMS = {
    item.name: to_data(item)
    for method, inventory in _APPS
    for recipe in (method.forward, method.back)
    for items in recipe(App(inventory.namespaces[0], method.name, (), 0.0, 0.0), inventory).values()
    for item in items
}


def recorded_item(name: str) -> dict[str, Any]:
    return _ITEMS[name.partition("#")[0]]
