"""Where the recipes of a move with a namespace fence have more quotas than those of today (`AppInventory.has_namespace_fence`)."""

from dataclasses import replace

from portkey_migrate.apps.fence import open_fence
from portkey_migrate.core.model import AppInventory


def always_fenced(inventory: AppInventory) -> AppInventory:
    """For the places at which earlier releases have given a quota also to an installed app."""
    return replace(inventory, installed=False)


def fenced_for_calls(inventory: AppInventory) -> list[str]:
    """Earlier releases have put a quota also into the namespaces that the app only calls. Their moves have to remove it."""
    own = [switch.namespace for switch in open_fence("target", inventory)]
    return [namespace for namespace in inventory.target_namespaces if namespace not in own] if inventory.has_namespace_fence else []
