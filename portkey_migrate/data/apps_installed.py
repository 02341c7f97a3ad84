"""The claims of an app that Talos has already. A StatefulSet that has never had a Pod there has not created them."""

from __future__ import annotations

from portkey_migrate.core.items import Item
from portkey_migrate.core.model import AppInventory
from portkey_migrate.data import recipe as data_recipe
from portkey_migrate.data.copy.steps import MakeEmptyClaim
from portkey_migrate.data.copy.steps_installed_claim import MakeMissingClaim


def create_claims(inventory: AppInventory) -> list[Item]:
    """Without them, the app would start on new and empty volumes. A claim that Talos has is filled as it is."""
    return [MakeMissingClaim(step.claim) if isinstance(step, MakeEmptyClaim) else step for step in data_recipe.create_claims(inventory)]
